/* SPDX-License-Identifier: Apache-2.0
 *
 * client: every request is sent from the timer, which first fetches the directory or a nonce if one
 * is missing. Setting the timer therefore repeats a request.
 */
#include "edge/acme/client.h"

#include <stdio.h>

#include "core/base/error.h"
#include "edge/acme/objects.h"

#define SESSION_KIND OBJ_KIND('a', 'c', 's', 'e')

enum {
	TIMEOUT_MS = 30000,
	MAX_BODY_BYTES = 256 * 1024,
	MAX_BAD_NONCES = 20, /* per request, like MAX_REPEATS */
	MAX_REPEATS = 2,
	MAX_PATIENCE_S = 60, /* a longer Retry-After fails the request */
};
enum { FIELD_NONCE, FIELD_LOCATION, FIELD_RETRY_AFTER };

enum leg { LEG_DIRECTORY, LEG_NONCE, LEG_POST, LEG_GET };

struct acme_session {
	uint32_t kind;
	struct acme_session_setup setup;
	struct fetcher *fetcher;
	struct loop_timer timer;
	json_t *directory;
	char account[FETCH_FIELD_TEXT], nonce[FETCH_FIELD_TEXT]; /* "": none */

	enum leg leg; /* in flight */
	char url[FETCH_FIELD_TEXT];
	json_t *payload;
	bool is_get, is_idempotent;
	unsigned n_bad_nonces, n_repeats;
};

static void send_after(struct acme_session *session, int64_t wait_s)
{
	loop_timer_set(&session->timer,
		       mono_add_ms(loop_now(session->setup.loop), wait_s * MS_PER_S));
}

static const char *leg_url(const struct acme_session *session)
{
	if (session->leg == LEG_DIRECTORY)
		return session->setup.conf->directory;
	return session->leg == LEG_NONCE ? acme_session_url(session, "newNonce") : session->url;
}

/* `refusal` is NULL if the request did not fail at the HTTP level. */
static void give_up(struct acme_session *session, const char *why, const struct acme_reply *refusal)
{
	char problem[ACME_PROBLEM_TEXT];
	struct acme_reply reply = refusal ? *refusal : (struct acme_reply){ .location = "" };

	reply.problem = problem;
	snprintf(problem, sizeof(problem), "%.290s (at \"%.100s\")", why, leg_url(session));
	session->setup.fn(&reply, session->setup.arg);
}

static void refusal_take(struct acme_session *session, const struct fetch_response *response,
			 const struct acme_reply *reply)
{
	const char *type = acme_problem_type(reply->json);
	bool may_pass = reply->is_transient ? session->is_idempotent || session->leg != LEG_POST
					    : reply->status == 429 && reply->retry_after_s;
	char why[ACME_PROBLEM_TEXT];

	if (strcmp(type, "badNonce") == 0 && session->n_bad_nonces++ < MAX_BAD_NONCES) {
		send_after(session, 0);
	} else if (may_pass && reply->retry_after_s <= MAX_PATIENCE_S &&
		   session->n_repeats++ < MAX_REPEATS) {
		send_after(session, MAX(reply->retry_after_s, (int64_t)session->n_repeats));
	} else {
		snprintf(why, sizeof(why), "%ld %s: %s", response->status, type,
			 acme_text(reply->json, "detail"));
		give_up(session, response->r < 0 ? response->error : why, reply);
	}
}

static void success_take(struct acme_session *session, const struct acme_reply *reply)
{
	switch (session->leg) {
	case LEG_DIRECTORY:
		if (!acme_is_url(acme_text(reply->json, "newNonce"))) {
			give_up(session,
				"the response is not an ACME directory; check acme.directory",
				NULL);
			return;
		}
		session->directory = json_incref(reply->json);
		break;
	case LEG_NONCE:
		if (session->nonce[0])
			send_after(session, 0);
		else
			give_up(session, "the CA returned no nonce", NULL);
		return;
	case LEG_POST:
	case LEG_GET:
		break;
	}
	session->setup.fn(reply, session->setup.arg);
}

