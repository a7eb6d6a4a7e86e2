/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_sig_cache: a hash table of RRSIGs and NSEC nodes for steered names, keyed by content.
 */
#include "gtm/dnssec/steered_sig_cache.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "gtm/dnssec/canonical.h"
#include "gtm/dnssec/resign.h"
#include "gtm/zone/wire.h"

struct entry {
	UT_hash_handle hh;
	const void *made; /* an RRSIG RRset, or a node */
};

struct sign_book {
	struct snapshot snapshot;
	uint32_t kind;
	int64_t now_s;
	struct arena pages; /* entries, their keys and values */
	struct entry *entries;
	struct crew_scratch scratch;
};

#define BOOK_KIND OBJ_KIND('b', 'o', 'o', 'k')

static void free_book(struct snapshot *snapshot)
{
	struct sign_book *book = CONTAINER_OF(snapshot, struct sign_book, snapshot);

	HASH_CLEAR(hh, book->entries);
	arena_fini(&book->pages);
	arena_fini(&book->scratch.arena);
	buf_fini(&book->scratch.bytes);
	OBJ_FREE(book);
}

int sign_book_new(int64_t now_s, struct sign_book **ret_book)
{
	struct sign_book *book = OBJ_NEW(struct sign_book, BOOK_KIND);

	if (!book)
		return err_new(-ENOMEM);
	snapshot_init(&book->snapshot, free_book);
	book->now_s = now_s;
	arena_init(&book->pages, SIZE_MAX);
	arena_init(&book->scratch.arena, SIZE_MAX);
	buf_init(&book->scratch.bytes, SIZE_MAX);
	*ret_book = book;
	return 0;
}

struct snapshot *sign_book_snapshot(struct sign_book *book)
{
	return &book->snapshot;
}

int64_t sign_book_began_s(const struct sign_book *book)
{
	return book->now_s;
}

static const void *find(struct sign_book *book, struct span key)
{
	const struct entry *entry;

	TABLE_FIND(book->entries, key, entry);
	return entry ? entry->made : NULL;
}

static int keep(struct sign_book *book, struct span key, const void *made)
{
	struct entry *entry = ARENA_NEW(&book->pages, struct entry);
	struct span own_key = arena_copy(&book->pages, key);

	if (!entry || !own_key.at)
		return err_new(-ENOMEM);
	entry->made = made;
	return TABLE_ADD(book->entries, own_key, entry) ? 0 : err_new(-ENOMEM);
}

static int make_signatures(struct sign_book *book, const struct sign_whom *whom,
			   const struct rrset *set, const struct rr_image **ret_signatures)
{
	struct zone_signer signer = *whom->signer;
	struct image_source source = { .type = DNS_TYPE_RRSIG,
				       .ttl_s = set->ttl_s,
				       .zone = zone_name(whom->zone) };
	struct span *rdata = arena_take(&book->scratch.arena, signer.keys->n * sizeof(*rdata));
	struct buf image;
	int r = 0;

	if (!rdata)
		return err_new(-ENOMEM);
	signer.now_s = book->now_s;
	for (size_t i = 0; r == 0 && i < signer.keys->n; i++) {
		const struct dnskey *key = &signer.keys->keys[i];
		if (!rrsig_is_due(key, set->type))
			continue;
		struct rrsig_by by = zone_signer_by(&signer, key, source.zone, set->name);
		uint8_t *made = arena_take_bytes(&book->scratch.arena, RRSIG_MAX);
		size_t len = 0;
		r = made ? rrsig_make(&by, set, &book->scratch.bytes, made, &len)
			 : err_new(-ENOMEM);
		rdata[source.n_records++] = span_of(made, len);
	}
	if (r < 0)
		return err_pass(r);
	source.rdata = rdata;
	buf_init(&image, UINT16_MAX);
	r = image_make(&source, &image);
	void *kept = r == 0 ? arena_take(&book->pages, image.len) : NULL;
	if (kept)
		*ret_signatures = memcpy(kept, image.at, image.len);
	buf_fini(&image);
	return r < 0 ? err_pass(r) : kept ? 0 : err_new(-ENOMEM);
}

/* The signing keys are part of the cache key, because a zone's keys may change. */
static void add_signers(struct buf *key, const struct dnskeys *keys, uint16_t type)
{
	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *signer = &keys->keys[i];
		uint64_t hash = hash_fixed(span_of(signer->rdata, signer->rdata_len), 0);
		if (rrsig_is_due(signer, type))
			buf_add(key, span_of(&hash, sizeof(hash)));
	}
}

static void key_of(const struct sign_whom *whom, const struct rrset *set, struct buf *key)
{
	buf_empty(key);
	buf_add(key, span_of(&set->type, sizeof(set->type)));
	buf_add(key, span_of(&set->ttl_s, sizeof(set->ttl_s)));
	add_signers(key, whom->signer->keys, set->type);
	for (size_t i = 0; i < set->n; i++)
		buf_add(key, set->rdata[i]);
	buf_add(key, set->name);
}

