/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_renewal: an attempt makes two calls. The first gets the name of the next GTM, from this
 * member or, as a local member of a large region knows no GTM, from its reporter. The second asks
 * that GTM for the certificate.
 *
 *     GET /identity/renewer?turn=N      any member: the name of a live GTM, in rotation
 *     GET /identity/renewal?request=R   a GTM: the new certificate
 *
 * Both routes are reads, because a reporter forwards nothing else, and because a GTM keeps no
 * record of a renewal. Control thread only.
 */
#include "daemon/join/cert_renewal.h"

#include <stdio.h>

#include "cluster/identity/eviction_list_format.h"
#include "cluster/identity/issuer_key.h"
#include "cluster/identity/signed_bytes.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/log/log_message.h"
#include "daemon/join/issuer_transfer.h"
#include "daemon/problems/expiry.h"

#define RENEWER_PATH "/identity/renewer"
#define RENEWAL_PATH "/identity/renewal"
#define RENEWAL_KIND OBJ_KIND('r', 'n', 'w', 'l')

enum {
	CLOCK_CHECK_S = 60, /* the wall clock may step during a wait */
	FIRST_RETRY_MS = 250,
	MAX_RETRY_MS = 10 * 60 * 1000,
	OVERDUE_S = 30 * 60,
	ISSUER_CHECK_MS = 60 * 1000,
	QUIET_FAILURES = 3, /* usual after a start, or if only some GTMs have the issuer key */
};

struct cert_renewal {
	uint32_t kind;
	const struct feature_env *env;
	struct verify_key *ca; /* owned; NULL until the cluster has started */
	struct certificate certificate;
	struct loop_timer timer;
	struct rpc_call *call;
	char asked[VIEW_NAME_MAX]; /* the target of the last call */
	uint64_t turn;             /* selects the GTM; it advances after a failure */
	unsigned n_failures;
	struct problem_source problems;
	int64_t issuer_until_s; /* of this GTM's issuer key; 0: it has none */
	mono_t issuer_check_at;
	bool is_issuer_retired;
	size_t n_retired_bytes; /* of the view, at that check */
};

static const char renewal_domain[] = "meridian renewal 1";

int renewal_request_sign(const struct sign_key *key, struct span certificate,
			 char ret_text[RENEWAL_REQUEST_BYTES])
{
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, CRYPTO_SIGNATURE_BYTES + CERTIFICATE_MAX_BYTES);
	int r = signed_bytes_pack(key, renewal_domain, certificate, &bytes);
	if (r == 0)
		crypto_base64url(buf_span(&bytes), ret_text);
	return err_pass(r);
}

/* The certificate is checked first, because it has the key that signs the request. */
const char *renewal_request_check(const struct verify_key *ca, struct span text,
				  const struct view *view, int64_t wall_s,
				  struct certificate *ret_certificate)
{
	uint8_t bytes[RENEWAL_REQUEST_BYTES];
	struct span body;
	size_t len;

	if (text.len >= sizeof(bytes) || !crypto_from_base64url(text, bytes, &len))
		return "the renewal request is malformed";
	const struct span request = span_of(bytes, len);
	int outcome = certificate_check(ca, span_from(request, CRYPTO_SIGNATURE_BYTES), wall_s,
					ret_certificate);
	if (outcome == CERTIFICATE_EXPIRED || outcome == CERTIFICATE_EARLY)
		return "the certificate is not valid by this GTM's clock; check NTP, or join again "
		       "with a new token";
	if (outcome != CERTIFICATE_OK ||
	    !signed_bytes_open(ret_certificate->public_key, renewal_domain, request, &body))
		return "the renewal request is not signed by a member of this cluster";
	if (evictions_view_rejects(view, ret_certificate))
		return "the member or its issuer was evicted; join again with a new token";
	if (!ret_certificate->has_issuer)
		return "the certificate is signed by the cluster key; renew it with meridianctl "
		       "cluster admit";
	return NULL;
}

static void set_renewal_timer(struct cert_renewal *renewal, int64_t ms)
{
	loop_timer_set(&renewal->timer, mono_add_ms(loop_now(renewal->env->loop), ms));
}

