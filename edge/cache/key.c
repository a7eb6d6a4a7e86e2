/* SPDX-License-Identifier: Apache-2.0
 *
 * key: the text is assembled in the arena, part by part.
 */
#include "edge/cache/key.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/purge_match.h"
#include "edge/http/query_cookies.h"

void key_append(struct key_writer *writer, struct span bytes)
{
	if (writer->at && bytes.len)
		memcpy(writer->at + writer->len, bytes.at, bytes.len);
	writer->len += bytes.len;
}

void key_append_lower(struct key_writer *writer, struct span bytes)
{
	for (size_t i = 0; i < bytes.len; i++) {
		uint8_t c = (uint8_t)tolower(bytes.at[i]);
		key_append(writer, span_of(&c, 1));
	}
}

int key_build_text(write_fn write, const void *what, struct arena *arena, struct span *ret_text)
{
	struct key_writer writer = { 0 };

	write(&writer, what);
	if (writer.len == 0) {
		*ret_text = SPAN_LIT("");
		return 0;
	}
	writer.at = arena_take_bytes(arena, writer.len);
	if (!writer.at)
		return err_new(-ENOBUFS);
	*ret_text = span_of(writer.at, writer.len);
	writer.len = 0;
	write(&writer, what);
	MUST(writer.len == ret_text->len);
	return 0;
}

/* ---- the URL ---- */

struct key_input {
	const struct cache_key_conf *conf;
	const struct http_head *request;
};

static struct span key_default_port(const struct http_head *request)
{
	return span_eq(request->scheme, SPAN_LIT("https")) ? SPAN_LIT(":443") : SPAN_LIT(":80");
}

/* Returns ":8080", or an empty span if the port is absent or the scheme's default. */
static struct span key_port(const struct http_head *request)
{
	struct span authority = request->authority;
	size_t colon = authority.len;

	while (colon && authority.at[colon - 1] >= '0' && authority.at[colon - 1] <= '9')
		colon--;
	if (colon == 0 || colon == authority.len || authority.at[colon - 1] != ':')
		return SPAN_NONE;
	struct span port = span_from(authority, colon - 1);
	return span_eq(port, key_default_port(request)) ? SPAN_NONE : port;
}

static bool key_name_matches(struct span name, const char *const *patterns, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct span pattern = span_str(patterns[i]);
		bool open = span_ends(pattern, SPAN_LIT("*"));
		if (open ? span_starts(name, span_first(pattern, pattern.len - 1))
			 : span_eq(name, pattern))
			return true;
	}
	return false;
}

static bool key_includes_param(const struct cache_key_conf *conf, struct span param)
{
	struct span name = span_first(param, span_find(param, '='));

	if (conf->n_query_only)
		return key_name_matches(name, conf->query_only, conf->n_query_only);
	return !key_name_matches(name, conf->query_except, conf->n_query_except);
}

/* Writes '?' and the parameters that belong in the key, unchanged and in their order. */
static void key_put_query(struct key_writer *writer, const struct key_input *input)
{
	const struct cache_key_conf *conf = input->conf;
	const struct http_head *request = input->request;
	struct span rest = request->query, param;
	bool any = false;

	if (conf->query == CACHE_QUERY_NONE)
		return;
	if (request->query.len == 0 || (!conf->n_query_only && !conf->n_query_except)) {
		key_append(writer, span_from(request->target, request->path.len));
		return;
	}
	while (span_cut(&rest, '&', &param)) {
		if (!key_includes_param(conf, param))
			continue;
		key_append(writer, any ? SPAN_LIT("&") : SPAN_LIT("?"));
		key_append(writer, param);
		any = true;
	}
}

static void key_put_authority(struct key_writer *writer, const void *what)
{
	const struct http_head *request = what;

	key_append(writer, request->host);
	key_append(writer, key_port(request));
}

static void key_put_url(struct key_writer *writer, const void *what)
{
	const struct key_input *input = what;
	const struct http_head *request = input->request;

	if (input->conf->scheme) {
		key_append(writer, request->scheme);
		key_append(writer, SPAN_LIT(":"));
	}
	key_append(writer, SPAN_LIT("//"));
	if (input->conf->host)
		key_put_authority(writer, request);
	key_append(writer, request->path);
	key_put_query(writer, input);
}

