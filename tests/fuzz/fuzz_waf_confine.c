/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_waf_confine: the scan of any text ends, and each finding lies within the text.
 */
#include "core/base/obj.h"
#include "edge/conf/waf_confine.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool check_use(const struct waf_use *use, void *arg)
{
	const struct span *text = arg;

	MUST(use->text.at >= text->at && use->text.at + use->text.len <= text->at + text->len);
	MUST(use->line >= 1 && use->line <= text->len);
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span text = span_of(data, size);

	waf_find_uses(text, check_use, &text);
	return 0;
}
