/* SPDX-License-Identifier: Apache-2.0
 *
 * resign: signatures keep their length, so they are renewed in place in a copy of the zone.
 */
#include "gtm/dnssec/resign.h"

#include "core/log/log.h"
#include "gtm/dnssec/canonical.h"
#include "gtm/dnssec/ds_record.h"
#include "gtm/dnssec/soa_serial.h"
#include "gtm/zone/zone_build.h"

struct span *resign_read_rrset(struct span zone, const struct rrset_wire *set,
			       struct parallel_scratch *scratch, size_t *ret_n)
{
	struct arena *arena = &scratch->arena;
	uint8_t *packet = arena_take_bytes(arena, WIRE_QUESTION_AT + zone.len + set->len);
	uint8_t *out = arena_take_bytes(arena, set->len + (size_t)set->n_names * ZONE_MAX_NAME);
	struct span *rdata = arena_take(arena, set->n_records * sizeof(*rdata));
	struct rrset_reader reader;
	size_t len;

	if (!packet || !out || !rdata)
		return NULL;
	rrset_read_begin(&reader, zone, set, packet);
	for (size_t i = 0; rrset_read_next(&reader, out, &len); i++) {
		rdata[i] = canon_rdata(set->type, span_of(out, len), arena);
		if (!rdata[i].at)
			return NULL;
		out += len;
	}
	*ret_n = canon_sort(rdata, set->n_records);
	return rdata;
}

const struct dnskey *resign_key(const struct dnskeys *keys, const uint8_t *rrsig)
{
	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		if (key->secret && key->algorithm == rrsig[RRSIG_ALGORITHM_AT] &&
		    key->tag == wire_get_u16(rrsig + RRSIG_TAG_AT))
			return key;
	}
	return NULL;
}

int resign_rrset(const struct zone_signer *signer, struct span zone, struct span name,
		 const struct rrset_wire *set, uint8_t *rrsig, struct parallel_scratch *scratch)
{
	const struct dnskey *key = resign_key(signer->keys, rrsig);
	struct rrset rrset = { .name = name,
			       .type = set->type,
			       .ttl_s = wire_get_u32(rrsig + RRSIG_TTL_AT) };
	uint8_t made[RRSIG_MAX];
	size_t len;

	MUST(key); /* the key made the old signature */
	rrset.rdata = resign_read_rrset(zone, set, scratch, &rrset.n);
	if (!rrset.rdata)
		return err_new(-ENOMEM);
	struct rrsig_params by = zone_signer_params(signer, key, zone, name);
	int r = rrsig_sign(&by, &rrset, &scratch->bytes, made, &len);
	if (r == 0)
		memcpy(rrsig, made, len);
	return err_pass(r);
}

/* ---- a whole zone ---- */

static void enter_signed_node(struct signature_walk *walk, const struct zone_node *node)
{
	walk->node = node;
	walk->n_left = node->n_rrsets;
	walk->current = walk->set = zone_first_rrset(node);
	walk->at = 0;
}

struct signature_walk signature_walk(const struct zone *zone)
{
	struct signature_walk walk = { .zone = zone };

	enter_signed_node(&walk, zone_first(zone));
	return walk;
}

static bool next_signed_node(struct signature_walk *walk)
{
	if (walk->node == zone_negative_soa(walk->zone))
		return false;
	const struct zone_node *next = zone_next(walk->zone, walk->node);
	enter_signed_node(walk, next ? next : zone_negative_soa(walk->zone));
	return true;
}

bool signature_walk_next(struct signature_walk *walk)
{
	for (;;) {
		if (walk->n_left == 0) {
			if (!next_signed_node(walk))
				return false;
			continue;
		}
		if (walk->current->type == DNS_TYPE_RRSIG && walk->at < walk->current->len) {
			struct span data = rrset_record_data(walk->current->bytes + walk->at);
			walk->rrsig = data.at;
			walk->at += WIRE_RECORD_HEAD + data.len;
			return true;
		}
		if (walk->current->type != DNS_TYPE_RRSIG)
			walk->set = walk->current;
		walk->current = rrset_next(walk->current);
		walk->n_left--;
		walk->at = 0;
	}
}

static int64_t signature_expiry_s(const uint8_t *rrsig, int64_t now_s)
{
	return rrsig_expiry_s(wire_get_u32(rrsig + RRSIG_BEGINS_AT),
			      wire_get_u32(rrsig + RRSIG_ENDS_AT), now_s);
}

