/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: what a speaker tells his wards, with a GTM's rows in it: what is understood can be said
 * again.
 */
#include "core/base/must.h"
#include "edge/rescue/target_snapshot.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct target_source source = { .routes = span_of(data, size) };
	struct target_snapshot *chart =
		target_snapshot_new(&source, &(struct member_id){ { 0 } }, "home");
	struct rescue_row *rows;
	struct buf again;
	size_t n;

	buf_init(&again, GOSSIP_RECORD_MAX_BYTES);
	if (chart && rescue_pack(chart->routes.rows, chart->routes.n_rows, &again) == 0 &&
	    rescue_unpack(buf_span(&again), "home", &chart->arena, &rows, &n))
		MUST(n == chart->routes.n_rows);
	for (size_t i = 0; chart && i < chart->routes.n_regions; i++)
		MUST(target_snapshot_region(chart, chart->routes.regions[i].name)->n_edges <=
		     TARGET_MAX_EDGES);
	buf_fini(&again);
	target_snapshot_unref(chart);
	return 0;
}
