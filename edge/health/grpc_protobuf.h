/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc_protobuf: encodes and decodes the messages of grpc.health.v1.Health/Check, with gRPC's
 * framing. Each has one field, so no protobuf library is used. Unknown fields are skipped, and the
 * last of repeated fields counts. The check itself is in check_http_grpc.c.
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

/* Writes a HealthCheckRequest. An empty `service` means the whole server. */
void grpc_health_write(const char *service, struct buf *out);
/* Reads a HealthCheckResponse. False: it is invalid or compressed, or there are several. An unknown
 * status becomes GRPC_SERVING_UNKNOWN. */
bool grpc_health_read(struct span body, enum grpc_serving *ret_serving);
