/* SPDX-License-Identifier: Apache-2.0
 *
 * address_prober: runs this member's share of the per-address probes, and publishes the results as
 * RECORD_REACH (docs/guides/dns/probes.md). It runs on the thread of the prober that owns it.
 */
#pragma once

#include "core/net/http_client.h"
#include "daemon/probe/region_prober.h"

enum {
	ADDRESS_PROBER_MAX_TCP_PER_S = 1000,
	ADDRESS_PROBER_MAX_HTTP_PER_S = 50,
	ADDRESS_PROBER_MAX_TCP_OPEN = 256,
	ADDRESS_PROBER_MAX_HTTP_OPEN = 64,
};

struct address_prober;

/* `fetcher` is borrowed. Errors: -ENOMEM. */
int address_prober_new(struct loop *loop, struct http_client *fetcher, prober_fn fn, void *arg,
		       struct address_prober **ret_prober);
void address_prober_free(struct address_prober *prober); /* accepts NULL */

/* The view is borrowed for the call. */
void address_prober_set_view(struct address_prober *prober, const struct view *view);
/* As prober_set_request(). */
int address_prober_set_request(struct address_prober *prober, struct span request);
