/* SPDX-License-Identifier: Apache-2.0
 *
 * manager_order: runs this edge's orders, one at a time. An order is saved as failed before it
 * starts, so that a process that keeps crashing on it backs off as after any other failure.
 */
#include <stdio.h>

#include "core/base/small_file.h"
#include "core/state/state_file.h"
#include "edge/acme/manager_priv.h"

enum { ECHO_PATIENCE_MS = 60000, ORDER_PATIENCE_MS = 15 * 60000 };

static int64_t pause_after_s(struct acme_keeper *keeper, const struct holding *holding,
			     uint32_t n_failures)
{
	return acme_pause_s(keeper_retry_s(keeper), n_failures, holding->validity,
			    rng_u64(&keeper->rng));
}

static struct acme_standing standing_failed(struct acme_keeper *keeper,
					    const struct holding *holding, int64_t least_pause_s)
{
	struct acme_standing failed = holding->standing;

	failed.n_failures += failed.n_failures < ACME_MAX_FAILURES;
	int64_t pause_s = pause_after_s(keeper, holding, failed.n_failures);
	failed.retry_at_s = keeper_wall_s(keeper) + MAX(pause_s, least_pause_s);
	return failed;
}

void keeper_order_stop(struct acme_keeper *keeper)
{
	struct keeper_ordering *ordering = &keeper->ordering;

	if (!ordering->charge)
		return;
	ordering->charge->holding.standing.is_ordering = false;
	acme_order_free(ordering->order);
	snapshot_unref(ordering->owner);
	*ordering = (struct keeper_ordering){ 0 };
}

static void fail(struct acme_keeper *keeper, const char *why, int64_t least_pause_s)
{
	struct charge *charge = keeper->ordering.charge;
	struct holding *holding = &charge->holding;

	holding->standing = standing_failed(keeper, holding, least_pause_s);
	keeper_report_failure(keeper, charge, why,
			      holding->standing.retry_at_s - keeper_wall_s(keeper));
	holding_save(holding, &holding->standing);
	keeper_order_stop(keeper);
}

static int order_open(struct acme_keeper *keeper, const struct holding *holding)
{
	const struct acme_certificate_conf *wanted = holding->wanted;
	const struct acme_conf *conf = keeper->conf;
	char replaces[BUNDLE_CERT_ID_TEXT] = "";
	CLEANUP(bundle_fini) struct buf key;

	bundle_init(&key);
	int r = state_file_load(&state_plain, wanted->account_file, &key);
	if (r == -ENOENT) {
		r = bundle_add_key(&key);
		if (r == 0)
			r = state_file_create(&state_plain, wanted->account_file, buf_span(&key));
	}
	if (holding->standing.edition)
		bundle_cert_id(buf_span(&holding->bundle), replaces);
	if (r == 0)
		r = acme_order_new(keeper->setup.loop, conf, wanted, buf_span(&key), replaces,
				   &keeper->ordering.order);
	return err_pass(r);
}

void keeper_order_start(struct acme_keeper *keeper, struct charge *charge)
{
	struct holding *holding = &charge->holding;
	struct acme_standing if_we_die = standing_failed(keeper, holding, 0);
	const char *file = holding->wanted->state_file;
	char why[ACME_PROBLEM_TEXT];

	MUST(!keeper->ordering.charge);
	keeper->ordering = (struct keeper_ordering){ .charge = charge,
						     .owner = snapshot_ref(keeper->owner),
						     .began_at = keeper_now(keeper),
						     .halted_at = MONO_NEVER,
						     .answered_at = MONO_NEVER };
	holding->standing.is_ordering = true;
	charge->turn_since = MONO_NEVER;
	LOG_INFO("acme.ordering", kv_charge(charge), kv_str("directory", keeper->conf->directory));

	snprintf(why, sizeof(why), "%s: the edge stopped during the order", keeper->setup.node);
	if_we_die.problem = why;
	int r = holding_save(holding, &if_we_die);
	if (r == 0) {
		file = holding->wanted->account_file;
		r = order_open(keeper, holding);
	}
	if (r < 0) {
		snprintf(why, sizeof(why), "%s: %s", file,
			 r == -EINVAL ? "not a P-256 key; remove the file to create a new account"
				      : err_text(r));
		fail(keeper, why, 0);
	}
}

