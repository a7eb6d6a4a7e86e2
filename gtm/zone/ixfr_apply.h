/* SPDX-License-Identifier: Apache-2.0
 *
 * ixfr_apply: applies an incremental transfer (RFC 1995) to a zone file; the inverse of
 * zone_diff.h. It works on the file's lines, because only the file survives a restart. Any thread.
 */
#pragma once

#include "core/base/buf.h"

enum zone_patch_outcome {
	ZONE_PATCH_DONE = 0,
	ZONE_PATCH_OTHER = 1, /* the changes do not apply to this file */
};

/* `file` starts with its SOA. `changes` has the new SOA, the old SOA, then removed ("-") and added
 * ("+") lines in version order. Appends to `out`. Errors: -ENOMEM, -EFBIG (out's limit). */
int zone_patch(struct span file, struct span changes, struct buf *out);
