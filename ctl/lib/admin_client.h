/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_client: one request to a member's admin port, and its answer.
 */
#pragma once

#include "core/base/json.h"
#include "core/net/http_client.h"
#include "ctl/lib/local_admin.h"

enum {
	ASK_TIMEOUT_MS = 10000,
	ASK_MAX_BYTES = 32 * 1024 * 1024,
	ASK_ERROR_MAX = 512,
};

/* Where we knock, and as whom. All but `admin` may be NULL. */
struct ask_door {
	const char *admin; /* "127.0.0.1:9101", "unix:/run/…", "https://gtm-1.example.net:9443" */
	const char *at;    /* the member whom the operator means */
	const char *token_file, *ca, *certificate, *key;
	struct local_admin *local; /* set if `admin` is only the default: it chooses the endpoint */
};

const char *ask_address(const struct ask_door *door); /* the endpoint that requests go to */

struct ask {
	const char *path;   /* with its query */
	const char *method; /* NULL: GET */
	struct span body;
	/* Who is to answer: a member's name, which goes before the door's `at`; "@gtm" or "@edge",
	 * which do not. NULL: as the door says. */
	const char *at;
	int64_t timeout_ms; /* 0: ASK_TIMEOUT_MS */
	bool wants_text;    /* the response body is returned as one JSON string */
};

struct ask_answer {
	int r; /* 0; -EHOSTUNREACH: nobody has answered; -EACCES: we may not; -EIO: any other no */
	long status;
	json_t *json;              /* also of a refusal; NULL: it had no body, or another */
	char error[ASK_ERROR_MAX]; /* who did not do what, in the answer's own words if it has some
				    */
};

/* Blocks. The answer's JSON is the caller's. */
typedef void (*ask_fn)(const struct ask_door *door, const struct ask *ask,
		       struct ask_answer *ret_answer);
void ask_admin(const struct ask_door *door, const struct ask *ask, struct ask_answer *ret_answer);

/* On the fetcher's loop: fn runs once, in a later turn, unless cancelled, and borrows the answer.
 * The door is borrowed until then. Errors: -ENOMEM, -E2BIG, those of the token's file. */
struct asking;
typedef void (*ask_answer_fn)(const struct ask_answer *answer, void *arg);
int ask_start(struct fetcher *fetcher, const struct ask_door *door, const struct ask *ask,
	      ask_answer_fn fn, void *arg, struct asking **ret_asking);
void ask_cancel(struct asking *asking); /* before its fn has begun, and the fetcher is freed */

/* "?key=value" or "&key=value" behind a path; nothing if the value is NULL. */
void path_add(struct buf *path, const char *key, const char *value);
