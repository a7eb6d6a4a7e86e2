/* SPDX-License-Identifier: Apache-2.0
 *
 * check_http: a status, and perhaps a word in the first part of the body.
 */
#include <stdio.h>

#include "core/base/error.h"
#include "edge/health/check_priv.h"

static bool body_fits(const struct http_check_conf *conf, struct span body)
{
	return !conf->body || memmem(body.at, body.len, conf->body, strlen(conf->body));
}

static bool judge(const struct check_target *target, const struct fetch_response *response,
		  char *reason)
{
	if (!status_set_has(&target->expect, response->status))
		snprintf(reason, CHECK_REASON_BYTES, "status %ld", response->status);
	else if (!body_fits(&target->conf->http, response->body))
		snprintf(reason, CHECK_REASON_BYTES,
			 "status %ld, but the body lacks the expected text", response->status);
	else
		return true;
	return false;
}

int check_http_start(const struct check_target *target, check_fn fn, void *arg,
		     struct check **ret_check)
{
	const struct http_check_conf *conf = &target->conf->http;
	const struct check_question question = {
		.method = conf->method,
		.path = conf->path,
		.host = conf->host,
		.headers = conf->headers,
		.n_headers = conf->n_headers,
		.http2 = target->http2,
		.judge = judge,
	};

	return err_pass(check_fetch_start(target, &question, fn, arg, ret_check));
}