void acme_keeper_renew(struct acme_keeper *keeper, struct admin_request *request)
{
	struct span name = span_str(admin_query(request, "name"));
	struct charge *charge = NULL;

	for (size_t i = 0; i < keeper->n_charges; i++) {
		if (span_eq(span_str(keeper->charges[i]->holding.wanted->name), name))
			charge = keeper->charges[i];
	}
	if (!charge) {
		admin_fail(request, 404, "this edge has no such name in acme.certificates");
	} else if (keeper_is_ward(keeper)) {
		admin_fail(request, 409,
			   "this edge is not a gateway of its region, and only gateways order "
			   "certificates; select one with --at");
	} else if (keeper->ordering.charge) {
		admin_fail(request, 409,
			   "an order is already in progress at this edge; try again when it has "
			   "finished");
	} else {
		keeper_order_start(keeper, charge);
		admin_say(request, json_pack("{s:s}", "node", keeper->setup.node));
	}
}

/* The CA rate-limits failed validations, so none is requested before the challenges have
 * propagated. Local members do not acknowledge them; acme.settle covers their delay. */
static void halted_tend(struct acme_keeper *keeper)
{
	struct keeper_ordering *ordering = &keeper->ordering;
	int64_t settle_ms = keeper->setup.cluster ? keeper->conf->settle_ms : 1; /* one tick */
	char why[ACME_PROBLEM_TEXT];
	enum keeper_echo echo = keeper_echo(keeper, why);

	if (echo == ECHO_ALL) {
		if (keeper_has_lasted(keeper, &ordering->answered_at, settle_ms))
			acme_order_resume(ordering->order);
	} else if (echo == ECHO_REFUSED ||
		   keeper_has_lasted(keeper, &ordering->halted_at, ECHO_PATIENCE_MS)) {
		fail(keeper, why, 0);
	}
}

/* CAs limit issuance most strictly. The longest backoff therefore follows an unusable certificate,
 * and also applies to one that is due for renewal as soon as it is issued. */
static void issued_take(struct acme_keeper *keeper, struct span bundle)
{
	struct charge *charge = keeper->ordering.charge;
	struct holding *holding = &charge->holding;
	int64_t now_ms = wall_read_us() / 1000, now_s = keeper_wall_s(keeper);
	char why[ACME_PROBLEM_TEXT];
	bool is_taken = keeper_take(keeper, charge, bundle,
				    MAX(now_ms, holding->standing.edition + 1), why);
	int64_t longest_s = pause_after_s(keeper, holding, ACME_MAX_FAILURES);

	if (!is_taken) {
		fail(keeper, why, longest_s);
		return;
	}
	holding->standing.retry_at_s = now_s + longest_s;
	holding_save(holding, &holding->standing);
	LOG_INFO("acme.issued", kv_charge(charge),
		 kv_int("expires_in_s", holding->validity.until_s - now_s),
		 kv_int("took_ms", mono_diff_ms(keeper_now(keeper), keeper->ordering.began_at)));
	keeper_order_stop(keeper);
}

void keeper_order_tend(struct acme_keeper *keeper)
{
	const struct acme_progress *progress = acme_order_progress(keeper->ordering.order);

	switch (progress->state) {
	case ACME_ORDER_BUSY:
		if (keeper_has_lasted(keeper, &keeper->ordering.began_at, ORDER_PATIENCE_MS))
			fail(keeper, "the CA did not complete the order within 15 minutes",
			     progress->retry_after_s);
		return;
	case ACME_ORDER_HALTED:
		halted_tend(keeper);
		return;
	case ACME_ORDER_ISSUED:
		issued_take(keeper, buf_span(&progress->bundle));
		return;
	case ACME_ORDER_FAILED:
		fail(keeper, progress->problem, progress->retry_after_s);
		return;
	}
	UNREACHABLE();
}
