/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/import_value.h"

#include <inttypes.h>

#include "core/base/addr.h"

static const char *escape_with(struct import *import, const char *text, const char *special,
			       char escape)
{
	char *escaped = import_alloc(import, 2 * strlen(text) + 1), *at = escaped;

	for (; at && *text; text++) {
		if (strchr(special, *text))
			*at++ = escape;
		*at++ = *text;
	}
	return escaped ? escaped : "";
}

const char *import_value_join(struct import *import, const char *a, const char *b)
{
	size_t name = strlen(a), n_dollars = 0;

	while (name && strchr(NAME_CHARACTERS, a[name - 1]))
		name--;
	while (n_dollars < name && a[name - n_dollars - 1] == '$')
		n_dollars++;
	if (n_dollars % 2 && strspn(b, NAME_CHARACTERS))
		return import_printf(import, "%.*s{%s}%s", (int)name, a, a + name, b);
	return import_printf(import, "%s%s", a, b);
}

const char *import_value_literal(struct import *import, const char *text)
{
	return escape_with(import, text, "$", '$');
}

const char *import_value_regex_literal(struct import *import, const char *text)
{
	return escape_with(import, text, "\\^$.|?*+()[]{}", '\\');
}

const char *import_value_network(struct import *import, const char *text)
{
	struct span all = span_str(text);
	size_t slash = span_find(all, '/');
	char printed[PREFIX_TEXT_MAX];
	struct addr address;
	uint64_t bits;

	if (!addr_parse_ip(span_first(all, slash), &address) ||
	    !span_to_u64(span_from(all, slash + 1), UINT8_MAX, &bits))
		return text;
	struct prefix network = prefix_of(&address, (uint8_t)bits);
	return network.bits == bits ? import_copy(import, span_str(prefix_text(&network, printed)))
				    : text;
}

struct import_unit {
	const char *name;
	uint64_t size;
};

static const char *in_largest_unit(struct import *import, uint64_t n,
				   const struct import_unit *unit)
{
	while (n % unit->size)
		unit++;
	return import_printf(import, "%" PRIu64 "%s", n / unit->size, unit->name);
}

const char *import_value_duration(struct import *import, uint64_t ms)
{
	static const struct import_unit units[] = {
		{ "d", 86400000 }, { "h", 3600000 }, { "m", 60000 }, { "s", 1000 }, { "ms", 1 }
	};

	return ms ? in_largest_unit(import, ms, units) : "0s";
}

const char *import_value_size(struct import *import, uint64_t bytes)
{
	static const struct import_unit units[] = {
		{ "GiB", 1 << 30 }, { "MiB", 1 << 20 }, { "KiB", 1 << 10 }, { "B", 1 }
	};

	return bytes ? in_largest_unit(import, bytes, units) : "0";
}
