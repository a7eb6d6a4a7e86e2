/* SPDX-License-Identifier: Apache-2.0
 *
 * status_set: parses status ranges into a 500-bit set, once per configured list.
 */
#include "core/conf/status_set.h"

#include "core/base/must.h"
#include "core/conf/conf.h"

static bool parse_status_code(struct span text, uint16_t *ret_status)
{
	uint64_t status;

	if (text.len != 3 || !span_to_u64(text, STATUS_MAX, &status) || status < STATUS_MIN)
		return false;
	*ret_status = (uint16_t)status;
	return true;
}

bool status_range_parse(struct span text, struct status_range *ret_range)
{
	struct status_range range;
	size_t dash = span_find(text, '-');

	if (text.len == 3 && text.at[0] >= '1' && text.at[0] <= '5' &&
	    span_ieq(span_from(text, 1), SPAN_LIT("xx"))) {
		range.first = (uint16_t)((text.at[0] - '0') * 100);
		range.last = (uint16_t)(range.first + 99);
	} else if (dash == text.len) {
		if (!parse_status_code(text, &range.first))
			return false;
		range.last = range.first;
	} else if (!parse_status_code(span_first(text, dash), &range.first) ||
		   !parse_status_code(span_from(text, dash + 1), &range.last) ||
		   range.first > range.last) {
		return false;
	}
	*ret_range = range;
	return true;
}

void status_set_add(struct status_set *set, struct status_range range)
{
	for (unsigned i = range.first - STATUS_MIN; i <= (unsigned)range.last - STATUS_MIN; i++)
		set->bits[i / 64] |= UINT64_C(1) << i % 64;
}

bool status_set_has(const struct status_set *set, long status)
{
	if (status < STATUS_MIN || status > STATUS_MAX)
		return false;
	unsigned i = (unsigned)(status - STATUS_MIN);
	return set->bits[i / 64] >> i % 64 & 1;
}

struct status_set status_set_of(const char *const *ranges, size_t n_ranges)
{
	struct status_set set = { { 0 } };

	for (size_t i = 0; i < n_ranges; i++) {
		struct status_range range;
		bool parsed = status_range_parse(span_str(ranges[i]), &range);
		MUST(parsed);
		status_set_add(&set, range);
	}
	return set;
}

void status_ranges_check(struct conf *conf, const char *const *statuses, size_t n)
{
	struct status_range range;

	for (size_t i = 0; i < n; i++) {
		if (statuses[i] && !status_range_parse(span_str(statuses[i]), &range))
			conf_error(conf, &statuses[i],
				   "expected a status such as \"200\", a range such as "
				   "\"200-299\", or a class such as \"2xx\", between 100 and 599");
	}
}
