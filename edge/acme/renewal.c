/* SPDX-License-Identifier: Apache-2.0
 *
 * renewal: when to renew, and ACME Renewal Information (ARI, RFC 9773). Every edge
 * that may order polls the CA itself and derives the same time from the same window. So nothing is
 * added to gossip or to the stored state. One session serves all certificates that are due, one at
 * a time.
 */
#include <stdio.h>

#include "core/base/hash.h"
#include "edge/acme/manager_priv.h"

enum {
	SHORT_LIFETIME_S = 10 * 86400,
	MIN_POLL_S = 60, /* RFC 9773 4.3 */
	DEFAULT_POLL_S = 6 * 3600,
};

static uint64_t renewal_seed(uint64_t id, struct validity validity)
{
	return hash_fixed(SPAN_LIT("renewal"), id + (uint64_t)validity.from_s);
}

int64_t acme_renew_at_s(uint64_t id, struct validity validity)
{
	int64_t lifetime = lifetime_s(validity),
		left_s = lifetime / (lifetime < SHORT_LIFETIME_S ? 2 : 3);

	return validity.until_s - left_s - jitter_up_to(lifetime / 15, renewal_seed(id, validity));
}

int64_t acme_renew_in_window_s(uint64_t id, struct validity validity, struct acme_window window)
{
	int64_t latest_s = acme_overdue_at_s(validity) - lifetime_s(validity) / 30;
	int64_t start_s = MIN(window.start_s, latest_s), end_s = MIN(window.end_s, latest_s);

	return start_s + jitter_up_to(end_s - start_s, renewal_seed(id, validity));
}

int64_t acme_poll_delay_s(int64_t first_s, int64_t retry_after_s, uint32_t n_transient,
			  struct validity validity)
{
	int64_t delay_s = MIN(lifetime_s(validity) / 30, DEFAULT_POLL_S);

	if (retry_after_s)
		delay_s = retry_after_s;
	else if (n_transient)
		delay_s = MIN(acme_backoff_s(first_s, n_transient, validity, 0), delay_s);
	return MAX(delay_s, MIN(first_s, MIN_POLL_S));
}

int64_t acme_overdue_at_s(struct validity validity)
{
	return validity.until_s - lifetime_s(validity) / 4;
}

/* ---- the manager's schedule and ARI polls ---- */

int64_t manager_next_order_at_s(const struct acme_manager *mgr, const struct acme_cert *cert)
{
	const struct acme_status *own = &cert->job.state.status;
	struct validity validity = cert->job.state.validity;

	if (own->version == 0 || own->n_failures)
		return own->retry_at_s;
	if (!cert->renewal.window.start_s)
		return MAX(acme_renew_at_s(own->id, validity), own->retry_at_s);
	int64_t at_s = acme_renew_in_window_s(own->id, validity, cert->renewal.window);
	if (cert->n_early == 0)
		return at_s;
	/* A CA that wants every new certificate replaced at once must not cause an order loop. */
	return MAX(at_s, own->version / MS_PER_S + acme_backoff_s(acme_retry_s(mgr->conf),
								  cert->n_early, validity, 0));
}

void manager_renewal_reset(const struct acme_manager *mgr, struct acme_cert *cert, int64_t age_s)
{
	int64_t longest_s = acme_backoff_s(acme_retry_s(mgr->conf), ACME_MAX_FAILURES,
					   cert->job.state.validity, 0);

	cert->n_early = age_s < 2 * longest_s ? cert->n_early + 1 : 0;
	cert->renewal = (struct acme_renewal){ .poll_at = MONO_ZERO };
}

/* Searches from `cert`, which may be NULL, to the end. */
static struct acme_cert *next_due_cert(const struct acme_manager *mgr, struct acme_cert *cert)
{
	for (; cert; cert = cert->hh.next) {
		if (cert->job.state.status.version &&
		    !mono_before(manager_now(mgr), cert->renewal.poll_at))
			return cert;
	}
	return NULL;
}

static void ari_poll_after(const struct acme_manager *mgr, struct acme_cert *cert, int64_t delay_s)
{
	cert->renewal.poll_at = mono_add_ms(manager_now(mgr), delay_s * MS_PER_S);
}

static void ari_set_window(const struct acme_manager *mgr, struct acme_cert *cert,
			   struct acme_window window, const char *url)
{
	struct acme_renewal *renewal = &cert->renewal;
	bool is_same =
		window.start_s == renewal->window.start_s && window.end_s == renewal->window.end_s;