static void key_put_target(struct key_writer *writer, const void *what)
{
	const struct key_input *input = what;

	key_append(writer, input->request->path);
	key_put_query(writer, input);
}

int cache_key_authority(const struct http_head *request, struct arena *arena,
			struct span *ret_authority)
{
	return err_pass(key_build_text(key_put_authority, request, arena, ret_authority));
}

int cache_key_url(const struct cache_key_conf *conf, const struct http_head *request,
		  struct arena *arena, struct span *ret_url)
{
	const struct key_input input = { conf, request };

	return err_pass(key_build_text(key_put_url, &input, arena, ret_url));
}

int cache_key_target(const struct cache_key_conf *conf, const struct http_head *request,
		     struct arena *arena, struct span *ret_target)
{
	const struct key_input input = { conf, request };

	*ret_target = request->target;
	if (conf->query == CACHE_QUERY_ALL && !conf->n_query_only && !conf->n_query_except)
		return 0;
	return err_pass(key_build_text(key_put_target, &input, arena, ret_target));
}

/* ---- configured headers and cookies ---- */

/* Releases up to 0.2.0 wrote no such mark, and missed other spellings of a name. What they stored
 * for a request "without" the header or cookie may be one user's response, and must not match. */
#define KEY_ABSENT SPAN_LIT("\n-")

static void key_put_header(struct key_writer *writer, struct span name, struct span value)
{
	key_append(writer, SPAN_LIT("\nH"));
	key_append_lower(writer, name);
	key_append(writer, SPAN_LIT(":"));
	key_append(writer, value);
}

/* Writes all headers of that name as one list (RFC 9110 5.3), without spaces around commas. */
void key_put_values(struct key_writer *writer, const struct http_head *request, struct span name)
{
	bool any = false;

	for (uint16_t i = 0; i < request->n_headers; i++) {
		struct span rest = request->headers[i].value, member;
		if (!span_ieq(request->headers[i].name, name))
			continue;
		if (any && rest.len == 0)
			continue;
		if (span_find(rest, '"') < rest.len) { /* a comma may be inside quotes */
			key_append(writer, any ? SPAN_LIT(",") : SPAN_NONE);
			key_append(writer, rest);
			any = true;
			continue;
		}
		while (span_cut(&rest, ',', &member)) {
			key_append(writer, any ? SPAN_LIT(",") : SPAN_NONE);
			key_append(writer, span_trim(member));
			any = true;
		}
	}
}

/* nginx and CGI read '_' in a header's name as '-', and so do many origins. */
void key_put_spellings(struct key_writer *writer, const struct http_head *request, struct span name)
{
	for (uint16_t i = 0; i < request->n_headers; i++) {
		const struct http_header *header = &request->headers[i];
		if (http_name_reads_as(header->name, name) && !span_ieq(header->name, name))
			key_put_header(writer, header->name, header->value);
	}
}

/* Whether an origin that ignores case and parses leniently finds such a cookie in the pair. */
static bool may_read_as_cookie(struct span pair, struct span prefix, bool is_prefix)
{
	for (struct http_pair found; http_cookie_next_lenient(&pair, &found);) {
		if (span_ieq(is_prefix ? span_first(found.name, prefix.len) : found.name, prefix))
			return true;
	}
	return false;
}

static void key_put_cookie(struct key_writer *writer, const struct http_head *request,
			   const char *pattern)
{
	/* What a final "*" matches goes into the key with the value. */
	bool is_prefix = span_ends(span_str(pattern), SPAN_LIT("*"));
	struct span fixed = span_of(pattern, strlen(pattern) - is_prefix);
	struct http_pairs pairs = http_cookie_pairs(request);
	size_t len = writer->len;

	for (struct span pair; http_pairs_next_text(&pairs, &pair);) {
		if (key_name_matches(span_first(pair, span_find(pair, '=')), &pattern, 1)) {
			key_append(writer, SPAN_LIT(";"));
			key_append(writer, span_from(pair, fixed.len));
		} else if (may_read_as_cookie(pair, fixed, is_prefix)) {
			key_put_header(writer, SPAN_LIT("cookie"), pair);
		}
	}
	if (writer->len == len)
		key_append(writer, KEY_ABSENT);
}

