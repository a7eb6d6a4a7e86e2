/* SPDX-License-Identifier: Apache-2.0
 *
 * prefix_set: is an address in one of these prefixes? Whatever their number, the cost is that of
 * one binary search. Made once, then only read: any thread.
 */
#pragma once

#include "core/base/addr.h"

struct prefix_set;

/* They may overlap, and stand in any order; copied. Errors: -ENOMEM. */
int prefix_set_new(const struct prefix *prefixes, size_t n, struct prefix_set **ret_set);
void prefix_set_free(struct prefix_set *set); /* NULL is fine */
/* An IPv4 mapped into IPv6 counts as IPv4; what is no IP is in none. */
bool prefix_set_has(const struct prefix_set *set, const struct addr *addr);
size_t prefix_set_count(const struct prefix_set *set); /* without those that others cover */
