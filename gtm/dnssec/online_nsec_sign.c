/* SPDX-License-Identifier: Apache-2.0
 *
 * online_nsec_sign: signs and caches denials. A denial takes the least recently used of the
 * ONLINE_WINDOW slots after its hash. One response needs fewer, so it never evicts its own.
 */
#include "gtm/dnssec/online_nsec_sign.h"

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "gtm/dnssec/canonical.h"
#include "gtm/dnssec/name_neighbours.h"
#include "gtm/zone/wire.h"

enum {
	N_SLOTS = 1024,
	NODE_BYTES = 2048,
	MAX_TYPES = 256, /* bytes of type bitmaps */
	BURST_PART = 10, /* the burst is the rate per second divided by this */
};

struct denial_slot {
	uint64_t hash; /* 0: free */
	uint64_t used; /* n_lookups at the last use */
	int64_t signed_s;
	uint32_t serial; /* of the last zone version that it was valid for */
};

struct online_denial {
	uint32_t kind;
	struct online_conf conf;
	struct gcra_rate rate;
	int64_t full_at_ns[ONLINE_N_TRANSPORTS];
	uint64_t n_lookups;
	struct denial_slot slots[N_SLOTS];
	uint8_t *nodes; /* owned; NODE_BYTES per slot */
	struct buf scratch;
};

#define ONLINE_KIND OBJ_KIND('o', 'n', 'l', 'n')

int online_new(const struct online_conf *conf, struct online_denial **ret_online)
{
	struct online_denial *online = OBJ_NEW(struct online_denial, ONLINE_KIND);

	if (!online)
		return err_new(-ENOMEM);
	online->conf = *conf;
	online->rate.interval_ns = (int64_t)(1e9 / conf->rate_per_s);
	online->rate.burst = (uint32_t)(conf->rate_per_s / BURST_PART);
	online->nodes = calloc(N_SLOTS, NODE_BYTES);
	buf_init(&online->scratch, SIZE_MAX);
	if (!online->nodes) {
		online_free(online);
		return err_new(-ENOMEM);
	}
	*ret_online = online;
	return 0;
}

void online_free(struct online_denial *online)
{
	if (!online)
		return;
	free(online->nodes);
	buf_fini(&online->scratch);
	OBJ_FREE(online);
}

enum sign_online online_mode(const struct online_denial *online, const struct zone *zone)
{
	const struct zone_signer *signer = online ? online->conf.signer_of(zone) : NULL;

	return signer ? signer->online : SIGN_AHEAD;
}

/* Returns the slot with this hash, or the one to evict. */
static struct denial_slot *find_denial_slot(struct online_denial *online, uint64_t hash)
{
	struct denial_slot *oldest = NULL;

	for (size_t i = 0; i < ONLINE_WINDOW; i++) {
		struct denial_slot *slot = &online->slots[(hash + i) % N_SLOTS];
		if (slot->hash == hash)
			return slot;
		if (!oldest || slot->used < oldest->used)
			oldest = slot;
	}
	return oldest;
}

struct denial {
	const struct zone_signer *signer;
	const struct zone *zone;
	uint8_t owner[ZONE_MAX_NAME], rdata[ZONE_MAX_NAME + MAX_TYPES];
	size_t owner_len, rdata_len; /* the owner is relative to the apex */
	uint32_t ttl_s;
};

static size_t append_apex(const struct denial *denial, uint8_t *name, size_t len)
{
	struct span zone = zone_name(denial->zone);

	memcpy(name + len, zone.at, zone.len);
	return len + zone.len;
}

static struct rrset_wire *init_denial_rrset(struct rrset_wire *rrset, uint16_t type)
{
	*rrset = (struct rrset_wire){ .type = type };
	return rrset;
}

static void add_denial_record(struct rrset_wire *rrset, uint32_t ttl_s, struct span rdata)
{
	uint8_t *at = rrset->bytes + rrset->len;

	wire_put_head(at, rrset->type, ttl_s, rdata.len);
	memcpy(at + WIRE_RECORD_HEAD, rdata.at, rdata.len);
	rrset->len = (uint16_t)(rrset->len + WIRE_RECORD_HEAD + rdata.len);
	rrset->n_records++;
}

/* Signs with each applicable key while space remains. A validator needs only one signature (RFC
 * 6840 5.11), and three fit even with the longest names. */
