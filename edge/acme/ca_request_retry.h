/* SPDX-License-Identifier: Apache-2.0
 *
 * ca_request_retry: sends requests to an ACME CA, one at a time (RFC 8555 6). It reads the
 * directory, keeps a nonce, signs requests and retries transient errors. Control thread.
 */
#pragma once

#include "core/net/http_client.h"
#include "edge/acme/acme_conf.h"
#include "edge/acme/jws.h"

struct acme_session;

/* What sessions that overlap share: connections, the directory, accounts and the CA's Retry-After.
 */
struct acme_ca;
int acme_ca_new(struct loop *loop, struct acme_ca **ret_ca); /* Errors: -ENOMEM. */
void acme_ca_unref(struct acme_ca *ca);                      /* accepts NULL */
/* The CA has accepted the last new order, so further ones need not wait for each other. */
bool acme_ca_takes_orders(const struct acme_ca *ca);
/* Its Retry-After has yet to pass. */
bool acme_ca_is_held(const struct acme_ca *ca);

/* Valid only during the callback. */
struct acme_reply {
	const char *problem; /* NULL: success */
	json_t *json;        /* NULL: the body is not JSON */
	struct span body;
	const char *location;  /* "": none */
	int64_t retry_after_s; /* 0: no Retry-After */
	long status;           /* 0: there was no response */
	/* A network error, a timeout or a 5xx. The CA may have executed the request. */
	bool is_transient;
	bool lacks_directory; /* the CA is down, or is no ACME server; nothing was asked of it */
};
/* May send the next request, but must not free the session. */
typedef void (*acme_reply_fn)(const struct acme_reply *reply, void *arg);

struct acme_session_setup { /* borrowed for the session's lifetime */
	struct loop *loop;
	const struct acme_conf *conf;
	const struct jws_key *key; /* NULL: only acme_session_get() is used */
	acme_reply_fn fn;          /* once per request, in a later loop iteration */
	void *arg;
	struct acme_ca *ca; /* a reference is taken; NULL: the session shares nothing */
};
/* The first reply is the directory. Errors: -ENOMEM. */
int acme_session_new(const struct acme_session_setup *setup, struct acme_session **ret_session);
void acme_session_free(struct acme_session *session); /* accepts NULL */
/* Sessions list a failing CA as a dependency. Call this when it will not be asked again. */
void acme_ca_clear_failure(void);
/* Whether a new session should show if it still fails. The order that has failed may never be
 * retried here, because another edge can complete it. */
bool acme_ca_needs_recheck(mono_t now);
/* Returns the directory's URL for a resource such as "newOrder". */
const char *acme_session_url(const struct acme_session *session, const char *name);
const json_t *acme_session_meta(const struct acme_session *session); /* may be NULL */
void acme_session_set_account(struct acme_session *session, const char *url);
/* Takes the account of the session's key from an order that the CA has accepted. False: none. */
bool acme_session_reuse_account(struct acme_session *session);
/* Records whether the CA has accepted a new order. */
void acme_session_note_order(struct acme_session *session, bool is_accepted);
/* Sends after `wait_ms`. Copies the URL and takes over the payload; NULL means POST-as-GET. */
void acme_session_post(struct acme_session *session, const char *url, json_t *payload,
		       int64_t wait_ms);
/* Sends a request that is not idempotent: it is not repeated after a transient error. */
void acme_session_post_once(struct acme_session *session, const char *url, json_t *payload);
/* Sends the last request again after `wait_ms`. */
void acme_session_retry(struct acme_session *session, int64_t wait_ms);
/* An unauthenticated GET. */
void acme_session_get(struct acme_session *session, const char *url);
