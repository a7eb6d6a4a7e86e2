/* SPDX-License-Identifier: Apache-2.0
 *
 * nsec_chain: builds the NSEC or NSEC3 chain, which gives each authoritative name's types and the
 * next name (RFC 4035 2.3, 5155 7.1). NSEC3 uses no salt, extra iterations or opt-out (RFC 9276).
 * With online denial (online_nsec_sign.h), the next name is the immediate successor, so that the
 * record reveals no other name.
 */
#include "gtm/dnssec/canonical.h"
#include "gtm/dnssec/name_neighbours.h"
#include "gtm/dnssec/sign_priv.h"
#include "gtm/zone/alias_owner_list.h"

enum { N_MORE_TYPES = 5 };

const uint8_t nsec3_head[NSEC3_HEAD] = { 1, 0, 0, 0, 0, NSEC3_HASH };

struct nsec_entry {
	struct span key, types; /* the name's sort key and type bitmaps */
	uint8_t hash[NSEC3_HASH];
};

struct nsec_chain {
	struct signing *signing;
	struct buf entries; /* of struct nsec_entry */
	struct arena maps;
	struct span last; /* the previous key, to detect empty non-terminals */
	bool is_hashed, is_online;
};

/* At a delegation, only NS and DS are listed. */
static size_t list_nsec_types(const struct nsec_chain *chain, const struct name_walk *name,
			      uint16_t types[CANON_MAX_TYPES])
{
	struct zone_steered steered = { 0 };
	size_t n = 0;
	bool is_signed = !name->is_cut || !chain->is_hashed;

	for (size_t i = 0; i < name->n_run; i++) {
		uint16_t type = name->run[i].type;
		if (n == CANON_MAX_TYPES - N_MORE_TYPES) {
			zone_error(chain->signing->errors, &name->run[i],
				   "the name has too many types to be signed");
			break;
		}
		if (type == ZONE_STEERED)
			memcpy(&steered, name->run[i].rdata, sizeof(steered));
		else if (type == ZONE_ALIAS_TYPE) /* queries see addresses instead */
			steered.has_a = steered.has_aaaa = !name->is_cut;
		else if ((!name->is_cut || type == DNS_TYPE_NS || type == DNS_TYPE_DS) &&
			 (n == 0 || types[n - 1] != type))
			types[n++] = type;
		is_signed |= type == DNS_TYPE_DS;
	}
	if (steered.has_cname && n == 0)
		types[n++] = DNS_TYPE_CNAME;
	else if (steered.has_cname)
		steered.has_a = steered.has_aaaa = true;
	if (steered.has_a)
		types[n++] = DNS_TYPE_A;
	if (steered.has_aaaa)
		types[n++] = DNS_TYPE_AAAA;
	if (steered.has_https)
		types[n++] = DNS_TYPE_HTTPS;
	if (is_signed)
		types[n++] = DNS_TYPE_RRSIG;
	if (!chain->is_hashed)
		types[n++] = DNS_TYPE_NSEC;
	return n;
}

size_t sign_type_maps(struct signing *signing, const struct name_walk *name,
		      uint8_t maps[SIGN_MAX_MAPS])
{
	const struct nsec_chain chain = { .signing = signing,
					  .is_hashed =
						  signing->signer->denial_type == DNS_TYPE_NSEC3 };
	uint16_t types[CANON_MAX_TYPES];

	if (name->n_run == 0 && chain.is_hashed)
		return 0;
	return canon_type_maps(types, list_nsec_types(&chain, name, types), maps);
}

static int add_nsec_entry(struct nsec_chain *chain, struct span key, uint16_t *types,
			  size_t n_types)
{
	static const struct nsec3_params default_params;
	uint8_t maps[SIGN_MAX_MAPS], name[ZONE_MAX_NAME];
	struct nsec_entry entry = { .key = key };
	int r = 0;

	entry.types =
		arena_copy(&chain->maps, span_of(maps, canon_type_maps(types, n_types, maps)));
	if (!entry.types.at)
		return err_new(-ENOMEM);
	if (chain->is_hashed)
		r = nsec3_hash(&default_params,
			       span_of(name, sign_name_of(chain->signing, key, name)), entry.hash);
	if (r < 0)
		return err_pass(r);
	buf_add(&chain->entries, span_of(&entry, sizeof(entry)));
	return chain->entries.failed ? err_new(-ENOMEM) : 0;
}

/* An empty non-terminal gets an NSEC3 (RFC 5155 7.1), or with online denial an NSEC. */
static int add_empty_ancestors(struct nsec_chain *chain, struct span key)
{
	uint16_t types[] = { DNS_TYPE_RRSIG, DNS_TYPE_NSEC };
	bool are_needed = chain->is_hashed || chain->is_online;
	int r = 0;

	for (size_t len = 1; r == 0 && are_needed && len < key.len; len++) {
		if (key.at[len - 1] == 0 && !span_starts(chain->last, span_first(key, len)))
			r = add_nsec_entry(chain, span_first(key, len), types,
					   chain->is_online ? ARRAY_LEN(types) : 0);
	}
	return err_pass(r);
}

