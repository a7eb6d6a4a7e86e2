/* SPDX-License-Identifier: Apache-2.0
 *
 * key_times_parse: parses and writes lines such as "Activate: 20270131120000", in UTC.
 */
#include "gtm/dnssec/key_times_parse.h"

#include <time.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { DIGITS = 14 };

static const struct {
	struct span name;
	size_t offset;
} lines[] = {
	{ SPAN_LIT("Publish:"), offsetof(struct key_times, publish_s) },
	{ SPAN_LIT("Activate:"), offsetof(struct key_times, activate_s) },
	{ SPAN_LIT("Inactive:"), offsetof(struct key_times, inactive_s) },
	{ SPAN_LIT("Delete:"), offsetof(struct key_times, delete_s) },
	{ SPAN_LIT("DSPublish:"), offsetof(struct key_times, ds_publish_s) },
	{ SPAN_LIT("SyncPublish:"), offsetof(struct key_times, sync_publish_s) },
	{ SPAN_LIT("SyncDelete:"), offsetof(struct key_times, sync_delete_s) },
};

/* Returns ARRAY_LEN(lines) for any other line. */
static size_t find_timing_line(struct span line)
{
	size_t i = 0;

	while (i < ARRAY_LEN(lines) && !span_starts(line, lines[i].name))
		i++;
	return i;
}

static bool parse_key_time(struct span text, int64_t *ret_s)
{
	static const size_t widths[] = { 4, 2, 2, 2, 2, 2 };
	uint64_t parts[ARRAY_LEN(widths)];

	if (text.len != DIGITS)
		return false;
	for (size_t i = 0; i < ARRAY_LEN(widths); i++) {
		if (!span_to_u64(span_first(text, widths[i]), 9999, &parts[i]))
			return false;
		text = span_from(text, widths[i]);
	}
	struct tm tm = { .tm_year = (int)parts[0] - 1900,
			 .tm_mon = (int)parts[1] - 1,
			 .tm_mday = (int)parts[2],
			 .tm_hour = (int)parts[3],
			 .tm_min = (int)parts[4],
			 .tm_sec = (int)parts[5] };
	*ret_s = timegm(&tm);
	return *ret_s > 0;
}

int key_times_read(struct span text, struct key_times *ret_times)
{
	struct key_times times = { 0 };
	struct span line;

	while (span_cut(&text, '\n', &line)) {
		size_t i = find_timing_line(line);
		if (i == ARRAY_LEN(lines))
			continue;
		struct span value = span_trim(span_from(line, lines[i].name.len));
		if (!parse_key_time(value, (int64_t *)(void *)((char *)&times + lines[i].offset)))
			return err_new(-EINVAL);
	}
	*ret_times = times;
	return 0;
}

void key_times_write(struct span text, const struct key_times *times, struct buf *out)
{
	struct span line;

	while (span_cut(&text, '\n', &line)) {
		if (line.len == 0 || find_timing_line(line) < ARRAY_LEN(lines))
			continue;
		if (span_starts(line, SPAN_LIT("Private-key-format: v1.2")))
			line = SPAN_LIT("Private-key-format: v1.3"); /* v1.2 has no times */
		buf_add(out, line);
		buf_add_byte(out, '\n');
	}
	for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
		time_t time_s =
			*(const int64_t *)(const void *)((const char *)times + lines[i].offset);
		char digits[DIGITS + 16];
		struct tm tm;
		if (time_s == 0)
			continue;
		strftime(digits, sizeof(digits), "%Y%m%d%H%M%S", gmtime_r(&time_s, &tm));
		buf_printf(out, "%.*s %s\n", SPAN_FMT(lines[i].name), digits);
	}
}
