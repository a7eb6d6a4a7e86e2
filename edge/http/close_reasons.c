/* SPDX-License-Identifier: Apache-2.0
 *
 * close_reasons: the table that close_reasons.def expands to.
 */
#include "edge/http/close_reasons.h"

#include "core/base/must.h"

struct reason {
	const char *name;
	unsigned status;
	const char *help;
};

/* clang-format off */
static const struct reason reasons[REASON_N] = {
#define X(ID, word_, status_, help_) [REASON_##ID] = { (word_), (status_), (help_) },
#include "edge/http/close_reasons.def"
#undef X
};
/* clang-format on */

const char *reason_name(enum close_reason reason)
{
	MUST(reason < REASON_N);
	return reasons[reason].name;
}

unsigned reason_status(enum close_reason reason)
{
	MUST(reason < REASON_N);
	return reasons[reason].status;
}

const char *reason_help(enum close_reason reason)
{
	MUST(reason < REASON_N);
	return reasons[reason].help;
}