static int sign_online_nsec(struct online_denial *online, const struct denial *denial,
			    int64_t wall_s, struct rrset_wire *signatures, const uint8_t *end)
{
	struct zone_signer signer = *denial->signer;
	const struct span rdata = span_of(denial->rdata, denial->rdata_len);
	uint8_t name[ZONE_MAX_NAME], made[RRSIG_MAX];
	struct rrset set = {
		.type = DNS_TYPE_NSEC, .ttl_s = denial->ttl_s, .rdata = &rdata, .n = 1
	};
	size_t len;
	int r = 0;

	signer.now_s = wall_s;
	memcpy(name, denial->owner, denial->owner_len);
	set.name = span_of(name, append_apex(denial, name, denial->owner_len));
	for (size_t i = 0; r == 0 && i < signer.keys->n; i++) {
		const struct dnskey *key = &signer.keys->keys[i];
		const uint8_t *at = signatures->bytes + signatures->len;
		size_t max_len =
			WIRE_RECORD_HEAD + RRSIG_HEAD + ZONE_MAX_NAME + dnskey_signature_len(key);
		if (!rrsig_key_signs(key, DNS_TYPE_NSEC) || end - at < (ptrdiff_t)max_len)
			continue;
		struct rrsig_params by =
			zone_signer_params(&signer, key, zone_name(denial->zone), set.name);
		r = rrsig_sign(&by, &set, &online->scratch, made, &len);
		if (r == 0)
			add_denial_record(signatures, denial->ttl_s, span_of(made, len));
	}
	return err_pass(r);
}

static int write_denial_node(struct online_denial *online, const struct denial *denial,
			     int64_t wall_s, struct zone_node *node)
{
	const uint8_t *end = (uint8_t *)node + NODE_BYTES;

	*node = (struct zone_node){ .name_len = (uint8_t)denial->owner_len,
				    .n_rrsets = 2,
				    .steer = ZONE_NO_STEER };
	memcpy(node->name, denial->owner, denial->owner_len);
	uint8_t *at = (uint8_t *)node + rrset_align(sizeof(*node) + node->name_len);
	struct rrset_wire *nsec = init_denial_rrset((struct rrset_wire *)(void *)at, DNS_TYPE_NSEC);
	add_denial_record(nsec, denial->ttl_s, span_of(denial->rdata, denial->rdata_len));
	at = nsec->bytes + rrset_align(nsec->len);
	return err_pass(sign_online_nsec(
		online, denial, wall_s,
		init_denial_rrset((struct rrset_wire *)(void *)at, DNS_TYPE_RRSIG), end));
}

/* Adds the types of a name that exists only for this record. */
static void add_denial_types(struct denial *denial, bool is_name)
{
	uint16_t types[] = { DNS_TYPE_RRSIG, DNS_TYPE_NSEC, DNS_TYPE_NXNAME };

	denial->rdata_len +=
		canon_type_maps(types, is_name ? 3 : 2, denial->rdata + denial->rdata_len);
}

/* Returns the type bitmaps from an existing name's NSEC. */
static struct span nsec_bitmaps(const struct zone_node *node)
{
	const struct rrset_wire *nsec = zone_node_rrset(node, DNS_TYPE_NSEC);
	struct span rdata =
		span_of(nsec->bytes + WIRE_RECORD_HEAD, (size_t)nsec->len - WIRE_RECORD_HEAD);

	return span_from(rdata, wire_name_len(rdata));
}

/* Uses the real predecessor as the owner, with all its types. */
static bool use_real_owner(struct denial *denial, const struct zone_node *last)
{
	struct span types = nsec_bitmaps(last);

	if (types.len > MAX_TYPES)
		return false;
	denial->owner_len = last->name_len;
	memcpy(denial->owner, last->name, last->name_len);
	memcpy(denial->rdata + denial->rdata_len, types.at, types.len);
	denial->rdata_len += types.len;
	return true;
}

/* True if the owner does not exist, and no name lies between `last` and it. */
static bool owner_follows(const struct denial *denial, const struct zone_node *last)
{
	struct span owner = span_of(denial->owner, denial->owner_len);
	bool exists;

	return owner.len && zone_nsec_node(denial->zone, owner, &exists) == last && !exists;
}

/* Returns false if no owner can be synthesized. A real owner reveals a name, so it should be one
 * that the client already knows. */
static bool synthesize_owner(struct denial *denial, struct span labels,
			     const struct zone_node *last)
{
	size_t apex_len = zone_name(denial->zone).len;

	denial->owner_len = neighbour_before(labels, apex_len, denial->owner);
	if (owner_follows(denial, last))
		return true;
	denial->owner_len = neighbour_below_stem(labels, apex_len, denial->owner);
	if (!owner_follows(denial, last))
		return false;
	/* A stem with nothing below it may be a delegation or a DNAME. */
	struct span stem = wire_parent(span_of(denial->owner, denial->owner_len));
	return last->name_len > stem.len && span_ends(span_of(last->name, last->name_len), stem);
}

