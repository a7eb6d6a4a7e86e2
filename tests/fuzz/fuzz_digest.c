/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: rows of latency, bare or in a message: what is understood can be said again, and a table
 * takes it and can be read with any bookmark.
 */
#include "cluster/codec/rtt_feed_codec.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void fuzz_rows(struct span bytes, struct span paths, struct rtt_cursor mark)
{
	static struct digest_row rows[DIGEST_MAX_ROWS], again[DIGEST_MAX_ROWS];
	struct rtt_table *table;
	mono_t now = MONO_ZERO;
	size_t n, n_again;
	struct buf out;

	if (!digest_unpack(bytes, rows, &n))
		return;
	buf_init(&out, DIGEST_MAX_BYTES);
	MUST(digest_pack(rows, n, &out) == 0 && digest_unpack(buf_span(&out), again, &n_again));
	MUST(n_again == n && memcmp(rows, again, n * sizeof(rows[0])) == 0);
	buf_fini(&out);
	(void)digest_unpack_paths(paths, rows, n);
	MUST(rtt_table_new(RTT_TABLE_MIN_BYTES, 1, &table) == 0);
	for (size_t i = 0; i < n; i++) {
		now = mono_add_ms(now, 30000);
		rtt_table_merge(table, &rows[i], now);
	}
	while (rtt_table_next_change(table, now, again))
		MUST(again->net == net_widen(again->net, net_width_of(again->net)));
	MUST(rtt_table_read(table, &mark, now, DIGEST_MAX_ROWS, again) <= rtt_table_n_nets(table));
	rtt_table_free(table);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct rtt_feed_message message;
	struct pb_decoder door;

	fuzz_rows(span_of(data, size), span_of(data, size), (struct rtt_cursor){ 0 });
	pb_decoder_init(&door, size);
	if (rtt_feed_decode(&door, span_of(data, size), &message) == CODEC_OK)
		fuzz_rows(message.rows, message.paths, message.cursor);
	pb_decoder_fini(&door);
	return 0;
}
