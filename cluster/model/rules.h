/* SPDX-License-Identifier: Apache-2.0
 *
 * rules: RULE(name) marks a health rule, so that the simulator can measure what it is worth
 * (docs/internals/health-simulation.md). It is true in the shipped programs. A rule needs no
 * declaration, and may have several places. Explain it in a comment at its first.
 */
#pragma once

#include <stdbool.h>

#ifdef MERIDIAN_RULE_SWITCHES
/* The linker collects these in one array. */
struct rule_switch {
	_Alignas(16) const char *name;
	bool is_on;
};

#define RULE(name)                                                                                 \
	({                                                                                         \
		static struct rule_switch rule_                                                    \
			__attribute__((section("health_rules"), used)) = { #name, true };          \
		rule_.is_on;                                                                       \
	})
#else
#define RULE(name) true
#endif
