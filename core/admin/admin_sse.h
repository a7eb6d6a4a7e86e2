/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_sse: broadcasts server-sent events to admin API clients, such as the dashboard. An idle
 * stream sends heartbeats. It never waits for a reader, and uses at most a quarter of a listener's
 * connections. A reader whose key or certificate has become invalid is disconnected in place of its
 * next event or heartbeat. Control thread.
 */
#pragma once

#include "core/admin/admin.h"

enum {
	ADMIN_SSE_MAX_READERS = 16,
	ADMIN_SSE_MAX_BACKLOG_BYTES = 256 << 10, /* a slower reader is dropped */
	ADMIN_SSE_HEARTBEAT_MS = 2000,
};

struct admin_sse {
	struct evhttp_request *readers[ADMIN_SSE_MAX_READERS]; /* NULL: a free slot */
	struct admin_key keys[ADMIN_SSE_MAX_READERS];
	struct admin *admin; /* of the readers */
	struct loop_timer heartbeat;
};

void admin_sse_init(struct admin_sse *stream, struct loop *loop);
/* Disconnects all readers. Call it before admin_close(); nothing else needs freeing. */
void admin_sse_disconnect(struct admin_sse *stream);

/* Adds the client as a reader, or responds with 503, or with 400 to a forwarded request. */
void admin_sse_join(struct admin_sse *stream, struct admin_request *request);
bool admin_sse_has_readers(const struct admin_sse *stream);
/* Sends one event. `data` must be a single line. */
void admin_sse_send(struct admin_sse *stream, struct span data);