/* Backs off exponentially, but leaves time for several more attempts before the expiry. */
static void retry_renewal(struct cert_renewal *renewal, const char *reason)
{
	int64_t left_s = renewal->certificate.not_after_s - loop_wall_s(renewal->env->loop);
	int64_t max_ms =
		MIN(MAX(left_s * 1000 / 8, (int64_t)FIRST_RETRY_MS), (int64_t)MAX_RETRY_MS);
	int64_t wait_ms = MIN((int64_t)FIRST_RETRY_MS << MIN(renewal->n_failures, 20u), max_ms);

	renewal->turn++;
	if (++renewal->n_failures > QUIET_FAILURES &&
	    log_reminder_is_due(hash_fixed(span_str(reason), RENEWAL_KIND)))
		LOG_WARN("cluster.renewal_failed", kv_str("asked", renewal->asked),
			 kv_str("reason", reason), kv_int("valid_s", left_s));
	set_renewal_timer(renewal, wait_ms);
}

/* Ends the call. False: it has failed, and a retry is scheduled. */
static bool renewal_call_succeeded(struct cert_renewal *renewal,
				   const struct rpc_response *response)
{
	renewal->call = NULL;
	if (response->status == 200)
		return true;
	CLEANUP(json_drop)
	json_t *json = json_loadb((const char *)response->body.at, response->body.len, 0, NULL);
	retry_renewal(renewal,
		      json_string_value(json_object_get(json, "error")) ?: "the request failed");
	return false;
}

static void start_renewal_call(struct cert_renewal *renewal, const char *target, rpc_fn fn)
{
	const struct rpc_request request = { .at = renewal->asked,
					     .method = ADMIN_GET,
					     .target = target };
	int r = rpc_call_start(renewal->env->rpc, &request, fn, renewal, &renewal->call);

	if (r < 0)
		retry_renewal(renewal, err_text(r));
}

static void on_renewal_response(const struct rpc_response *response, void *arg)
{
	struct cert_renewal *renewal = OBJ_CAST(struct cert_renewal, arg, RENEWAL_KIND);
	const struct feature_env *env = renewal->env;
	struct certificate renewed;

	if (!renewal_call_succeeded(renewal, response))
		return;
	if (certificate_check(renewal->ca, response->body, loop_wall_s(env->loop), &renewed) !=
		    CERTIFICATE_OK ||
	    !certificate_renews(&renewed, &renewal->certificate) ||
	    evictions_view_rejects(*env->view, &renewed) ||
	    retirement_find(&(*env->view)->retirement, &renewed.issuer)) {
		retry_renewal(renewal, "the new certificate is not usable; check both clocks");
		return;
	}
	int r = cluster_renew_certificate(*env->cluster, response->body);
	if (r < 0) {
		retry_renewal(renewal, err_text(r));
		return;
	}
	renewal->certificate = renewed;
	renewal->n_failures = 0;
	set_renewal_timer(renewal, FIRST_RETRY_MS);
}

static void on_renewer_response(const struct rpc_response *response, void *arg)
{
	struct cert_renewal *renewal = OBJ_CAST(struct cert_renewal, arg, RENEWAL_KIND);
	const struct cluster *cluster = *renewal->env->cluster;
	char request[RENEWAL_REQUEST_BYTES], target[sizeof(request) + 64];
	uint8_t bytes[CERTIFICATE_MAX_BYTES];

	if (!renewal_call_succeeded(renewal, response))
		return;
	if (!certificate_name_ok(response->body)) {
		retry_renewal(renewal, "the response is not the name of a GTM");
		return;
	}
	memcpy(renewal->asked, response->body.at, response->body.len);
	renewal->asked[response->body.len] = '\0';
	int r = renewal_request_sign(cluster_member_key(cluster),
				     span_of(bytes, cluster_certificate_copy(cluster, bytes)),
				     request);
	if (r < 0) {
		retry_renewal(renewal, err_text(r));
		return;
	}
	snprintf(target, sizeof(target), RENEWAL_PATH "?request=%s", request);
	start_renewal_call(renewal, target, on_renewal_response);
}

static const char *member_that_knows_gtms(const struct feature_env *env)
{
	const struct view *view = *env->view;

	for (size_t i = 0; view && view->is_regional && i < view->n_members; i++) {
		if (view->members[i].gossip_role == GOSSIP_REPORTER &&
		    view->members[i].state == MEMBER_ALIVE)
			return view->members[i].name;
	}
	return env->node->name;
}

