/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/word_list.h"

#include "core/base/span.h"

bool word_list_has(const char *list, const char *word)
{
	struct span rest = span_str(list), wanted = span_str(word), item;

	while (list && span_cut(&rest, ' ', &item)) {
		if (span_ieq(item, wanted))
			return true;
	}
	return false;
}
