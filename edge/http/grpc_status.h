/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc_status: the status of HTTP that gRPC does not use, and its own: what a client gets when it
 * is us who refuse, a response with status 200 and trailers alone, for its library looks at nothing
 * else; and what such a response says of an origin. Pure.
 */
#pragma once

#include "edge/http/message.h"

/* Its content type is application/grpc, or begins with that and goes on with '+' or ';'. */
bool grpc_is(const struct http_head *request);
/* The code for a status of HTTP, by gRPC's "HTTP to gRPC Status Code Mapping". */
unsigned grpc_code(unsigned http_status);
/* What an answer that is a head alone says of its origin: an error of gRPC by the status that fits
 * it, anything else by its own. */
unsigned grpc_status_meant(const struct http_head *response);
/* Content-Type, grpc-status and grpc-message, into a head with status 200. Errors: -ENOBUFS. */
int grpc_refuse(struct http_head *head, unsigned http_status, const char *message);
