/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_waf_match: lines of which a client has made parts.
 */
#include "core/base/must.h"
#include "edge/guard/waf_match_log_parse.h"
#include "edge/log/secret_names.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct waf_match match;

	if (!waf_match_read(span_of(data, size), &match))
		return 0;
	MUST(match.message.len + match.data.len + match.severity.len <= size);
	MUST(waf_match_variable(&match).len <= match.data.len + match.target.len);
	MUST(waf_match_source(&match) != WAF_SOURCE_NAMED ||
	     match.target.len + waf_match_variable(&match).len > 0);
	MUST(!memmem(data, size, " password", strlen(" password")) ||
	     secret_names_occur_in(&(struct secret_names){ 0 }, span_of(data, size)));
	return 0;
}