static void key_put_base(struct key_writer *writer, const void *what)
{
	const struct key_input *input = what;
	const struct cache_key_conf *conf = input->conf;

	key_put_url(writer, what);
	if (conf->method) {
		key_append(writer, SPAN_LIT("\nm"));
		key_append(writer, input->request->method_text);
	}
	/* The names are included, so other rules (a reload, another route) give another key. */
	for (size_t i = 0; i < conf->n_headers; i++) {
		struct span name = span_str(conf->headers[i]);
		key_append(writer, SPAN_LIT("\nh"));
		key_append_lower(writer, name);
		key_append(writer,
			   http_head_find_other(input->request, name) ? SPAN_LIT(":") : KEY_ABSENT);
		key_put_values(writer, input->request, name);
		key_put_spellings(writer, input->request, name);
	}
	for (size_t i = 0; i < conf->n_cookies; i++) {
		struct span name = span_str(conf->cookies[i]);
		key_append(writer, SPAN_LIT("\nc"));
		key_append(writer, name);
		key_put_cookie(writer, input->request, conf->cookies[i]);
	}
}

int cache_key_make(const struct cache_key_conf *conf, const struct http_head *request,
		   struct arena *arena, struct cache_key *ret_key)
{
	const struct key_input input = { conf, request };
	struct key_writer url = { 0 };

	int r = key_build_text(key_put_base, &input, arena, &ret_key->text);
	if (r < 0)
		return err_pass(r);
	if (conf->method || conf->n_headers || conf->n_cookies)
		key_put_url(&url, &input);
	else
		url.len = ret_key->text.len;
	ret_key->url_len = (uint32_t)url.len;
	ret_key->url_hash = purge_url_hash(span_first(ret_key->text, url.len));
	ret_key->base_len = (uint32_t)ret_key->text.len;
	ret_key->base_hash =
		url.len == ret_key->text.len ? ret_key->url_hash : purge_url_hash(ret_key->text);
	ret_key->hash = ret_key->base_hash;
	return 0;
}

/* ---- suffixes ---- */

struct key_suffix {
	struct span base, more;
};

static void key_put_suffix(struct key_writer *writer, const void *what)
{
	const struct key_suffix *suffix = what;

	key_append(writer, suffix->base);
	key_append(writer, suffix->more);
}

int cache_key_add(const struct cache_key *key, struct span more, struct arena *arena,
		  struct cache_key *ret_key)
{
	const struct key_suffix suffix = { span_first(key->text, key->base_len), more };
	struct span text = SPAN_NONE;

	int r = key_build_text(key_put_suffix, &suffix, arena, &text);
	if (r < 0)
		return err_pass(r);
	*ret_key = *key;
	ret_key->text = text;
	ret_key->base_len = (uint32_t)text.len;
	ret_key->hash = ret_key->base_hash = purge_url_hash(text);
	return 0;
}

int cache_key_slice(const struct cache_key *key, uint64_t index, struct arena *arena,
		    struct cache_key *ret_key)
{
	char text[24];
	int len = snprintf(text, sizeof(text), "\ns%llu", (unsigned long long)index);

	return err_pass(cache_key_add(key, span_of(text, (size_t)len), arena, ret_key));
}

/* ---- a proxy's description of the URL ---- */

/* Is it the only such header, with the value that the edge would send without it? */
static bool is_usual_value(const struct http_head *request, const struct http_header *header)
{
	struct span value = header->value, host = request->host, port = key_port(request);

	for (uint16_t i = 0; i < request->n_headers; i++) {
		if (request->headers[i].id == header->id && &request->headers[i] != header)
			return false;
	}
	if (header->id == HTTP_NAME_X_FORWARDED_PROTO)
		return span_eq(value, request->scheme);
	if (header->id == HTTP_NAME_X_FORWARDED_HOST)
		return span_starts(value, host) && span_eq(span_from(value, host.len), port);
	return span_eq(value, span_from(port.len ? port : key_default_port(request), 1));
}

