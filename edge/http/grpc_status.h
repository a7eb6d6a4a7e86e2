/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc_status: maps between HTTP and gRPC status codes. The edge refuses a gRPC request with a
 * trailers-only 200 response, because gRPC libraries read nothing else. Pure.
 */
#pragma once

#include "edge/http/message.h"

/* Follows gRPC's "HTTP to gRPC Status Code Mapping". */
unsigned grpc_code(unsigned http_status);
/* The HTTP equivalent of the grpc-status in a head or in trailers; 200 if there is none. */
unsigned grpc_http_status(const struct http_head *head);
/* Returns the HTTP status by which to rate an origin: the equivalent of a trailers-only gRPC server
 * error, otherwise the response's own status. */
unsigned grpc_effective_status(const struct http_head *response);
/* Adds Content-Type, grpc-status and grpc-message to a 200 head. Errors: -ENOBUFS. */
int grpc_refuse(struct http_head *head, unsigned http_status, const char *message);
