/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_units: durations, sizes and rates, in the spellings of nginx, HAProxy, Go and Kubernetes.
 * A spelling with two common meanings is refused: `30` as a duration, `1M` as a duration, `1Mb`.
 */
#include "core/conf/conf_priv.h"

#include <ctype.h>

#include "core/base/obj.h"

enum { MAX_NAMES = 5, MAX_SCALE = 1000000000, DAY_MS = 86400000 };

struct conf_unit {
	uint64_t factor;
	const char *names[MAX_NAMES]; /* the first is the one that is printed */
	bool is_input_only;
};

/* Largest first. */
static const struct conf_unit duration_units[] = {
	{ 31536000000, { "y", "year", "years" }, true },
	{ 604800000, { "w", "week", "weeks" }, true },
	{ DAY_MS, { "d", "day", "days" }, false },
	{ 3600000, { "h", "hr", "hrs", "hour", "hours" }, false },
	{ 60000, { "m", "min", "mins", "minute", "minutes" }, false },
	{ 1000, { "s", "sec", "secs", "second", "seconds" }, false },
	{ 1, { "ms", "msec", "millisecond", "milliseconds" }, false },
	{ 0 },
};

static const struct conf_unit size_units[] = {
	{ 1ULL << 40, { "TiB", "Ti", "T" }, false }, { 1000000000000, { "TB" }, true },
	{ 1ULL << 30, { "GiB", "Gi", "G" }, false }, { 1000000000, { "GB" }, true },
	{ 1ULL << 20, { "MiB", "Mi", "M" }, false }, { 1000000, { "MB" }, true },
	{ 1ULL << 10, { "KiB", "Ki", "K" }, false }, { 1000, { "kB" }, true },
	{ 1, { "B", "", "byte", "bytes" }, false },  { 0 },
};

/* Removes the leading bytes of a ctype class from `text`, and returns them. */
static struct span consume_while(struct span *text, int (*is_in_class)(int))
{
	size_t n = 0;

	while (n < text->len && is_in_class(text->at[n]))
		n++;
	struct span taken = span_first(*text, n);

	*text = span_from(*text, n);
	return taken;
}

/* 0: not a unit. */
static uint64_t unit_factor(const struct conf_unit *units, struct span name)
{
	bool may_be_months = units == duration_units && span_eq(name, SPAN_LIT("M"));
	bool may_be_bits = name.len == 2 && isupper(name.at[0]) && name.at[1] == 'b';

	for (; units->factor && !may_be_months && !may_be_bits; units++) {
		for (size_t i = 0; i < MAX_NAMES && units->names[i]; i++) {
			if (span_ieq(name, span_str(units->names[i])))
				return units->factor;
		}
	}
	return 0;
}

struct unit_term {
	uint64_t value; /* in the smallest unit, rounded down */
	uint64_t factor;
	bool is_exact;
};

/* Removes one number with its unit, such as `1.5 s`, from the start of `text`. */
static bool consume_term(struct span *text, const struct conf_unit *units,
			 struct unit_term *ret_term)
{
	uint64_t integer, fraction = 0, scale = 1;

	if (!span_to_u64(consume_while(text, isdigit), UINT64_MAX, &integer))
		return false;
	if (span_starts(*text, SPAN_LIT("."))) {
		*text = span_from(*text, 1);
		struct span digits = consume_while(text, isdigit);

		for (size_t i = 0; i < digits.len && scale <= MAX_SCALE; i++)
			scale *= 10;
		if (scale > MAX_SCALE || !span_to_u64(digits, UINT64_MAX, &fraction))
			return false;
	}
	(void)consume_while(text, isblank);
	uint64_t factor = unit_factor(units, consume_while(text, isalpha));
	uint64_t remainder = factor % scale * fraction;

	*ret_term = (struct unit_term){ .factor = factor, .is_exact = remainder % scale == 0 };
	return factor && !__builtin_mul_overflow(integer, factor, &integer) &&
	       !__builtin_add_overflow(integer, factor / scale * fraction + remainder / scale,
				       &ret_term->value);
}

bool conf_parse_duration_ms(struct span text, int64_t *ret_ms)
{
	uint64_t previous_factor = UINT64_MAX;
	int64_t ms = 0;
	struct unit_term term;

	if (!span_eq(text, SPAN_LIT("0"))) {
		do {
			if (!consume_term(&text, duration_units, &term) || !term.is_exact ||
			    term.factor >= previous_factor ||
			    __builtin_add_overflow(ms, term.value, &ms))
				return false;
			previous_factor = term.factor;
			(void)consume_while(&text, isblank);
		} while (text.len);
	}
	*ret_ms = ms;
	return true;
}

bool conf_parse_size(struct span text, uint64_t *ret_bytes)
{
	struct unit_term term;

	/* Rounding to 0 would turn a small limit into no limit. */
	if (!consume_term(&text, size_units, &term) || text.len ||
	    (!term.is_exact && (term.factor == 1 || term.value == 0)))
		return false;
	*ret_bytes = term.value;
	return true;
}

bool conf_parse_rate(struct span text, double *ret_per_s)
{
	size_t slash = span_find(text, '/');
	struct span count = span_trim(span_first(text, slash));
	struct span period = span_trim(span_from(text, slash + 1));
	int64_t period_ms = (int64_t)unit_factor(duration_units, period);
	double n;

	if (span_ends(count, SPAN_LIT("r"))) /* nginx: 10r/s */
		count.len--;
	if (!period_ms && !conf_parse_duration_ms(period, &period_ms))
		return false;
	if (!period_ms || !conf_parse_number(count, &n) || n < 0)
		return false;
	*ret_per_s = n / ((double)period_ms / 1000);
	return true;
}

void conf_quantity_print(enum conf_type type, uint64_t value, struct buf *out)
{
	const struct conf_unit *unit = type == CONF_TYPE_SIZE ? size_units : duration_units;

	while (unit->is_input_only || value % unit->factor != 0 ||
	       (unit->factor == DAY_MS && value < 7 * unit->factor))
		unit++;
	if (value)
		buf_printf(out, "%llu%s", (unsigned long long)(value / unit->factor),
			   unit->names[0]);
	else
		buf_add_str(out, "0");
}
