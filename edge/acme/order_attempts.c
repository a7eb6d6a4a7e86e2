/* SPDX-License-Identifier: Apache-2.0
 *
 * order_attempts: runs this edge's orders, one at a time, and backs off after failures. An order is
 * saved as failed before it starts, so that a process that keeps crashing on it backs off too.
 */
#include <stdio.h>

#include "edge/acme/manager_priv.h"

enum { READY_TIMEOUT_MS = 60000, ORDER_TIMEOUT_MS = 15 * 60000 };
enum { MAX_DOUBLINGS = 8, MAX_BACKOFF_S = 18 * 3600 };
enum { INSTALL_RETRY_MS = 60000, MAX_PENDING_S = 7 * 86400 };

int64_t acme_backoff_s(int64_t first_s, uint32_t n_failures, struct validity validity,
		       uint64_t seed)
{
	MUST(n_failures > 0);
	int64_t delay_s =
		MIN(first_s << MIN(n_failures - 1, (uint32_t)MAX_DOUBLINGS), MAX_BACKOFF_S);

	if (lifetime_s(validity)) /* even a short lifetime allows several attempts */
		delay_s = MIN(delay_s, lifetime_s(validity) / 30);
	delay_s = MAX(delay_s, first_s);
	return delay_s + jitter_up_to(delay_s / 4, seed);
}

static int64_t order_backoff_s(struct acme_manager *mgr, const struct cert_state *state,
			       uint32_t n_failures)
{
	return acme_backoff_s(manager_retry_s(mgr), n_failures, state->validity,
			      rng_u64(&mgr->rng));
}

static struct acme_status status_after_failure(struct acme_manager *mgr,
					       const struct cert_state *state, int64_t min_delay_s)
{
	const struct acme_order *order = mgr->ordering.order;
	uint32_t max_counted = order && acme_order_progress(order)->is_ca_down
				       ? ACME_MAX_OUTAGE_FAILURES
				       : ACME_MAX_FAILURES;
	struct acme_status failed = state->status;

	failed.n_failures += failed.n_failures < ACME_MAX_FAILURES;
	int64_t delay_s = order_backoff_s(mgr, state, MIN(failed.n_failures, max_counted));
	failed.retry_at_s = manager_wall_s(mgr) + MAX(delay_s, min_delay_s);
	return failed;
}

void manager_order_stop(struct acme_manager *mgr)
{
	struct acme_ordering *ordering = &mgr->ordering;

	if (!ordering->cert)
		return;
	ordering->cert->state.status.is_ordering = false;
	acme_order_free(ordering->order);
	cert_bundle_fini(&ordering->account.key);
	snapshot_unref(ordering->owner);
	*ordering = (struct acme_ordering){ 0 };
}

static void manager_order_fail(struct acme_manager *mgr, const char *why, int64_t min_delay_s)
{
	struct acme_cert *cert = mgr->ordering.cert;
	struct cert_state *state = &cert->state;

	state->status = status_after_failure(mgr, state, min_delay_s);
	manager_report_failure(mgr, cert, why, state->status.retry_at_s - manager_wall_s(mgr));
	cert_state_save(state, &state->status);
	manager_order_stop(mgr);
}

/* ---- installation ---- */

/* CAs limit issuance most strictly. The longest backoff therefore also applies to a certificate
 * that is due for renewal as soon as it is issued. */
static bool install_issued_cert(struct acme_manager *mgr, struct acme_cert *cert,
				struct span bundle, int64_t issued_ms, char *reterr)
{
	struct cert_state *state = &cert->state;

	cert->install_at =
		mono_add_ms(manager_now(mgr), MIN(mgr->conf->retry_ms, INSTALL_RETRY_MS));
	if (!manager_install(mgr, cert, bundle, MAX(issued_ms, state->status.version + 1), reterr))
		return false;
	state->status.retry_at_s =
		manager_wall_s(mgr) + order_backoff_s(mgr, state, ACME_MAX_FAILURES);
	cert_state_save(state, &state->status);
	return true;
}

