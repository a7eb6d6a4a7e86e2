/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_digest_codec: the wire format. Networks of one family and width form a run, in ascending
 * order, and each is encoded as its distance from the previous one. Fields marked * are LEB128
 * varints.
 *
 *     run: family (0, 1) x 3 + width | rows, 2 bytes | row ...
 *     row: distance* | median's step | spread's steps, 4 bits; log2 of samples, 4 bits | age in s*
 *
 * Paths are a separate string, with one varint for each row: age in s x 4 + enum path_state.
 */
#include "cluster/latency/rtt_digest_codec.h"

#include <math.h>

#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum { MIN_RTT_US = 256, STEPS_TO_DOUBLE = 8, N_WIDTHS = NET_WIDEST + 1, MAX_LOG_SAMPLES = 15 };

unsigned digest_step(uint64_t us)
{
	if (us <= MIN_RTT_US)
		return 0;
	unsigned step = (unsigned)lrintf(STEPS_TO_DOUBLE * log2f((float)us / MIN_RTT_US));

	return MIN(step, (unsigned)DIGEST_MAX_STEP);
}

uint32_t digest_step_us(unsigned step)
{
	static const uint32_t first_us[STEPS_TO_DOUBLE] = {
		256, 279, 304, 332, 362, 395, 431, 470
	};

	MUST(step <= DIGEST_MAX_STEP);
	return first_us[step % STEPS_TO_DOUBLE] << step / STEPS_TO_DOUBLE;
}

unsigned digest_spread_steps(const struct digest_row *row)
{
	unsigned steps =
		digest_step((uint64_t)row->rtt_us + row->spread_us) - digest_step(row->rtt_us);

	return MIN(steps, (unsigned)DIGEST_MAX_SPREAD_STEPS);
}

uint32_t digest_spread_us(unsigned step, unsigned spread_steps)
{
	unsigned top = step + MIN(spread_steps, (unsigned)DIGEST_MAX_SPREAD_STEPS);

	return digest_step_us(MIN(top, (unsigned)DIGEST_MAX_STEP)) - digest_step_us(step);
}

static unsigned digest_run_of(net_key net)
{
	return (net_is_v4(net) ? 0 : N_WIDTHS) + net_width_of(net);
}

static int compare_digest_rows(const void *left, const void *right)
{
	net_key a = ((const struct digest_row *)left)->net;
	net_key b = ((const struct digest_row *)right)->net;

	if (digest_run_of(a) != digest_run_of(b))
		return digest_run_of(a) < digest_run_of(b) ? -1 : 1;
	return (a > b) - (a < b);
}

static void digest_put_varint(struct buf *out, uint64_t number)
{
	for (; number > 0x7f; number >>= 7)
		buf_add_byte(out, (uint8_t)(number | 0x80));
	buf_add_byte(out, (uint8_t)number);
}

static void digest_pack_run(const struct digest_row *rows, size_t n, struct buf *out)
{
	const uint8_t head[] = { (uint8_t)digest_run_of(rows->net), (uint8_t)(n >> 8), (uint8_t)n };
	uint64_t before = 0;

	MUST(net_width_of(rows->net) <= NET_WIDEST);
	buf_add(out, span_of(head, sizeof(head)));
	for (const struct digest_row *row = rows; row < rows + n; row++) {
		uint64_t number = row->net >> (64 - net_bits(row->net));
		unsigned log_samples = 31 - (unsigned)__builtin_clz(row->n_samples | 1);

		digest_put_varint(out, number - before);
		buf_add_byte(out, (uint8_t)digest_step(row->rtt_us));
		buf_add_byte(out, (uint8_t)(digest_spread_steps(row) << 4 |
					    MIN(log_samples, (unsigned)MAX_LOG_SAMPLES)));
		digest_put_varint(out, MIN(row->age_s, (uint32_t)DIGEST_MAX_AGE_S));
		before = number;
	}
}

int digest_pack(struct digest_row *rows, size_t n, struct buf *out)
{
	MUST(n <= DIGEST_MAX_ROWS);
	if (n > 0)
		qsort(rows, n, sizeof(*rows), compare_digest_rows);
	for (size_t first = 0, end = 0; first < n; first = end) {
		while (end < n && digest_run_of(rows[end].net) == digest_run_of(rows[first].net))
			end++;
		digest_pack_run(rows + first, end - first, out);
	}
	return out->failed ? err_new(-ENOMEM) : 0;
}

/* Reads at most 49 bits. */
static uint64_t digest_read_varint(struct cursor *in)
{
	uint64_t number = 0;

	for (unsigned shift = 0; shift < 49; shift += 7) {
		uint8_t byte = cursor_u8(in);

		number |= (uint64_t)(byte & 0x7f) << shift;
		if (byte <= 0x7f)
			return number;
	}
	in->failed = true;
	return 0;
}

static bool digest_unpack_run(struct cursor *in, unsigned run, size_t n,
			      struct digest_row *ret_rows)
{
	net_key zero = net_widen(run < N_WIDTHS ? 0 : 0x100, run % N_WIDTHS);
	uint64_t number = 0;

	for (size_t i = 0; i < n; i++) {
		number += digest_read_varint(in);
		unsigned step = cursor_u8(in);
		unsigned nibbles = cursor_u8(in);
		uint64_t age_s = digest_read_varint(in);

		if (number >> net_bits(zero) || step > DIGEST_MAX_STEP || age_s > DIGEST_MAX_AGE_S)
			return false;
		ret_rows[i] = (struct digest_row){
			.net = number << (64 - net_bits(zero)) | zero,
			.rtt_us = digest_step_us(step),
			.spread_us = digest_spread_us(step, nibbles >> 4),
			.n_samples = 1U << (nibbles & MAX_LOG_SAMPLES),
			.age_s = (uint32_t)age_s,
		};
	}
	return !in->failed;
}

bool digest_unpack(struct span bytes, struct digest_row *ret_rows, size_t *ret_n)
{
	struct cursor in = cursor_over(bytes);
	size_t n = 0;

	while (in.rest.len > 0) {
		unsigned run = cursor_u8(&in);
		size_t n_more = cursor_u16(&in);

		if (run >= 2 * N_WIDTHS || n_more == 0 || n_more > DIGEST_MAX_ROWS - n ||
		    !digest_unpack_run(&in, run, n_more, ret_rows + n))
			return false;
		n += n_more;
	}
	*ret_n = n;
	return true;
}

int digest_pack_paths(const struct digest_row *rows, size_t n, struct buf *out)
{
	while (n > 0 && rows[n - 1].path == PATH_UNKNOWN)
		n--;
	for (size_t i = 0; i < n; i++)
		digest_put_varint(out, MIN(rows[i].path_age_s, (uint32_t)DIGEST_MAX_AGE_S) << 2 |
					       rows[i].path);
	return out->failed ? err_new(-ENOMEM) : 0;
}

bool digest_unpack_paths(struct span bytes, struct digest_row *rows, size_t n)
{
	struct cursor in = cursor_over(bytes);

	for (size_t i = 0; i < n && in.rest.len > 0; i++) {
		uint64_t number = digest_read_varint(&in);

		if (number >> 2 > DIGEST_MAX_AGE_S)
			return false;
		rows[i].path = (enum path_state)(number & 3);
		rows[i].path_age_s = (uint32_t)(number >> 2);
	}
	return !in.failed && in.rest.len == 0;
}
