/* SPDX-License-Identifier: Apache-2.0
 *
 * check_grpc: grpc.health.v1.Health/Check, as gRPC's "GRPC Health Checking Protocol" has it: the
 * call must end with status 0, and the service must be SERVING.
 */
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/health/check_priv.h"
#include "edge/health/grpc_health.h"

enum {
	ASK_BYTES = 5 + 3 + GRPC_HEALTH_SERVICE_MAX,
	STATUS_NOT_FOUND = 5,
	STATUS_UNIMPLEMENTED = 12
};

static const char *status_meaning(uint64_t status)
{
	switch (status) {
	case STATUS_NOT_FOUND:
		return ": unknown service";
	case STATUS_UNIMPLEMENTED:
		return ": the gRPC health service is not implemented";
	default:
		return "";
	}
}

static const char *serving_name(enum grpc_serving serving)
{
	switch (serving) {
	case GRPC_SERVING_UNKNOWN:
		return "UNKNOWN";
	case GRPC_SERVING:
		return "SERVING";
	case GRPC_NOT_SERVING:
		return "NOT_SERVING";
	case GRPC_SERVICE_UNKNOWN:
		return "SERVICE_UNKNOWN";
	}
	UNREACHABLE();
}

static bool judge(const struct check_target *target, const struct fetch_response *response,
		  char *reason)
{
	enum grpc_serving serving;
	uint64_t status;

	(void)target;
	if (response->status != 200)
		snprintf(reason, CHECK_REASON_BYTES, "status %ld", response->status);
	else if (!span_to_u64(span_str(response->fields[0]), UINT32_MAX, &status))
		snprintf(reason, CHECK_REASON_BYTES, "the response has no grpc-status");
	else if (status != 0)
		snprintf(reason, CHECK_REASON_BYTES, "grpc-status %u%s", (unsigned)status,
			 status_meaning(status));
	else if (!grpc_health_read(response->body, &serving))
		snprintf(reason, CHECK_REASON_BYTES, "invalid gRPC health response");
	else if (serving != GRPC_SERVING)
		snprintf(reason, CHECK_REASON_BYTES, "the service is %s", serving_name(serving));
	else
		return true;
	return false;
}

int check_grpc_start(const struct check_target *target, check_fn fn, void *arg,
		     struct check **ret_check)
{
	static const struct check_header_conf headers[] = { { "Content-Type", "application/grpc" },
							    { "TE", "trailers" } };
	const struct grpc_check_conf *conf = &target->conf->grpc;
	struct buf body;

	buf_init(&body, ASK_BYTES);
	grpc_health_ask(conf->service, &body);
	const struct check_question question = {
		.method = "POST",
		.path = "/grpc.health.v1.Health/Check",
		.host = conf->host,
		.headers = headers,
		.n_headers = ARRAY_LEN(headers),
		.body = buf_span(&body),
		.field = "grpc-status",
		.http2 = true,
		.judge = judge,
	};
	int r = body.failed ? err_new(-ENOMEM)
			    : check_fetch_start(target, &question, fn, arg, ret_check);
	buf_fini(&body);
	return err_pass(r);
}
