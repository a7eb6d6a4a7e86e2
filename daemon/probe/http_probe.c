/* SPDX-License-Identifier: Apache-2.0
 *
 * http_probe: one request per address; the first success cancels the others.
 */
#include "daemon/probe/http_probe.h"

#include <stdio.h>
#include <time.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/request_headers.h"
#include "core/conf/status_set.h"
#include "daemon/probe/tcp_probe.h"

#define HTTP_PROBE_KIND OBJ_KIND('l', 'o', 'o', 'k')

enum { MAX_BODY_BYTES = 16 * 1024 };

struct http_probe {
	uint32_t kind;
	struct status_set statuses;
	char *body; /* owned; NULL: any */
	struct probe_attempt {
		struct http_probe *probe;
		struct http_call *fetch; /* NULL: finished */
		struct addr addr;
	} attempts[PROBE_MAX_ADDRESSES];
	size_t n_pending;
	struct http_probe_result result; /* the best so far */
	http_probe_fn fn;
	void *arg;
};

static struct http_probe_result probe_attempt_result(const struct probe_attempt *attempt,
						     enum probe_outcome outcome,
						     enum reach_outcome detail, const char *reason)
{
	struct http_probe_result result = { .outcome = outcome,
					    .detail = detail,
					    .addr = attempt->addr };

	/* The reason may quote an untrusted certificate. */
	for (size_t i = 0; reason[i] && i + 1 < sizeof(result.reason); i++)
		result.reason[i] = (char)(reason[i] >= ' ' && reason[i] <= '~' ? reason[i] : '?');
	return result;
}

static enum reach_outcome probe_error_outcome(const struct http_call_response *response)
{
	if (response->r == -ETIMEDOUT)
		return response->has_connected ? REACH_STALLED : REACH_TIMEOUT;
	return response->connect_errno ? REACH_REFUSED : REACH_HTTP_FAILED;
}

static struct http_probe_result classify_probe_response(const struct probe_attempt *attempt,
							const struct http_call_response *response)
{
	const struct http_probe *probe = attempt->probe;
	char status[32];

	/* "Network is unreachable" from a remote router is a failure of the target. */
	if (response->r == -ECONNREFUSED && !host_has_route(&attempt->addr))
		return probe_attempt_result(
			attempt, PROBE_INCONCLUSIVE,
			response->is_local_error ? REACH_HTTP_FAILED : REACH_NO_ROUTE,
			"this host has no route to the address, or no free file descriptor");
	if (response->r < 0)
		return probe_attempt_result(
			attempt, response->is_local_error ? PROBE_INCONCLUSIVE : PROBE_FAILED,
			probe_error_outcome(response), response->error);
	if (!status_set_has(&probe->statuses, response->status)) {
		snprintf(status, sizeof(status), "status %ld", response->status);
		return probe_attempt_result(attempt, PROBE_FAILED, REACH_BAD_STATUS, status);
	}
	if (probe->body &&
	    (response->body.len == 0 ||
	     !memmem(response->body.at, response->body.len, probe->body, strlen(probe->body))))
		return probe_attempt_result(attempt, PROBE_FAILED, REACH_BAD_BODY,
					    reach_outcome_text(REACH_BAD_BODY));
	return probe_attempt_result(attempt, PROBE_PASSED, REACH_OK, "");
}

static void cancel_probe_attempts(struct http_probe *probe)
{
	for (size_t i = 0; i < ARRAY_LEN(probe->attempts); i++) {
		if (probe->attempts[i].fetch)
			http_call_cancel(TAKE(probe->attempts[i].fetch));
	}
}

static void on_probe_response(const struct http_call_response *response, void *arg)
{
	struct probe_attempt *attempt = arg;
	struct http_probe *probe = OBJ_CAST(struct http_probe, attempt->probe, HTTP_PROBE_KIND);
	struct http_probe_result result = classify_probe_response(attempt, response);

	attempt->fetch = NULL;
	result.status = response->status;
	if (probe->result.outcome < result.outcome)
		result = probe->result;
	probe->result = result;
	if (--probe->n_pending > 0 && result.outcome != PROBE_PASSED)
		return;
	cancel_probe_attempts(probe);
	probe->fn(&result, probe->arg);
}

