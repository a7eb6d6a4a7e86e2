/* SPDX-License-Identifier: Apache-2.0
 *
 * ca_request_retry: every request is sent from the timer, which first fetches the directory or a
 * nonce if one is missing. Setting the timer therefore repeats a request.
 */
#include "edge/acme/ca_request_retry.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/url_redact.h"
#include "core/log/dependency.h"
#include "edge/acme/ca_json_parse.h"

#define SESSION_KIND OBJ_KIND('a', 'c', 's', 'e')

enum {
	TIMEOUT_MS = 30000,
	MAX_BODY_BYTES = 256 * 1024,
	MAX_BAD_NONCES = 20, /* per request, like MAX_REPEATS */
	MAX_REPEATS = 2,
	MAX_RETRY_AFTER_S = 60,  /* a longer Retry-After fails the request */
	MAX_DETAIL_BYTES = 2560, /* of an error; a link is at its end, so the middle is cut */
	DETAIL_HEAD_BYTES = 160,
	RECHECK_S = 30,
};
enum { HDR_NONCE, HDR_LOCATION, HDR_RETRY_AFTER };

enum acme_phase { PHASE_DIRECTORY, PHASE_NONCE, PHASE_POST, PHASE_GET };

struct acme_ca {
	unsigned n_refs;
	struct loop *loop;
	struct http_client *fetcher;
	json_t *directory; /* NULL: not read yet */
	json_t *accounts;  /* URLs by thumbprint, since the last order that was refused */
	mono_t held_until;
};

struct acme_session {
	uint32_t kind;
	struct acme_session_setup setup;
	struct acme_ca *ca;     /* a reference */
	struct http_call *call; /* NULL: none is in flight */
	struct loop_timer timer;
	json_t *directory;
	char account[HTTP_CALL_HEADER_TEXT], nonce[HTTP_CALL_HEADER_TEXT]; /* "": none */

	enum acme_phase phase; /* in flight */
	char url[HTTP_CALL_HEADER_TEXT];
	json_t *payload;
	bool is_get, is_idempotent;
	unsigned n_bad_nonces, n_repeats;
};

static struct dependency ca_dependency; /* a process uses one CA */
static mono_t ca_recheck_at;

void acme_ca_clear_failure(void)
{
	dependency_clear(&ca_dependency);
}

bool acme_ca_needs_recheck(mono_t now)
{
	return ca_dependency.text && !mono_before(now, ca_recheck_at);
}

int acme_ca_new(struct loop *loop, struct acme_ca **ret_ca)
{
	struct acme_ca *ca = malloc(sizeof(*ca));

	if (!ca)
		return err_new(-ENOMEM);
	*ca = (struct acme_ca){ .n_refs = 1, .loop = loop, .accounts = json_object() };
	int r = http_client_new(loop, &ca->fetcher);
	if (r < 0) {
		acme_ca_unref(ca);
		return err_pass(r);
	}
	*ret_ca = ca;
	return 0;
}

void acme_ca_unref(struct acme_ca *ca)
{
	if (!ca || --ca->n_refs)
		return;
	http_client_free(ca->fetcher);
	json_decref(ca->directory);
	json_decref(ca->accounts);
	free(ca);
}

bool acme_ca_takes_orders(const struct acme_ca *ca)
{
	return json_object_size(ca->accounts) > 0;
}

bool acme_ca_is_held(const struct acme_ca *ca)
{
	return mono_before(loop_now(ca->loop), ca->held_until);
}

static void acme_send_after(struct acme_session *session, int64_t wait_ms)
{
	loop_timer_set(&session->timer, mono_add_ms(loop_now(session->setup.loop), wait_ms));
}

static const char *acme_phase_url(const struct acme_session *session)
{
	if (session->phase == PHASE_DIRECTORY)
		return session->setup.conf->directory;
	return session->phase == PHASE_NONCE ? acme_session_url(session, "newNonce") : session->url;
}

static void acme_ca_report_failure(const struct acme_session *session, const char *why,
				   int64_t retry_after_s)
{
	ca_recheck_at = mono_add_ms(loop_now(session->setup.loop),
				    MAX(retry_after_s, (int64_t)RECHECK_S) * MS_PER_S);
	dependency_fail(&ca_dependency,
			"ACME CA %s fails, so certificates cannot be ordered or renewed: %s",
			session->setup.conf->directory, why);
}

/* `failure` is NULL if the request did not fail at the HTTP level. */
static void acme_request_fail(struct acme_session *session, const char *why,
			      const struct acme_reply *failure)
{
	char problem[ACME_PROBLEM_TEXT];
	struct url_shown url = url_redacted(acme_phase_url(session));
	struct acme_reply reply = failure ? *failure : (struct acme_reply){ .location = "" };

	reply.problem = problem;
	reply.lacks_directory = !session->directory;
	if (reply.lacks_directory)
		acme_ca_report_failure(session, why, reply.retry_after_s);
	url.text[strcspn(url.text, "?")] = '\0'; /* the CA's URLs may repeat the directory's key */
	snprintf(problem, sizeof(problem), "%.2700s (at \"%.100s\")", why, url.text);
	session->setup.fn(&reply, session->setup.arg);
}