/* Its version dates from its issuance, so that it does not supersede another edge's newer one. */
static bool install_pending_cert(struct acme_manager *mgr, struct acme_cert *cert, char *reterr)
{
	if (!install_issued_cert(mgr, cert, cert_state_pending(&cert->state),
				 cert->state.pending_validity.from_s * MS_PER_S, reterr))
		return false;
	LOG_INFO("acme.installed", kv_cert(cert));
	return true;
}

void manager_retry_install(struct acme_manager *mgr, struct acme_cert *cert)
{
	char why[ACME_PROBLEM_TEXT];

	if (cert->state.pending.len && !mono_before(manager_now(mgr), cert->install_at))
		install_pending_cert(mgr, cert, why);
}

/* The fault may be in the certificate, so it does not replace orders for its whole lifetime. */
static bool has_recent_pending_cert(const struct acme_manager *mgr, const struct cert_state *state)
{
	const struct validity validity = state->pending_validity;

	return state->pending.len &&
	       manager_wall_s(mgr) < validity.from_s + MIN(lifetime_s(validity) / 4, MAX_PENDING_S);
}

/* ---- orders ---- */

static int order_open(struct acme_manager *mgr, const struct cert_state *state,
		      bool inherits_account)
{
	struct acme_account *account = &mgr->ordering.account;
	char replaces[BUNDLE_CERT_ID_TEXT] = "";
	int r = acme_account_open(account, mgr->conf, state->spec,
				  inherits_account ? buf_span(&state->bundle) : SPAN_NONE);

	if (state->status.version)
		bundle_cert_id(buf_span(&state->bundle), replaces);
	if (r == 0)
		r = acme_order_new(mgr->setup.loop, mgr->conf, state->spec, buf_span(&account->key),
				   replaces, &mgr->ordering.order);
	return err_pass(r);
}

static void order_attempt(struct acme_manager *mgr, struct acme_cert *cert, bool inherits_account)
{
	struct cert_state *state = &cert->state;
	struct acme_status on_crash = status_after_failure(mgr, state, 0);
	const char *file = state->spec->state_file;
	char why[ACME_PROBLEM_TEXT];

	MUST(!mgr->ordering.cert);
	mgr->ordering = (struct acme_ordering){ .cert = cert,
						.owner = snapshot_ref(mgr->owner),
						.began_at = manager_now(mgr),
						.paused_at = MONO_NEVER,
						.answered_at = MONO_NEVER };
	state->status.is_ordering = true;
	cert->elected_at = MONO_NEVER;
	if (has_recent_pending_cert(mgr, state)) {
		if (install_pending_cert(mgr, cert, why))
			manager_order_stop(mgr);
		else
			manager_order_fail(mgr, why,
					   order_backoff_s(mgr, state, ACME_MAX_FAILURES));
		return;
	}
	LOG_INFO("acme.ordering", kv_cert(cert), kv_str("directory", mgr->conf->directory));

	snprintf(why, sizeof(why), "%s: the edge stopped during the order", mgr->setup.node);
	on_crash.problem = why;
	int r = cert_state_save(state, &on_crash);
	if (r == 0) {
		file = mgr->ordering.account.file;
		r = order_open(mgr, state, inherits_account);
	}
	if (r < 0) {
		snprintf(why, sizeof(why), "%.300s: %s", file,
			 r == -EINVAL ? "not a P-256 key; remove the file to create a new account"
				      : err_text(r));
		manager_order_fail(mgr, why, 0);
	}
}

void manager_order_start(struct acme_manager *mgr, struct acme_cert *cert)
{
	order_attempt(mgr, cert, true);
}

void acme_manager_renew(struct acme_manager *mgr, struct admin_request *request)
{
	struct span name = span_str(admin_query(request, "name"));
	struct acme_cert *cert = NULL;

	for (size_t i = 0; i < mgr->n_certs; i++) {
		if (span_eq(span_str(mgr->certs[i]->state.spec->name), name))
			cert = mgr->certs[i];
	}
	if (!cert) {
		admin_fail(request, 404, "this edge has no such name in acme.certificates");
	} else if (manager_is_local(mgr)) {
		admin_fail(request, 409,
			   "this edge is not a gateway of its region, and only gateways order "
			   "certificates; select one with --at");
	} else if (mgr->ordering.cert) {
		admin_fail(request, 409,
			   "an order is already in progress at this edge; try again when it has "
			   "finished");
	} else {
		/* The bundle may have leaked, or its account may be an evicted edge's. */
		order_attempt(mgr, cert, false);
		admin_reply_json(request, json_pack("{s:s}", "node", mgr->setup.node));
	}
}

