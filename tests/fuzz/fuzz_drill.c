/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_drill: a board that has heard any note can be said, and is heard as the same; a fault of any
 * parameters, which are a JSON object here, ends.
 */
#include "core/base/must.h"
#include "gtm/drill/registry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const mono_t now = { 1 };

static void as_note(struct span note)
{
	struct buf said[2];

	for (size_t i = 0; i < ARRAY_LEN(said); i++) {
		struct drill_registry board = { 0 };

		buf_init(&said[i], GOSSIP_RECORD_MAX_BYTES);
		drills_merge(&board, i ? buf_span(&said[0]) : note, NULL, now);
		drills_pack(&board, &said[i]);
		CLEANUP(json_drop) json_t *page = drills_to_json(&board, now);
		MUST(page && !said[i].failed && !drills_running(&board, now));
	}
	MUST(span_eq(buf_span(&said[0]), buf_span(&said[1])));
	buf_fini(&said[0]);
	buf_fini(&said[1]);
}

static const char *word_of(const void *json, const char *key)
{
	return json_string_value(json_object_get(json, key));
}

static void as_order(struct span text)
{
	char wrong[160];
	CLEANUP(json_drop)
	json_t *json = json_from(text, GOSSIP_RECORD_MAX_BYTES, wrong, sizeof(wrong));
	struct fault_spec order;

	if (fault_spec_parse(word_of, json, &order))
		return;
	struct fault fault = fault_init(&order, now);
	fault_renew(&fault, now, DRILL_MAX_MS, now);
	MUST(fault_effect(&fault, mono_add_ms(now, 1000)).level.error_pct <= 100);
	MUST(fault_effect(&fault, mono_add_ms(now, DRILL_LEASE_MS)).strength_pct == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	as_note(span_of(data, size));
	as_order(span_of(data, size));
	return 0;
}
