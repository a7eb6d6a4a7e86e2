/* SPDX-License-Identifier: Apache-2.0
 *
 * plain_text: a duration is rounded down.
 */
#include "core/base/plain_text.h"

#include <stdio.h>

#include "core/base/obj.h"

void text_add_plain(struct buf *out, const char *text)
{
	for (; *text != '\0'; text++)
		buf_add_byte(out, *text >= 0x20 && *text < 0x7f ? (uint8_t)*text : '?');
}

void text_add_after(struct buf *out, const char *prefix, const char *text)
{
	buf_add_str(out, prefix);
	text_add_plain(out, text);
}

const char *duration_text(long long seconds, char text[DURATION_TEXT_MAX])
{
	static const struct {
		long long seconds;
		char letter;
	} units[] = { { 86400, 'd' }, { 3600, 'h' }, { 60, 'm' }, { 1, 's' } };
	size_t i = 0;

	while (i + 1 < ARRAY_LEN(units) && seconds < units[i].seconds)
		i++;
	long long count = seconds / units[i].seconds, rest = seconds % units[i].seconds;
	if (i + 1 < ARRAY_LEN(units) && rest >= units[i + 1].seconds)
		snprintf(text, DURATION_TEXT_MAX, "%lld%c %lld%c", count, units[i].letter,
			 rest / units[i + 1].seconds, units[i + 1].letter);
	else
		snprintf(text, DURATION_TEXT_MAX, "%lld%c", count, units[i].letter);
	return text;
}
