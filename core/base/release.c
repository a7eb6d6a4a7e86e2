/* SPDX-License-Identifier: Apache-2.0 */
#include "core/base/release.h"

#include "core/base/span.h"

enum { MAX_PART = 999 };

unsigned release_of(const char *version)
{
	struct span rest = span_str(version ?: "");
	uint64_t parts[2];

	for (int i = 0; i < 2; i++) {
		size_t dot = span_find(rest, '.');

		if (dot == rest.len || !span_to_u64(span_first(rest, dot), MAX_PART, &parts[i]))
			return 0;
		rest = span_from(rest, dot + 1);
	}
	return (unsigned)RELEASE(parts[0], parts[1]);
}

bool release_is_too_old(const char *version)
{
	unsigned release = release_of(version);

	return release != 0 && release < RELEASE_PREVIOUS;
}
