/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the record of forgotten members, which is also the format of their file.
 */
#include "cluster/model/forgotten_members.h"
#include "core/base/obj.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(forgotten_fini) struct forgotten list;
	CLEANUP(buf_fini) struct buf again;
	size_t n;

	forgotten_init(&list);
	buf_init(&again, GOSSIP_RECORD_MAX_BYTES);
	bool is_valid = forgotten_unpack(span_of(data, size), &list);
	forgotten_pack(&list, &again);
	MUST(is_valid && size > 1 ? span_eq(buf_span(&again), span_of(data, size))
				  : again.len == 0);
	forgotten_sort(&list);
	const struct forgotten_entry *all = forgotten_entries(&list, &n);
	for (size_t i = 0; i < n; i++)
		MUST(forgotten_causes(&list, &all[i].id, all[i].incarnation) == FORGET_BY_OPERATOR);
	return 0;
}
