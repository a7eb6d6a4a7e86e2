/* SPDX-License-Identifier: Apache-2.0
 *
 * header_validation: validates HTTP/2 headers and pseudo-headers (RFC 9113 8.2, 8.3), and trailers
 * of any version (RFC 9110 6.5.1). The allowed bytes are those of HTTP/1.1, because a message may
 * arrive in one version and leave in the other. Pure.
 */
#pragma once

#include "edge/http/message.h"

/* A token in lower case (RFC 9113 8.2.1). */
bool http2_name_is_valid(struct span name);
/* Rejects control characters except HTAB, and leading or trailing white space. */
bool http_value_is_valid(struct span value);
/* For :method and :protocol. */
bool http_token_is_valid(struct span text);
/* Accepts "*", or '/' followed by bytes that are valid in a request target. */
bool http2_path_is_valid(struct span path);
/* Matches hop-by-hop headers, and TE with any value but "trailers" (RFC 9113 8.2.2). */
bool http2_header_is_hop_by_hop(enum http_name id, struct span name, struct span value);
/* Matches headers that must precede the body: framing, routing, authentication, request modifiers,
 * control data and content metadata. Such a trailer is dropped, not refused. */
bool http_trailer_is_barred(enum http_name id, struct span name);
/* Matches end-to-end headers, which Connection must not name (RFC 9110 7.6.1) and cannot remove.
 * Otherwise a client could strip headers that the edge or an earlier proxy added. */
bool http_header_is_end_to_end(enum http_name id, struct span name);
/* Parses Host or :authority. *ret_host: in the arena, lower case, without port or trailing dot. */
bool http_authority_parse(struct span authority, struct arena *arena, struct span *ret_host);