static int probe_attempt_start(const struct probe_sender *sender, const struct probe_request *query,
			       const char *proof, struct probe_attempt *attempt)
{
	/* If the server closes first, no port of this host stays in TIME_WAIT. */
	const char *headers[REQUEST_MAX_HEADERS + 5] = { (PROBE_HEADER ": 1"),
							 "Connection: close" };
	size_t n = 2;
	char url[sizeof("https://:65535") + PROBE_MAX_HOST_BYTES + PROBE_MAX_PATH_BYTES];
	const struct http_call_request request = {
		.url = url,
		.headers = headers,
		.connect_to = &attempt->addr,
		.ca_pem = query->ca_pem,
		.cache_ca_bundle = true,
		.prefers_x25519 = true,
		.insecure = !query->verify,
		.timeout_ms = query->timeout_ms,
		.max_body_bytes = query->body ? (size_t)PROBE_MAX_BODY_BYTES : MAX_BODY_BYTES,
		.truncate_body = true,
		.fresh_connection = true,
	};

	MUST(query->n_headers <= REQUEST_MAX_HEADERS);
	for (size_t i = 0; i < query->n_headers; i++)
		headers[n++] = query->headers[i];
	headers[n++] = proof;
	headers[n] = sender->service_header;
	addr_set_port(&attempt->addr, query->port);
	snprintf(url, sizeof(url), "%s://%s:%u%s", query->tls ? "https" : "http", query->host,
		 (unsigned)query->port, query->path);
	return err_pass(http_call_start(sender->client, &request, on_probe_response, attempt,
					&attempt->fetch));
}

int http_probe_new(const struct probe_sender *sender, const struct probe_request *request,
		   const struct probe_target *target, http_probe_fn fn, void *arg,
		   struct http_probe **ret_probe)
{
	const struct probe_claim claim = { target->region, span_str(request->host),
					   span_str(request->path), time(NULL) };
	char proof[sizeof(PROBE_PROOF_HEADER ": ") + PROBE_PROOF_MAX] = PROBE_PROOF_HEADER ": ";

	if (sender->secret.has_probe_key)
		probe_proof_write(&sender->secret, &claim, proof + strlen(proof));
	MUST(target->n_addresses > 0 && target->n_addresses <= PROBE_MAX_ADDRESSES);
	struct http_probe *probe = OBJ_NEW(struct http_probe, HTTP_PROBE_KIND);
	if (!probe)
		return err_new(-ENOMEM);

	probe->statuses = status_set_of(request->statuses, request->n_statuses);
	if (request->n_statuses == 0)
		status_set_add(&probe->statuses, (struct status_range){ 200, 399 });
	probe->result.outcome = PROBE_INCONCLUSIVE;
	probe->n_pending = target->n_addresses;
	probe->fn = fn;
	probe->arg = arg;
	probe->body = request->body ? strdup(request->body) : NULL;
	if (request->body && !probe->body) {
		http_probe_free(probe);
		return err_new(-ENOMEM);
	}
	for (size_t i = 0; i < target->n_addresses; i++) {
		probe->attempts[i] =
			(struct probe_attempt){ .probe = probe, .addr = target->addresses[i] };
		int r = probe_attempt_start(sender, request,
					    sender->secret.has_probe_key ? proof : NULL,
					    &probe->attempts[i]);
		if (r < 0) {
			http_probe_free(probe);
			return err_pass(r);
		}
	}
	*ret_probe = probe;
	return 0;
}

void http_probe_free(struct http_probe *probe)
{
	if (!probe)
		return;
	MUST(probe->kind == HTTP_PROBE_KIND);
	cancel_probe_attempts(probe);
	free(probe->body);
	OBJ_FREE(probe);
}
