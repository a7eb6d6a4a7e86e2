/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_marks: identifies purges in a form that edges can compare (coherence.h). Not locked.
 */
#pragma once

#include "core/base/span.h"

enum { PURGE_MARKS_MAX = 32 };

/* The purge log file holds this struct, so it never changes. */
struct purge_mark {
	uint64_t source; /* the hash of the sender's name; 0: the purge is not numbered */
	uint64_t number; /* from that sender */
	uint64_t seq;    /* cache_next_seq() when this edge applied it; 0: unknown */
};

/* The latest mark of each of the sources that purged most recently. A zeroed struct is empty. */
struct purge_marks {
	size_t n;
	uint64_t dropped_seq; /* the highest `seq` of the sources that did not fit */
	uint64_t others; /* from purge_get_applied(): a digest of the members that did not fit, or 0
			  */
	struct purge_mark at[PURGE_MARKS_MAX];
};

/* `source` is empty for a purge without a number. */
struct purge_mark purge_marks_make(struct span source, uint64_t number);
void purge_marks_add(struct purge_marks *marks, const struct purge_mark *mark);
/* NULL: the source is not listed. */
const struct purge_mark *purge_marks_find(const struct purge_marks *marks, uint64_t source);
