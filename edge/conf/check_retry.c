/* SPDX-License-Identifier: Apache-2.0
 *
 * check_retry: the words in `pools[].retry`.
 */
#include "edge/conf/check_priv.h"
#include "edge/fetch/retry.h"

static void cause_check(struct conf *conf, const char *const *word, bool *ret_timeout)
{
	static const char *const words[] = {
#define X(ID, word) word,
		RETRY_CAUSES(X)
#undef X
	};
	struct status_range range;
	enum retry_cause cause;

	if (retry_cause_parse(span_str(*word), &cause)) {
		*ret_timeout |= cause == RETRY_TIMEOUT;
		return;
	}
	if (status_range_parse(span_str(*word), &range)) {
		if (range.first < 400)
			conf_fault(conf, word,
				   "\"%s\" is not an error status: expected 400 or above", *word);
		return;
	}
	const char *near = conf_nearest(*word, words, ARRAY_LEN(words));
	conf_fault(conf, word,
		   "expected connect_failure, refused_stream, reset, timeout or statuses, found "
		   "\"%s\"%s%s%s",
		   *word, near ? ": did you mean \"" : "", near ? near : "", near ? "\"?" : "");
}

void retry_check(struct conf *conf, const struct pool_retry_conf *retry)
{
	bool timeout = false;

	for (size_t i = 0; i < retry->n_on; i++)
		cause_check(conf, &retry->on[i], &timeout);
	for (size_t i = 0; i < retry->n_methods; i++) {
		if (retry_method_parse(span_str(retry->methods[i])) == HTTP_METHOD_OTHER)
			conf_fault(conf, &retry->methods[i],
				   "\"%s\" is not a known method: expected one such as GET or PUT",
				   retry->methods[i]);
	}
	if (retry->try_timeout_ms && !timeout)
		conf_fault(conf, &retry->try_timeout_ms,
			   "\"try_timeout\" needs \"timeout\" in the \"on\" list");
}
