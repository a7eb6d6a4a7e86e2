/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_registry: only taking a lease needs drills.allow, so that any GTM can stop a drill.
 */
#include "gtm/drill/admin_registry.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/rng.h"

enum { MESSAGE_BYTES = 512 };

static const char *drills_param(const struct drills_request *req, const char *key)
{
	return admin_query(req->request, key);
}

static void refuse_lease(const struct drills_request *req)
{
	const struct drill_lease *other = drills_running(req->registry, req->moment.now);
	char why[MESSAGE_BYTES];

	if (other)
		snprintf(why, sizeof(why),
			 "another drill is running: %s (owner: %s, GTM: %s); wait for it or abort "
			 "it",
			 other->texts[DRILL_NAME], other->texts[DRILL_OWNER],
			 other->texts[DRILL_GTM]);
	else
		snprintf(why, sizeof(why), "an incident is open: %s",
			 req->registry->incident.reason);
	admin_fail(req->request, 409, why);
}

static void serve_lease_take(const struct drills_request *req)
{
	struct drill_lease drill = { .texts[DRILL_PHASE] = "lease" };
	uint64_t for_ms = 0;
	struct rng rng;

	rng_seed_os(&rng);
	snprintf(drill.texts[DRILL_ID], DRILL_ID_BYTES, "%016" PRIx64, rng_u64(&rng));
	drill_text_set(drill.texts[DRILL_GTM], req->gtm);
	for (size_t i = DRILL_NAME; i <= DRILL_FAULT; i++)
		drill_text_set(drill.texts[i], drills_param(req, drill_text_keys[i]));
	if (!req->allows_drills)
		admin_fail(req->request, 403,
			   "this GTM does not allow drills; set drills.allow to true and reload");
	else if (!span_to_u64(span_str(drills_param(req, "for_ms")), DRILL_MAX_MS, &for_ms) ||
		 !for_ms || !drill.texts[DRILL_NAME][0])
		admin_fail(req->request, 400,
			   "expected the parameters name and for_ms (1 to 86400000)");
	else if (!drills_take_lease(req->registry, &drill, (int64_t)for_ms, req->moment))
		refuse_lease(req);
}

static void serve_lease_renew(const struct drills_request *req)
{
	struct drill_lease *drill = drills_find(req->registry, drills_param(req, "id"));
	char why[MESSAGE_BYTES] = "this GTM did not grant that lease, or has restarted since";

	req->request->skips_audit = true;
	if (drill && drill_renew(drill, drills_param(req, "phase"), req->moment.now))
		return;
	if (drill && drill->ended_at_ms)
		snprintf(why, sizeof(why), "the drill has ended (%s): %s",
			 drill->texts[DRILL_OUTCOME], drill->texts[DRILL_REASON]);
	admin_fail(req->request, 409, why);
}

static void serve_lease_release(const struct drills_request *req)
{
	struct drill_lease *drill = drills_find(req->registry, drills_param(req, "id"));
	const char *outcome = drills_param(req, "outcome");

	if (!drill)
		admin_fail(req->request, 404, "this GTM knows no drill with that id");
	else if (!name_list_contains("pass,fail,aborted,inconclusive", span_str(outcome)))
		admin_fail(req->request, 400,
			   "outcome: expected pass, fail, aborted or inconclusive");
	else
		drill_end(drill, outcome, drills_param(req, "reason"), req->moment);
}

/* Also aborts the newest drill if its lease has lapsed here: it may have isolated this GTM. */
static void serve_drill_abort(const struct drills_request *req)
{
	struct drill_registry *registry = req->registry;
	struct drill_lease *drill = drills_running(registry, req->moment.now);
	const char *reason = drills_param(req, "reason");

	if (!drill && registry->n_drills && !registry->drills[0].ended_at_ms)
		drill = &registry->drills[0];
	if (drill)
		drill_end(drill, "aborted", reason ? reason : "an operator aborted it",
			  req->moment);
	else
		admin_fail(req->request, 409, "no drill is running");
}

static void serve_incident(const struct drills_request *req, bool is_open)
{
	struct incident incident = { .is_open = is_open };

	drill_text_set(incident.reason, drills_param(req, "reason"));
	drill_text_set(incident.by, req->request->caller.actor);
	drills_set_incident(req->registry, incident, req->moment);
}

void drills_serve_post(const struct drills_request *req)
{
	struct span verb = span_str(drills_param(req, "do"));

	if (span_eq(verb, SPAN_LIT("take")))
		serve_lease_take(req);
	else if (span_eq(verb, SPAN_LIT("renew")))
		serve_lease_renew(req);
	else if (span_eq(verb, SPAN_LIT("release")))
		serve_lease_release(req);
	else if (span_eq(verb, SPAN_LIT("abort")))
		serve_drill_abort(req);
	else if (span_eq(verb, SPAN_LIT("open-incident")))
		serve_incident(req, true);
	else if (span_eq(verb, SPAN_LIT("close-incident")))
		serve_incident(req, false);
	else
		admin_fail(req->request, 400,
			   "do: expected take, renew, release, abort, open-incident or "
			   "close-incident");
}
