/* SPDX-License-Identifier: Apache-2.0
 *
 * json_read: numbers show only as many digits as a drill can measure.
 */
#include "ctl/drill/json_read.h"

#include <math.h>
#include <stdio.h>

#include "core/base/clock.h"

static struct words words_of(double value, int n_digits, const char *unit)
{
	struct words words;

	snprintf(words.text, sizeof(words.text), "%.*g%s", n_digits, value, unit);
	return words;
}

struct words words_ms(double ms)
{
	const double size = fabs(ms);

	if (size == 0 || (size >= 999.5 && size < 180e3))
		return words_of(round(ms / 100) / 10, 4, " s");
	if (size < 999.5)
		return words_of(ms, size < 99 ? 2 : 3, " ms");
	if (size < 180 * 60e3)
		return words_of(ms / 60e3, 3, " min");
	return size < 48 * 3600e3 ? words_of(ms / 3600e3, 3, " h")
				  : words_of(ms / 86400e3, 3, " days");
}

struct words words_pct(double pct)
{
	if (pct < 1)
		return words_of(pct, 2, "%");
	return words_of(pct, pct > 99.99 ? 7 : 4, "%");
}

struct words words_date(long long wall_ms)
{
	const time_t wall_s = wall_ms / MS_PER_S;
	struct words words = { "-" };
	struct tm date;

	if (gmtime_r(&wall_s, &date))
		strftime(words.text, sizeof(words.text), "%F %T UTC", &date);
	return words;
}

struct words words_at(const json_t *object, const char *key)
{
	if (!has_number_at(object, key))
		return (struct words){ "-" };
	if (span_ends(span_str(key), SPAN_LIT("_ms")))
		return words_ms(real_at(object, key));
	if (span_ends(span_str(key), SPAN_LIT("_pct")))
		return words_pct(real_at(object, key));
	return words_of(real_at(object, key), 12, "");
}
