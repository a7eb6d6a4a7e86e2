/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_sse: server-sent events at the admin port: one stream, and all who read it. It is never
 * silent for longer than a heartbeat, waits for no reader, and takes at most a quarter of the
 * connections that a door has. The control thread's.
 */
#pragma once

#include "core/admin/admin.h"

enum {
	ADMIN_STREAM_MAX_READERS = 16,
	ADMIN_STREAM_MAX_BACKLOG_BYTES = 256 << 10, /* who is further behind is dropped */
	ADMIN_STREAM_HEARTBEAT_MS = 2000,
};

struct admin_stream {
	struct evhttp_request *readers[ADMIN_STREAM_MAX_READERS]; /* NULL: a free place */
	struct loop_timer heartbeat;
};

void admin_stream_init(struct admin_stream *stream, struct loop *loop);
/* On all who read now. Before admin_close(); nothing is left to free then. */
void admin_stream_hang_up(struct admin_stream *stream);

/* In a page that is not shared: who asks reads from now on, or is told why not. */
void admin_stream_join(struct admin_stream *stream, struct admin_request *request);
bool admin_stream_is_read(const struct admin_stream *stream);
/* One event; `data` is one line. */
void admin_stream_send(struct admin_stream *stream, struct span data);
