/* SPDX-License-Identifier: Apache-2.0
 *
 * http_probe: does a service answer at any of some addresses? All are asked at once, each over a
 * new connection, as a client would. The fetcher's thread.
 */
#pragma once

#include "cluster/records/address_probe_result.h"
#include "cluster/records/probe_request.h"
#include "core/net/http_client.h"

/* Of several addresses, the first in this order counts. */
enum look_outcome {
	LOOK_WORKS,
	LOOK_FAILS,
	LOOK_BLIND, /* the fault is here: it says nothing of the service */
};

enum { LOOK_REASON_MAX = 160 };
struct look_result {
	enum look_outcome outcome;
	enum reach_outcome detail;    /* unless LOOK_BLIND */
	struct addr addr;             /* that it was so at */
	char reason[LOOK_REASON_MAX]; /* printable; "": it works */
};

struct look;
typedef void (*look_fn)(const struct look_result *result, void *arg);

/* Nothing is borrowed. fn runs once, in a later turn, and may free the look. Errors: -ENOMEM. */
int look_new(struct fetcher *fetcher, const struct ask *ask, const struct ask_target *target,
	     look_fn fn, void *arg, struct look **ret_look);
void look_free(struct look *look); /* at any time; NULL is fine */