	renewal->window = window;
	snprintf(renewal->explanation_url, sizeof(renewal->explanation_url), "%s",
		 acme_is_url(url) ? url : "");
	if (!is_same)
		LOG_INFO("acme.renewal_window", kv_cert(cert),
			 kv_int("renew_in_s",
				MAX(manager_next_order_at_s(mgr, cert) - manager_wall_s(mgr), 0)),
			 kv_str("explanation_url", renewal->explanation_url));
}

/* After an error, the last valid window stays in use. */
static void ari_apply_reply(const struct acme_manager *mgr, struct acme_cert *cert,
			    const struct acme_reply *reply)
{
	struct acme_renewal *renewal = &cert->renewal;
	bool is_outage = reply->is_transient || reply->lacks_directory;
	struct acme_window window;

	if (!reply->problem && acme_window_read(reply->json, &window)) {
		renewal->n_errors = 0;
		ari_set_window(mgr, cert, window, acme_text(reply->json, "explanationURL"));
	} else if (renewal->n_errors++ == 0) {
		LOG_WARN("acme.renewal_info_failed", kv_cert(cert),
			 kv_str("reason", reply->problem
						  ? reply->problem
						  : "the response has no valid suggestedWindow"),
			 kv_str("msg", "cannot get renewal information from the CA; the renewal "
				       "time stays as it is, and the request will be retried"));
	}
	ari_poll_after(
		mgr, cert,
		acme_poll_delay_s(
			acme_retry_s(mgr->conf), reply->retry_after_s,
			is_outage ? MIN(renewal->n_errors, (uint32_t)ACME_MAX_OUTAGE_FAILURES) : 0,
			cert->job.state.validity));
}

/* False: the CA or the certificate does not support ARI, which is not an error. */
static bool ari_send_request(struct acme_polling *polling, struct acme_cert *cert)
{
	const char *base = acme_session_url(polling->session, "renewalInfo");
	char id[BUNDLE_CERT_ID_TEXT] = "", url[HTTP_CALL_HEADER_TEXT + BUNDLE_CERT_ID_TEXT];

	if (acme_is_url(base))
		bundle_cert_id(buf_span(&cert->job.state.bundle), id);
	if (!id[0])
		return false;
	snprintf(url, sizeof(url), "%s%s%s", base,
		 span_ends(span_str(base), SPAN_LIT("/")) ? "" : "/", id);
	polling->cert = cert;
	polling->version = cert->job.state.status.version;
	acme_session_get(polling->session, url);
	return true;
}

static void on_ari_reply(const struct acme_reply *reply, void *arg)
{
	struct acme_manager *mgr = OBJ_CAST(struct acme_manager, arg, ACME_MANAGER_KIND);
	struct acme_polling *polling = &mgr->polling;
	struct acme_cert *cert = TAKE(polling->cert);
	bool has_no_directory = !cert && reply->problem;

	if (cert && cert->job.state.status.version == polling->version)
		ari_apply_reply(mgr, cert, reply);
	for (cert = cert ?: mgr->certs; (cert = next_due_cert(mgr, cert));) {
		if (has_no_directory)
			ari_apply_reply(mgr, cert, reply);
		else if (ari_send_request(polling, cert))
			return;
		else
			ari_poll_after(mgr, cert, ACME_MAX_WAIT_S);
	}
	polling->is_done = true;
}

void manager_renewal_poll(struct acme_manager *mgr)
{
	const struct acme_session_setup setup = { mgr->setup.loop, mgr->conf, NULL,
						  on_ari_reply,    mgr,       NULL };

	if (mgr->polling.is_done)
		manager_renewal_stop(mgr);
	if ((!mgr->certs && !mgr->domains_hash) || manager_is_local(mgr))
		acme_ca_clear_failure();
	if (mgr->polling.session || manager_is_local(mgr))
		return;
	/* Without memory, the next round tries again. */
	if (acme_ca_needs_recheck(manager_now(mgr)) || next_due_cert(mgr, mgr->certs))
		acme_session_new(&setup, &mgr->polling.session);
}

void manager_renewal_stop(struct acme_manager *mgr)
{
	acme_session_free(mgr->polling.session);
	mgr->polling = (struct acme_polling){ 0 };
}