static void on_renewal_timer(void *arg)
{
	struct cert_renewal *renewal = OBJ_CAST(struct cert_renewal, arg, RENEWAL_KIND);
	const struct feature_env *env = renewal->env;
	const struct certificate *certificate = &renewal->certificate;
	int64_t wall_s = loop_wall_s(env->loop);
	int64_t due_in_s = certificate_renewal_s(certificate) - wall_s;
	char text[CERTIFICATE_PROBLEM_BYTES];

	if (due_in_s > 0) {
		set_renewal_timer(renewal, 1000 * MIN(due_in_s, (int64_t)CLOCK_CHECK_S));
	} else if (wall_s > certificate->not_after_s) {
		LOG_ERROR("cluster.certificate_expired",
			  kv_str("msg", certificate_problem(CERTIFICATE_EXPIRED, certificate,
							    wall_s, text)));
		set_renewal_timer(renewal, MAX_RETRY_MS); /* the clock may be wrong */
	} else {
		snprintf(renewal->asked, sizeof(renewal->asked), "%s", member_that_knows_gtms(env));
		snprintf(text, sizeof(text), RENEWER_PATH "?turn=%llu",
			 (unsigned long long)renewal->turn);
		start_renewal_call(renewal, text, on_renewer_response);
	}
}

/* ---- serving other members ---- */

static bool is_live_gtm(const struct view_member *member)
{
	return (member->roles & ROLE_GTM) && member_is_live(member->state);
}

static void on_renewer_route(struct admin_request *request, void *arg)
{
	const struct view *view = *((const struct cert_renewal *)arg)->env->view;
	uint64_t turn;
	size_t n = 0;

	if (!span_to_u64(span_str(admin_query(request, "turn")), UINT64_MAX, &turn)) {
		admin_fail(request, 400, "turn: expected an integer");
		return;
	}
	for (size_t i = 0; view && i < view->n_members; i++)
		n += is_live_gtm(&view->members[i]);
	if (n == 0) {
		admin_fail(request, 503, "no GTM is alive");
		return;
	}
	for (size_t i = 0, index = 0; i < view->n_members; i++) {
		if (is_live_gtm(&view->members[i]) && index++ == turn % n)
			buf_add_str(request->out, view->members[i].name);
	}
}

static int issue_renewal(const struct feature_env *env, const struct certificate *old,
			 struct buf *out, char *reterr)
{
	CLEANUP(issuer_key_wipe) struct issuer_key issuer;
	uint8_t bytes[CERTIFICATE_MAX_BYTES];
	size_t len = 0;
	int r = issuer_transfer_load(env, &issuer, reterr);

	if (r == 0 && issuer.not_after_s <= old->not_after_s) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "the issuer key expires no later than the current certificate; replace it "
			 "with meridianctl cluster issuer --replace");
		return err_new(-EKEYEXPIRED);
	}
	if (r == 0)
		r = issuer_key_issue(&issuer, old, loop_wall_s(env->loop), bytes, &len, reterr);
	if (r == 0)
		buf_add(out, span_of(bytes, len));
	return err_pass(r);
}

static void on_renewal_route(struct admin_request *request, void *arg)
{
	const struct cert_renewal *renewal = arg;
	const struct feature_env *env = renewal->env;
	char error[IDENTITY_ERROR_MAX];
	struct certificate old;

	if (!renewal->ca || !*env->cluster || !*env->view) {
		admin_fail(request, 503, "this GTM has not joined the cluster yet");
		return;
	}
	const char *refusal =
		renewal_request_check(renewal->ca, span_str(admin_query(request, "request")),
				      *env->view, loop_wall_s(env->loop), &old);
	if (refusal) {
		admin_fail(request, 403, refusal);
	} else if (issue_renewal(env, &old, request->out, error) < 0) {
		admin_fail(request, 503, error);
	} else {
		request->content_type = "application/octet-stream";
		LOG_INFO("cluster.certificate_issued", kv_str("member", old.name),
			 kv_str("region", old.region));
	}
}

static void renewal_routes_add(struct cert_renewal *renewal)
{
	struct admin *admin = renewal->env->admin;
	admin_route_add(admin, RENEWER_PATH, ADMIN_GET, on_renewer_route, renewal, "");
	admin_route_share(admin, RENEWER_PATH, 0);
	if (renewal->env->role != ROLE_GTM)
		return;
	admin_route_add(admin, RENEWAL_PATH, ADMIN_GET, on_renewal_route, renewal, "");
	admin_route_share(admin, RENEWAL_PATH, 0);
}

/* ---- problems ---- */

