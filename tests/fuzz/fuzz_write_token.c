/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a token that is accepted has a time to which a window can be added, and is for one service.
 */
#include "core/base/must.h"
#include "edge/rescue/write_token.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct view_secret secret = { .in_use = true, .has_probe_key = true };
	int64_t wall_ms = write_token_parse(&secret, 1, "shop", span_of(data, size)).wall_ms;

	MUST(wall_ms >= 0 && wall_ms <= INT64_MAX / 2);
	MUST(!wall_ms || !write_token_parse(&secret, 1, "blog", span_of(data, size)).wall_ms);
	return 0;
}