/* The CA rate-limits failed validations, so none is requested before the challenges have
 * propagated. Local members do not acknowledge them; acme.settle covers their delay. */
static void await_challenges(struct acme_manager *mgr)
{
	struct acme_ordering *ordering = &mgr->ordering;
	int64_t settle_ms = mgr->setup.cluster ? mgr->conf->settle_ms : 1; /* one tick */
	char why[ACME_PROBLEM_TEXT];
	enum acme_readiness readiness = manager_readiness(mgr, why);

	if (readiness == READY_ALL) {
		if (manager_has_waited(mgr, &ordering->answered_at, settle_ms))
			acme_order_resume(ordering->order);
	} else if (readiness == READY_REFUSED ||
		   manager_has_waited(mgr, &ordering->paused_at, READY_TIMEOUT_MS)) {
		manager_order_fail(mgr, why, 0);
	}
}

static void on_order_issued(struct acme_manager *mgr, struct span issued)
{
	struct acme_cert *cert = mgr->ordering.cert;
	struct cert_state *state = &cert->state;
	char why[ACME_PROBLEM_TEXT];
	CLEANUP(cert_bundle_fini) struct buf bundle;

	bundle_init(&bundle);
	buf_add(&bundle, issued);
	acme_account_attach(&mgr->ordering.account, &bundle);
	if (!install_issued_cert(mgr, cert, buf_span(&bundle), wall_read_us() / 1000, why)) {
		cert_state_set_pending(state, buf_span(&bundle));
		manager_order_fail(mgr, why, order_backoff_s(mgr, state, ACME_MAX_FAILURES));
		return;
	}
	LOG_INFO("acme.issued", kv_cert(cert),
		 kv_int("expires_in_s", state->validity.until_s - manager_wall_s(mgr)),
		 kv_int("took_ms", mono_diff_ms(manager_now(mgr), mgr->ordering.began_at)));
	manager_order_stop(mgr);
}

static void on_order_failed(struct acme_manager *mgr, const struct acme_progress *progress)
{
	const struct acme_account *account = &mgr->ordering.account;
	struct acme_cert *cert = mgr->ordering.cert;
	char why[ACME_PROBLEM_TEXT];

	if (!progress->is_account_refused) {
		manager_order_fail(mgr, progress->problem, progress->retry_after_s);
	} else if (account->is_inherited) {
		LOG_WARN("acme.account_refused", kv_cert(cert), kv_str("reason", progress->problem),
			 kv_str("msg", "the CA refuses the account that obtained the certificate; "
				       "the order is repeated with this edge's own account"));
		manager_order_stop(mgr);
		order_attempt(mgr, cert, false);
	} else {
		snprintf(why, sizeof(why), "%.2900s (account key: acme%.40s)", progress->problem,
			 strrchr(account->file, '/'));
		manager_order_fail(mgr, why, progress->retry_after_s);
	}
}

void manager_order_poll(struct acme_manager *mgr)
{
	const struct acme_progress *progress = acme_order_progress(mgr->ordering.order);

	switch (progress->state) {
	case ACME_ORDER_BUSY:
		if (manager_has_waited(mgr, &mgr->ordering.began_at, ORDER_TIMEOUT_MS))
			manager_order_fail(mgr,
					   "the CA did not complete the order within 15 minutes",
					   progress->retry_after_s);
		return;
	case ACME_ORDER_PAUSED:
		await_challenges(mgr);
		return;
	case ACME_ORDER_ISSUED:
		on_order_issued(mgr, buf_span(&progress->bundle));
		return;
	case ACME_ORDER_FAILED:
		on_order_failed(mgr, progress);
		return;
	}
	UNREACHABLE();
}
