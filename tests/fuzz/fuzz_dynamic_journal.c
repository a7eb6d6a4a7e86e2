/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a journal of dynamic updates. Checksums keep mutated files out of the payload decoder, so
 * the input is also read as the payload of a valid frame, as a mark, and as gossiped serials.
 */
#include "core/base/obj.h"
#include "gtm/conf/serial_base.h"
#include "gtm/update/dynamic_journal.h"
#include "gtm/update/update_intent.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define APEX SPAN_LIT("\4test\0")

static void read_mark_and_serials(struct span bytes)
{
	const struct dynamic_entry entry = { .type = DYNAMIC_INTENT_TYPE,
					     .deleted = &bytes,
					     .n_deleted = 1 };
	CLEANUP(arena_fini) struct arena arena;
	struct update_intent intent;

	arena_init(&arena, SIZE_MAX);
	MUST(update_intent_read(&entry, &arena, &intent) == 0);
	MUST(!intent.n_marks || update_intent_find(&intent, intent.marks));
	(void)serial_base_newest(&(struct serial_base){ .source = 1 }, bytes);
}

/* Whatever is accepted must survive a compaction. */
static void read_and_compact(struct span bytes)
{
	CLEANUP(dynamic_records_drop) struct dynamic_records *records = NULL;
	CLEANUP(dynamic_records_drop) struct dynamic_records *again = NULL;
	CLEANUP(buf_fini) struct buf file = { 0 };
	struct dynamic_frames frames;

	if (dynamic_frames_read_file(&frames, APEX, bytes, &records) < 0)
		return;
	MUST(frames.end <= bytes.len);
	buf_init(&file, SIZE_MAX);
	MUST(dynamic_frames_write_file(&frames, records, 0, &file) == 0);
	MUST(dynamic_frames_read_file(&frames, APEX, buf_span(&file), &again) == 0);
	MUST(dynamic_version_compare(dynamic_records_version(records),
				     dynamic_records_version(again)) == DYNAMIC_PEER_SAME);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint8_t head[DYNAMIC_FRAME_HEAD];
	CLEANUP(dynamic_records_drop) struct dynamic_records *empty = NULL;
	CLEANUP(buf_fini) struct buf file = { 0 };
	struct dynamic_frames frames;

	read_mark_and_serials(span_of(data, size));
	read_and_compact(span_of(data, size));
	buf_init(&file, SIZE_MAX);
	MUST(dynamic_records_new(APEX, &empty) == 0);
	MUST(dynamic_frames_write_file(&frames, empty, 0, &file) == 0);
	buf_add(&file, span_of(head, sizeof(head)));
	buf_add(&file, span_of(data, size));
	dynamic_frames_seal(&frames, &file, frames.end);
	read_and_compact(buf_span(&file));
	return 0;
}
