/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_digest_codec: the compact format in which edges report the round-trip times (RTT) of client
 * networks to GTMs. Value types; any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"
#include "core/base/clock.h"

/* A client network in one word: the first 48 address bits at the top (at most 24 for IPv4), a byte
 * that is 1 for IPv6, and the prefix length. Clients are measured by /24 and /48. Networks with too
 * few samples are aggregated to /20 and /40, or to /16 and /32. */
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
/* Returns the network of that width that contains the first address of `net`. */
static inline net_key net_widen(net_key net, enum net_width width)
{
	unsigned bits = net_is_v4(net) ? 24 - 4 * width : 48 - 8 * width;

	return (net & ~(UINT64_MAX >> bits)) | (net & 0x100) | bits;
}
/* Returns the /24 or /48 of an address of 4 or 16 bytes. */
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

static inline int32_t rtt_clock_s(mono_t now)
{
	return (int32_t)(now.ns / (NS_PER_MS * MS_PER_S));
}

/* LOSS_IDLE: the sample does not show that the client can still reach the edge. */
enum loss_sample { LOSS_IDLE, LOSS_UNMEASURED, LOSS_NONE, LOSS_SEEN };

/* One connection has opened, or is in use. */
struct rtt_sample {
	net_key net;     /* a /24 or /48 */
	uint32_t rtt_us; /* 0: not measured */
	enum loss_sample loss;
};

/* How a network reaches an edge; on the wire. Only a steady network can have stopped. */
enum path_state { PATH_UNKNOWN, PATH_ARRIVING, PATH_LOSSY, PATH_STOPPED };

/* The highest sample count in a row, and the number of recent samples behind its median. */
enum { DIGEST_MAX_SAMPLES = 128, DIGEST_MEDIAN_OF = 23 };

struct digest_row {
	net_key net;
	uint32_t rtt_us;    /* the median, in steps of 9% */
	uint32_t spread_us; /* half of the samples are within this distance of the median */
	uint32_t n_samples; /* rounded down to a power of two; old samples count less */
	uint32_t age_s;     /* of the last sample */
	enum path_state path;
	uint32_t path_age_s; /* of the last arrival */
};

/* An RTT is stored as a logarithmic step, eight per doubling, from 256 us to 15 s. A spread is
 * stored as a number of steps above its median. The conversions round to the nearest value. */
enum { DIGEST_MAX_STEP = 127, DIGEST_MAX_SPREAD_STEPS = 15 };
unsigned digest_step(uint64_t us);
uint32_t digest_step_us(unsigned step);
unsigned digest_spread_steps(const struct digest_row *row);
uint32_t digest_spread_us(unsigned step, unsigned spread_steps);

enum {
	DIGEST_MAX_ROWS = 1024,
	DIGEST_MAX_BYTES = 18 + 13 * DIGEST_MAX_ROWS, /* an IPv4 row takes about 5 */
	DIGEST_MAX_PATH_BYTES = 4 * DIGEST_MAX_ROWS,
	DIGEST_MAX_AGE_S = 365 * 86400,
};

/* Sorts at most DIGEST_MAX_ROWS rows, and appends them, rounded as struct digest_row describes.
 * Errors: -ENOMEM (`out` has failed). */
int digest_pack(struct digest_row *rows, size_t n, struct buf *out);
/* Parses exactly the output of one digest_pack() into `ret_rows` (DIGEST_MAX_ROWS). Each network
 * has one of the six lengths and no host bits. Returns false if malformed; the rows are then
 * invalid. */
bool digest_unpack(struct span bytes, struct digest_row *ret_rows, size_t *ret_n);

/* The same for the paths of rows that have been packed or unpacked. Empty: all are unknown. */
int digest_pack_paths(const struct digest_row *rows, size_t n, struct buf *out);
bool digest_unpack_paths(struct span bytes, struct digest_row *rows, size_t n);
