/* SPDX-License-Identifier: Apache-2.0
 *
 * http_probe: checks whether a service answers at any of several addresses. All are tried in
 * parallel, each on a new connection, like a client. HTTP client thread only.
 */
#pragma once

#include "cluster/records/address_probe_record.h"
#include "cluster/records/region_probe_record.h"
#include "core/net/http_client.h"
#include "daemon/probe/probe_proof.h"

enum { PROBE_MAX_ADDRESSES = 6 };

struct probe_target {
	const char *region;
	struct addr addresses[PROBE_MAX_ADDRESSES]; /* at least one */
	size_t n_addresses;
};

/* Among several addresses, the earliest outcome in this order wins. */
enum probe_outcome {
	PROBE_PASSED,
	PROBE_FAILED,
	PROBE_INCONCLUSIVE, /* a local error, which does not count against the service */
};

enum { HTTP_PROBE_REASON_MAX = 160 };
struct http_probe_result {
	enum probe_outcome outcome;
	enum reach_outcome detail;          /* REACH_NO_ROUTE comes with PROBE_INCONCLUSIVE */
	long status;                        /* with REACH_BAD_STATUS */
	struct addr addr;                   /* the address that gave the outcome */
	char reason[HTTP_PROBE_REASON_MAX]; /* printable; "" on success */
};

struct probe_sender {
	struct http_client *client;
	struct view_secret secret;  /* from probe_proof_secret() */
	const char *service_header; /* a line with PROBE_SERVICE_HEADER, or NULL */
};

struct http_probe;
typedef void (*http_probe_fn)(const struct http_probe_result *result, void *arg);

/* Borrows nothing. fn runs once, from the loop, and may free the probe. Errors: -ENOMEM. */
int http_probe_new(const struct probe_sender *sender, const struct probe_request *request,
		   const struct probe_target *target, http_probe_fn fn, void *arg,
		   struct http_probe **ret_probe);
void http_probe_free(struct http_probe *probe); /* at any time; accepts NULL */
