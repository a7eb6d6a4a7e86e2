/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a journal as a broken disk may give it back. Checksums keep random bytes out, so a second
 * look is taken at them as the text of a record whose checksum is right.
 */
#include "cluster/channel/purge_journal.h"

#include "core/base/hash.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_event(void *arg, const struct signed_event *event)
{
	const struct events_message message = { .kind = EVENTS_PUSH,
						.events = event,
						.n_events = 1 };

	(void)arg;
	MUST(events_message_ok(&message));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span bytes = span_of(data, size);
	uint32_t head[2] = { (uint32_t)size, 1 }; /* length and version */
	uint64_t checksum = hash_fixed(bytes, 1);
	struct buf file;

	MUST(journal_read(bytes, on_event, NULL) <= size);
	buf_init(&file, JOURNAL_MAX_BYTES);
	buf_add(&file, span_of(&checksum, sizeof(checksum)));
	buf_add(&file, span_of(head, sizeof(head)));
	buf_add(&file, bytes);
	MUST(journal_read(buf_span(&file), on_event, NULL) <= file.len);
	buf_fini(&file);
	return 0;
}