static void handle_acme_error(struct acme_session *session,
			      const struct http_call_response *response,
			      const struct acme_reply *reply)
{
	const char *type = acme_problem_type(reply->json);
	bool may_retry = reply->is_transient
				 ? session->is_idempotent || session->phase != PHASE_POST
				 : reply->status == 429 && reply->retry_after_s;
	const char *detail = acme_text(reply->json, "detail");
	size_t len = strlen(detail);
	bool is_cut = len > MAX_DETAIL_BYTES;
	char why[ACME_PROBLEM_TEXT];

	if (response->r < 0)
		snprintf(why, sizeof(why), "%s", response->error);
	else
		snprintf(why, sizeof(why), "%ld %.60s: %.*s%s%s", response->status, type,
			 is_cut ? DETAIL_HEAD_BYTES : 0, detail, is_cut ? " ... " : "",
			 is_cut ? detail + len - MAX_DETAIL_BYTES + DETAIL_HEAD_BYTES : detail);
	if (reply->is_transient)
		acme_ca_report_failure(session, why, reply->retry_after_s);
	if ((reply->status == 429 || reply->status == 503) &&
	    reply->retry_after_s <= MAX_RETRY_AFTER_S) /* the queue handles a longer one */
		session->ca->held_until = mono_max(session->ca->held_until,
						   mono_add_ms(loop_now(session->setup.loop),
							       reply->retry_after_s * MS_PER_S));
	if (strcmp(type, "badNonce") == 0 && session->n_bad_nonces++ < MAX_BAD_NONCES) {
		acme_send_after(session, 0);
	} else if (may_retry && reply->retry_after_s <= MAX_RETRY_AFTER_S &&
		   session->n_repeats++ < MAX_REPEATS) {
		acme_send_after(session,
				MAX(reply->retry_after_s, (int64_t)session->n_repeats) * MS_PER_S);
	} else {
		acme_request_fail(session, why, reply);
	}
}

static void handle_acme_success(struct acme_session *session, const struct acme_reply *reply)
{
	switch (session->phase) {
	case PHASE_DIRECTORY:
		if (!acme_is_url(acme_text(reply->json, "newNonce"))) {
			acme_request_fail(
				session,
				"the response is not an ACME directory; check acme.directory",
				NULL);
			return;
		}
		session->directory = json_incref(reply->json);
		if (!session->ca->directory)
			session->ca->directory = json_incref(reply->json);
		break;
	case PHASE_NONCE:
		if (session->nonce[0])
			acme_send_after(session, 0);
		else
			acme_request_fail(session, "the CA returned no nonce", NULL);
		return;
	case PHASE_POST:
	case PHASE_GET:
		break;
	}
	session->setup.fn(reply, session->setup.arg);
}

static void on_acme_response(const struct http_call_response *response, void *arg)
{
	struct acme_session *session = OBJ_CAST(struct acme_session, arg, SESSION_KIND);
	const char *const *headers = response->headers;
	char parse_error[ACME_PROBLEM_TEXT];
	CLEANUP(json_drop)
	json_t *json = json_from(response->body, MAX_BODY_BYTES, parse_error, sizeof(parse_error));
	const struct acme_reply reply = {
		.json = json,
		.body = response->body,
		.location = acme_is_url(headers[HDR_LOCATION]) ? headers[HDR_LOCATION] : "",
		.retry_after_s = acme_retry_after_s(headers[HDR_RETRY_AFTER],
						    loop_wall_s(session->setup.loop)),
		.status = response->status,
		.is_transient =
			response->r < 0 || response->status >= 500 || response->status == 408,
	};

	session->call = NULL;
	snprintf(session->nonce, sizeof(session->nonce), "%s",
		 headers[HDR_NONCE] ? headers[HDR_NONCE] : "");
	if (!reply.is_transient)
		acme_ca_clear_failure();
	if (response->r == 0 && response->status / 100 == 2)
		handle_acme_success(session, &reply);
	else
		handle_acme_error(session, response, &reply);
}

