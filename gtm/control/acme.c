/* SPDX-License-Identifier: Apache-2.0
 *
 * acme: serves the ACME DNS-01 challenges that edges request by gossip, and publishes the outcome
 * of each. A challenge is removed when its edge withdraws it or is dead.
 */
#include "core/base/hash.h"
#include "gtm/conf/acme_dns01.h"
#include "gtm/control/control_priv.h"

static void words_say(struct control *control, const struct acme_note *note)
{
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, NOTE_MAX_BYTES);
	int r = acme_note_pack(note, &bytes);
	if (r == 0 && control->daemon.cluster)
		r = cluster_report_note(control->daemon.cluster, NOTE_ACME, buf_span(&bytes));
	if (r < 0)
		LOG_ERROR("acme.note", kv_err(r));
}

/* Returns the state unchanged if the challenge could not be added. */
static enum acme_word challenge_answer(struct control *control, const struct acme_challenge *asked)
{
	const struct gtm_plan *plan = control->plan;
	int r = control->overlay
			? 0
			: overlay_new(plan->zones, loop_wall_s(control->loop), &control->overlay);

	if (r == 0)
		r = gtm_acme_answer(&plan->gtm->dns, asked, control->overlay);
	if (r < 0) {
		LOG_ERROR("acme.unanswered", kv_str("host", asked->host), kv_err(r));
		return ACME_ASKED;
	}
	if (r == ACME_REFUSED)
		LOG_WARN("acme.refused", kv_str("host", asked->host),
			 kv_str("member", asked->member->name),
			 kv_str("reason", "dns.zones[].acme does not allow this host for the "
					  "member's region"));
	else if (r == ACME_ANSWERED)
		LOG_INFO("acme.answered", kv_str("host", asked->host),
			 kv_str("member", asked->member->name));
	return (enum acme_word)r;
}

static bool is_for_us(const struct acme_challenge *challenge)
{
	return challenge->kind == ACME_DNS_01 && challenge->word == ACME_ASKED;
}

static void overlay_renew(struct control *control)
{
	const struct acme_board *board = &control->acme_board;
	struct acme_challenge words[ACME_MAX_CHALLENGES];
	size_t n = 0;

	overlay_unref(TAKE(control->overlay));
	for (size_t i = 0; i < board->n_challenges && n < ARRAY_LEN(words); i++) {
		if (!is_for_us(&board->challenges[i]))
			continue;
		words[n] = board->challenges[i];
		words[n].word = challenge_answer(control, &words[n]);
		n += words[n].word != ACME_ASKED;
	}
	words_say(control, &(struct acme_note){ .challenges = words, .n_challenges = n });
}

/* Covers the requested challenges and their regions; 0 if there are none. */
static uint64_t asked_stamp(const struct acme_board *board)
{
	uint64_t stamp = 0;

	for (size_t i = 0; i < board->n_challenges; i++) {
		const struct acme_challenge *challenge = &board->challenges[i];
		if (!is_for_us(challenge))
			continue;
		stamp = hash_fixed(span_str(challenge->member->region), stamp);
		stamp = hash_fixed(span_str(challenge->host), stamp);
		stamp = hash_fixed(span_str(challenge->answer), stamp);
	}
	return stamp;
}

void control_review_challenges(struct control *control)
{
	uint64_t before = asked_stamp(&control->acme_board);

	if (!acme_board_read(&control->acme_board, control->daemon.view) ||
	    asked_stamp(&control->acme_board) == before)
		return;
	overlay_renew(control);
	control->lacks_table = true;
}

struct overlay *control_overlay(struct control *control)
{
	if (control->overlay && control->overlay->zones != control->plan->zones)
		overlay_renew(control);
	if (control->overlay)
		snapshot_ref(&control->overlay->snapshot);
	return control->overlay;
}

void control_close_challenges(struct control *control)
{
	overlay_unref(control->overlay);
	acme_board_fini(&control->acme_board);
}
