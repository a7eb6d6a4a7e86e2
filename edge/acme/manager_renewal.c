/* SPDX-License-Identifier: Apache-2.0
 *
 * manager_renewal: when to renew, and ACME Renewal Information (ARI, RFC 9773). Every edge that may
 * order polls the CA itself and derives the same time from the same window. So nothing is added to
 * gossip or to the stored state. One session serves all certificates that are due, one at a time.
 */
#include <stdio.h>

#include "edge/acme/manager_priv.h"

int64_t keeper_next_order_at_s(const struct acme_keeper *keeper, const struct charge *charge)
{
	const struct acme_standing *own = &charge->holding.standing;
	struct validity validity = charge->holding.validity;

	if (own->edition == 0 || own->n_failures)
		return own->retry_at_s;
	if (!charge->renewal.window.start_s)
		return MAX(acme_renew_at_s(own->id, validity), own->retry_at_s);
	int64_t at_s = acme_renew_in_window_s(own->id, validity, charge->renewal.window);
	if (charge->n_early == 0)
		return at_s;
	/* A CA that wants every new certificate replaced at once must not cause an order loop. */
	return MAX(at_s, own->edition / MS_PER_S + acme_pause_s(keeper_retry_s(keeper),
								charge->n_early, validity, 0));
}

void keeper_renewal_reset(const struct acme_keeper *keeper, struct charge *charge, int64_t age_s)
{
	int64_t longest_s = acme_pause_s(keeper_retry_s(keeper), ACME_MAX_FAILURES,
					 charge->holding.validity, 0);

	charge->n_early = age_s < 2 * longest_s ? charge->n_early + 1 : 0;
	charge->renewal = (struct charge_renewal){ .poll_at = MONO_ZERO };
}

static struct charge *next_due(const struct acme_keeper *keeper)
{
	for (size_t i = 0; i < keeper->n_charges; i++) {
		struct charge *charge = keeper->charges[i];
		if (charge->holding.standing.edition &&
		    !mono_before(keeper_now(keeper), charge->renewal.poll_at))
			return charge;
	}
	return NULL;
}

static void poll_after(const struct acme_keeper *keeper, struct charge *charge, int64_t delay_s)
{
	charge->renewal.poll_at = mono_add_ms(keeper_now(keeper), delay_s * MS_PER_S);
}

static void window_set(const struct acme_keeper *keeper, struct charge *charge,
		       struct acme_window window, const char *url)
{
	struct charge_renewal *renewal = &charge->renewal;
	bool is_same =
		window.start_s == renewal->window.start_s && window.end_s == renewal->window.end_s;

	renewal->window = window;
	snprintf(renewal->explanation_url, sizeof(renewal->explanation_url), "%s",
		 acme_is_url(url) ? url : "");
	if (!is_same)
		LOG_INFO("acme.renewal_window", kv_charge(charge),
			 kv_int("renew_in_s",
				MAX(keeper_next_order_at_s(keeper, charge) - keeper_wall_s(keeper),
				    0)),
			 kv_str("explanation_url", renewal->explanation_url));
}

/* After an error, the last valid window stays in use. */
static void reply_apply(const struct acme_keeper *keeper, struct charge *charge,
			const struct acme_reply *reply)
{
	struct charge_renewal *renewal = &charge->renewal;
	struct acme_window window;

	if (!reply->problem && acme_window_read(reply->json, &window)) {
		renewal->n_errors = 0;
		window_set(keeper, charge, window, acme_text(reply->json, "explanationURL"));
	} else if (renewal->n_errors++ == 0) {
		LOG_WARN("acme.renewal_info_failed", kv_charge(charge),
			 kv_str("reason", reply->problem
						  ? reply->problem
						  : "the response has no valid suggestedWindow"),
			 kv_str("msg", "cannot get renewal information from the CA; the renewal "
				       "time stays as it is, and the request will be retried"));
	}
	poll_after(keeper, charge,
		   acme_poll_delay_s(keeper_retry_s(keeper), reply->retry_after_s,
				     reply->is_transient ? renewal->n_errors : 0,
				     charge->holding.validity));
}

/* False: the CA or the certificate does not support ARI, which is not an error. */
static bool request_send(struct keeper_polling *polling, struct charge *charge)
{
	const char *base = acme_session_url(polling->session, "renewalInfo");
	char id[BUNDLE_CERT_ID_TEXT] = "", url[FETCH_FIELD_TEXT + BUNDLE_CERT_ID_TEXT];

	if (acme_is_url(base))
		bundle_cert_id(buf_span(&charge->holding.bundle), id);
	if (!id[0])
		return false;
	snprintf(url, sizeof(url), "%s%s%s", base,
		 span_ends(span_str(base), SPAN_LIT("/")) ? "" : "/", id);
	polling->charge = charge;
	polling->edition = charge->holding.standing.edition;
	acme_session_get(polling->session, url);
	return true;
}

static void on_reply(const struct acme_reply *reply, void *arg)
{
	struct acme_keeper *keeper = OBJ_CAST(struct acme_keeper, arg, ACME_KEEPER_KIND);
	struct keeper_polling *polling = &keeper->polling;
	struct charge *charge = TAKE(polling->charge);
	bool has_no_directory = !charge && reply->problem;

	if (charge && charge->holding.standing.edition == polling->edition)
		reply_apply(keeper, charge, reply);
	while ((charge = next_due(keeper))) {
		if (has_no_directory)
			reply_apply(keeper, charge, reply);
		else if (request_send(polling, charge))
			return;
		else
			poll_after(keeper, charge, ACME_MAX_WAIT_S);
	}
	polling->is_done = true;
}

void keeper_renewal_poll(struct acme_keeper *keeper)
{
	const struct acme_session_setup setup = { keeper->setup.loop, keeper->conf, NULL, on_reply,
						  keeper };

	if (keeper->polling.is_done)
		keeper_renewal_stop(keeper);
	/* Without memory, the next round tries again. */
	if (!keeper->polling.session && !keeper_is_ward(keeper) && next_due(keeper))
		acme_session_new(&setup, &keeper->polling.session);
}

void keeper_renewal_stop(struct acme_keeper *keeper)
{
	acme_session_free(keeper->polling.session);
	keeper->polling = (struct keeper_polling){ 0 };
}
