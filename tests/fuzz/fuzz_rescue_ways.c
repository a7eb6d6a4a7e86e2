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
	const struct chart_source source = { .ways = span_of(data, size) };
	struct chart *chart = chart_new(&source, &(struct member_id){ { 0 } }, "home");
	struct rescue_row *rows;
	struct buf again;
	size_t n;

	buf_init(&again, NOTE_MAX_BYTES);
	if (chart && rescue_pack(chart->ways.rows, chart->ways.n_rows, &again) == 0 &&
	    rescue_unpack(buf_span(&again), "home", &chart->arena, &rows, &n))
		MUST(n == chart->ways.n_rows);
	for (size_t i = 0; chart && i < chart->ways.n_regions; i++)
		MUST(chart_region(chart, chart->ways.regions[i].name)->n_edges <= CHART_MAX_EDGES);
	buf_fini(&again);
	chart_unref(chart);
	return 0;
}
