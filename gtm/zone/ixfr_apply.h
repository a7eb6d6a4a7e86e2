/* SPDX-License-Identifier: Apache-2.0
 *
 * ixfr_apply: from the file of one version of a zone to that of the next, by what a primary says
 * has changed (RFC 1995). The way back of zone_diff.h, on the lines of the file, which is what we
 * have of a zone after a restart. Any thread.
 */
#pragma once

#include "core/base/buf.h"

enum zone_patch_outcome {
	ZONE_PATCH_DONE = 0,
	ZONE_PATCH_OTHER = 1, /* it is no difference to this file */
};

/* `file`: its SOA is the first line. `changes`: the new SOA, the old one, then in the order of
 * versions "-" and a line that is gone, "+" and one that is new. Adds to `out`. Errors: -ENOMEM,
 * -EFBIG (past out's limit). */
int zone_patch(struct span file, struct span changes, struct buf *out);
