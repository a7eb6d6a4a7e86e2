/* SPDX-License-Identifier: Apache-2.0
 *
 * answer_denial_proofs: NSEC and NSEC3 proofs for negative and wildcard answers (RFC 4035 3.1.3,
 * 5155 7.2). They are collected during the lookup and written after it, because the answer section
 * must be complete before the authority section begins.
 */
#include "core/base/obj.h"
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/gtm_metrics.h"

static struct span node_labels(const struct zone_node *node)
{
	return span_of(node->name, node->name_len);
}

/* Returns the index of the proof with that owner, or proofs->n. An owner has only one. */
static size_t find_proof(const struct denial_proofs *proofs, const struct zone_node *denier)
{
	size_t i = 0;

	while (i < proofs->n && !span_eq(node_labels(proofs->deniers[i]), node_labels(denier)))
		i++;
	return i;
}

static void add_proof(struct denial_proofs *proofs, const struct zone_node *denier)
{
	if (denier && proofs->n < ANSWER_MAX_PROOFS && find_proof(proofs, denier) == proofs->n)
		proofs->deniers[proofs->n++] = denier;
}

/* Replaces the zone's own record of that owner, if listed: this one proves at least as much. */
static void replace_proof(struct denial_proofs *proofs, const struct zone_node *denier)
{
	size_t at = find_proof(proofs, denier);

	if (at < proofs->n)
		proofs->deniers[at] = denier;
	else
		add_proof(proofs, denier);
}

static void add_online_proof(struct denial_proofs *proofs, struct span labels, bool claims_name)
{
	const struct dns_response *a = proofs->answer;
	const struct online_query request = {
		.zone = proofs->zone,
		.labels = labels,
		.claims_name = claims_name,
		.transport = a->transport == ANSWER_UDP ? ONLINE_UDP : ONLINE_OTHERS,
		.now = loop_now(a->ctx->loop),
		.wall_s = loop_wall_s(a->ctx->loop),
	};
	bool is_new;
	const struct zone_node *denier = online_deny(a->ctx->online, &request, &is_new);

	if (denier)
		replace_proof(proofs, denier);
	else
		proofs->is_missing = true;
	if (is_new)
		metric_add(a->ctx->metrics, GTM_METRIC_DENIALS_SIGNED, 1);
}

/* Proves that a name does not exist. */
static void add_cover(struct denial_proofs *proofs, struct span labels)
{
	bool is_exact;

	if (proofs->style == SIGN_AHEAD)
		add_proof(proofs, zone_nsec_node(proofs->zone, labels, &is_exact));
	else
		add_online_proof(proofs, labels, false);
}

/* The name one label longer than the encloser. If it does not exist, nothing below it does. */
static struct span next_closer(struct span labels, size_t encloser_len)
{
	while (labels.len > encloser_len && wire_parent(labels).len > encloser_len)
		labels = wire_parent(labels);
	return labels;
}

static void add_gap(struct denial_proofs *proofs, struct span labels, size_t encloser_len)
{
	add_cover(proofs, next_closer(labels, encloser_len));
}

/* RFC 5155 7.2.1: proves the closest encloser that has an NSEC3 (with opt-out, not all do), and
 * that the next closer name does not exist. With NSEC, the second proof implies the first. */
static void add_encloser(struct denial_proofs *proofs, struct span labels, size_t encloser_len)
{
	struct span encloser = span_from(labels, labels.len - encloser_len);
	const struct zone_node *denier;
	bool is_exact = false;

	if (zone_denial_type(proofs->zone) == DNS_TYPE_NSEC3) {
		denier = zone_nsec_node(proofs->zone, encloser, &is_exact);
		while (!is_exact && encloser.len) {
			encloser = wire_parent(encloser);
			denier = zone_nsec_node(proofs->zone, encloser, &is_exact);
		}
		add_proof(proofs, denier);
	}
	add_gap(proofs, labels, encloser.len);
}

void proofs_init(struct denial_proofs *proofs, const struct dns_response *a,
		 const struct zone *zone)
{
	bool are_wanted = a->question->query.wants_dnssec && zone_denial_type(zone);

	proofs->zone = are_wanted ? zone : NULL;
	proofs->answer = a;
	proofs->n = 0;
	proofs->is_missing = proofs->claims_name = false;
	proofs->style =
		are_wanted && a->ctx->online ? online_mode(a->ctx->online, zone) : SIGN_AHEAD;
}

