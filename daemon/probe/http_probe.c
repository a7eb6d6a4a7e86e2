/* SPDX-License-Identifier: Apache-2.0
 *
 * http_probe: one request per address; the first success cancels the others.
 */
#include "daemon/probe/http_probe.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/status_set.h"
#include "daemon/probe/tcp_probe.h"

#define LOOK_KIND OBJ_KIND('l', 'o', 'o', 'k')

enum {
	MAX_BODY_BYTES = 16 * 1024,
	STALLED_MS = 1000, /* a timeout noticed this late means that the process stalled */
};

struct look {
	uint32_t kind;
	struct status_set statuses;
	uint32_t timeout_ms;
	struct call {
		struct look *look;
		struct http_fetch *fetch; /* NULL: finished */
		struct addr addr;
	} calls[ASK_MAX_ADDRESSES];
	size_t n_out;
	struct look_result result; /* the best so far */
	look_fn fn;
	void *arg;
};

static struct look_result result_of(const struct call *call, enum look_outcome outcome,
				    const char *reason)
{
	struct look_result result = { .outcome = outcome, .addr = call->addr };

	/* The reason may quote an untrusted certificate. */
	for (size_t i = 0; reason[i] && i + 1 < sizeof(result.reason); i++)
		result.reason[i] = (char)(reason[i] >= ' ' && reason[i] <= '~' ? reason[i] : '?');
	return result;
}

static struct look_result judge(const struct call *call, const struct fetch_response *response)
{
	const struct look *look = call->look;
	char status[32];

	/* "Network is unreachable" from a remote router is a failure of the target. */
	if (response->r == -ECONNREFUSED && !host_has_route(&call->addr))
		return result_of(
			call, LOOK_BLIND,
			"this host has no route to the address, or no free file descriptor");
	if (response->r == -ETIMEDOUT && response->took_us / 1000 > look->timeout_ms + STALLED_MS)
		return result_of(call, LOOK_BLIND, "the probing process was stalled");
	if (response->r < 0)
		return result_of(call, response->is_our_fault ? LOOK_BLIND : LOOK_FAILS,
				 response->error);
	if (status_set_has(&look->statuses, response->status))
		return result_of(call, LOOK_WORKS, "");
	snprintf(status, sizeof(status), "status %ld", response->status);
	return result_of(call, LOOK_FAILS, status);
}

static enum reach_outcome failure_of(const struct fetch_response *response)
{
	if (response->r == -ETIMEDOUT)
		return REACH_TIMEOUT;
	return response->r < 0 ? REACH_HTTP_FAILED : REACH_BAD_STATUS;
}

static void cancel_calls(struct look *look)
{
	for (size_t i = 0; i < ARRAY_LEN(look->calls); i++) {
		if (look->calls[i].fetch)
			fetch_cancel(TAKE(look->calls[i].fetch));
	}
}

static void on_response(const struct fetch_response *response, void *arg)
{
	struct call *call = arg;
	struct look *look = OBJ_CAST(struct look, call->look, LOOK_KIND);
	struct look_result result = judge(call, response);

	call->fetch = NULL;
	result.detail = result.outcome == LOOK_WORKS ? REACH_OK : failure_of(response);
	if (look->result.outcome < result.outcome)
		result = look->result;
	look->result = result;
	if (--look->n_out > 0 && result.outcome != LOOK_WORKS)
		return;
	cancel_calls(look);
	look->fn(&result, look->arg);
}

static int call_start(struct fetcher *fetcher, const struct ask *ask, struct call *call)
{
	static const char *const headers[] = { "Meridian-Probe: 1", NULL };
	char url[sizeof("https://:65535") + ASK_MAX_HOST_BYTES + ASK_MAX_PATH_BYTES];
	const struct fetch_request request = {
		.url = url,
		.headers = headers,
		.connect_to = &call->addr,
		.ca_pem = ask->ca_pem,
		.keep_authorities = true,
		.insecure = !ask->verify,
		.timeout_ms = ask->timeout_ms,
		.max_body_bytes = MAX_BODY_BYTES,
		.cut_body = true,
		.fresh_connection = true,
	};

	addr_set_port(&call->addr, ask->port);
	snprintf(url, sizeof(url), "%s://%s:%u%s", ask->tls ? "https" : "http", ask->host,
		 (unsigned)ask->port, ask->path);
	return err_pass(fetch_start(fetcher, &request, on_response, call, &call->fetch));
}

int look_new(struct fetcher *fetcher, const struct ask *ask, const struct ask_target *target,
	     look_fn fn, void *arg, struct look **ret_look)
{
	MUST(target->n_addresses > 0 && target->n_addresses <= ASK_MAX_ADDRESSES);
	struct look *look = OBJ_NEW(struct look, LOOK_KIND);
	if (!look)
		return err_new(-ENOMEM);

	look->statuses = status_set_of(ask->statuses, ask->n_statuses);
	if (ask->n_statuses == 0)
		status_set_add(&look->statuses, (struct status_range){ 200, 499 });
	look->timeout_ms = ask->timeout_ms;
	look->result.outcome = LOOK_BLIND;
	look->n_out = target->n_addresses;
	look->fn = fn;
	look->arg = arg;
	for (size_t i = 0; i < target->n_addresses; i++) {
		look->calls[i] = (struct call){ .look = look, .addr = target->addresses[i] };
		int r = call_start(fetcher, ask, &look->calls[i]);
		if (r < 0) {
			look_free(look);
			return err_pass(r);
		}
	}
	*ret_look = look;
	return 0;
}

void look_free(struct look *look)
{
	if (!look)
		return;
	MUST(look->kind == LOOK_KIND);
	cancel_calls(look);
	OBJ_FREE(look);
}
