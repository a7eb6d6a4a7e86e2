/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_waf_match: lines of which a client has made parts.
 */
#include "core/base/must.h"
#include "edge/guard/waf_match_log_parse.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *const words[] = { "token" };
	struct waf_match match;

	if (!waf_match_read(span_of(data, size), &match))
		return 0;
	MUST(match.message.len + match.data.len + match.severity.len <= size);
	MUST(waf_match_variable(&match).len <= match.data.len + match.target.len);
	MUST(waf_match_source(&match) != WAF_SOURCE_NAMED ||
	     match.target.len + waf_match_variable(&match).len > 0);
	MUST(waf_match_has(match.data, words, 1, false) ||
	     !waf_match_has(match.data, words, 1, true));
	return 0;
}
