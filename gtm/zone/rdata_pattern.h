/* SPDX-License-Identifier: Apache-2.0
 *
 * rdata_pattern: checks the syntax of the patterns that records contain. Any thread.
 */
#pragma once

#include "core/base/span.h"

/* NAPTR's substitution expression, such as !^(.*)$!sip:\1@example.com! (RFC 3402 3.2). */
bool rdata_pattern_is_substitution(struct span text);
/* SVCB's relative URI template, such as /dns-query{?dns} (RFC 9461 5, RFC 6570 2). */
bool rdata_pattern_is_dohpath(struct span text);
