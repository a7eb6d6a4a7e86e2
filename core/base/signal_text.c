/* SPDX-License-Identifier: Apache-2.0
 *
 * signal_text: formats numbers and dates without the C library.
 */
#include "core/base/signal_text.h"

enum { S_PER_DAY = 86400, MAX_DIGITS = 20 };

struct calendar_date {
	unsigned year, month, day; /* month and day from 0 */
};

struct signal_text signal_text_in(char *at, size_t max_bytes)
{
	at[0] = '\0';
	return (struct signal_text){ .at = at, .max_bytes = max_bytes };
}

void signal_text_span(struct signal_text *text, struct span bytes)
{
	for (size_t i = 0; i < bytes.len && text->len + 1 < text->max_bytes; i++)
		text->at[text->len++] = (char)bytes.at[i];
	text->at[text->len] = '\0';
}

void signal_text_str(struct signal_text *text, const char *s)
{
	signal_text_span(text, span_str(s));
}

void signal_text_number(struct signal_text *text, const char *prefix, uint64_t value, unsigned base,
			unsigned min_digits)
{
	char digits[MAX_DIGITS];
	size_t n = 0;

	do {
		digits[MAX_DIGITS - ++n] = "0123456789abcdef"[value % base];
		value /= base;
	} while ((value || n < min_digits) && n < MAX_DIGITS);
	signal_text_str(text, prefix);
	signal_text_span(text, span_of(digits + MAX_DIGITS - n, n));
}

static unsigned n_leap_days(unsigned year)
{
	return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
}

static struct calendar_date calendar_date_of(time_t time_s)
{
	struct calendar_date date = { .year = 1970,
				      .day = time_s > 0 ? (unsigned)(time_s / S_PER_DAY) : 0 };
	unsigned n_days[] = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };

	while (date.day >= 365 + n_leap_days(date.year))
		date.day -= 365 + n_leap_days(date.year++);
	n_days[1] += n_leap_days(date.year);
	while (date.day >= n_days[date.month])
		date.day -= n_days[date.month++];
	return date;
}

static void add_time_of_day(struct signal_text *text, const char *prefix, time_t time_s)
{
	uint64_t second = time_s > 0 ? (uint64_t)time_s % S_PER_DAY : 0;

	signal_text_number(text, prefix, second / 3600, 10, 2);
	signal_text_number(text, ":", second / 60 % 60, 10, 2);
	signal_text_number(text, ":", second % 60, 10, 2);
}

void signal_text_rfc3339(struct signal_text *text, time_t time_s)
{
	struct calendar_date date = calendar_date_of(time_s);

	signal_text_number(text, "", date.year, 10, 4);
	signal_text_number(text, "-", date.month + 1, 10, 2);
	signal_text_number(text, "-", date.day + 1, 10, 2);
	add_time_of_day(text, "T", time_s);
}

void signal_text_rfc3164(struct signal_text *text, time_t time_s)
{
	static const char months[][4] = { "Jan", "Feb", "Mar", "Apr", "May", "Jun",
					  "Jul", "Aug", "Sep", "Oct", "Nov", "Dec" };
	struct calendar_date date = calendar_date_of(time_s);

	signal_text_str(text, months[date.month]);
	signal_text_number(text, date.day + 1 < 10 ? "  " : " ", date.day + 1, 10, 1);
	add_time_of_day(text, " ", time_s);
}
