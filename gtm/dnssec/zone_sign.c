/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_sign: checks that a zone can be signed, adds its keys, and runs the signing steps.
 */
#include "gtm/dnssec/zone_sign.h"

#include "core/base/hash.h"
#include "gtm/dnssec/sign_priv.h"

enum { MINIMUM_BYTES = 4, BEFORE_S = 3600 /* resolvers' clocks may be behind */ };

/* Expiry times are jittered, so that renewals do not all fall due together. */
struct rrsig_by zone_signer_by(const struct zone_signer *signer, const struct dnskey *key,
			       struct span zone, struct span name)
{
	uint32_t spread_s = signer->validity_s / 8 + 1;

	return (struct rrsig_by){
		.key = key,
		.zone = zone,
		.begins_s = (uint32_t)signer->now_s - BEFORE_S,
		.ends_s = (uint32_t)signer->now_s + signer->validity_s -
			  (uint32_t)(hash_fixed(name, 0) % spread_s),
	};
}

static size_t run_len(const struct zone_item *items, size_t n)
{
	size_t len = 1;

	while (len < n && (items[len].key == items[0].key ||
			   span_eq(zone_item_key(&items[len]), zone_item_key(&items[0]))))
		len++;
	return len;
}

bool name_walk_next(struct name_walk *walk)
{
	while (walk->next < walk->n_items) {
		bool has_dname = false;
		walk->run = walk->items + walk->next;
		walk->n_run = run_len(walk->run, walk->n_items - walk->next);
		walk->next += walk->n_run;
		struct span key = zone_item_key(walk->run);
		if (walk->hides && zone_key_is_below(key, walk->hider))
			continue;
		walk->is_cut = false;
		for (size_t i = 0; i < walk->n_run; i++) {
			walk->is_cut |= key.len && walk->run[i].type == DNS_TYPE_NS;
			has_dname |= walk->run[i].type == DNS_TYPE_DNAME;
		}
		if (walk->is_cut || has_dname) {
			walk->hider = key;
			walk->hides = true;
		}
		return true;
	}
	return false;
}

size_t sign_name_of(const struct signing *signing, struct span key, uint8_t name[ZONE_MAX_NAME])
{
	struct span apex = zone_builder_apex(signing->builder);
	size_t len = zone_key_read(key, name);

	memcpy(name + len, apex.at, apex.len);
	return len + apex.len;
}

/* Existing DNSSEC records would conflict with the generated ones. */
static void check_unsigned(struct signing *signing, const struct zone_item *items, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (items[i].type != DNS_TYPE_RRSIG && items[i].type != DNS_TYPE_NSEC &&
		    items[i].type != DNS_TYPE_NSEC3 && items[i].type != DNS_TYPE_NSEC3PARAM)
			continue;
		zone_fault(signing->faults, &items[i],
			   "the zone is signed already: remove its DNSSEC records, or remove "
			   "`dnssec`");
		return;
	}
}

static void check_ttls(struct signing *signing, const struct zone_item *items, size_t n)
{
	uint32_t max_ttl_s = signing->signer->max_ttl_s;

	for (size_t i = 0; max_ttl_s && i < n; i++) {
		if (items[i].ttl_s > max_ttl_s) {
			zone_fault(signing->faults, &items[i],
				   "the TTL is longer than `dnssec.max_zone_ttl`, which makes key "
				   "rollovers unsafe: lower the TTL, or raise `max_zone_ttl`");
			return;
		}
	}
}

/* Returns false without a usable SOA, which the builder reports. */
static bool read_apex(struct signing *signing, const struct zone_item *items, size_t n)
{
	bool has_soa = false;

	for (size_t i = 0; i < n && items[i].key_len == 0; i++) {
		signing->has_cds |=
			items[i].type == DNS_TYPE_CDS || items[i].type == DNS_TYPE_CDNSKEY;
		if (items[i].type != DNS_TYPE_SOA || items[i].rdata_len < MINIMUM_BYTES)
			continue;
		signing->denial_ttl_s =
			MIN(items[i].ttl_s,
			    wire_get_u32(items[i].rdata + items[i].rdata_len - MINIMUM_BYTES));
		has_soa = true;
	}
	return has_soa;
}

static int add_to_apex(const struct signing *signing, uint16_t type, struct span rdata)
{
	const struct zone_record record = { .name = zone_builder_apex(signing->builder),
					    .type = type,
					    .ttl_s = signing->signer->key_ttl_s,
					    .rdata = rdata };

	return err_pass(zone_builder_add(signing->builder, &record));
}

/* CDS and CDNSKEY let a registrar update the DS automatically (RFC 7344, 8078). */
static int add_for_parent(const struct signing *signing, const struct dnskey *key)
{
	uint8_t ds[DNSKEY_DS];
	int r = dnskey_ds(key, zone_builder_apex(signing->builder), ds);

	if (r == 0)
		r = add_to_apex(signing, DNS_TYPE_CDS, span_of(ds, sizeof(ds)));
	if (r == 0)
		r = add_to_apex(signing, DNS_TYPE_CDNSKEY, span_of(key->rdata, key->rdata_len));
	return err_pass(r);
}

static int add_keys(const struct signing *signing)
{
	const struct dnskeys *keys = signing->signer->keys;
	int r = 0;

	for (size_t i = 0; r == 0 && i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		if (key->is_published)
			r = add_to_apex(signing, DNS_TYPE_DNSKEY,
					span_of(key->rdata, key->rdata_len));
		if (r == 0 && !signing->has_cds && key->is_for_parent)
			r = add_for_parent(signing, key);
	}
	return err_pass(r);
}

/* An RRSIG identifies its key by tag, and tags can collide. */
static bool has_key_alone(const struct rr_image *set, const struct dnskey *key)
{
	bool has = false;

	for (size_t at = 0; at < set->len;) {
		struct span rdata = image_record_data(set->bytes + at);
		if (span_eq(rdata, span_of(key->rdata, key->rdata_len)))
			has = true;
		else if (dnskey_tag(rdata) == key->tag)
			return false;
		at += IMAGE_RECORD_HEAD + rdata.len;
	}
	return has;
}

static void find_old(struct signing *signing)
{
	const struct dnskeys *keys = signing->signer->keys;
	const struct zone *old = signing->signer->old;
	const struct rr_image *set = old ? zone_node_set(zone_first(old), DNS_TYPE_DNSKEY) : NULL;

	for (size_t i = 0; set && i < keys->n; i++) {
		if (has_key_alone(set, &keys->keys[i]))
			signing->old_keys |= UINT64_C(1) << i;
	}
}

int zone_sign(struct zone_builder *builder, struct zone_faults *faults, const void *signer)
{
	struct signing signing = { .builder = builder, .signer = signer, .faults = faults };
	size_t n;
	const struct zone_item *items = zone_builder_sort(builder, &n);

	find_old(&signing);
	check_unsigned(&signing, items, n);
	check_ttls(&signing, items, n);
	if (faults->n || !read_apex(&signing, items, n))
		return 0;
	int r = add_keys(&signing);
	if (r == 0)
		r = sign_add_chain(&signing);
	if (r == 0)
		r = sign_add_signatures(&signing);
	return err_pass(r);
}
