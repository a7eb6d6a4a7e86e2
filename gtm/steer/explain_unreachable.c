/* SPDX-License-Identifier: Apache-2.0
 *
 * explain_unreachable: the steps of `explain` that name the addresses which fail their probes.
 */
#include "core/base/obj.h"
#include "gtm/steer/table.h"

enum { MAX_STEPS = 20 };

void steer_explain_unreachable(json_t *steps, const struct steer_table *table, size_t name)
{
	const struct steer_name_conf *conf = &table->conf->names[name];
	const struct unreachable *set = table->course->unreachable;
	char text[UNREACHABLE_TEXT_MAX];
	size_t n = 0;

	for (size_t i = 0; set && i < set->n; i++) {
		const struct unreachable_address *address = &set->all[i];
		uint8_t region = ground_region(table->conf->ground, span_str(address->region));

		if (region != NO_REGION && (table->rows[name].known & region_bit(region)) &&
		    unreachable_applies(set, address, conf->service) && n++ < MAX_STEPS)
			json_array_append_new(steps,
					      json_pack("{s:s, s:s}", "step", "probe", "text",
							unreachable_text(address, text)));
	}
	if (n > MAX_STEPS)
		json_array_append_new(steps,
				      json_pack("{s:s, s:o}", "step", "probe", "text",
						json_sprintf("and %zu more", n - MAX_STEPS)));
}
