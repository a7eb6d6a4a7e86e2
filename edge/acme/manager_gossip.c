/* SPDX-License-Identifier: Apache-2.0
 *
 * manager_gossip: publishes this edge's ACME status and selects the challenges that it answers.
 * Local members learn of a challenge when a gateway reports answering it. They publish only which
 * certificates they serve, so a renewal causes no gossip in a region of thousands of edges.
 */
#include <stdio.h>

#include "core/base/hash.h"
#include "edge/acme/http01_tokens.h"
#include "edge/acme/manager_priv.h"

/* An answered challenge yields a certificate, so the requester must be allowed to hold it. */
static bool is_to_answer(const struct acme_keeper *keeper, const struct acme_challenge *challenge)
{
	const struct charge *charge = keeper_find(keeper, challenge->id);
	bool is_passed_on = challenge->word == ACME_ANSWERED && keeper_is_ward(keeper);

	if (!charge || challenge->kind != ACME_HTTP_01 ||
	    (challenge->word != ACME_ASKED && !is_passed_on))
		return false;
	const struct acme_certificate_conf *wanted = charge->holding.wanted;
	return wanted->challenge == ACME_HTTP_01 && acme_certificate_has(wanted, challenge->host) &&
	       acme_region_is_among(challenge->member->region, wanted->regions, wanted->n_regions);
}

static bool is_listed(const struct acme_challenge *list, size_t n,
		      const struct acme_challenge *challenge)
{
	for (size_t i = 0; i < n; i++) {
		if (acme_challenge_is_same(&list[i], challenge))
			return true;
	}
	return false;
}

/* This edge's own challenges come first. */
static size_t challenges_list(const struct acme_keeper *keeper, struct acme_challenge *list)
{
	size_t n = 0;

	if (keeper->ordering.charge) {
		const struct acme_progress *progress = acme_order_progress(keeper->ordering.order);
		n = progress->n_challenges;
		memcpy(list, progress->challenges, n * sizeof(*list));
	}
	for (size_t i = 0; i < keeper->board.n_challenges && n < ACME_MAX_CHALLENGES; i++) {
		const struct acme_challenge *challenge = &keeper->board.challenges[i];
		if (!is_to_answer(keeper, challenge) || is_listed(list, n, challenge))
			continue;
		list[n] = *challenge;
		list[n++].word = ACME_ANSWERED;
	}
	return n;
}

static void workers_tell(struct acme_keeper *keeper, const struct acme_challenge *list, size_t n)
{
	uint64_t stamp = 0;

	for (size_t i = 0; i < n; i++)
		stamp = hash_fixed(span_str(list[i].answer), stamp);
	struct snapshot *tokens = stamp != keeper->tokens_stamp ? acme_tokens_new(list, n) : NULL;
	if (!tokens)
		return;
	keeper->tokens_stamp = stamp;
	keeper->setup.on_tokens(tokens, keeper->setup.arg);
	snapshot_unref(tokens);
}

/* Without memory, the next tick tries again. */
static void cluster_tell(struct acme_keeper *keeper, const struct acme_challenge *list, size_t n)
{
	struct acme_standing standings[ACME_MAX_CERTIFICATES];
	bool is_ward = keeper_is_ward(keeper);
	const struct acme_note note = { span_of(keeper->lock, sizeof(keeper->lock)), standings,
					keeper->n_charges, list, is_ward ? 0 : n };
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, NOTE_MAX_BYTES);
	for (size_t i = 0; i < keeper->n_charges; i++) {
		const struct acme_standing *own = &keeper->charges[i]->holding.standing;
		standings[i] = is_ward ? (struct acme_standing){ .id = own->id } : *own;
	}
	if (acme_note_pack(&note, &bytes) < 0)
		return;
	uint64_t stamp = bytes.len ? hash_fixed(buf_span(&bytes), 0) : 0;
	if (stamp != keeper->note_stamp &&
	    cluster_report_note(keeper->setup.cluster, NOTE_ACME, buf_span(&bytes)) == 0)
		keeper->note_stamp = stamp;
}

void keeper_tell(struct acme_keeper *keeper)
{
	struct acme_challenge list[ACME_MAX_CHALLENGES];
	size_t n = challenges_list(keeper, list);

	workers_tell(keeper, list, n);
	if (keeper->setup.cluster)
		cluster_tell(keeper, list, n);
}

/* ---- challenge propagation ---- */

static enum keeper_echo silence_of(const struct view_member *member,
				   const struct acme_challenge *challenge, char *reterr)
{
	snprintf(reterr, ACME_PROBLEM_TEXT,
		 "%s does not answer the challenge for %s: check that it has the same ACME "
		 "configuration and version as this edge",
		 member->name, challenge->host);
	return ECHO_NOT_YET;
}

static enum keeper_echo gtms_echo(const struct acme_keeper *keeper,
				  const struct acme_challenge *challenge, char *reterr)
{
	const struct view *view = *keeper->setup.view;
	bool is_answered = false;

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *gtm = &view->members[i];
		if (!(gtm->roles & ROLE_GTM) || !member_is_known_live(gtm))
			continue;
		enum acme_word word = acme_board_word(&keeper->board, &gtm->id, challenge);
		if (word == ACME_ASKED && !(gtm->roles & ROLE_EDGE)) /* else it may not run a GTM */
			return silence_of(gtm, challenge, reterr);
		if (word == ACME_REFUSED) {
			snprintf(reterr, ACME_PROBLEM_TEXT,
				 "%s refuses the challenge for %s: allow it in dns.zones[].acme "
				 "there",
				 gtm->name, challenge->host);
			return ECHO_REFUSED;
		}
		is_answered |= word == ACME_ANSWERED;
	}
	if (!is_answered)
		snprintf(reterr, ACME_PROBLEM_TEXT,
			 "no live GTM serves the zone of _acme-challenge.%s", challenge->host);
	return is_answered ? ECHO_ALL : ECHO_NOT_YET;
}

static enum keeper_echo edges_echo(const struct acme_keeper *keeper,
				   const struct acme_challenge *challenge, char *reterr)
{
	const struct acme_circle circle = keeper_circle(keeper, keeper->ordering.charge);
	const struct acme_standing *peer = NULL;

	while ((peer = acme_circle_next(&circle, peer))) {
		if (peer->member->post != POST_WARD &&
		    acme_board_word(&keeper->board, &peer->member->id, challenge) != ACME_ANSWERED)
			return silence_of(peer->member, challenge, reterr);
	}
	return ECHO_ALL;
}

enum keeper_echo keeper_echo(const struct acme_keeper *keeper, char *reterr)
{
	const struct acme_progress *progress = acme_order_progress(keeper->ordering.order);
	enum keeper_echo echo = ECHO_ALL;

	for (size_t i = 0; echo == ECHO_ALL && i < progress->n_challenges; i++) {
		const struct acme_challenge *challenge = &progress->challenges[i];
		echo = challenge->kind == ACME_DNS_01 ? gtms_echo(keeper, challenge, reterr)
						      : edges_echo(keeper, challenge, reterr);
	}
	return echo;
}
