/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_header: what the edge that a client has come to tells the one that is to serve him: the
 * value of the field Meridian-Rescue. It is believed only on a connection that an edge has made
 * (cluster/agent/edge_tls.h). Pure.
 */
#pragma once

#include "edge/http/client_address.h"
#include "edge/log/request_info.h"

enum { MARKER_MAX_BYTES = 24 * 1024 }; /* as text */

struct marker {
	struct span service;
	struct span guards; /* that have let it pass: each name, and a NUL */
	struct conn_told conn;
	struct client client;
	struct facts_identity identity;
	uint8_t version_major, version_minor; /* of the client's HTTP */
};

/* In the arena; empty: that is full, or it would be too long. */
struct span marker_write(const struct marker *marker, struct arena *arena);
/* All of it is in the arena. False: it is none, or the arena is full. */
bool marker_read(struct span text, struct arena *arena, struct marker *ret_marker);
