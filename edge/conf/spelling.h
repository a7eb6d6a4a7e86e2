/* SPDX-License-Identifier: Apache-2.0
 *
 * spelling: rewrites unambiguous spellings of hosts, prefixes and methods in a bound configuration
 * to the form that requests are compared with. New strings live in the document's memory.
 */
#pragma once

#include "core/conf/conf.h"

/* Lower case, without a final dot. */
void spelling_fix_host(struct conf *conf, const char **host);
/* "/api/" for "/api/" followed by asterisks. *prefix may be NULL. */
void spelling_fix_prefix(struct conf *conf, const char **prefix);
/* Upper case, for the standard methods. */
void spelling_fix_methods(const char **methods, size_t n);
/* The remedy for an invalid host; NULL if the mistake is not a common one. */
const char *spelling_host_advice(const char *host);
