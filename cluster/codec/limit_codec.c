/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_codec: rows have a fixed size, so that a full report decodes without an allocation for
 * each.
 */
#include "cluster/codec/limit_codec.h"

#include "core/base/cursor.h"
#include "proto/cluster.pb-c.h"

enum { KIND_LIMIT_REPORT = 64, ROW_BYTES = 20 };

static void limit_row_write(const struct limit_row *row, uint8_t *at)
{
	const uint32_t words[ROW_BYTES / 4] = {
		htobe32(row->limit),
		htobe32((uint32_t)(row->key >> 32)),
		htobe32((uint32_t)row->key),
		htobe32((uint32_t)row->priority << 24 | row->n_admitted),
		htobe32(row->n_used),
	};

	memcpy(at, words, sizeof(words));
}

size_t limit_codec_encode(struct pb_decoder *scratch, const struct limit_report *report,
			  uint8_t *at, size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	Meridian__LimitReport limits = MERIDIAN__LIMIT_REPORT__INIT;

	pb_reset(scratch);
	uint8_t *rows = pb_alloc(scratch, report->n_rows, ROW_BYTES);
	if (!rows)
		return 0;
	for (size_t i = 0; i < report->n_rows; i++)
		limit_row_write(&report->rows[i], rows + i * ROW_BYTES);
	limits.gap_ms = report->gap_ms;
	limits.n_edges = report->n_edges;
	limits.has_has_no_limits = limits.has_no_limits = report->has_no_limits;
	limits.rows = pb_borrow(span_of(rows, report->n_rows * ROW_BYTES));
	to.kind = KIND_LIMIT_REPORT;
	to.limits = &limits;
	return pb_pack(&to.base, at, max);
}

int limit_codec_decode(struct pb_decoder *decoder, struct span bytes,
		       struct limit_report *ret_report)
{
	const Meridian__Message *message =
		(void *)pb_unpack(decoder, &meridian__message__descriptor, bytes);

	if (message && message->kind != KIND_LIMIT_REPORT)
		return CODEC_UNKNOWN;
	const Meridian__LimitReport *from = message ? message->limits : NULL;
	if (!from || from->gap_ms > UINT16_MAX || from->n_edges > UINT16_MAX ||
	    from->rows.len % ROW_BYTES != 0)
		return CODEC_MALFORMED;
	size_t n = from->rows.len / ROW_BYTES;
	struct limit_row *rows = n <= LIMIT_MAX_ROWS ? pb_alloc(decoder, n, sizeof(*rows)) : NULL;
	if (!rows)
		return CODEC_MALFORMED;
	struct cursor c = cursor_over(pb_span(&from->rows));
	for (size_t i = 0; i < n; i++) {
		rows[i].limit = cursor_u32(&c);
		rows[i].key = cursor_u64(&c);
		rows[i].priority = cursor_u8(&c);
		rows[i].n_admitted = (uint32_t)cursor_uint(&c, 3);
		rows[i].n_used = cursor_u32(&c);
	}
	*ret_report = (struct limit_report){ (uint16_t)from->gap_ms, (uint16_t)from->n_edges, rows,
					     n, from->has_no_limits };
	return CODEC_OK;
}
