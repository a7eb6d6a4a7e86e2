/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_generate: parses $GENERATE ranges and expands its templates.
 */
#include "gtm/zone/zone_generate.h"

#include <ctype.h>
#include <stdlib.h>

#include "core/base/obj.h"

enum { MAX_WIDTH = 64 };

bool zone_range_read(struct span word, struct zone_range *ret_range, const char **ret_reason)
{
	struct span first, last;
	uint64_t from, to, step = 1;

	*ret_reason = "expected a range like 1-100 or 0-254/2";
	if (!span_cut(&word, '-', &first) || !span_cut(&word, '/', &last) ||
	    !span_to_u64(first, INT32_MAX, &from) || !span_to_u64(last, INT32_MAX, &to) ||
	    (word.at && !span_to_u64(word, INT32_MAX, &step)) || step == 0 || to < from)
		return false;
	*ret_reason = "expected a range of at most 1000000 numbers";
	*ret_range = (struct zone_range){ (uint32_t)from, (uint32_t)to, (uint32_t)step };
	return (to - from) / step < ZONE_GENERATE_MAX;
}

struct generate_modifier {
	int64_t offset;
	uint64_t width;
	char base;
	bool is_label_next; /* the template continues with a letter, a digit or a $ */
};

static bool read_modifier(struct span text, struct generate_modifier *ret_mod)
{
	struct span offset = SPAN_NONE, width = SPAN_NONE, base = SPAN_NONE;
	uint64_t value = 0;
	struct generate_modifier *mod = ret_mod;

	*mod = (struct generate_modifier){ .base = 'd' };
	if (!span_cut(&text, ',', &offset))
		return false;
	bool minus = span_starts(offset, SPAN_LIT("-"));
	bool has_sign = minus || span_starts(offset, SPAN_LIT("+"));
	if (!span_to_u64(span_from(offset, has_sign), INT32_MAX, &value))
		return false;
	mod->offset = minus ? -(int64_t)value : (int64_t)value;
	if (span_cut(&text, ',', &width) && !span_to_u64(width, MAX_WIDTH, &mod->width))
		return false;
	if (span_cut(&text, ',', &base)) {
		if (base.len != 1 || span_find(SPAN_LIT("doxXnN"), base.at[0]) == 6)
			return false;
		mod->base = (char)base.at[0];
	}
	return text.at == NULL;
}

/* The width counts the dots, too. With an even width BIND ends with a dot, which makes a usable
 * name only if a label follows. */
static void write_nibbles(uint64_t value, const struct generate_modifier *mod, struct buf *out)
{
	const char *digits = mod->base == 'n' ? "0123456789abcdef" : "0123456789ABCDEF";
	size_t start = out->len;

	do {
		if (out->len > start)
			buf_add_byte(out, '.');
		if (mod->is_label_next && !value && out->len > start &&
		    out->len - start >= mod->width)
			return;
		buf_add_byte(out, (uint8_t)digits[value & 15]);
		value >>= 4;
	} while (!out->failed && (value || out->len - start < mod->width));
}

static bool write_generate_number(int64_t value, const struct generate_modifier *mod,
				  struct buf *out)
{
	int width = (int)mod->width;

	if (value < 0)
		return false;
	switch (mod->base) {
	case 'o':
		buf_printf(out, "%0*lo", width, (unsigned long)value);
		return true;
	case 'x':
		buf_printf(out, "%0*lx", width, (unsigned long)value);
		return true;
	case 'X':
		buf_printf(out, "%0*lX", width, (unsigned long)value);
		return true;
	case 'd':
		buf_printf(out, "%0*lu", width, (unsigned long)value);
		return true;
	default:
		write_nibbles((uint64_t)value, mod, out);
		return true;
	}
}

/* `rest` follows a dollar sign. Returns the bytes consumed, including the sign, or 0 if invalid. */
static size_t write_dollar(struct span rest, uint32_t number, struct buf *out)
{
	struct generate_modifier mod = { .base = 'd' };
	size_t used = 0;

	if (span_starts(rest, SPAN_LIT("$"))) {
		buf_add_byte(out, '$');
		return 2;
	}
	if (span_starts(rest, SPAN_LIT("{"))) {
		size_t end = span_find(rest, '}');
		if (end == rest.len || !read_modifier(span_of(rest.at + 1, end - 1), &mod))
			return 0;
		used = end + 1;
		mod.is_label_next =
			used < rest.len && (isalnum(rest.at[used]) || rest.at[used] == '$');
	}
	return write_generate_number(number + mod.offset, &mod, out) ? used + 1 : 0;
}

bool zone_generate(struct span template, uint32_t number, struct buf *out)
{
	for (size_t i = 0, used; i < template.len; i += used) {
		struct span rest = span_from(template, i);
		if (rest.at[0] == '$') {
			used = write_dollar(span_from(rest, 1), number, out);
			if (used == 0)
				return false;
		} else if (span_starts(rest, SPAN_LIT("\\$"))) {
			buf_add_byte(out, '$');
			used = 2;
		} else {
			used = rest.at[0] == '\\' ? 2 : 1;
			buf_add(out, span_first(rest, used));
		}
	}
	return true;
}

struct span zone_generate_unescape(struct span inner, struct buf *scratch)
{
	buf_reset(scratch);
	for (size_t i = 0; i < inner.len; i++) {
		if (inner.at[i] == '\\' && i + 1 < inner.len && inner.at[++i] != '"')
			buf_add_byte(scratch, '\\');
		buf_add_byte(scratch, inner.at[i]);
	}
	return buf_span(scratch);
}
