/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_digest: how far a network of clients is from a region, in the few bits in which that travels
 * from edges to GTMs. Values; any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"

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
static inline enum net_width net_width_of(net_key net)
{
	return net_is_v4(net) ? (24 - net_bits(net)) / 4 : (48 - net_bits(net)) / 8;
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

/* Of one connection. */
struct rtt_sample {
	net_key net; /* narrow */
	uint32_t rtt_us;
};

/* A row tells of so many samples at most, and its median is that of the last few. */
enum { DIGEST_MOST_SAMPLES = 128, DIGEST_MEDIAN_OF = 23 };

struct digest_row {
	net_key net;
	uint32_t rtt_us;    /* the median, in steps of 9% */
	uint32_t spread_us; /* half of the samples are so near to it */
	uint32_t n_samples; /* the power of two below their number, old ones counting less */
	uint32_t age_s;     /* of the last sample */
};

/* Times are kept in steps, eight to a doubling, from 256 us to 15 s; a spread as the steps that it
 * reaches above its median. Each gives the nearest that there is. */
enum { DIGEST_MAX_STEP = 127, DIGEST_MAX_SPREAD_STEPS = 15 };
unsigned digest_step(uint64_t us);
uint32_t digest_step_us(unsigned step);
unsigned digest_spread_steps(const struct digest_row *row);
uint32_t digest_spread_us(unsigned step, unsigned spread_steps);

enum {
	DIGEST_MAX_ROWS = 1024,
	DIGEST_MAX_BYTES = 18 + 13 * DIGEST_MAX_ROWS, /* a row of IPv4 has about 5 */
	DIGEST_MAX_AGE_S = 365 * 86400,
};

/* Sorts at most DIGEST_MAX_ROWS rows and appends them, rounded as struct digest_row says. Errors:
 * -ENOMEM (`out` has failed). */
int digest_pack(struct digest_row *rows, size_t n, struct buf *out);
/* What one digest_pack() has appended, no more. `ret_rows` has room for DIGEST_MAX_ROWS; their
 * networks are of the six lengths, without a bit beyond. False: malformed, and the rows are
 * spoiled. */
bool digest_unpack(struct span bytes, struct digest_row *ret_rows, size_t *ret_n);
