/* SPDX-License-Identifier: Apache-2.0
 *
 * env: environment variables that a supervisor sets.
 */
#pragma once

#include <stdlib.h>

#include "core/base/span.h"

/* 0 if the variable is unset or is not a number. */
static inline uint64_t env_number(const char *name)
{
	const char *text = getenv(name);
	uint64_t number;

	return text && span_to_u64(span_str(text), INT64_MAX, &number) ? number : 0;
}