static int collect_nsec_names(struct nsec_chain *chain, const struct zone_item *items,
			      size_t n_items)
{
	struct name_walk name = name_walk(items, n_items);
	uint16_t types[CANON_MAX_TYPES];
	int r = 0;

	while (r == 0 && name_walk_next(&name)) {
		struct span key = zone_item_key(name.run);
		r = add_empty_ancestors(chain, key);
		if (r == 0)
			r = add_nsec_entry(chain, key, types, list_nsec_types(chain, &name, types));
		chain->last = key;
	}
	return err_pass(r);
}

static int compare_nsec3_hashes(const void *left, const void *right)
{
	const struct nsec_entry *a = left, *b = right;

	return memcmp(a->hash, b->hash, NSEC3_HASH);
}

/* Writes the immediate successor, which need not exist. */
static size_t next_name_of(const struct signing *signing, struct span key,
			   uint8_t next[ZONE_MAX_NAME])
{
	struct span apex = zone_builder_apex(signing->builder);
	uint8_t labels[ZONE_MAX_NAME];
	size_t len = neighbour_next(span_of(labels, zone_key_read(key, labels)), apex.len, next);

	memcpy(next + len, apex.at, apex.len);
	return len + apex.len;
}

static int add_nsec(const struct nsec_chain *chain, const struct nsec_entry *entry,
		    const struct nsec_entry *next)
{
	const struct signing *signing = chain->signing;
	uint8_t name[ZONE_MAX_NAME], rdata[ZONE_MAX_NAME + SIGN_MAX_MAPS];
	size_t len = chain->is_online ? next_name_of(signing, entry->key, rdata)
				      : sign_name_of(signing, next->key, rdata);

	memcpy(rdata + len, entry->types.at, entry->types.len);
	const struct zone_record record = {
		.name = span_of(name, sign_name_of(signing, entry->key, name)),
		.type = DNS_TYPE_NSEC,
		.ttl_s = signing->denial_ttl_s,
		.rdata = span_of(rdata, len + entry->types.len),
	};
	return err_pass(zone_builder_add(signing->builder, &record));
}

static int add_nsec3(const struct nsec_chain *chain, const struct nsec_entry *entry,
		     const struct nsec_entry *next)
{
	const struct signing *signing = chain->signing;
	struct span apex = zone_builder_apex(signing->builder);
	uint8_t name[NSEC3_LABEL + ZONE_MAX_NAME];
	uint8_t rdata[NSEC3_HEAD + NSEC3_HASH + SIGN_MAX_MAPS];

	nsec3_label(entry->hash, name);
	memcpy(name + NSEC3_LABEL, apex.at, apex.len);
	memcpy(rdata, nsec3_head, NSEC3_HEAD);
	memcpy(rdata + NSEC3_HEAD, next->hash, NSEC3_HASH);
	if (entry->types.len)
		memcpy(rdata + NSEC3_HEAD + NSEC3_HASH, entry->types.at, entry->types.len);
	const struct zone_record record = {
		.name = span_of(name, NSEC3_LABEL + apex.len),
		.type = DNS_TYPE_NSEC3,
		.ttl_s = signing->denial_ttl_s,
		.rdata = span_of(rdata, NSEC3_HEAD + NSEC3_HASH + entry->types.len),
	};
	return err_pass(zone_builder_add(signing->builder, &record));
}

static int add_nsec3param(struct signing *signing)
{
	const struct zone_record record = {
		.name = zone_builder_apex(signing->builder),
		.type = DNS_TYPE_NSEC3PARAM,
		.rdata = SPAN_LIT("\1\0\0\0\0"),
	};

	return err_pass(zone_builder_add(signing->builder, &record));
}

static int link_nsec_chain(struct nsec_chain *chain)
{
	struct nsec_entry *entries = (void *)chain->entries.at;
	size_t n = chain->entries.len / sizeof(*entries);
	int r = 0;

	if (chain->is_hashed)
		qsort(entries, n, sizeof(*entries), compare_nsec3_hashes);
	for (size_t i = 0; r == 0 && i < n; i++) {
		const struct nsec_entry *next = &entries[(i + 1) % n];

		r = chain->is_hashed ? add_nsec3(chain, &entries[i], next)
				     : add_nsec(chain, &entries[i], next);
	}
	return err_pass(r);
}

int sign_add_chain(struct signing *signing)
{
	struct nsec_chain chain = { .signing = signing,
				    .is_hashed = signing->signer->denial_type == DNS_TYPE_NSEC3,
				    .is_online = signing->signer->online != SIGN_AHEAD };
	size_t n_items;

	if (chain.is_hashed &&
	    NSEC3_LABEL + zone_builder_apex(signing->builder).len > ZONE_MAX_NAME) {
		zone_error(signing->errors, NULL, "the zone's name is too long for NSEC3");
		return 0;
	}
	int r = chain.is_hashed ? add_nsec3param(signing) : 0;
	arena_init(&chain.maps, SIZE_MAX);
	buf_init(&chain.entries, SIZE_MAX);
	const struct zone_item *items = zone_builder_sort(signing->builder, &n_items);
	if (r == 0)
		r = collect_nsec_names(&chain, items, n_items);
	if (r == 0)
		r = link_nsec_chain(&chain);
	arena_fini(&chain.maps);
	buf_fini(&chain.entries);
	return err_pass(r);
}