/* True if one record denies the name, by claiming that it exists without types. This is also needed
 * where two records would contradict each other, as for "*\000". */
static bool is_denied_alone(const struct denial_proofs *proofs, struct span labels,
			    struct span wildcard)
{
	struct span name = next_closer(labels, wire_parent(wildcard).len);

	return proofs->style == SIGN_COMPACT || online_gap_implies(proofs->zone, wildcard, name);
}

void proofs_add_nxdomain(struct denial_proofs *proofs, struct span labels,
			 const struct zone_node *encloser)
{
	uint8_t wild[ZONE_MAX_NAME + 2];
	struct span wildcard = { wild, encloser->name_len + 2u };

	if (!proofs->zone)
		return;
	wild[0] = 1;
	wild[1] = '*';
	memcpy(wild + 2, encloser->name, encloser->name_len);
	if (proofs->style != SIGN_AHEAD && is_denied_alone(proofs, labels, wildcard)) {
		add_online_proof(proofs, labels, true);
		proofs->claims_name = true;
		return;
	}
	add_encloser(proofs, labels, encloser->name_len);
	add_cover(proofs, wildcard);
}

void proofs_add_nodata(struct denial_proofs *proofs, const struct zone_node *node)
{
	struct span labels = node_labels(node);
	bool is_exact;

	if (!proofs->zone)
		return;
	const struct zone_node *denier = zone_nsec_node(proofs->zone, labels, &is_exact);
	if (is_exact || zone_denial_type(proofs->zone) == DNS_TYPE_NSEC)
		add_proof(proofs, denier); /* a covering NSEC proves an empty non-terminal */
	else if (labels.len)
		add_encloser(proofs, labels, wire_parent(labels).len); /* opt-out */
}

void proofs_add_steered(struct denial_proofs *proofs, const struct zone_node *denier)
{
	if (proofs->zone)
		replace_proof(proofs, denier);
}

void proofs_add_wildcard(struct denial_proofs *proofs, struct span labels,
			 const struct zone_node *wild, bool has_type)
{
	size_t encloser_len = wire_parent(node_labels(wild)).len;

	if (!proofs->zone)
		return;
	if (has_type)
		add_gap(proofs, labels, encloser_len);
	else
		add_encloser(proofs, labels, encloser_len);
}

/* The owner is not in the packet yet: its labels precede the record's pointer to the zone name. */
static bool write_proof(struct dns_response *a, const struct zone_node *denier, uint16_t type,
			size_t zone_at)
{
	const struct rrset_wire *set = zone_node_rrset(denier, type);
	const struct rrset_wire *signatures = zone_node_signatures(denier, set);
	size_t owner_at = denier->name_len ? a->len : zone_at;

	if (denier->name_len > a->max_len - a->len) {
		a->truncated = true;
		return false;
	}
	memcpy(a->out + a->len, denier->name, denier->name_len);
	a->len += denier->name_len;
	if (!answer_add(a, SECTION_AUTHORITY, set, zone_at)) {
		a->len -= denier->name_len;
		return false;
	}
	return !signatures || answer_add(a, SECTION_AUTHORITY, signatures, owner_at);
}

/* Validators reject a denial without its proof. A retry over TCP cannot be spoofed, and has a
 * signing budget that UDP floods do not use up. */
static void fail_unproven(struct dns_response *a)
{
	metric_add(a->ctx->metrics, GTM_METRIC_DENIALS_MISSING, 1);
	memset(a->n_records, 0, sizeof(a->n_records));
	a->len = WIRE_QUESTION_AT + a->question->query.name_len + 4u;
	a->rcode = RCODE_NOERROR;
	a->truncated = a->transport == ANSWER_UDP;
	if (a->truncated)
		return;
	a->rcode = RCODE_SERVFAIL;
	a->flags &= (uint16_t)~FLAG_AA;
	a->ede = EDE_NOT_READY;
}

bool proofs_write(const struct denial_proofs *proofs, struct dns_response *a, size_t zone_at)
{
	if (proofs->is_missing) {
		fail_unproven(a);
		return false;
	}
	a->is_compact = proofs->claims_name && a->question->query.compact_ok;
	if (proofs->claims_name && !a->is_compact)
		a->rcode = RCODE_NOERROR; /* matches the proof: RFC 9824 3.1 */
	for (size_t i = 0; i < proofs->n; i++) {
		if (!write_proof(a, proofs->deniers[i], zone_denial_type(proofs->zone), zone_at))
			break;
	}
	return true;
}
