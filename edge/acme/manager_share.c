/* SPDX-License-Identifier: Apache-2.0
 *
 * manager_share: copies a certificate and its key between edges. The edge that lacks it pulls it,
 * so a late joiner is no special case. The bundle is encrypted to the key in the caller's signed
 * record, and is never in plain text in a buffer of the admin port or the cluster.
 */
#include <inttypes.h>
#include <stdio.h>

#include "edge/acme/manager_priv.h"
#include "edge/acme/objects.h"

enum {
	USUAL_MISSES = 3,    /* the peer may not have this edge's record yet */
	HOPELESS_MISSES = 9, /* about four minutes; then this edge may order */
	TARGET_TEXT = 64,
};

/* ---- client ---- */

static void miss(struct acme_keeper *keeper, struct charge *charge, const char *why)
{
	int64_t pause_s = INT64_C(1) << MIN(charge->n_misses, (unsigned)HOPELESS_MISSES);
	char problem[ACME_PROBLEM_TEXT];

	charge->fetch_at = mono_add_ms(keeper_now(keeper), pause_s * MS_PER_S);
	snprintf(problem, sizeof(problem), "from %s: %.300s", keeper->fetching.from, why);
	if (++charge->n_misses > USUAL_MISSES)
		keeper_report_failure(keeper, charge, problem, pause_s);
}

static void on_answer(const struct call_answer *answer, void *arg)
{
	struct acme_keeper *keeper = OBJ_CAST(struct acme_keeper, arg, ACME_KEEPER_KIND);
	struct keeper_fetching *fetching = &keeper->fetching;
	struct charge *charge = TAKE(fetching->charge);
	char why[ACME_PROBLEM_TEXT];
	CLEANUP(bundle_fini) struct buf bundle;

	bundle_init(&bundle);
	fetching->call = NULL;
	if (answer->status != 200) {
		CLEANUP(json_drop)
		json_t *json = json_from(answer->body, BUNDLE_MAX_BYTES, why, sizeof(why));
		miss(keeper, charge, acme_text(json, "error"));
	} else if (!bundle_open(answer->body, keeper->key, &bundle)) {
		miss(keeper, charge, "the response cannot be decrypted");
	} else if (!keeper_take(keeper, charge, buf_span(&bundle), fetching->edition, why)) {
		miss(keeper, charge, why);
	} else {
		LOG_INFO("acme.received", kv_charge(charge), kv_str("from", fetching->from));
	}
}

static void fetch_begin(struct acme_keeper *keeper, struct charge *charge,
			const struct acme_standing *source)
{
	struct keeper_fetching *fetching = &keeper->fetching;
	char target[TARGET_TEXT];
	const struct call_request request = { .at = fetching->from,
					      .method = ADMIN_POST,
					      .target = target };

	snprintf(target, sizeof(target), ACME_BUNDLE_PAGE "?id=%" PRIu64, source->id);
	snprintf(fetching->from, sizeof(fetching->from), "%s", source->member->name);
	fetching->edition = source->edition;
	int r = call_start(keeper->setup.calls, &request, on_answer, keeper, &fetching->call);
	if (r < 0)
		miss(keeper, charge, err_text(r));
	else
		fetching->charge = charge;
}

bool keeper_fetch(struct acme_keeper *keeper, struct charge *charge)
{
	const struct acme_circle circle = keeper_circle(keeper, charge);
	const struct acme_standing *source = acme_circle_source(
		&circle, charge->holding.standing.edition, rng_u64(&keeper->rng));

	if (!source && charge->n_misses) { /* the peer that failed is gone */
		charge->n_misses = 0;
		if (charge->holding.standing.n_failures == 0)
			charge->holding.problem[0] = '\0';
	}
	if (source && !keeper->fetching.charge &&
	    !mono_before(keeper_now(keeper), charge->fetch_at))
		fetch_begin(keeper, charge, source);
	return source && charge->n_misses < HOPELESS_MISSES;
}

void keeper_fetch_stop(struct acme_keeper *keeper)
{
	call_cancel(TAKE(keeper->fetching.call));
	keeper->fetching.charge = NULL;
}

/* ---- server ---- */

/* Returns NULL unless the caller is an edge that serves the certificate and calls for itself. */
static const uint8_t *lock_of(const struct acme_circle *circle, const struct admin_caller *caller)
{
	const struct acme_standing *peer = NULL;

	while (caller->member && (peer = acme_circle_next(circle, peer))) {
		if (strcmp(peer->member->name, caller->member) == 0 &&
		    strcmp(peer->member->region, caller->region) == 0)
			return peer->lock;
	}
	return NULL;
}

void acme_keeper_hand_out(struct acme_keeper *keeper, struct admin_request *request)
{
	uint64_t id;
	struct charge *charge = span_to_u64(span_str(admin_query(request, "id")), UINT64_MAX, &id)
					? keeper_find(keeper, id)
					: NULL;

	request->is_routine = request->caller.member != NULL;
	if (!charge || charge->holding.standing.edition == 0) {
		admin_fail(request, 404, "this edge has no such certificate");
		return;
	}
	const struct acme_circle circle = keeper_circle(keeper, charge);
	const uint8_t *lock = lock_of(&circle, &request->caller);
	if (!lock) {
		LOG_INFO("acme.withheld", kv_charge(charge), kv_str("from", request->caller.who));
		admin_fail(request, 403,
			   "the key is only for edges that serve the certificate and are in "
			   "acme.certificates[].regions");
	} else if (bundle_seal(buf_span(&charge->holding.bundle), lock, request->out) < 0) {
		admin_fail(request, 500, "cannot encrypt the certificate and its key");
	} else {
		request->content_type = "application/octet-stream";
		LOG_INFO("acme.handed", kv_charge(charge), kv_str("to", request->caller.member));
	}
}
