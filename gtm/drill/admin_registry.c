/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_registry: only taking a lease needs drills.allow, so that any GTM can stop a drill.
 */
#include "gtm/drill/admin_registry.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/rng.h"

enum { SENTENCE_BYTES = 512 };

static const char *word(const struct board_visit *visit, const char *key)
{
	return admin_query(visit->request, key);
}

static void refuse_lease(const struct board_visit *visit)
{
	const struct drill *other = board_running(visit->board, visit->moment.now);
	char why[SENTENCE_BYTES];

	if (other)
		snprintf(why, sizeof(why),
			 "another drill is running: %s (owner: %s, GTM: %s); wait for it or abort "
			 "it",
			 other->texts[DRILL_NAME], other->texts[DRILL_OWNER],
			 other->texts[DRILL_GTM]);
	else
		snprintf(why, sizeof(why), "an incident is open: %s",
			 visit->board->incident.reason);
	admin_fail(visit->request, 409, why);
}

static void take(const struct board_visit *visit)
{
	struct drill drill = { .texts[DRILL_PHASE] = "lease" };
	uint64_t for_ms = 0;
	struct rng rng;

	rng_seed_os(&rng);
	snprintf(drill.texts[DRILL_ID], DRILL_ID_BYTES, "%016" PRIx64, rng_u64(&rng));
	drill_text_set(drill.texts[DRILL_GTM], visit->gtm);
	for (size_t i = DRILL_NAME; i <= DRILL_FAULT; i++)
		drill_text_set(drill.texts[i], word(visit, drill_text_keys[i]));
	if (!visit->allows_drills)
		admin_fail(visit->request, 403,
			   "this GTM does not allow drills; set drills.allow to true and reload");
	else if (!span_to_u64(span_str(word(visit, "for_ms")), DRILL_MAX_MS, &for_ms) || !for_ms ||
		 !drill.texts[DRILL_NAME][0])
		admin_fail(visit->request, 400,
			   "expected the parameters name and for_ms (1 to 86400000)");
	else if (!board_take(visit->board, &drill, (int64_t)for_ms, visit->moment))
		refuse_lease(visit);
}

static void renew(const struct board_visit *visit)
{
	struct drill *drill = board_find(visit->board, word(visit, "id"));
	char why[SENTENCE_BYTES] = "this GTM did not grant that lease, or has restarted since";

	visit->request->is_routine = true;
	if (drill && drill_renew(drill, word(visit, "phase"), visit->moment.now))
		return;
	if (drill && drill->ended_at_ms)
		snprintf(why, sizeof(why), "the drill has ended (%s): %s",
			 drill->texts[DRILL_OUTCOME], drill->texts[DRILL_REASON]);
	admin_fail(visit->request, 409, why);
}

static void release(const struct board_visit *visit)
{
	struct drill *drill = board_find(visit->board, word(visit, "id"));
	const char *outcome = word(visit, "outcome");

	if (!drill)
		admin_fail(visit->request, 404, "this GTM knows no drill with that id");
	else if (!names_have("pass,fail,aborted,inconclusive", span_str(outcome)))
		admin_fail(visit->request, 400,
			   "outcome: expected pass, fail, aborted or inconclusive");
	else
		drill_end(drill, outcome, word(visit, "reason"), visit->moment);
}

/* Also aborts the newest drill if its lease has lapsed here: it may have isolated this GTM. */
static void pull_lever(const struct board_visit *visit)
{
	struct board *board = visit->board;
	struct drill *drill = board_running(board, visit->moment.now);
	const char *reason = word(visit, "reason");

	if (!drill && board->n_drills && !board->drills[0].ended_at_ms)
		drill = &board->drills[0];
	if (drill)
		drill_end(drill, "aborted", reason ? reason : "an operator aborted it",
			  visit->moment);
	else
		admin_fail(visit->request, 409, "no drill is running");
}

static void flag(const struct board_visit *visit, bool is_open)
{
	struct incident incident = { .is_open = is_open };

	drill_text_set(incident.reason, word(visit, "reason"));
	drill_text_set(incident.by, visit->request->caller.who);
	board_flag(visit->board, incident, visit->moment);
}

void board_page_change(const struct board_visit *visit)
{
	struct span verb = span_str(word(visit, "do"));

	if (span_eq(verb, SPAN_LIT("take")))
		take(visit);
	else if (span_eq(verb, SPAN_LIT("renew")))
		renew(visit);
	else if (span_eq(verb, SPAN_LIT("release")))
		release(visit);
	else if (span_eq(verb, SPAN_LIT("abort")))
		pull_lever(visit);
	else if (span_eq(verb, SPAN_LIT("open-incident")))
		flag(visit, true);
	else if (span_eq(verb, SPAN_LIT("close-incident")))
		flag(visit, false);
	else
		admin_fail(visit->request, 400,
			   "do: expected take, renew, release, abort, open-incident or "
			   "close-incident");
}
