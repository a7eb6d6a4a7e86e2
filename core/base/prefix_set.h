/* SPDX-License-Identifier: Apache-2.0
 *
 * prefix_set: tests whether an address is in a list of prefixes (CIDR), with one binary search.
 * Immutable once built; any thread.
 */
#pragma once

#include "core/base/addr.h"

struct prefix_set;

/* Copies the prefixes, which may overlap and be in any order. Errors: -ENOMEM. */
int prefix_set_new(const struct prefix *prefixes, size_t n, struct prefix_set **ret_set);
void prefix_set_free(struct prefix_set *set); /* NULL is fine */
/* An IPv4-mapped address counts as IPv4. A unix address never matches. */
bool prefix_set_has(const struct prefix_set *set, const struct addr *addr);
