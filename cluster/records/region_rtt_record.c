/* SPDX-License-Identifier: Apache-2.0
 *
 * region_rtt_record: the layout, in big-endian byte order, with sizes in bytes:
 *
 *     record  n:1 row*n; later versions may append
 *     row     length:1 region milliseconds:2
 */
#include "cluster/records/region_rtt_record.h"

#include "core/base/cursor.h"
#include "core/base/obj.h"

enum { JITTER_MS = 5, JITTER_PCT = 10 };

static size_t region_rtts_index(const struct region_rtts *rtts, struct span region)
{
	size_t at = 0;

	while (at < rtts->n && !span_eq(rtts->rows[at].region, region))
		at++;
	return at;
}

void region_rtts_add(struct region_rtts *rtts, struct span region, uint16_t ms)
{
	size_t at = region_rtts_index(rtts, region);

	if (at < rtts->n)
		rtts->rows[at].ms = MIN(rtts->rows[at].ms, ms);
	else if (at < REGION_RTTS_MAX)
		rtts->rows[rtts->n++] = (struct region_rtt_row){ region, ms };
}

bool region_rtts_have_changed(const struct region_rtts *published,
			      const struct region_rtts *current)
{
	for (size_t i = 0; i < current->n; i++) {
		size_t at = region_rtts_index(published, current->rows[i].region);
		int ms = current->rows[i].ms;

		if (at == published->n ||
		    abs(ms - published->rows[at].ms) > MAX(JITTER_MS, ms * JITTER_PCT / 100))
			return true;
	}
	return false;
}

void region_rtts_pack(const struct region_rtts *rtts, struct buf *out)
{
	buf_add_byte(out, (uint8_t)rtts->n);
	for (size_t i = 0; i < rtts->n; i++) {
		MUST(rtts->rows[i].region.len <= UINT8_MAX);
		buf_add_byte(out, (uint8_t)rtts->rows[i].region.len);
		buf_add(out, rtts->rows[i].region);
		buf_add_u16(out, rtts->rows[i].ms);
	}
}

void region_rtts_unpack(struct span record, struct region_rtts *ret_rtts)
{
	struct cursor in = cursor_over(record);

	ret_rtts->n = 0;
	for (size_t left = cursor_u8(&in); left > 0 && !in.failed; left--) {
		struct span region = cursor_bytes(&in, cursor_u8(&in));

		in.failed |= region.len == 0;
		for (size_t i = 0; i < region.len; i++)
			in.failed |= region.at[i] < ' ' || region.at[i] > '~';
		region_rtts_add(ret_rtts, region, cursor_u16(&in));
	}
	if (in.failed)
		ret_rtts->n = 0;
}
