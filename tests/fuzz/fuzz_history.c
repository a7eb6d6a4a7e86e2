/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the history file. What was read from it must load again.
 */
#include "core/base/obj.h"
#include "daemon/history/history_codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct history history;
	CLEANUP(buf_fini) struct buf again;

	history.n_marks = 0;
	(void)history_decode(span_of(data, size), &history);
	buf_init(&again, HISTORY_FILE_MAX_BYTES);
	history_encode(&history, &again);
	history_fini(&history);
	MUST(history_decode(buf_span(&again), &history));
	history_fini(&history);
	return 0;
}
