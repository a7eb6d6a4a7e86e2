/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_sse: broadcasts server-sent events to admin API clients, such as the dashboard. An idle
 * stream sends heartbeats. It never waits for a reader, and uses at most a quarter of a listener's
 * connections. Control thread.
 */
#pragma once

#include "core/admin/admin.h"

enum {
	ADMIN_STREAM_MAX_READERS = 16,
	ADMIN_STREAM_MAX_BACKLOG_BYTES = 256 << 10, /* a slower reader is dropped */
	ADMIN_STREAM_HEARTBEAT_MS = 2000,
};

struct admin_stream {
	struct evhttp_request *readers[ADMIN_STREAM_MAX_READERS]; /* NULL: a free slot */
	struct loop_timer heartbeat;
};

void admin_stream_init(struct admin_stream *stream, struct loop *loop);
/* Disconnects all readers. Call it before admin_close(); nothing else needs freeing. */
void admin_stream_hang_up(struct admin_stream *stream);

/* Adds the client as a reader, or responds with 503. Only for routes that are not shared. */
void admin_stream_join(struct admin_stream *stream, struct admin_request *request);
bool admin_stream_is_read(const struct admin_stream *stream);
/* Sends one event. `data` must be a single line. */
void admin_stream_send(struct admin_stream *stream, struct span data);