int sign_book_set(struct sign_book *book, const struct sign_whom *whom,
		  const struct rr_image *const *records, size_t n,
		  const struct rr_image **ret_signatures)
{
	struct span rdata[SIGN_BOOK_MAX_RECORDS];
	struct rrset set = { whom->name, records[0]->type, image_ttl_s(records[0]), rdata, 0 };
	struct buf key;

	MUST(n <= SIGN_BOOK_MAX_RECORDS);
	for (size_t i = 0; i < n; i++)
		rdata[i] = span_of(records[i]->bytes + IMAGE_RECORD_HEAD,
				   (size_t)records[i]->len - IMAGE_RECORD_HEAD);
	set.n = canon_sort(rdata, n);
	buf_init(&key, SIZE_MAX);
	key_of(whom, &set, &key);
	*ret_signatures = key.failed ? NULL : find(book, buf_span(&key));
	int r = key.failed ? err_new(-ENOMEM) : 0;
	if (r == 0 && !*ret_signatures) {
		r = make_signatures(book, whom, &set, ret_signatures);
		if (r == 0)
			r = keep(book, buf_span(&key), *ret_signatures);
		arena_empty(&book->scratch.arena);
	}
	buf_fini(&key);
	return err_pass(r);
}

/* Clears the bits in the first bitmap, whose RRSIG bit keeps its length. True if one was set. */
static bool clear_types(struct rr_image *set, struct sign_lack lacks)
{
	enum { A_BYTE = 0, A_BIT = 0x40, AAAA_BYTE = 3, AAAA_BIT = 0x08, HASH_AT = 5 };
	uint8_t *rdata = set->bytes + IMAGE_RECORD_HEAD, *map;
	bool changed = false;

	if (set->type == DNS_TYPE_NSEC)
		map = rdata + wire_name_len(span_of(rdata, ZONE_MAX_NAME));
	else
		map = rdata + HASH_AT + rdata[4] + 1 + rdata[HASH_AT + rdata[4]];
	map += 2; /* skips the window number and length */
	if (lacks.a) {
		changed = map[A_BYTE] & A_BIT;
		map[A_BYTE] &= (uint8_t)~A_BIT;
	}
	if (lacks.aaaa) {
		changed |= map[AAAA_BYTE] & AAAA_BIT;
		map[AAAA_BYTE] &= (uint8_t)~AAAA_BIT;
	}
	return changed;
}

static int sign_denial(struct sign_book *book, const struct sign_whom *whom,
		       const struct zone_node *node, const struct rr_image *set,
		       struct rr_image *signatures)
{
	struct zone_signer signer = *whom->signer;
	struct span apex = zone_name(whom->zone);
	uint8_t name[ZONE_MAX_NAME];
	struct span owner = zone_node_name(whom->zone, node, name);
	int r = 0;

	signer.now_s = book->now_s;
	for (size_t at = 0; r == 0 && at < signatures->len;
	     at += IMAGE_RECORD_HEAD + image_record_data(signatures->bytes + at).len) {
		r = resign_set(&signer, apex, owner, set,
			       signatures->bytes + at + IMAGE_RECORD_HEAD, &book->scratch);
		arena_empty(&book->scratch.arena);
	}
	return err_pass(r);
}

/* Builds a node with only the NSEC or NSEC3 and its signatures. */
static int make_denier(struct sign_book *book, const struct sign_whom *whom,
		       const struct zone_node *from, struct sign_lack lacks,
		       const struct zone_node **ret_denier)
{
	const struct rr_image *set = zone_node_set(from, zone_denial_type(whom->zone));
	const struct rr_image *signatures = zone_node_signatures(from, set);
	size_t head_len = image_align(sizeof(*from) + from->name_len);
	size_t set_len = (size_t)((const uint8_t *)signatures - (const uint8_t *)set);
	size_t len = (size_t)((const uint8_t *)image_next(signatures) - (const uint8_t *)set);
	struct zone_node *node = arena_take(&book->pages, head_len + len);

	if (!node)
		return err_new(-ENOMEM);
	memcpy(node, from, sizeof(*from) + from->name_len);
	memcpy((uint8_t *)node + head_len, set, len);
	node->n_sets = 2;
	struct rr_image *own = (struct rr_image *)(void *)((uint8_t *)node + head_len);
	if (!clear_types(own, lacks))
		return 0;
	int r = sign_denial(book, whom, node, own,
			    (struct rr_image *)(void *)((uint8_t *)own + set_len));
	if (r == 0)
		*ret_denier = node;
	return err_pass(r);
}

static struct span key_of_denial(const struct sign_whom *whom, struct sign_lack lacks,
				 const struct zone_node *from, struct buf *key)
{
	const uint8_t head[] = { UINT8_MAX, (uint8_t)(lacks.a | lacks.aaaa << 1) };
	const struct rr_image *set = zone_node_set(from, zone_denial_type(whom->zone));
	uint64_t hash = hash_fixed(span_of(set->bytes, set->len), 0);

	buf_add(key, span_of(head, sizeof(head)));
	buf_add(key, span_of(&hash, sizeof(hash)));
	add_signers(key, whom->signer->keys, set->type);
	buf_add(key, whom->name);
	return buf_span(key);
}

int sign_book_deny(struct sign_book *book, const struct sign_whom *whom, struct sign_lack lacks,
		   const struct zone_node **ret_denier)
{
	struct span labels = span_first(whom->name, whom->name.len - zone_name(whom->zone).len);
	struct buf key;
	bool own;
	const struct zone_node *from = zone_denier(whom->zone, labels, &own);
	int r = 0;

	*ret_denier = NULL;
	if (!from || !own)
		return 0;
	buf_init(&key, SIZE_MAX);
	struct span known_by = key_of_denial(whom, lacks, from, &key);
	if (key.failed)
		r = err_new(-ENOMEM);
	else
		*ret_denier = find(book, known_by);
	if (r == 0 && !*ret_denier) {
		r = make_denier(book, whom, from, lacks, ret_denier);
		if (r == 0 && *ret_denier)
			r = keep(book, known_by, *ret_denier);
	}
	buf_fini(&key);
	return err_pass(r);
}
