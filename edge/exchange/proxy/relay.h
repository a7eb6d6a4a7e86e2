/* SPDX-License-Identifier: Apache-2.0
 *
 * relay: proxies a request. It starts the fetch from an origin, and relays the response to the
 * client as it arrives. When the client is slow, the fetch stops reading.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

enum exchange_step step_fetch(struct exchange *x);
/* Takes over a cache fill's fetch, whose head has arrived. It can end the exchange. */
void relay_adopt(struct exchange *x, struct fetch *fetch, struct http_head *head, bool end);

static inline struct fetch_route relay_route(const struct exchange *x)
{
	return (struct fetch_route){ x->service, x->route, x->path.at ? x->path : x->request->path,
				     x->request->host, x->listener };
}

/* A fetch that was set aside, and what it has reported meanwhile. */
struct relay_attempt {
	struct fetch *fetch;    /* a reference */
	struct http_head *head; /* NULL: none yet */
	bool end;
	enum close_reason failure; /* REASON_DONE: none */
};
/* Makes it x->fetch again. It can end the exchange. */
void relay_resume(struct exchange *x, const struct relay_attempt *attempt);
