/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a GTM's response to /moves. The merged list has each service once, and its times are safe
 * to compute with.
 */
#include "core/base/json_fields.h"
#include "core/base/must.h"
#include "edge/follow/follow.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const mono_t now = mono_add_ms(MONO_ZERO, 100000);
	char error[160];
	json_t *root = json_from(span_of(data, size), size, error, sizeof(error));
	const json_t *list = json_object_get(root, "moves");
	const struct span letters = span_at(root, "clients");
	struct follow_moves *old = follow_merge(NULL, list, now, now);
	struct follow_moves *moves = follow_merge(old, list, now, now);
	struct follow_answer answer = { .is_here = false };

	MUST(old && moves && moves->n == old->n);
	for (size_t i = 0; i + 1 < letters.len; i += 2)
		follow_answer_add(&answer, letters.at[i], letters.at[i + 1]);
	for (size_t i = 0; i < moves->n; i++) {
		const struct follow_move *its = &moves->all[i];
		struct follow_slot slot = { .key = 1 };

		MUST(follow_find(moves, its->service) == its && its->move.ttl_s);
		follow_answer_apply(&answer, its, &slot);
		(void)dns_move_close_at(
			&its->move,
			&(struct dns_move_client){ slot.place, { slot.since_ns }, now, 1 });
	}
	snapshot_unref(&old->snapshot);
	snapshot_unref(&moves->snapshot);
	json_decref(root);
	return 0;
}
