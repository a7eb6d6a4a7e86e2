/* SPDX-License-Identifier: Apache-2.0
 *
 * date: avoids strftime(), whose day and month names depend on the locale.
 */
#include "edge/http/date.h"

#include <stdio.h>
#include <time.h>

#include "core/base/obj.h"

static const char day_names[] = "SunMonTueWedThuFriSat";
static const char month_names[] = "JanFebMarAprMayJunJulAugSepOctNovDec";

/* The first and last second with a four-digit year. */
#define FIRST_S INT64_C(-62167219200)
#define LAST_S  INT64_C(253402300799)

struct span http_date(int64_t wall_s, char text[HTTP_DATE_BYTES + 1])
{
	time_t t = (time_t)MAX(FIRST_S, MIN(LAST_S, wall_s));
	struct tm tm;
	char out[96]; /* large enough for gcc's truncation warning */

	MUST(gmtime_r(&t, &tm) == &tm);
	snprintf(out, sizeof(out), "%.3s, %02d %.3s %04d %02d:%02d:%02d GMT",
		 day_names + (ptrdiff_t)3 * tm.tm_wday, tm.tm_mday,
		 month_names + (ptrdiff_t)3 * tm.tm_mon, tm.tm_year + 1900, tm.tm_hour, tm.tm_min,
		 tm.tm_sec);
	memcpy(text, out, HTTP_DATE_BYTES);
	text[HTTP_DATE_BYTES] = 0;
	return span_of(text, HTTP_DATE_BYTES);
}

struct span http_date_now(struct http_date_cache *cache, int64_t wall_s)
{
	if (wall_s != cache->at_s || !cache->text[0]) {
		http_date(wall_s, cache->text);
		cache->at_s = wall_s;
	}
	return span_of(cache->text, HTTP_DATE_BYTES);
}

struct date_parser {
	struct span rest;
	bool ok;
};

static void date_expect(struct date_parser *parser, const char *literal)
{
	struct span text = span_str(literal);

	parser->ok &= span_ieq(span_first(parser->rest, text.len), text);
	parser->rest = span_from(parser->rest, text.len);
}

static int date_digits(struct date_parser *parser, size_t n_digits)
{
	int value = 0;

	for (size_t i = 0; i < n_digits; i++) {
		bool is_digit = i < parser->rest.len && parser->rest.at[i] >= '0' &&
				parser->rest.at[i] <= '9';
		parser->ok &= is_digit;
		value = is_digit ? value * 10 + (parser->rest.at[i] - '0') : 0;
	}
	parser->rest = span_from(parser->rest, n_digits);
	return value;
}

/* Reads a three-letter name and returns its index in `names`. */
static int date_name(struct date_parser *parser, const char *names)
{
	for (int i = 0; names[i * (ptrdiff_t)3]; i++) {
		if (span_ieq(span_first(parser->rest, 3), span_of(names + i * (ptrdiff_t)3, 3))) {
			parser->rest = span_from(parser->rest, 3);
			return i;
		}
	}
	parser->ok = false;
	return 0;
}

static void parse_time_of_day(struct date_parser *parser, struct tm *tm)
{
	tm->tm_hour = date_digits(parser, 2);
	date_expect(parser, ":");
	tm->tm_min = date_digits(parser, 2);
	date_expect(parser, ":");
	tm->tm_sec = date_digits(parser, 2);
}

/* Sun, 06 Nov 1994 08:49:37 GMT */
static void parse_imf_fixdate(struct date_parser *parser, struct tm *tm)
{
	date_name(parser, day_names);
	date_expect(parser, ", ");
	tm->tm_mday = date_digits(parser, 2);
	date_expect(parser, " ");
	tm->tm_mon = date_name(parser, month_names);
	date_expect(parser, " ");
	tm->tm_year = date_digits(parser, 4) - 1900;
	date_expect(parser, " ");
	parse_time_of_day(parser, tm);
	date_expect(parser, " GMT");
}

/* RFC 9110 5.6.7: more than 50 years in the future means the century before. */
static int full_year(int two_digits, int64_t now_s)
{
	time_t now = (time_t)now_s;
	struct tm tm;

	MUST(gmtime_r(&now, &tm) == &tm);
	int this_year = tm.tm_year + 1900, year = this_year - this_year % 100 + two_digits;
	return year > this_year + 50 ? year - 100 : year;
}

/* Sunday, 06-Nov-94 08:49:37 GMT */
static void parse_rfc850_date(struct date_parser *parser, int64_t now_s, struct tm *tm)
{
	size_t comma = span_find(parser->rest, ',');

	parser->rest = span_from(parser->rest, comma);
	date_expect(parser, ", ");
	tm->tm_mday = date_digits(parser, 2);
	date_expect(parser, "-");
	tm->tm_mon = date_name(parser, month_names);
	date_expect(parser, "-");
	tm->tm_year = full_year(date_digits(parser, 2), now_s) - 1900;
	date_expect(parser, " ");
	parse_time_of_day(parser, tm);
	date_expect(parser, " GMT");
}

/* Sun Nov  6 08:49:37 1994 */
static void parse_asctime_date(struct date_parser *parser, struct tm *tm)
{
	date_name(parser, day_names);
	date_expect(parser, " ");
	tm->tm_mon = date_name(parser, month_names);
	date_expect(parser, " ");
	if (span_starts(parser->rest, SPAN_LIT(" "))) {
		date_expect(parser, " ");
		tm->tm_mday = date_digits(parser, 1);
	} else {
		tm->tm_mday = date_digits(parser, 2);
	}
	date_expect(parser, " ");
	parse_time_of_day(parser, tm);
	date_expect(parser, " ");
	tm->tm_year = date_digits(parser, 4) - 1900;
}

static bool has_full_day_name(struct span text)
{
	static const char *const days[] = { "Sunday,",   "Monday,", "Tuesday,", "Wednesday,",
					    "Thursday,", "Friday,", "Saturday," };

	for (size_t i = 0; i < ARRAY_LEN(days); i++) {
		if (span_starts(text, span_str(days[i])))
			return true;
	}
	return false;
}

/* Rejects dates that timegm() normalizes, such as June 31. */
static bool date_is_valid(const struct tm *parsed, time_t t)
{
	struct tm tm;

	return gmtime_r(&t, &tm) && tm.tm_mday == parsed->tm_mday && tm.tm_mon == parsed->tm_mon &&
	       parsed->tm_hour <= 23 && parsed->tm_min <= 59 && parsed->tm_sec <= 60;
}

bool http_date_parse(struct span text, int64_t now_s, int64_t *ret_wall_s)
{
	struct date_parser parser = { text, true };
	struct tm tm = { .tm_mday = 0 };

	if (span_find(text, ',') == 3)
		parse_imf_fixdate(&parser, &tm);
	else if (has_full_day_name(text))
		parse_rfc850_date(&parser, now_s, &tm);
	else
		parse_asctime_date(&parser, &tm);
	if (!parser.ok || parser.rest.len)
		return false;
	struct tm normal = tm;
	if (normal.tm_sec == 60)
		normal.tm_sec = 59; /* Unix time has no leap seconds */
	time_t t = timegm(&normal);
	*ret_wall_s = t;
	return date_is_valid(&tm, t);
}
