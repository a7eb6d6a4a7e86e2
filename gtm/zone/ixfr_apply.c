/* SPDX-License-Identifier: Apache-2.0
 *
 * ixfr_apply: merges the changes of all versions, then applies them in one pass over the file.
 */
#include "gtm/zone/ixfr_apply.h"

#include "core/base/arena.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

struct ixfr_change {
	UT_hash_handle hh;
	struct span line;
	bool is_new;     /* otherwise removed */
	bool is_in_file; /* found in the file */
};

struct ixfr_patch {
	struct ixfr_change *changes; /* in order of arrival */
	struct arena memory;
};

static int add_ixfr_change(struct ixfr_patch *patch, struct span line, bool is_new)
{
	struct ixfr_change *change = ARENA_NEW(&patch->memory, struct ixfr_change);

	if (!change)
		return err_new(-ENOMEM);
	change->line = line;
	change->is_new = is_new;
	return TABLE_ADD(patch->changes, line, change) ? 0 : err_new(-ENOMEM);
}

/* An addition and a removal of the same line cancel out. */
static int merge_ixfr_change(struct ixfr_patch *patch, struct span line, bool is_new)
{
	struct ixfr_change *before;

	TABLE_FIND(patch->changes, line, before);
	if (!before)
		return add_ixfr_change(patch, line, is_new);
	if (before->is_new == is_new)
		return IXFR_MISMATCH;
	TABLE_DELETE(patch->changes, before);
	return 0;
}

static int read_ixfr_changes(struct ixfr_patch *patch, struct span changes)
{
	struct span line;
	int r = 0;

	while (r == 0 && span_cut(&changes, '\n', &line)) {
		if (line.len)
			r = merge_ixfr_change(patch, span_from(line, 1), line.at[0] == '+');
	}
	return r;
}

static void add_zone_line(struct buf *out, struct span line)
{
	buf_add(out, line);
	buf_add_byte(out, '\n');
}

static int write_patched_zone(struct ixfr_patch *patch, struct span file, struct buf *out)
{
	struct ixfr_change *change, *next;
	struct span line;

	while (span_cut(&file, '\n', &line)) {
		TABLE_FIND(patch->changes, line, change);
		if (change)
			change->is_in_file = true;
		else if (line.len)
			add_zone_line(out, line);
	}
	TABLE_FOREACH (patch->changes, change, next) {
		if (change->is_new == change->is_in_file)
			return IXFR_MISMATCH;
		if (change->is_new)
			add_zone_line(out, change->line);
	}
	return IXFR_APPLIED;
}

int ixfr_apply(struct span file, struct span changes, struct buf *out)
{
	struct span new_soa, old_soa, soa;
	struct ixfr_patch patch = { 0 };

	if (!span_cut(&changes, '\n', &new_soa) || !span_cut(&changes, '\n', &old_soa) ||
	    !span_cut(&file, '\n', &soa) || !span_eq(soa, old_soa))
		return IXFR_MISMATCH;
	arena_init(&patch.memory, SIZE_MAX);
	add_zone_line(out, new_soa);
	int r = read_ixfr_changes(&patch, changes);
	if (r == 0)
		r = write_patched_zone(&patch, file, out);
	if (r == 0 && out->failed)
		r = err_new(-EFBIG);
	HASH_CLEAR(hh, patch.changes);
	arena_fini(&patch.memory);
	return r < 0 ? err_pass(r) : r;
}
