/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc_health: the two messages of grpc.health.v1.Health/Check, in the frame that gRPC puts around
 * a message. Each has one field, so they are written and read by hand; protobuf's own rules hold:
 * unknown fields are passed over, and of a field that comes twice the last one counts. Pure.
 */
#pragma once

#include "core/base/buf.h"

enum grpc_serving {
	GRPC_SERVING_UNKNOWN,
	GRPC_SERVING,
	GRPC_NOT_SERVING,
	GRPC_SERVICE_UNKNOWN,
};

enum { GRPC_HEALTH_SERVICE_MAX = 255 };

/* HealthCheckRequest; `service` may be empty: the whole server. */
void grpc_health_ask(const char *service, struct buf *out);
/* HealthCheckResponse. False: it is none, there is more than one, or it is compressed. A status
 * that was made up later is GRPC_SERVING_UNKNOWN. */
bool grpc_health_read(struct span body, enum grpc_serving *ret_serving);
