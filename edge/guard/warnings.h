/* SPDX-License-Identifier: Apache-2.0
 *
 * warnings: problems in a guard's files that do not stop them from loading.
 */
#pragma once

#include <stdarg.h>
#include <stdio.h>

enum { GUARD_MAX_WARNINGS = 16, GUARD_WARNING_BYTES = 256 };

struct guard_warnings {
	size_t n; /* also counts those beyond GUARD_MAX_WARNINGS, which are not stored */
	struct guard_warning {
		const void *place;  /* a bound configuration value; NULL: not known yet */
		const char *effect; /* of an entry for conf_refuse(); NULL: a warning */
		char text[GUARD_WARNING_BYTES];
	} at[GUARD_MAX_WARNINGS];
};

static inline size_t guard_warnings_stored(const struct guard_warnings *warnings)
{
	return warnings->n < GUARD_MAX_WARNINGS ? warnings->n : GUARD_MAX_WARNINGS;
}

/* The text must not contain a secret. */
__attribute__((format(printf, 3, 4))) static inline void
guard_warn(struct guard_warnings *warnings, const void *place, const char *format, ...)
{
	va_list args;

	if (warnings->n++ >= GUARD_MAX_WARNINGS)
		return;
	struct guard_warning *warning = &warnings->at[warnings->n - 1];
	warning->place = place;
	warning->effect = NULL;
	va_start(args, format);
	vsnprintf(warning->text, sizeof(warning->text), format, args);
	va_end(args);
}
