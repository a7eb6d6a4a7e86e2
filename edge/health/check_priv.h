/* SPDX-License-Identifier: Apache-2.0
 *
 * check_priv: the kinds of checks.
 */
#pragma once

#include "edge/health/check.h"

int check_http_start(const struct check_target *target, check_fn fn, void *arg,
		     struct check **ret_check);
int check_grpc_start(const struct check_target *target, check_fn fn, void *arg,
		     struct check **ret_check);
/* TCP and TLS. */
int check_conn_start(const struct check_target *target, check_fn fn, void *arg,
		     struct check **ret_check);

/* ---- check_request.c: what HTTP and gRPC share
 * ---------------------------------------------------
 */

/* Does the response pass? If not, writes `reason`, which has CHECK_REASON_BYTES. */
typedef bool (*check_judge_fn)(const struct check_target *target,
			       const struct fetch_response *response, char *reason);

struct check_question {
	const char *method, *path;
	const char *host; /* NULL: the origin's address as written */
	const struct check_header_conf *headers;
	size_t n_headers;
	struct span body;
	const char *field; /* response header or trailer that `verify` needs */
	bool http2;
	check_judge_fn judge;
};

/* Of the question all but the judge is for this call alone. */
int check_fetch_start(const struct check_target *target, const struct check_question *question,
		      check_fn fn, void *arg, struct check **ret_check);