static int acme_phase_start(struct acme_session *session)
{
	static const char *const methods[] = { [PHASE_DIRECTORY] = "GET",
					       [PHASE_NONCE] = "HEAD",
					       [PHASE_POST] = "POST",
					       [PHASE_GET] = "GET" };
	static const char *const headers[] = { "Content-Type: application/jose+json", NULL };
	const struct jws_message message = { session->url, session->nonce, session->account,
					     session->payload };
	CLEANUP(buf_fini) struct buf body;

	buf_init(&body, MAX_BODY_BYTES);
	int r = session->phase == PHASE_POST ? jws_sign(session->setup.key, &message, &body) : 0;
	if (r < 0)
		return err_pass(r);
	const struct http_call_request request = {
		.url = acme_phase_url(session),
		.method = methods[session->phase],
		.headers = body.len ? headers : NULL,
		.body = buf_span(&body),
		.response_headers = { [HDR_NONCE] = "Replay-Nonce",
				      [HDR_LOCATION] = "Location",
				      [HDR_RETRY_AFTER] = "Retry-After" },
		.ca_file = session->setup.conf->directory_ca,
		.cache_ca_bundle = true,
		.timeout_ms = TIMEOUT_MS,
		.max_body_bytes = MAX_BODY_BYTES,
	};
	return err_pass(http_call_start(session->ca->fetcher, &request, on_acme_response, session,
					&session->call));
}

static void on_acme_send_timer(void *arg)
{
	struct acme_session *session = OBJ_CAST(struct acme_session, arg, SESSION_KIND);

	if (acme_ca_is_held(session->ca)) {
		loop_timer_set(&session->timer, session->ca->held_until);
		return;
	}
	if (!session->directory && session->ca->directory) {
		handle_acme_success(session, &(struct acme_reply){ .json = session->ca->directory,
								   .location = "",
								   .status = 200 });
		return;
	}
	if (session->is_get)
		session->phase = PHASE_GET;
	else if (session->directory)
		session->phase = session->nonce[0] ? PHASE_POST : PHASE_NONCE;
	if (!acme_is_url(acme_phase_url(session))) {
		acme_request_fail(session, "the CA returned no https:// URL for the next step",
				  NULL);
		return;
	}
	int r = acme_phase_start(session);
	if (r < 0)
		acme_request_fail(session, err_text(r), NULL);
}

int acme_session_new(const struct acme_session_setup *setup, struct acme_session **ret_session)
{
	struct acme_session *session = OBJ_NEW(struct acme_session, SESSION_KIND);

	if (!session)
		return err_new(-ENOMEM);
	session->ca = setup->ca;
	if (setup->ca)
		setup->ca->n_refs++;
	int r = setup->ca ? 0 : acme_ca_new(setup->loop, &session->ca);
	if (r < 0) {
		OBJ_FREE(session);
		return err_pass(r);
	}
	session->setup = *setup;
	session->phase = PHASE_DIRECTORY;
	loop_timer_init(&session->timer, setup->loop, on_acme_send_timer, session);
	acme_send_after(session, 0);
	*ret_session = session;
	return 0;
}

void acme_session_free(struct acme_session *session)
{
	if (!session)
		return;
	loop_timer_stop(&session->timer);
	if (session->call)
		http_call_cancel(session->call);
	acme_ca_unref(session->ca);
	json_decref(session->directory);
	json_decref(session->payload);
	OBJ_FREE(session);
}

const char *acme_session_url(const struct acme_session *session, const char *name)
{
	return acme_text(session->directory, name);
}

const json_t *acme_session_meta(const struct acme_session *session)
{
	return json_object_get(session->directory, "meta");
}

void acme_session_set_account(struct acme_session *session, const char *url)
{
	snprintf(session->account, sizeof(session->account), "%s", url);
}

bool acme_session_reuse_account(struct acme_session *session)
{
	acme_session_set_account(
		session, acme_text(session->ca->accounts, jws_key_thumbprint(session->setup.key)));
	return session->account[0];
}

void acme_session_note_order(struct acme_session *session, bool is_accepted)
{
	if (is_accepted)
		json_object_set_new(session->ca->accounts, jws_key_thumbprint(session->setup.key),
				    json_string(session->account));
	else
		json_object_clear(session->ca->accounts);
}

void acme_session_post(struct acme_session *session, const char *url, json_t *payload,
		       int64_t wait_ms)
{
	MUST(session->kind == SESSION_KIND && session->directory);
	snprintf(session->url, sizeof(session->url), "%s", url ? url : "");
	json_decref(session->payload);
	session->payload = payload;
	session->is_get = false;
	session->is_idempotent = true;
	acme_session_retry(session, wait_ms);
}

void acme_session_retry(struct acme_session *session, int64_t wait_ms)
{
	session->n_bad_nonces = session->n_repeats = 0;
	acme_send_after(session, wait_ms);
}

void acme_session_post_once(struct acme_session *session, const char *url, json_t *payload)
{
	acme_session_post(session, url, payload, 0);
	session->is_idempotent = false;
}

void acme_session_get(struct acme_session *session, const char *url)
{
	acme_session_post(session, url, NULL, 0);
	session->is_get = true;
}
