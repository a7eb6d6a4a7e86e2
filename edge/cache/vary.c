/* SPDX-License-Identifier: Apache-2.0
 *
 * vary: selects a request's variant by the headers that Vary names, and normalizes their values for
 * the cache key (RFC 9111 4.1).
 */
#include <ctype.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/store_priv.h"
#include "edge/http/accept_encoding.h"

enum { MAX_VARY_NAMES = 32 };

/* ---- a variant's key ---- */

/* Case and spaces are insignificant in these headers (RFC 9110 12.5). */
static bool is_preference_header(struct span name)
{
	return span_eq(name, SPAN_LIT("accept")) || span_eq(name, SPAN_LIT("accept-language")) ||
	       span_eq(name, SPAN_LIT("accept-charset"));
}

/* Returns false if the array is full. */
static bool vary_insert_sorted(struct span *members, size_t *n, size_t max, struct span member)
{
	size_t at = *n;

	if (*n == max)
		return false;
	while (at && span_compare(members[at - 1], member) > 0) {
		members[at] = members[at - 1];
		at--;
	}
	members[at] = member;
	(*n)++;
	return true;
}

/* Keeps the order, because some origins choose the first whatever the weights (RFC 9110 12.5.4). */
static void key_put_preference(struct key_writer *writer, const struct http_head *request,
			       struct span name)
{
	bool any = false;

	for (uint16_t i = 0; i < request->n_headers; i++) {
		struct span rest = request->headers[i].value, member;
		if (!span_ieq(request->headers[i].name, name))
			continue;
		while (span_cut(&rest, ',', &member)) {
			member = span_trim(member);
			if (member.len == 0)
				continue;
			key_append(writer, any ? SPAN_LIT(",") : SPAN_NONE);
			for (struct span part; span_cut(&member, ' ', &part);)
				key_append_lower(writer, part);
			any = true;
		}
	}
}

/* Writes the set of accepted codings in a canonical form. */
static void key_put_encodings(struct key_writer *writer, const struct http_head *request)
{
	char text[ACCEPT_ENCODING_TEXT_BYTES];
	struct accept_encoding accept;

	accept_encoding_read(request, &accept);
	key_append(writer, accept_encoding_text(&accept, HTTP_CODINGS_ALL, text));
}

struct key_variant {
	const struct cache_key *key;
	const struct http_head *request;
	struct span vary;
};

static void key_put_variant(struct key_writer *writer, const void *what)
{
	const struct key_variant *variant = what;
	struct span rest = variant->vary, name;

	key_append(writer, span_first(variant->key->text, variant->key->base_len));
	while (span_cut(&rest, ',', &name)) {
		key_put_spellings(writer, variant->request, name);
		key_append(writer, SPAN_LIT("\nv"));
		key_append(writer, name);
		if (!http_head_find_other(variant->request, name))
			continue;
		key_append(writer, SPAN_LIT(":"));
		if (span_eq(name, SPAN_LIT("accept-encoding")))
			key_put_encodings(writer, variant->request);
		else if (is_preference_header(name))
			key_put_preference(writer, variant->request, name);
		else
			key_put_values(writer, variant->request, name);
	}
}

int cache_key_vary(const struct cache_key *key, struct span vary, const struct http_head *request,
		   struct arena *arena, struct cache_key *ret_key)
{
	const struct key_variant variant = { key, request, vary };
	struct span text = SPAN_NONE;

	int r = key_build_text(key_put_variant, &variant, arena, &text);
	if (r < 0)
		return err_pass(r);
	*ret_key = *key;
	ret_key->text = text;
	ret_key->hash = purge_url_hash(text);
	return 0;
}

/* ---- a response's Vary names ---- */

struct vary_names {
	struct span names[MAX_VARY_NAMES];
	size_t n;
	bool full;
};

static void vary_add_name(struct vary_names *names, struct span name, struct arena *arena)
{
	uint8_t *copy = arena_take_bytes(arena, name.len);

	for (size_t i = 0; copy && i < name.len; i++)
		copy[i] = (uint8_t)tolower(name.at[i]);
	struct span lower = span_of(copy, name.len);
	for (size_t i = 0; copy && i < names->n; i++) {
		if (span_eq(names->names[i], lower))
			return;
	}
	names->full |= !copy || !vary_insert_sorted(names->names, &names->n, MAX_VARY_NAMES, lower);
}

static void vary_add_list(struct vary_names *names, struct span list, struct arena *arena)
{
	struct span name;

	while (span_cut(&list, ',', &name)) {
		name = span_trim(name);
		if (name.len)
			vary_add_name(names, name, arena);
	}
}

static void vary_put_names(struct key_writer *writer, const void *what)
{
	const struct vary_names *names = what;

	for (size_t i = 0; i < names->n; i++) {
		key_append(writer, i ? SPAN_LIT(",") : SPAN_NONE);
		key_append(writer, names->names[i]);
	}
}

int cache_vary_names(const struct http_head *response, struct span with, struct arena *arena,
		     struct span *ret_names)
{
	struct vary_names names = { .n = 0 };

	vary_add_list(&names, with, arena);
	for (uint16_t i = 0; i < response->n_headers; i++) {
		if (response->headers[i].id == HTTP_NAME_VARY)
			vary_add_list(&names, response->headers[i].value, arena);
	}
	if (names.full)
		return err_new(-ENOBUFS);
	if (names.n == 0) {
		*ret_names = SPAN_NONE;
		return 0;
	}
	return err_pass(key_build_text(vary_put_names, &names, arena, ret_names));
}

/* ---- a URL's stored Vary names ---- */

int cache_vary(struct cache *cache, const struct cache_key *key, struct arena *arena,
	       struct span *ret_vary)
{
	struct cache_shard *shard = cache_shard_of(cache, key->url_hash);
	int r = 0;

	*ret_vary = SPAN_NONE;
	pthread_mutex_lock(&shard->lock);
	struct cache_meta *meta =
		cache_meta_of(cache_index_find(cache, shard, CACHE_ITEM_META, key->base_hash,
					       span_first(key->text, key->base_len)));
	if (meta && meta->vary_len) {
		evict_touch(&meta->item.evict);
		*ret_vary = arena_copy(arena, cache_meta_vary(meta));
		r = ret_vary->at ? 0 : err_new(-ENOBUFS);
	}
	pthread_mutex_unlock(&shard->lock);
	return r;
}

int cache_select_variant(struct cache *cache, struct cache_key *key,
			 const struct http_head *request, struct arena *arena)
{
	struct span vary;
	int r = cache_vary(cache, key, arena, &vary);

	if (r < 0 || vary.len == 0)
		return err_pass(r);
	return err_pass(cache_key_vary(key, vary, request, arena, key));
}

int cache_vary_extend(struct cache *cache, const struct cache_key *key,
		      const struct http_head *response, struct arena *arena, struct span *ret_vary)
{
	struct span known = SPAN_NONE, names = SPAN_NONE;

	int r = cache_vary(cache, key, arena, &known);
	if (r == 0)
		r = cache_vary_names(response, known, arena, &names);
	if (r < 0)
		return err_pass(r);
	if (names.len > CACHE_MAX_VARY_BYTES)
		return err_new(-ENOBUFS);
	if (names.len && !span_starts(names, SPAN_LIT("#"))) {
		names = span_str(arena_printf(arena, "#%llu,%.*s",
					      (unsigned long long)cache_next_seq(cache),
					      SPAN_FMT(names)));
		if (!names.at)
			return err_new(-ENOBUFS);
	}
	*ret_vary = names;
	return 0;
}
