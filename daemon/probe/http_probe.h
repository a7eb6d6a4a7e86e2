/* SPDX-License-Identifier: Apache-2.0
 *
 * http_probe: checks whether a service answers at any of several addresses. All are tried in
 * parallel, each on a new connection, like a client. HTTP client thread only.
 */
#pragma once

#include "cluster/records/address_probe_result.h"
#include "cluster/records/probe_request.h"
#include "core/net/http_client.h"

/* Among several addresses, the earliest outcome in this order wins. */
enum look_outcome {
	LOOK_WORKS,
	LOOK_FAILS,
	LOOK_BLIND, /* a local error, which does not count against the service */
};

enum { LOOK_REASON_MAX = 160 };
struct look_result {
	enum look_outcome outcome;
	enum reach_outcome detail;    /* unless PROBE_INCONCLUSIVE */
	struct addr addr;             /* the address that gave the outcome */
	char reason[LOOK_REASON_MAX]; /* printable; "" on success */
};

struct look;
typedef void (*look_fn)(const struct look_result *result, void *arg);

/* Borrows nothing. fn runs once, from the loop, and may free the probe. Errors: -ENOMEM. */
int look_new(struct fetcher *fetcher, const struct ask *ask, const struct ask_target *target,
	     look_fn fn, void *arg, struct look **ret_look);
void look_free(struct look *look); /* at any time; accepts NULL */