static const uint8_t *find_rrsig_by_key(const struct rrset_wire *signatures,
					const struct dnskey *key)
{
	for (size_t at = 0; signatures && at < signatures->len;) {
		struct span rrsig = rrset_record_data(signatures->bytes + at);
		if (rrsig.at[RRSIG_ALGORITHM_AT] == key->algorithm &&
		    wire_get_u16(rrsig.at + RRSIG_TAG_AT) == key->tag)
			return rrsig.at;
		at += WIRE_RECORD_HEAD + rrsig.len;
	}
	return NULL;
}

const uint8_t *resign_find(const struct zone_signer *signer, const struct dnskey *key,
			   const struct rrset *set, int64_t until_s,
			   struct parallel_scratch *scratch)
{
	const struct zone *old = signer->old;
	struct span zone = zone_name(old), labels = span_first(set->name, set->name.len - zone.len);
	const struct zone_node *node = zone_signed_node(old, labels);
	const struct rrset_wire *rrset = node ? zone_node_rrset(node, set->type) : NULL;
	const uint8_t *rrsig =
		rrset ? find_rrsig_by_key(zone_node_signatures(node, rrset), key) : NULL;
	size_t n;

	if (!rrsig || wire_get_u32(rrsig + RRSIG_TTL_AT) != set->ttl_s ||
	    signature_expiry_s(rrsig, signer->now_s) < until_s)
		return NULL;
	const struct span *rdata = resign_read_rrset(zone, rrset, scratch, &n);
	if (!rdata || n != set->n)
		return NULL;
	for (size_t i = 0; i < n; i++) {
		if (!span_eq(rdata[i], set->rdata[i]))
			return NULL;
	}
	return rrsig;
}

static int64_t earliest_expiry_s(const struct zone *zone, int64_t now_s)
{
	struct signature_walk walk = signature_walk(zone);
	int64_t until_s = INT64_MAX;

	while (signature_walk_next(&walk))
		until_s = MIN(until_s, signature_expiry_s(walk.rrsig, now_s));
	return until_s;
}

int64_t zone_signed_until(const struct zone *zone, int64_t now_s)
{
	const struct zone *static_zone = zone_static(zone);
	int64_t until_s = earliest_expiry_s(zone, now_s);

	return static_zone == zone ? until_s : MIN(until_s, earliest_expiry_s(static_zone, now_s));
}

struct renewal {
	const struct zone_node *node;
	const struct rrset_wire *set;
	size_t rrsig_at; /* offset in zone->nodes */
};

struct resigning {
	struct zone *zone;
	const struct zone_signer *signer;
	struct buf list; /* of struct renewal */
};

static int renew_signature(void *arg, size_t i, struct parallel_scratch *scratch)
{
	struct resigning *resigning = arg;
	const struct renewal *renewal =
		(const struct renewal *)(const void *)resigning->list.at + i;
	const struct zone *zone = resigning->zone;
	uint8_t name[ZONE_MAX_NAME];

	return err_pass(resign_rrset(resigning->signer, zone_name(zone),
				     zone_node_name(zone, renewal->node, name), renewal->set,
				     zone->nodes + renewal->rrsig_at, scratch));
}

int zone_resign(const struct zone *zone, const struct zone_signer *signer, int64_t until_s,
		struct zone **ret_zone)
{
	struct resigning resigning = { .signer = signer };
	int r = zone_copy(zone, &resigning.zone);

	if (r < 0)
		return err_pass(r);
	if (signer->bumps_serial)
		soa_serial_set(resigning.zone,
			       zone_signer_next_serial(signer, signer->old ? signer->old : zone));
	buf_init(&resigning.list, SIZE_MAX);
	struct signature_walk walk = signature_walk(resigning.zone);
	while (signature_walk_next(&walk)) {
		struct renewal renewal = { walk.node, walk.set,
					   (size_t)(walk.rrsig - resigning.zone->nodes) };
		if (signature_expiry_s(walk.rrsig, signer->now_s) < until_s ||
		    (signer->bumps_serial && walk.set->type == DNS_TYPE_SOA))
			buf_add(&resigning.list, span_of(&renewal, sizeof(renewal)));
	}
	r = resigning.list.failed ? err_new(-ENOMEM)
				  : parallel_for(resigning.list.len / sizeof(struct renewal),
						 renew_signature, &resigning, signer->stop);
	buf_fini(&resigning.list);
	if (r == 0 && zone->static_zone)
		r = zone_resign(zone->static_zone, signer, until_s, &resigning.zone->static_zone);
	if (r < 0)
		zone_free(resigning.zone);
	else
		*ret_zone = resigning.zone;
	return err_pass(r);
}

/* ---- new keys: rebuilds the zone from the records that the signer did not generate ---- */

