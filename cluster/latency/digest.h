/* SPDX-License-Identifier: Apache-2.0
 *
 * digest: how far a network of clients is from a region, in the few bits in which that travels from
 * edges to GTMs. Values; any thread.
 */
#pragma once

#include "core/net/addr.h"

/* A network of clients in one word: its first 48 bits from the top (IPv4 has 24 at most), then a
 * byte that is 1 for IPv6, then its length. Clients are measured by /24 and /48; those that are
 * seen too seldom by /20 and /40, or by /16 and /32. */
typedef uint64_t net_key;

enum net_width { NET_NARROW, NET_WIDE, NET_WIDEST };

static inline bool net_is_v4(net_key net)
{
	return !(net >> 8 & 1);
}
static inline unsigned net_bits(net_key net)
{
	return net & 0xff;
}
/* The one of that width in which it begins. */
static inline net_key net_widen(net_key net, enum net_width width)
{
	unsigned bits = net_is_v4(net) ? 24 - 4 * width : 48 - 8 * width;

	return (net & ~(UINT64_MAX >> bits)) | (net & 0x100) | bits;
}
/* The narrow one of an address of 4 or 16 bytes. */
static inline net_key net_of_ip(struct span ip)
{
	net_key net = ip.len == 4 ? 0 : 0x100;

	for (size_t i = 0; i < (ip.len == 4 ? 3 : 6); i++)
		net |= (net_key)ip.at[i] << (56 - 8 * i);
	return net_widen(net, NET_NARROW);
}
static inline struct prefix net_prefix(net_key net)
{
	struct prefix prefix = { .len = net_is_v4(net) ? 4 : 16, .bits = (uint8_t)net_bits(net) };

	for (size_t i = 0; i < 6; i++)
		prefix.ip[i] = (uint8_t)(net >> (56 - 8 * i));
	return prefix;
}

struct digest_row {
	net_key net;
	uint32_t rtt_us;    /* the median, in steps of 9% */
	uint32_t spread_us; /* half of the samples are so near to it */
	uint32_t n_samples; /* the power of two below their number, old ones counting less */
	uint32_t age_s;     /* of the last sample */
};