static void report_issuer_expiry(struct cert_renewal *renewal, struct problem_list *list)
{
	const struct feature_env *env = renewal->env;

	if (*env->cluster && *env->view &&
	    (renewal->is_issuer_retired ||
	     renewal->n_retired_bytes != (*env->view)->retirement.keys.len ||
	     !mono_before(loop_now(env->loop), renewal->issuer_check_at))) {
		CLEANUP(issuer_key_wipe) struct issuer_key issuer;
		char error[IDENTITY_ERROR_MAX];
		int r = issuer_transfer_load(env, &issuer, error);

		renewal->n_retired_bytes = (*env->view)->retirement.keys.len;
		renewal->is_issuer_retired = r == -EKEYREVOKED;
		renewal->issuer_until_s = r == 0 ? issuer.not_after_s : 0;
		renewal->issuer_check_at = mono_add_ms(loop_now(env->loop), ISSUER_CHECK_MS);
	}
	const struct expiry expiry = { "member_certificate",
				       "replace it with meridianctl cluster issuer --replace",
				       .until_s = renewal->issuer_until_s,
				       .now_s = loop_wall_s(env->loop) };
	if (renewal->is_issuer_retired)
		problem_add(list, PROBLEM_WARNING, "member_certificate",
			    "{member} cannot enrol or renew members, because its issuer key is "
			    "retired: repeat meridianctl cluster evict");
	if (expiry.until_s)
		expiry_report(list, &expiry, "The certificate of the cluster's issuer key");
}

/* The texts have no date, which differs on each member. */
static void report_member_cert_expiry(struct problem_list *list, void *arg)
{
	struct cert_renewal *renewal = OBJ_CAST(struct cert_renewal, arg, RENEWAL_KIND);
	const struct certificate *certificate = &renewal->certificate;
	const struct expiry expiry = { .from_s = certificate->has_issuer
							 ? certificate->not_after_s -
								   certificate->lifetime_s
							 : 0,
				       .until_s = certificate->not_after_s,
				       .now_s = loop_wall_s(renewal->env->loop) };
	enum problem_severity severity = expiry_severity(&expiry);
	bool is_overdue = certificate->has_issuer &&
			  expiry.now_s > certificate_renewal_s(certificate) + OVERDUE_S;
	const char *state = severity == PROBLEM_INFO ? "is overdue for renewal" : "expires soon";

	if (severity != PROBLEM_INFO || is_overdue)
		problem_add(list, severity == PROBLEM_CRITICAL ? severity : PROBLEM_WARNING,
			    "member_certificate", "The cluster certificate of {member} %s: %s",
			    expiry.until_s < expiry.now_s ? "has expired" : state,
			    certificate->has_issuer
				    ? "see cluster.renewal_failed in its log"
				    : "run meridianctl cluster admit again, and restart it");
	if (renewal->env->role == ROLE_GTM)
		report_issuer_expiry(renewal, list);
}

/* ---- the feature ---- */

static int cert_renewal_open(const struct feature_env *env, void **ret_state)
{
	*ret_state = NULL;
	if (!env->cluster_conf)
		return 0;
	struct cert_renewal *renewal = OBJ_NEW(struct cert_renewal, RENEWAL_KIND);
	if (!renewal)
		return err_new(-ENOMEM);
	renewal->env = env;
	loop_timer_init(&renewal->timer, env->loop, on_renewal_timer, renewal);
	*ret_state = renewal;
	renewal_routes_add(renewal);
	return 0;
}

static int cert_renewal_joined(void *state)
{
	struct cert_renewal *renewal = OBJ_CAST(struct cert_renewal, state, RENEWAL_KIND);
	const struct cluster *cluster = *renewal->env->cluster;
	uint8_t bytes[CERTIFICATE_MAX_BYTES];
	int r = verify_key_new(cluster_ca_public(cluster), &renewal->ca);

	if (r == 0) /* cluster_start() has checked the dates */
		r = certificate_check(renewal->ca,
				      span_of(bytes, cluster_certificate_copy(cluster, bytes)), 0,
				      &renewal->certificate);
	if (r < 0)
		return err_pass(r);
	renewal->problems =
		(struct problem_source){ .fn = report_member_cert_expiry, .arg = renewal };
	problem_source_add(&renewal->problems);
	renewal->turn = renewal->certificate.id.bytes[0]; /* spreads the members over the GTMs */
	if (renewal->certificate.has_issuer)
		set_renewal_timer(renewal, FIRST_RETRY_MS);
	return 0;
}

static void cert_renewal_close(void *state)
{
	struct cert_renewal *renewal = OBJ_CAST(struct cert_renewal, state, RENEWAL_KIND);

	rpc_call_cancel(renewal->call);
	loop_timer_stop(&renewal->timer);
	problem_source_remove(&renewal->problems);
	verify_key_free(renewal->ca);
	OBJ_FREE(renewal);
}

const struct feature cert_renewal_feature = {
	.open = cert_renewal_open,
	.joined = cert_renewal_joined,
	.close = cert_renewal_close,
};
