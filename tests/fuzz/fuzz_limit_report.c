/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_limit_report: a neighbour's report of `scope: cluster` limits. It is decoded, charged to
 * limits with extreme settings, and relayed.
 */
#include "cluster/codec/limit_codec.h"
#include "cluster/limits/limit_relay.h"
#include "core/base/must.h"
#include "core/base/obj.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct view_member members[] = {
	{ .id = { { 1 } }, .region = "a", .gossip_role = GOSSIP_GATEWAY },
	{ .id = { { 2 } }, .region = "a", .gossip_role = GOSSIP_LOCAL },
	{ .id = { { 3 } }, .region = "b" },
};

static void on_send(const struct member_id *to, const struct addr *addr,
		    const struct limit_report *report, void *decoder)
{
	static uint8_t bytes[SWIM_MAX_STREAM_BYTES];
	size_t len = limit_codec_encode(decoder, report, bytes, sizeof(bytes));
	struct limit_report copy;

	(void)addr;
	MUST(report->n_rows == 0 || !member_id_equal(to, &members[1].id)); /* no echo */
	MUST(limit_codec_decode(decoder, span_of(bytes, len), &copy) == CODEC_OK);
	MUST(copy.n_rows == report->n_rows && copy.gap_ms == report->gap_ms);
	for (size_t i = 0; i < copy.n_rows; i++)
		MUST(memcmp(&copy.rows[i], &report->rows[i],
			    offsetof(struct limit_row, priority) + 1) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct cluster_limit limits[] = { { .id = 0, .rate = { 1000, 1000000 } },
					  { .id = 1, .rate = { 100 * NS_PER_MS, 0 } },
					  { .id = 2, .rate = { 10000000 * NS_PER_MS, 266 } } };
	const struct view_member *peers[] = { &members[0], &members[1], &members[2] };
	const struct limit_cluster cluster = { peers, 3, &members[0], UINT16_MAX, { 1 } };
	const mono_t now = { 100000 * NS_PER_MS };
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;
	struct limit_report report;
	struct limit_relay *relay;

	pb_decoder_init(&decoder, SWIM_MAX_STREAM_BYTES);
	if (limit_codec_decode(&decoder, span_of(data, size), &report) != CODEC_OK)
		return 0;
	MUST(limit_relay_new(on_send, &decoder, &relay) == 0);
	for (size_t i = 0; i < ARRAY_LEN(limits); i++)
		MUST(limit_buckets_new(1, i, &limits[i].buckets) == 0);
	limit_relay_set_limits(relay, limits, ARRAY_LEN(limits));
	limit_relay_set_cluster(relay, &cluster);
	MUST(limit_relay_receive(relay, &members[1].id, &report, now));
	(void)limit_relay_tick(relay, now, now);
	limit_relay_free(relay);
	for (size_t i = 0; i < ARRAY_LEN(limits); i++)
		limit_buckets_unref(limits[i].buckets);
	return 0;
}
