/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_marks: an unordered array.
 */
#include "edge/cache/purge_marks.h"

#include "core/base/hash.h"
#include "core/base/obj.h"

struct purge_mark purge_marks_make(struct span source, uint64_t number)
{
	return (struct purge_mark){ .source = source.len ? hash_fixed(source, 0) : 0,
				    .number = number };
}

void purge_marks_add(struct purge_marks *marks, const struct purge_mark *mark)
{
	struct purge_mark *oldest = marks->at;

	for (struct purge_mark *at = marks->at; at < marks->at + marks->n; at++) {
		if (at->source == mark->source) {
			at->number = MAX(at->number, mark->number);
			at->seq = MAX(at->seq, mark->seq);
			return;
		}
		if (at->seq < oldest->seq)
			oldest = at;
	}
	if (marks->n < PURGE_MARKS_MAX) {
		marks->at[marks->n++] = *mark;
		return;
	}
	marks->dropped_seq = MAX(marks->dropped_seq, oldest->seq);
	*oldest = *mark;
}

const struct purge_mark *purge_marks_find(const struct purge_marks *marks, uint64_t source)
{
	for (size_t i = 0; i < marks->n; i++) {
		if (marks->at[i].source == source)
			return &marks->at[i];
	}
	return NULL;
}
