/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_xdp_frame: an accepted datagram lies inside its frame. Responding to it, and then to that
 * response, gives a valid frame with the same source and payload.
 */
#include "gtm/transport/xdp_frame.h"

#include "core/base/must.h"
#include "core/base/obj.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint8_t *response_frame(struct span headers, struct span payload)
{
	uint8_t *frame = malloc(headers.len + payload.len);

	MUST(frame);
	memcpy(frame + headers.len, payload.at, payload.len);
	xdp_frame_write_headers(headers, frame, payload.len);
	return frame;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct xdp_datagram query, again;

	if (!xdp_frame_parse(span_of(data, size), &query))
		return 0;
	size_t len = query.headers.len + query.payload.len;
	MUST(len <= size && query.payload.at == data + query.headers.len);
	MUST(!addr_is_loopback(&query.from) && !addr_is_any(&query.from) && addr_port(&query.from));
	CLEANUP(free_drop) uint8_t *response = response_frame(query.headers, query.payload);
	CLEANUP(free_drop)
	uint8_t *echo = response_frame(span_of(response, query.headers.len), query.payload);
	MUST(xdp_frame_parse(span_of(echo, len), &again));
	MUST(addr_eq(&again.from, &query.from) && span_eq(again.payload, query.payload));
	return 0;
}
