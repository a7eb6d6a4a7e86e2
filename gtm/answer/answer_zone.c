/* SPDX-License-Identifier: Apache-2.0
 *
 * answer_zone: looks a query up in a zone, by the algorithm of RFC 1034 4.3.2 with wildcards (RFC
 * 4592) and DNAME (RFC 6672). Aliases are followed only inside the zone.
 */
#include "core/base/obj.h"
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/answer/overlay.h"

enum { MAX_ALIASES = 16 };

/* The name being resolved: first the query name, then the target of each alias. */
struct step {
	struct zone_seek seek;
	size_t at; /* its offset in the packet */
	uint8_t target[ZONE_MAX_NAME];
	const struct zone_node *node; /* as zone_lookup() found it */
	bool by_wildcard;
	const struct zone_node *aliases[MAX_ALIASES]; /* CNAMEs and DNAMEs that were followed */
	unsigned n_aliases;
	const struct zone_node *denier; /* of a steered name's addresses; NULL: the zone's own */
	struct {
		size_t at;      /* offset of the authority section */
		uint32_t ttl_s; /* UINT32_MAX: no limit */
	} nodata; /* of a steered name: a failover ends it, so it expires like an address */
	struct proofs proofs;
	struct {
		const struct rr_image *set; /* its targets get additional records; NULL: none */
		size_t at;
		const struct zone_node *cut; /* NULL: not a referral */
	} named;
};

static const struct query *query_of(const struct answer *a)
{
	return &a->question->query;
}

static size_t zone_at(const struct answer *a)
{
	return (size_t)IMAGE_QUESTION_AT + query_of(a)->name_len -
	       zone_name(a->question->seek.zone).len;
}

/* The packet offset of the owner of the node, which is the current name or an ancestor. */
static size_t owner_above(const struct answer *a, const struct step *step)
{
	return wire_find_end(a->out, step->at, step->seek.labels.len - step->node->name_len);
}

/* ---- RRsets, signatures and additional records ---- */

static bool add_set(struct answer *a, enum section section, const struct zone_node *node,
		    const struct rr_image *set, size_t owner_at)
{
	if (!answer_add(a, section, set, owner_at))
		return false;
	if (!query_of(a)->wants_dnssec)
		return true;
	const struct rr_image *signatures = zone_node_signatures(node, set);
	return !signatures || answer_add(a, section, signatures, owner_at);
}

static bool was_named(const struct image_name *names, size_t i)
{
	for (size_t k = 0; k < i; k++) {
		if (names[k].node == names[i].node)
			return true;
	}
	return false;
}

/* A target's addresses are optional, except for glue below the zone cut itself (RFC 9471 3). */
static bool add_addresses(struct answer *a, const struct zone_node *node, size_t owner_at)
{
	static const uint16_t types[] = { DNS_TYPE_A, DNS_TYPE_AAAA };
	bool all = true;

	for (size_t i = 0; i < ARRAY_LEN(types); i++) {
		const struct rr_image *set = zone_node_set(node, types[i]);
		if (set && !answer_put(a, SECTION_ADDITIONAL, set, owner_at))
			all = false;
	}
	return all;
}

static void add_additionals(struct answer *a, const struct step *step)
{
	enum { MAX_NAMES = 32 };
	const struct image_name *names = image_names(step->named.set);
	const struct zone *zone = a->question->seek.zone;
	const struct zone_node *cut = step->named.cut;

	for (size_t i = 0; i < MIN(step->named.set->n_names, MAX_NAMES); i++) {
		if (!names[i].node || was_named(names, i))
			continue;
		const struct zone_node *node = zone_node_at(zone, names[i].node);
		size_t owner_at = wire_find_end(a->out, step->named.at + names[i].at, 0);
		bool glue = cut && span_ends(span_of(node->name, node->name_len),
					     span_of(cut->name, cut->name_len));
		if (!add_addresses(a, node, owner_at) && glue)
			a->truncated = true;
	}
}

/* RFC 2308 2. The current node lacks the type, or is the closest encloser of the missing name. */
static void deny(struct answer *a, struct step *step, bool no_such_name)
{
	const struct zone_node *denial = zone_denial(step->seek.zone);

	if (no_such_name) {
		a->rcode = RCODE_NXDOMAIN; /* also after an alias: RFC 6604 3 */
		proofs_of_no_name(&step->proofs, step->seek.labels, step->node);
	} else {
		if (step->denier)
			proofs_of_no_address(&step->proofs, step->denier);
		else
			proofs_of_no_type(&step->proofs, step->node);
		if (step->by_wildcard)
			proofs_of_wildcard(&step->proofs, step->seek.labels, step->node, false);
	}
	add_set(a, SECTION_AUTHORITY, denial, zone_node_images(denial), zone_at(a));
}

/* ---- steered names ------------------------------------------------------------------------- */

static struct client_net client_of(const struct answer *a)
{
	const struct query *q = query_of(a);

	return q->has_ecs
		       ? client_net_of_ecs(q->ecs_family, q->ecs_source_bits, q->ecs_bytes, a->from)
		       : client_net_of_addr(a->from);
}

