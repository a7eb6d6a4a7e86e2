/* SPDX-License-Identifier: Apache-2.0
 *
 * client: requests to an authority, one at a time (RFC 8555 6): it reads the directory, keeps a
 * nonce, signs, and repeats what may pass the next time. Control thread.
 */
#pragma once

#include "core/net/http_client.h"
#include "edge/acme/acme_conf.h"
#include "edge/acme/jws.h"

struct acme_session;

/* All is borrowed for the call. */
struct acme_reply {
	const char *problem; /* NULL: it went well */
	json_t *json;        /* NULL: the body is none */
	struct span body;
	const char *location;  /* "": none */
	int64_t retry_after_s; /* 0: not said */
	long status;           /* 0: there was no response */
	/* A network error, a timeout or a 5xx. The CA may have executed the request. */
	bool is_transient;
};
/* May post the next request, but not free the session. */
typedef void (*acme_reply_fn)(const struct acme_reply *reply, void *arg);

struct acme_session_setup { /* borrowed for its life */
	struct loop *loop;
	const struct acme_conf *conf;
	const struct jws_key *key; /* NULL: only acme_session_get() is used */
	acme_reply_fn fn;          /* once for each request, in a later turn */
	void *arg;
};
/* The first reply is the directory. Errors: -ENOMEM. */
int acme_session_new(const struct acme_session_setup *setup, struct acme_session **ret_session);
void acme_session_free(struct acme_session *session); /* NULL is fine */
/* Of the directory: "newOrder". */
const char *acme_session_url(const struct acme_session *session, const char *name);
/* The directory's `meta` object, or NULL. */
const json_t *acme_session_meta(const struct acme_session *session);
void acme_session_set_account(struct acme_session *session, const char *url);
/* After `wait_s`. The URL is copied, the payload moved; NULL: POST-as-GET. */
void acme_session_post(struct acme_session *session, const char *url, json_t *payload,
		       int64_t wait_s);
/* The same for a request that is not idempotent: it is not repeated after a transient error. */
void acme_session_post_once(struct acme_session *session, const char *url, json_t *payload);
/* Sends the last request again after `wait_s`. */
void acme_session_retry(struct acme_session *session, int64_t wait_s);
/* An unauthenticated GET. */
void acme_session_get(struct acme_session *session, const char *url);
