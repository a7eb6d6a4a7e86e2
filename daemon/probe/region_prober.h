/* SPDX-License-Identifier: Apache-2.0
 *
 * region_prober: a member as a vantage point. It finds in views what GTMs ask, looks at its part of
 * that, and says what it sees (docs/guides/dns/probes.md). The control thread of an edge or a GTM.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/json.h"
#include "core/event/loop.h"

enum { PROBER_MAX_CONNECTIONS = 256 };

struct prober;

/* Publishes this member's new NOTE_SIGHTS or NOTE_REACH; `bytes` is borrowed for the call. Never
 * called from inside a function of the prober. After an error it is called again. */
typedef int (*prober_fn)(enum note note, struct span bytes, void *arg);

/* Errors: -ENOMEM. */
int prober_new(struct loop *loop, prober_fn fn, void *arg, struct prober **ret_prober);
void prober_free(struct prober *prober); /* NULL is fine */

/* Borrowed for the call. Cheap while the same members live and ask the same. */
void prober_take_view(struct prober *prober, const struct view *view);

/* A GTM's request for per-address probes (reach_request_pack()), to be published in its NOTE_REACH.
 * Copied; empty: none. Errors: -ENOMEM. */
int prober_set_request(struct prober *prober, struct span request);

/* What we look at, and what came of it, for /status. Owned by the caller. NULL is fine. */
json_t *prober_to_json(const struct prober *prober);