/* Lowers the TTL of the records from `at` on, whose owners end in compression pointers. */
static void cap_ttls(struct answer *a, size_t at, uint32_t ttl_s)
{
	enum { TTL_AT = 6, RDLENGTH_AT = 10, MAX_LABEL = 63 };

	for (; at < a->len; at += IMAGE_RECORD_HEAD + wire_get_u16(a->out + at + RDLENGTH_AT)) {
		while (a->out[at] <= MAX_LABEL)
			at += a->out[at] + 1u;
		wire_put_u32(a->out + at + TTL_AT, MIN(wire_get_u32(a->out + at + TTL_AT), ttl_s));
	}
}

static void answer_steered(struct answer *a, struct step *step, uint16_t type)
{
	struct client_net client = client_of(a);
	struct steer_answer chosen;

	if (steer_choose(a->serving->steer, (size_t)step->node->steer, type, &client, &chosen) ==
	    STEER_NOTHING) {
		a->rcode = RCODE_SERVFAIL;
		a->flags &= (uint16_t)~FLAG_AA;
		a->why = EDE_NOT_READY;
		return;
	}
	metric_add(a->serving->metrics,
		   chosen.region < 0 ? GTM_METRIC_FALLBACK : GTM_METRIC_STEERED, 1);
	tally_region(a->serving->tally, chosen.region);
	a->scope_bits = chosen.scope_bits;
	for (size_t i = 0; i < chosen.n_images; i++)
		answer_add(a, SECTION_ANSWER, chosen.images[i], step->at);
	if (chosen.signatures && query_of(a)->wants_dnssec)
		answer_add(a, SECTION_ANSWER, chosen.signatures, step->at);
	step->denier = chosen.denier;
	if (chosen.n_images > 0)
		return;
	step->nodata.at = a->len;
	step->nodata.ttl_s = chosen.ttl_s;
	deny(a, step, false);
}

/* ---- aliases ------------------------------------------------------------------------------- */

/* Continues with the name at offset `at`. Returns false if it is outside this zone. */
static bool go_to(struct answer *a, struct step *step, size_t at)
{
	size_t len = wire_read_name(span_of(a->out, a->len), at, step->target);
	struct span name = span_of(step->target, len);

	MUST(len > 0);
	if (zone_set_find(a->serving->zones, name) != step->seek.zone)
		return false;
	step->seek = zone_seek(step->seek.zone, name);
	step->at = wire_find_end(a->out, at, 0);
	return true;
}

/* Returns false if the node's alias is already in the answer, so a loop is written once. */
static bool visit_alias(struct step *step)
{
	for (unsigned i = 0; i < step->n_aliases; i++) {
		if (step->aliases[i] == step->node)
			return false;
	}
	step->aliases[step->n_aliases++] = step->node;
	return true;
}

static bool follow_cname(struct answer *a, struct step *step, const struct rr_image *cname)
{
	size_t target_at = a->len + IMAGE_RECORD_HEAD;

	return visit_alias(step) && add_set(a, SECTION_ANSWER, step->node, cname, step->at) &&
	       go_to(a, step, target_at);
}

/* RFC 6672 2.2: the synthesized CNAME is the labels below the owner, followed by the target. */
static bool follow_dname(struct answer *a, struct step *step)
{
	const struct rr_image *dname = zone_node_set(step->node, DNS_TYPE_DNAME);
	size_t before = step->seek.labels.len - step->node->name_len;
	struct span target =
		span_of(dname->bytes + IMAGE_RECORD_HEAD, (size_t)dname->len - IMAGE_RECORD_HEAD);
	union {
		struct rr_image image;
		uint8_t room[sizeof(struct rr_image) + IMAGE_RECORD_HEAD + ZONE_MAX_NAME + 1];
	} cname;

	if (!visit_alias(step) ||
	    !add_set(a, SECTION_ANSWER, step->node, dname, owner_above(a, step)))
		return false;
	if (before + target.len > ZONE_MAX_NAME) {
		a->rcode = RCODE_YXDOMAIN;
		return false;
	}
	size_t len = before + target.len, at = a->len + IMAGE_RECORD_HEAD;
	uint8_t *bytes = cname.image.bytes;
	cname.image = (struct rr_image){ .type = DNS_TYPE_CNAME,
					 .n_records = 1,
					 .len = (uint16_t)(IMAGE_RECORD_HEAD + len) };
	wire_put_head(bytes, DNS_TYPE_CNAME, image_ttl_s(dname), len);
	memcpy(bytes + IMAGE_RECORD_HEAD, step->seek.labels.at, before);
	memcpy(bytes + IMAGE_RECORD_HEAD + before, target.at, target.len);
	return answer_add(a, SECTION_ANSWER, &cname.image, step->at) &&
	       query_of(a)->type != DNS_TYPE_CNAME && go_to(a, step, at);
}

/* ---- one name ---- */

