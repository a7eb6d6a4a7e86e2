/* SPDX-License-Identifier: Apache-2.0
 *
 * alt_svc: the Alt-Svc response header (RFC 7838) with which a listener advertises HTTP/3.
 * Pure.
 */
#pragma once

#include "edge/http/message.h"

struct alt_svc {
	uint16_t port; /* 0: no header */
	uint32_t max_age_s;
};

/* A port or a max_age_s of 0 turns the header off. */
struct alt_svc alt_svc_of(uint16_t port, uint32_t max_age_s);
/* Replaces the response's Alt-Svc headers, which describe the origin and not the edge. A port in
 * the request's Host is advertised instead of the configured one, because the client has reached
 * the edge on it. The value goes into `arena`. Errors: -ENOBUFS. */
int alt_svc_add(const struct alt_svc *alt_svc, const struct http_head *request,
		struct http_head *response, struct arena *arena);