/* Covers the range from a nonexistent predecessor to the end of the name's subtree. A query may
 * contain any bytes: if there is no such predecessor, the real one is used. */
static bool fill_gap_nsec(struct denial *denial, struct span labels)
{
	size_t apex_len = zone_name(denial->zone).len;
	bool exists;
	const struct zone_node *last = zone_nsec_node(denial->zone, labels, &exists);

	denial->rdata_len = append_apex(denial, denial->rdata,
					neighbour_after(labels, apex_len, denial->rdata));
	if (!synthesize_owner(denial, labels, last))
		return use_real_owner(denial, last);
	add_denial_types(denial, false);
	return true;
}

static void fill_nxname_nsec(struct denial *denial, struct span labels)
{
	size_t apex_len = zone_name(denial->zone).len;

	memcpy(denial->owner, labels.at, labels.len);
	denial->owner_len = labels.len;
	denial->rdata_len =
		append_apex(denial, denial->rdata, neighbour_next(labels, apex_len, denial->rdata));
	add_denial_types(denial, true);
}

static bool fill_online_nsec(struct denial *denial, const struct online_query *query)
{
	if (!query->claims_name)
		return fill_gap_nsec(denial, query->labels);
	fill_nxname_nsec(denial, query->labels);
	return true;
}

/* Includes the signer's start time, which changes with the keys. */
static uint64_t denial_hash(const struct denial *denial, const struct online_query *query)
{
	struct {
		uint64_t zone;
		int64_t began_s;
		uint8_t labels[ZONE_MAX_NAME];
	} key = { zone_index(denial->zone) << 1 | query->claims_name,
		  denial->signer->now_s,
		  { 0 } };

	memcpy(key.labels, query->labels.at, query->labels.len);
	return hash_keyed(span_of(&key, offsetof(typeof(key), labels) + query->labels.len)) | 1;
}

/* A dynamic update may change a denial's TTL, its owner, or the types of a real owner. */
static bool is_denial_current(struct denial *denial, const struct online_query *query,
			      const struct zone_node *cached)
{
	const struct rrset_wire *nsec = zone_first_rrset(cached);

	return fill_online_nsec(denial, query) && rrset_ttl_s(nsec) == denial->ttl_s &&
	       span_eq(span_of(cached->name, cached->name_len),
		       span_of(denial->owner, denial->owner_len)) &&
	       span_eq(rrset_record_data(nsec->bytes), span_of(denial->rdata, denial->rdata_len));
}

const struct zone_node *online_deny(struct online_denial *online, const struct online_query *query,
				    bool *ret_is_new)
{
	struct denial denial = { .signer = online->conf.signer_of(query->zone),
				 .zone = query->zone,
				 .ttl_s = rrset_ttl_s(
					 zone_first_rrset(zone_negative_soa(query->zone))) };
	uint64_t hash = denial_hash(&denial, query);
	struct denial_slot *slot = find_denial_slot(online, hash);
	uint8_t *bytes = online->nodes + (size_t)(slot - online->slots) * NODE_BYTES;
	struct zone_node *node = (struct zone_node *)(void *)bytes;
	int64_t age_s = query->wall_s - slot->signed_s;
	uint32_t serial = zone_serial(query->zone);

	*ret_is_new = false;
	if (slot->hash == hash && age_s >= 0 && age_s < denial.signer->validity_s / 4 &&
	    (slot->serial == serial || is_denial_current(&denial, query, node))) {
		slot->serial = serial;
		slot->used = ++online->n_lookups;
		return node;
	}
	if (!gcra_take(&online->rate, query->now, &online->full_at_ns[query->transport]).passes ||
	    !fill_online_nsec(&denial, query))
		return NULL;
	slot->hash = 0;
	if (write_denial_node(online, &denial, query->wall_s, node) < 0)
		return NULL;
	*slot = (struct denial_slot){ hash, ++online->n_lookups, query->wall_s, serial };
	*ret_is_new = true;
	return node;
}

bool online_gap_implies(const struct zone *zone, struct span labels, struct span other)
{
	size_t apex_len = zone_name(zone).len;
	uint8_t owner[ZONE_MAX_NAME], name[ZONE_MAX_NAME];
	struct span before = span_of(owner, neighbour_before(labels, apex_len, owner));

	if (span_eq(other, labels))
		return false;
	return span_eq(other, before) ||
	       span_eq(other, span_of(name, neighbour_after(labels, apex_len, name))) ||
	       span_eq(before, span_of(name, neighbour_before(other, apex_len, name)));
}
