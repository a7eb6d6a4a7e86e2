/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_event: a purge as the edges of a cluster tell it each other (cluster_issue()): in the
 * operator's words, for each edge has its own routes and keys. Any thread.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/control/purge_request.h"

/* Kind, how, text; the source and its number are the event's own. */
void purge_event_put(struct buf *out, const struct edge_purge *purge);
/* False: it is none, or of a later version. The text is borrowed from `bytes`. */
bool purge_event_read(struct span bytes, struct edge_purge *ret_purge);