static void refer(struct answer *a, struct step *step)
{
	const struct zone_node *cut = step->node;
	const struct rr_image *servers = zone_node_set(cut, DNS_TYPE_NS);
	const struct rr_image *ds = zone_node_set(cut, DNS_TYPE_DS);
	size_t owner_at = owner_above(a, step), at = a->len;

	if (a->n_records[SECTION_ANSWER] == 0)
		a->flags &= (uint16_t)~FLAG_AA;
	if (!answer_add(a, SECTION_AUTHORITY, servers, owner_at))
		return;
	/* RFC 4035 3.1.4: a signed zone adds the DS, or proves its absence. */
	if (!ds)
		proofs_of_no_type(&step->proofs, cut);
	else if (query_of(a)->wants_dnssec && zone_node_signatures(cut, ds))
		add_set(a, SECTION_AUTHORITY, cut, ds, owner_at);
	step->named.set = servers;
	step->named.at = at;
	step->named.cut = cut;
}

/* RFC 8482 4.1: ANY gets only one of the RRsets. */
static const struct rr_image *set_for(const struct zone_node *node, uint16_t type)
{
	if (type == DNS_TYPE_ANY)
		return node->n_sets ? zone_node_images(node) : NULL;
	return zone_node_set(node, type);
}

/* True if the node has an RRset other than NSEC to answer ANY with. */
static bool has_data(const struct zone_node *node)
{
	return node->n_sets && zone_node_images(node)->type != DNS_TYPE_NSEC;
}

/* Returns false if the overlay does not change the RRset. */
static bool answer_overlaid(struct answer *a, const struct step *step,
			    const struct rr_image *original)
{
	const struct overlay_set *set = overlay_find(a->serving->overlay, original);

	if (!set)
		return false;
	for (size_t i = 0; i < set->n_records; i++)
		answer_add(a, SECTION_ANSWER, set->records[i], step->at);
	if (set->signatures && query_of(a)->wants_dnssec)
		answer_add(a, SECTION_ANSWER, set->signatures, step->at);
	return true;
}

/* Returns true if an alias was followed, and the lookup continues with its target. */
static bool answer_node(struct answer *a, struct step *step)
{
	const struct zone_node *node = step->node;
	uint16_t type = query_of(a)->type;

	if (node->steer >= 0 && (steer_has_type(a->serving->steer, (size_t)node->steer, type) ||
				 (type == DNS_TYPE_ANY && !has_data(node)))) {
		answer_steered(a, step, type == DNS_TYPE_ANY ? DNS_TYPE_A : type);
		return false;
	}
	const struct rr_image *set = set_for(node, type == DNS_TYPE_IXFR ? DNS_TYPE_SOA : type);
	if (set) {
		if (a->serving->overlay && answer_overlaid(a, step, set))
			return false;
		step->named.at = a->len;
		if (add_set(a, SECTION_ANSWER, node, set, step->at) && set->n_names)
			step->named.set = set;
		return false;
	}
	const struct rr_image *cname = zone_node_set(node, DNS_TYPE_CNAME);
	if (cname)
		return follow_cname(a, step, cname);
	deny(a, step, false);
	return false;
}

/* At a zone cut, the parent is authoritative only for the DS (RFC 4035 3.1.4.1). */
static bool asks_for_ds(const struct answer *a, const struct step *step)
{
	return query_of(a)->type == DNS_TYPE_DS && step->seek.labels.len == step->node->name_len;
}

static bool answer_step(struct answer *a, struct step *step)
{
	enum zone_outcome outcome = (enum zone_outcome)zone_lookup(&step->seek, &step->node);

	step->by_wildcard = outcome == ZONE_FOUND_WILDCARD;
	switch (outcome) {
	case ZONE_FOUND_WILDCARD:
		a->by_wildcard = true;
		proofs_of_wildcard(&step->proofs, step->seek.labels, step->node, true);
		return answer_node(a, step);
	case ZONE_FOUND:
		return answer_node(a, step);
	case ZONE_REFERRAL:
		if (asks_for_ds(a, step))
			return answer_node(a, step);
		refer(a, step);
		return false;
	case ZONE_REDIRECT:
		return follow_dname(a, step);
	case ZONE_NXDOMAIN:
		deny(a, step, true);
		return false;
	}
	UNREACHABLE();
}

void answer_from_zone(struct answer *a)
{
	struct step step;

	step.seek = a->question->seek;
	step.at = IMAGE_QUESTION_AT;
	step.n_aliases = 0;
	step.denier = NULL;
	step.nodata.at = 0;
	step.nodata.ttl_s = UINT32_MAX;
	step.named.set = NULL;
	step.named.cut = NULL;
	proofs_init(&step.proofs, a, step.seek.zone);
	for (unsigned i = 0; i < MAX_ALIASES && answer_step(a, &step); i++)
		continue;
	if ((step.proofs.n || step.proofs.is_missing) && !proofs_write(&step.proofs, a, zone_at(a)))
		return;
	if (step.nodata.ttl_s != UINT32_MAX) /* resolvers reuse the proofs too (RFC 8198) */
		cap_ttls(a, step.nodata.at, step.nodata.ttl_s);
	if (step.named.set)
		add_additionals(a, &step);
}
