/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_engine: compiles a ModSecurity rule set and evaluates it on requests. It is the only
 * interface to libmodsecurity. Any number of threads may use an engine at once.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/arena.h"
#include "core/base/json.h"
#include "edge/guard/guard_conf.h"
#include "edge/guard/warnings.h"
#include "edge/http/message.h"
#include "edge/log/redact.h"

struct waf_engine;

/* Takes about 100 ms and 30 MB with the core rules. Runs on the control thread. Errors: -ENOMEM;
 * -EINVAL, or -ENOTSUP without the library, both with `ret_place` and `reterr` (160 bytes). */
int waf_engine_new(const struct waf_conf *conf, struct waf_engine **ret_engine,
		   struct guard_warnings *warnings, const void **ret_place, char *reterr);
void waf_engine_free(struct waf_engine *engine); /* NULL is fine; it must not be in use */
const struct redact *waf_engine_redact(const struct waf_engine *engine);

/* Borrowed for the call. */
struct waf_input {
	const struct http_head *request;
	const char *id; /* the request ID, for the log */
	const struct addr *client, *server;
	bool has_body;        /* `body` is complete; otherwise it is not inspected */
	struct span body;     /* of a large upload: without the content of its files */
	uint64_t body_length; /* with that content */
	struct arena *arena;  /* for redacted copies of the matches */
};

enum { WAF_MAX_MATCHES = 64 };

struct waf_result {
	unsigned status; /* of the rejection; 0: the request may pass */
	char *location;  /* owned; the rule's redirect target, or NULL */
	/* Owned: objects with `rule`, `message` and more, with secrets masked. NULL: no match. */
	json_t *matches;
};

/* Takes 0.5 to 2 ms of CPU for a typical request. Errors: -ENOMEM. */
int waf_engine_inspect(struct waf_engine *engine, const struct waf_input *input,
		       struct waf_result *ret_result);
void waf_result_fini(struct waf_result *result);
