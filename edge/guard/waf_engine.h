/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_engine: a set of rules of ModSecurity, compiled once, and what they say of a request. The
 * only door to that library. Once made, any number of threads ask at a time.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/arena.h"
#include "core/base/json.h"
#include "edge/guard/waf_conf.h"
#include "edge/guard/warnings.h"
#include "edge/http/message.h"

struct waf_engine;

/* Takes some 100 ms and 30 MB with the core rules. Errors: -ENOMEM; -EINVAL: `ret_place` (a bound
 * value) and `reterr` (160 bytes) say what is wrong; -ENOTSUP: likewise, for want of the library.
 * The control thread. */
int waf_engine_new(const struct waf_conf *conf, struct waf_engine **ret_engine,
		   struct guard_warnings *warnings, const void **ret_place, char *reterr);
void waf_engine_free(struct waf_engine *engine); /* NULL is fine; nobody may be asking */

/* Borrowed for the call. */
struct waf_question {
	const struct http_head *request;
	const char *id; /* its own number, for the log */
	const struct addr *client, *server;
	bool has_body; /* `body` is all that there is; else none of it is looked at */
	struct span body;
	struct arena *arena; /* for what is written down of it */
};

enum { WAF_MAX_MATCHES = 64 };

struct waf_answer {
	unsigned status; /* with which to refuse it; 0: it may pass */
	char *location;  /* owned; where the rule sends the client; NULL: nowhere */
	/* Owned: objects with `rule`, `message` and more; secrets are masked. NULL: nothing has
	 * matched. */
	json_t *matches;
};

/* Takes 0.5 to 2 ms of CPU for an everyday request. Errors: -ENOMEM. */
int waf_engine_ask(struct waf_engine *engine, const struct waf_question *question,
		   struct waf_answer *ret_answer);
void waf_answer_fini(struct waf_answer *answer);