static void on_response(const struct fetch_response *response, void *arg)
{
	struct acme_session *session = OBJ_CAST(struct acme_session, arg, SESSION_KIND);
	const char *const *fields = response->fields;
	char unread[ACME_PROBLEM_TEXT];
	CLEANUP(json_drop)
	json_t *json = json_from(response->body, MAX_BODY_BYTES, unread, sizeof(unread));
	const struct acme_reply reply = {
		.json = json,
		.body = response->body,
		.location = acme_is_url(fields[FIELD_LOCATION]) ? fields[FIELD_LOCATION] : "",
		.retry_after_s = acme_retry_after_s(fields[FIELD_RETRY_AFTER],
						    loop_wall_s(session->setup.loop)),
		.status = response->status,
		.is_transient =
			response->r < 0 || response->status >= 500 || response->status == 408,
	};

	snprintf(session->nonce, sizeof(session->nonce), "%s",
		 fields[FIELD_NONCE] ? fields[FIELD_NONCE] : "");
	if (response->r == 0 && response->status / 100 == 2)
		success_take(session, &reply);
	else
		refusal_take(session, response, &reply);
}

static int leg_start(struct acme_session *session)
{
	static const char *const methods[] = { [LEG_DIRECTORY] = "GET",
					       [LEG_NONCE] = "HEAD",
					       [LEG_POST] = "POST",
					       [LEG_GET] = "GET" };
	static const char *const headers[] = { "Content-Type: application/jose+json", NULL };
	const struct jws_message message = { session->url, session->nonce, session->account,
					     session->payload };
	CLEANUP(buf_fini) struct buf body;
	struct http_fetch *fetch; /* freed with the fetcher */

	buf_init(&body, MAX_BODY_BYTES);
	int r = session->leg == LEG_POST ? jws_sign(session->setup.key, &message, &body) : 0;
	if (r < 0)
		return err_pass(r);
	const struct fetch_request request = {
		.url = leg_url(session),
		.method = methods[session->leg],
		.headers = body.len ? headers : NULL,
		.body = buf_span(&body),
		.fields = { [FIELD_NONCE] = "Replay-Nonce",
			    [FIELD_LOCATION] = "Location",
			    [FIELD_RETRY_AFTER] = "Retry-After" },
		.ca_file = session->setup.conf->directory_ca,
		.timeout_ms = TIMEOUT_MS,
		.max_body_bytes = MAX_BODY_BYTES,
	};
	return err_pass(fetch_start(session->fetcher, &request, on_response, session, &fetch));
}

static void on_timer(void *arg)
{
	struct acme_session *session = OBJ_CAST(struct acme_session, arg, SESSION_KIND);

	if (session->is_get)
		session->leg = LEG_GET;
	else if (session->directory)
		session->leg = session->nonce[0] ? LEG_POST : LEG_NONCE;
	if (!acme_is_url(leg_url(session))) {
		give_up(session, "the CA returned no https:// URL for the next step", NULL);
		return;
	}
	int r = leg_start(session);
	if (r < 0)
		give_up(session, err_text(r), NULL);
}

int acme_session_new(const struct acme_session_setup *setup, struct acme_session **ret_session)
{
	struct acme_session *session = OBJ_NEW(struct acme_session, SESSION_KIND);

	if (!session)
		return err_new(-ENOMEM);
	int r = fetcher_new(setup->loop, &session->fetcher);
	if (r < 0) {
		OBJ_FREE(session);
		return err_pass(r);
	}
	session->setup = *setup;
	session->leg = LEG_DIRECTORY;
	loop_timer_init(&session->timer, setup->loop, on_timer, session);
	send_after(session, 0);
	*ret_session = session;
	return 0;
}

void acme_session_free(struct acme_session *session)
{
	if (!session)
		return;
	loop_timer_stop(&session->timer);
	fetcher_free(session->fetcher);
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

void acme_session_post(struct acme_session *session, const char *url, json_t *payload,
		       int64_t wait_s)
{
	MUST(session->kind == SESSION_KIND && session->directory);
	snprintf(session->url, sizeof(session->url), "%s", url ? url : "");
	json_decref(session->payload);
	session->payload = payload;
	session->is_get = false;
	session->is_idempotent = true;
	acme_session_retry(session, wait_s);
}

void acme_session_retry(struct acme_session *session, int64_t wait_s)
{
	session->n_bad_nonces = session->n_repeats = 0;
	send_after(session, wait_s);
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