static bool is_one_of(struct span name, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (http_name_reads_as(name, span_str(names[i])))
			return true;
	}
	return false;
}

/* Does the header reach the origin, and change the URL or method that it sees? */
static bool overrides_url(const struct http_head *request, const struct http_header *header,
			  bool is_trusted)
{
	static const char *const suffixes[] = { "scheme", "protocol", "ssl",     "https",
						"server", "prefix",   "context", "script-name",
						"path",   "uri",      "url",     "method" };
	static const char *const others[] = { "x-scheme",      "x-url-scheme",
					      "x-script-name", "front-end-https",
					      "cf-visitor",    "cloudfront-forwarded-proto" };
	const struct span prefix = SPAN_LIT("x-forwarded-");
	uint8_t first = header->name.len ? header->name.at[0] | 0x20 : 0;

	if (header->id == HTTP_NAME_X_FORWARDED_PROTO || header->id == HTTP_NAME_X_FORWARDED_HOST ||
	    header->id == HTTP_NAME_X_FORWARDED_PORT)
		return is_trusted && !is_usual_value(request, header);
	if (header->id != HTTP_NAME_OTHER || (first != 'x' && first != 'f' && first != 'c'))
		return false;
	if (span_ieq(span_first(header->name, prefix.len), prefix))
		return is_trusted && is_one_of(span_from(header->name, prefix.len), suffixes,
					       ARRAY_LEN(suffixes));
	return is_one_of(header->name, others, ARRAY_LEN(others));
}

/* Writes Forwarded (RFC 7239) without its addresses, each pair with the number of its hop. Quotes
 * are ignored, as some origins do. */
static void key_put_forwarded(struct key_writer *writer, struct span list, uint64_t *hop)
{
	uint8_t digits[U64_MAX_DIGITS];

	for (struct span element; span_cut(&list, ',', &element); ++*hop) {
		for (struct span pair; span_cut(&element, ';', &pair);) {
			size_t equals = span_find(pair, '=');
			struct span name = span_trim(span_first(pair, equals));
			struct span value = span_from(pair, equals + 1);
			if (span_find(value, '=') < value.len ||
			    (!span_ieq(name, SPAN_LIT("for")) && !span_ieq(name, SPAN_LIT("by"))))
				key_put_header(writer, span_of_u64(*hop, digits), pair);
		}
	}
}

/* Header rules may remove or replace a value, or append to it. */
static bool header_survives(const struct http_head *sent, const struct http_header *header)
{
	for (uint16_t i = 0; i < sent->n_headers; i++) {
		const struct http_header *line = &sent->headers[i];
		if (span_starts(line->value, header->value) && span_ieq(line->name, header->name))
			return true;
	}
	return false;
}

struct key_overrides {
	const struct http_head *request, *sent;
	bool is_trusted;
};

static void key_put_overrides(struct key_writer *writer, const void *what)
{
	const struct key_overrides *input = what;
	uint64_t hop = 0;

	for (uint16_t i = 0; i < input->request->n_headers; i++) {
		const struct http_header *header = &input->request->headers[i];
		bool is_list = header->id == HTTP_NAME_FORWARDED && input->is_trusted;
		if ((!is_list && !overrides_url(input->request, header, input->is_trusted)) ||
		    !header_survives(input->sent, header))
			continue;
		if (is_list)
			key_put_forwarded(writer, header->value, &hop);
		else
			key_put_header(writer, header->name, header->value);
	}
}

int cache_key_forwarded(const struct http_head *request, const struct http_head *sent,
			bool is_trusted, struct arena *arena, struct cache_key *key)
{
	const struct key_overrides input = { request, sent, is_trusted };
	struct span more = SPAN_NONE;
	int r = key_build_text(key_put_overrides, &input, arena, &more);

	return err_pass(r == 0 && more.len ? cache_key_add(key, more, arena, key) : r);
}
