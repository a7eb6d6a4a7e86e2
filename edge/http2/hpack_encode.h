/* SPDX-License-Identifier: Apache-2.0
 *
 * hpack_encode: encodes heads as HPACK (RFC 7541) with the static table and literals only. Having
 * no dynamic table costs some bytes, but no state, hashing or memory per connection; see
 * docs/internals/proxy.md. Cookies and credentials are marked never-indexed (RFC 7541 7.1.3).
 */
#pragma once

#include "core/base/buf.h"
#include "edge/http/message.h"

/* Each appends to `block`, which fails (sticky) past its limit. Any `date` fills a missing Date. */
void h2_encode_response(struct buf *block, const struct http_head *head, struct span date);
/* For an origin. A head with `upgrade` becomes an extended CONNECT (RFC 8441 4). */
void h2_encode_request(struct buf *block, const struct http_head *head);
void h2_encode_trailers(struct buf *block, const struct http_head *trailers);
