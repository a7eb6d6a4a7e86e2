/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_frame: parses the Ethernet, IP and UDP headers of a query, and writes those of its response.
 * No state; any thread.
 */
#pragma once

#include "core/base/addr.h"

/* Offsets from the start of a frame that has no VLAN tag, IP options or extension headers. */
enum {
	FRAME_ETHERTYPE_AT = 12,
	FRAME_IP_AT = 14,
	FRAME_V4_FRAGMENT_AT = 20,
	FRAME_V4_PROTOCOL_AT = 23,
	FRAME_V4_DESTINATION_AT = 30,
	FRAME_V4_UDP_AT = 34,
	FRAME_V6_PROTOCOL_AT = 20,
	FRAME_V6_DESTINATION_AT = 38,
	FRAME_V6_UDP_AT = 54,
};
enum {
	FRAME_UDP_BYTES = 8,
	FRAME_V4_NO_OPTIONS = 0x45,      /* the first byte: version and header length */
	FRAME_V4_FRAGMENT_MASK = 0x3fff, /* the MF flag and the offset */
};

/* The spans point into the frame. */
struct xdp_datagram {
	struct span headers, payload;
	struct addr from;
};

/* Returns false unless the frame has a whole UDP datagram with valid checksums, from a source
 * that may be answered. */
bool xdp_frame_parse(struct span frame, struct xdp_datagram *ret_datagram);
/* Writes the headers of the response to a parsed query. They are as long as the query's, and the
 * payload must already follow them in `out`. */
void xdp_frame_write_headers(struct span query_headers, uint8_t *out, size_t payload_len);
