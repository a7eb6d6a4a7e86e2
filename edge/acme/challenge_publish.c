/* SPDX-License-Identifier: Apache-2.0
 *
 * challenge_publish: publishes this edge's ACME status and selects the challenges that it answers.
 * Local members learn of a challenge when a gateway reports answering it. They publish only which
 * certificates they serve, so a renewal causes no gossip in a region of thousands of edges.
 */
#include <stdio.h>

#include "core/base/hash.h"
#include "edge/acme/http01_tokens.h"
#include "edge/acme/manager_priv.h"

/* An answered challenge yields a certificate, so the requester must be allowed to hold it. */
static bool may_answer_challenge(const struct acme_manager *mgr,
				 const struct acme_challenge *challenge)
{
	const struct acme_cert *cert = manager_find(mgr, challenge->id);
	bool is_relayed = challenge->state == ACME_ANSWERED && manager_is_local(mgr);

	if (!cert || challenge->kind != ACME_HTTP_01 ||
	    (challenge->state != ACME_REQUESTED && !is_relayed))
		return false;
	const struct acme_certificate_conf *spec = cert->state.spec;
	return spec->challenge == ACME_HTTP_01 && acme_certificate_has(spec, challenge->host) &&
	       acme_region_is_among(challenge->member->region, spec->regions, spec->n_regions);
}

static bool challenge_is_listed(const struct acme_challenge *list, size_t n,
				const struct acme_challenge *challenge)
{
	for (size_t i = 0; i < n; i++) {
		if (acme_challenge_is_same(&list[i], challenge))
			return true;
	}
	return false;
}

/* This edge's own challenges come first. */
static size_t challenges_list(const struct acme_manager *mgr, struct acme_challenge *list)
{
	size_t n = 0;

	if (mgr->ordering.cert) {
		const struct acme_progress *progress = acme_order_progress(mgr->ordering.order);
		n = progress->n_challenges;
		memcpy(list, progress->challenges, n * sizeof(*list));
	}
	for (size_t i = 0; i < mgr->registry.n_challenges && n < ACME_MAX_CHALLENGES; i++) {
		const struct acme_challenge *challenge = &mgr->registry.challenges[i];
		if (!may_answer_challenge(mgr, challenge) ||
		    challenge_is_listed(list, n, challenge))
			continue;
		list[n] = *challenge;
		list[n++].state = ACME_ANSWERED;
	}
	return n;
}

static void publish_http01_tokens(struct acme_manager *mgr, const struct acme_challenge *list,
				  size_t n)
{
	uint64_t hash = 0;

	for (size_t i = 0; i < n; i++)
		hash = hash_fixed(span_str(list[i].answer), hash);
	struct snapshot *tokens = hash != mgr->tokens_hash ? acme_tokens_new(list, n) : NULL;
	if (!tokens)
		return;
	mgr->tokens_hash = hash;
	mgr->setup.on_tokens(tokens, mgr->setup.arg);
	snapshot_unref(tokens);
}

/* Without memory, the next tick tries again. */
static void publish_acme_record(struct acme_manager *mgr, const struct acme_challenge *list,
				size_t n)
{
	struct acme_status statuses[ACME_MAX_CERTIFICATES];
	bool is_local = manager_is_local(mgr);
	const struct acme_record record = { span_of(mgr->public_key, sizeof(mgr->public_key)),
					    statuses, mgr->n_certs, list, is_local ? 0 : n };
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, GOSSIP_RECORD_MAX_BYTES);
	for (size_t i = 0; i < mgr->n_certs; i++) {
		const struct acme_status *own = &mgr->certs[i]->state.status;
		statuses[i] = is_local ? (struct acme_status){ .id = own->id } : *own;
	}
	if (acme_record_pack(&record, &bytes) < 0)
		return;
	uint64_t hash = bytes.len ? hash_fixed(buf_span(&bytes), 0) : 0;
	if (hash != mgr->record_hash &&
	    cluster_report_record(mgr->setup.cluster, RECORD_ACME, buf_span(&bytes)) == 0)
		mgr->record_hash = hash;
}

void manager_publish(struct acme_manager *mgr)
{
	struct acme_challenge list[ACME_MAX_CHALLENGES];
	size_t n = challenges_list(mgr, list);

	publish_http01_tokens(mgr, list, n);
	if (mgr->setup.cluster)
		publish_acme_record(mgr, list, n);
}

/* ---- challenge propagation ---- */

static enum acme_readiness report_unanswered(const struct view_member *member,
					     const struct acme_challenge *challenge, char *reterr)
{
	snprintf(reterr, ACME_PROBLEM_TEXT,
		 "%s does not answer the challenge for %s: check that it has the same ACME "
		 "configuration and version as this edge",
		 member->name, challenge->host);
	return READY_NOT_YET;
}

static enum acme_readiness dns01_readiness(const struct acme_manager *mgr,
					   const struct acme_challenge *challenge, char *reterr)
{
	const struct view *view = *mgr->setup.view;
	bool is_answered = false;

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *gtm = &view->members[i];
		if (!(gtm->roles & ROLE_GTM) || !member_is_known_live(gtm))
			continue;
		enum acme_challenge_state state =
			acme_registry_state(&mgr->registry, &gtm->id, challenge);
		if (state == ACME_REQUESTED &&
		    !(gtm->roles & ROLE_EDGE)) /* else it may not run a GTM */
			return report_unanswered(gtm, challenge, reterr);
		if (state == ACME_REFUSED) {
			snprintf(reterr, ACME_PROBLEM_TEXT,
				 "%s refuses the challenge for %s: allow it in dns.zones[].acme "
				 "there",
				 gtm->name, challenge->host);
			return READY_REFUSED;
		}
		is_answered |= state == ACME_ANSWERED;
	}
	if (!is_answered)
		snprintf(reterr, ACME_PROBLEM_TEXT,
			 "no live GTM serves the zone of _acme-challenge.%s", challenge->host);
	return is_answered ? READY_ALL : READY_NOT_YET;
}

static enum acme_readiness http01_readiness(const struct acme_manager *mgr,
					    const struct acme_challenge *challenge, char *reterr)
{
	const struct acme_peers peers = manager_peers(mgr, mgr->ordering.cert);
	const struct acme_status *peer = NULL;

	while ((peer = acme_peers_next(&peers, peer))) {
		if (peer->member->gossip_role != GOSSIP_LOCAL &&
		    acme_registry_state(&mgr->registry, &peer->member->id, challenge) !=
			    ACME_ANSWERED)
			return report_unanswered(peer->member, challenge, reterr);
	}
	return READY_ALL;
}

enum acme_readiness manager_readiness(const struct acme_manager *mgr, char *reterr)
{
	const struct acme_progress *progress = acme_order_progress(mgr->ordering.order);
	enum acme_readiness readiness = READY_ALL;

	for (size_t i = 0; readiness == READY_ALL && i < progress->n_challenges; i++) {
		const struct acme_challenge *challenge = &progress->challenges[i];
		readiness = challenge->kind == ACME_DNS_01
				    ? dns01_readiness(mgr, challenge, reterr)
				    : http01_readiness(mgr, challenge, reterr);
	}
	return readiness;
}