struct rekeying {
	const struct zone *zone;
	const struct dnskeys *before;
	bool has_generated_cds;
};

struct span zone_other_signer_key(const struct zone *zone, const struct dnskeys *keys)
{
	const struct rrset_wire *set = zone_node_rrset(zone_first(zone), DNS_TYPE_DNSKEY);

	for (size_t at = 0; set && at < set->len;) {
		struct span rdata = rrset_record_data(set->bytes + at);
		if (!dnskeys_find_rdata(keys, rdata))
			return rdata;
		at += WIRE_RECORD_HEAD + rdata.len;
	}
	return SPAN_NONE;
}

/* Returns the key that a DNSKEY, CDS or CDNSKEY record stands for, or NULL. */
static const struct dnskey *key_of_record(const struct rekeying *rekeying, uint16_t type,
					  struct span rdata)
{
	uint8_t ds[DNSKEY_DS];

	for (size_t i = 0; i < rekeying->before->n; i++) {
		const struct dnskey *key = &rekeying->before->keys[i];
		struct span key_rdata = span_of(key->rdata, key->rdata_len);
		if (type == DNS_TYPE_CDS && dnskey_ds(key, zone_name(rekeying->zone), ds) == 0)
			key_rdata = span_of(ds, sizeof(ds));
		if (span_eq(rdata, key_rdata))
			return key;
	}
	return NULL;
}

static bool has_only_offered_keys(const struct rekeying *rekeying, uint16_t type)
{
	const struct rrset_wire *set = zone_node_rrset(zone_first(rekeying->zone), type);

	for (size_t at = 0; set && at < set->len;) {
		struct span rdata = rrset_record_data(set->bytes + at);
		const struct dnskey *key = key_of_record(rekeying, type, rdata);
		if (!key || !key->is_for_parent)
			return false;
		at += WIRE_RECORD_HEAD + rdata.len;
	}
	return set != NULL;
}

/* The zone file may have its own DNSKEY, CDS and CDNSKEY records, also for the signer's keys. */
static bool is_signer_record(uint16_t type, struct span rdata, void *arg)
{
	const struct rekeying *rekeying = arg;

	if (type == DNS_TYPE_DNSKEY ||
	    (rekeying->has_generated_cds && (type == DNS_TYPE_CDS || type == DNS_TYPE_CDNSKEY)))
		return key_of_record(rekeying, type, rdata) != NULL;
	return zone_type_is_generated(type);
}

static void on_rekey_error(struct zone_pos pos, const char *reason, void *arg)
{
	const struct rekeying *rekeying = arg;
	char name[1024];

	(void)pos;
	LOG_ERROR("dnssec.sign",
		  kv_str("zone", zone_name_to_text(zone_name(rekeying->zone), name, sizeof(name))),
		  kv_str("reason", reason));
}

int zone_rekey(const struct zone *zone, const struct rekey_source *source,
	       const struct zone_signer *signer, struct zone **ret_zone)
{
	struct rekeying rekeying = { .zone = zone, .before = source->before };
	struct zone_signer zone_signer = *signer;
	struct zone *copy;
	struct zone_builder *builder;
	int r = zone_builder_new(zone_name(zone), &builder);

	if (r < 0)
		return err_pass(r);
	rekeying.has_generated_cds = !zone_other_signer_key(zone, source->before).len &&
				     has_only_offered_keys(&rekeying, DNS_TYPE_CDS) &&
				     has_only_offered_keys(&rekeying, DNS_TYPE_CDNSKEY);
	r = zone_builder_add_zone(builder, zone, is_signer_record, &rekeying);
	for (size_t i = 0; r == 0 && i < source->n_steer; i++) {
		uint8_t name[ZONE_MAX_NAME];
		size_t len = zone_name_from_text(source->steer[i].name, name);
		r = zone_builder_steer(builder, span_of(name, len), &source->steer[i].steered);
	}
	if (r < 0) {
		zone_builder_free(builder);
		return err_pass(r);
	}
	zone_signer.old = zone;
	zone_builder_sign_by(builder, zone_sign, &zone_signer);
	r = zone_builder_finish(builder, on_rekey_error, &rekeying, &copy);
	if (r < 0)
		return err_pass(r);
	copy->awaits_addresses = zone->awaits_addresses;
	if (zone->static_zone) /* it has no steered names */
		r = zone_rekey(zone->static_zone,
			       &(struct rekey_source){ .before = source->before }, signer,
			       &copy->static_zone);
	if (r < 0)
		zone_free(copy);
	else
		*ret_zone = copy;
	return err_pass(r);
}
