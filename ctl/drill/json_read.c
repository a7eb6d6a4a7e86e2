/* SPDX-License-Identifier: Apache-2.0
 *
 * json_read: numbers show only as many digits as a drill can measure.
 */
#include "ctl/drill/json_read.h"

#include <math.h>
#include <stdio.h>

#include "core/base/clock.h"

static struct human_text human_number(double value, int n_digits, const char *unit)
{
	struct human_text human;

	snprintf(human.text, sizeof(human.text), "%.*g%s", n_digits, value, unit);
	return human;
}

struct human_text human_ms(double ms)
{
	const double size = fabs(ms);

	if (size == 0 || (size >= 999.5 && size < 180e3))
		return human_number(round(ms / 100) / 10, 4, " s");
	if (size < 999.5)
		return human_number(ms, size < 99 ? 2 : 3, " ms");
	if (size < 180 * 60e3)
		return human_number(ms / 60e3, 3, " min");
	return size < 48 * 3600e3 ? human_number(ms / 3600e3, 3, " h")
				  : human_number(ms / 86400e3, 3, " days");
}

struct human_text human_pct(double pct)
{
	if (pct < 1)
		return human_number(pct, 2, "%");
	return human_number(pct, pct > 99.99 ? 7 : 4, "%");
}

struct human_text human_date(long long wall_ms)
{
	const time_t wall_s = wall_ms / MS_PER_S;
	struct human_text human = { "-" };
	struct tm date;

	if (gmtime_r(&wall_s, &date))
		strftime(human.text, sizeof(human.text), "%F %T UTC", &date);
	return human;
}

struct human_text human_at(const json_t *object, const char *key)
{
	if (!has_number_at(object, key))
		return (struct human_text){ "-" };
	if (span_ends(span_str(key), SPAN_LIT("_ms")))
		return human_ms(real_at(object, key));
	if (span_ends(span_str(key), SPAN_LIT("_pct")))
		return human_pct(real_at(object, key));
	return human_number(real_at(object, key), 12, "");
}
