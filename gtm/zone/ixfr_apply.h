/* SPDX-License-Identifier: Apache-2.0
 *
 * ixfr_apply: applies an incremental transfer (RFC 1995) to a zone file; the inverse of
 * ixfr_diff.h. It works on the file's lines, because only the file survives a restart. Any thread.
 */
#pragma once

#include "core/base/buf.h"

enum ixfr_outcome {
	IXFR_APPLIED = 0,
	IXFR_MISMATCH = 1, /* the changes do not apply to this file */
};

/* `file` starts with its SOA. `changes` has the new SOA, the old SOA, then removed ("-") and added
 * ("+") lines in version order. Appends to `out`. Errors: -ENOMEM, -EFBIG (out's limit). */
int ixfr_apply(struct span file, struct span changes, struct buf *out);
