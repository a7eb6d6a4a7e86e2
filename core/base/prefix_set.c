/* SPDX-License-Identifier: Apache-2.0
 *
 * prefix_set: a sorted array without covered prefixes, so only the last prefix that starts at or
 * before an address can contain it. A trie was measured: the 110 levels of an IPv6 address took
 * five times as long, and fifty times the memory.
 */
#include "core/base/prefix_set.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"

typedef unsigned __int128 ip_number; /* the first bit of an address is the highest */

enum { NUMBER_BITS = 128 };

struct prefix_set {
	ip_number *from; /* owned; IPv4 first, each family sorted */
	uint8_t *bits;   /* a separate array, so that a search reads only `from` */
	size_t n, n_v4;
};

static ip_number ip_to_number(struct span ip)
{
	ip_number number = 0;

	for (size_t i = 0; i < ip.len; i++)
		number |= (ip_number)ip.at[i] << (NUMBER_BITS - 8 - 8 * i);
	return number;
}

/* A wide prefix sorts before those that it covers. */
static int compare_prefixes(const void *a, const void *b)
{
	const struct prefix *left = a, *right = b;
	int order = left->len - right->len;

	if (order == 0)
		order = memcmp(left->ip, right->ip, left->len);
	return order ? order : left->bits - right->bits;
}

static void prefix_set_fill(struct prefix_set *set, const struct prefix *sorted, size_t n)
{
	const struct prefix *last = NULL;

	for (size_t i = 0; i < n; i++) {
		if (last && prefix_covers(last, &sorted[i]))
			continue;
		last = &sorted[i];
		set->from[set->n] = ip_to_number(span_of(last->ip, last->len));
		set->bits[set->n++] = last->bits;
		set->n_v4 += last->len == 4;
	}
}

int prefix_set_new(const struct prefix *prefixes, size_t n, struct prefix_set **ret_set)
{
	CLEANUP(free_drop) struct prefix *sorted = calloc(n + 1, sizeof(*sorted));
	struct prefix_set *set = calloc(1, sizeof(*set));

	if (set) {
		set->from = calloc(n + 1, sizeof(*set->from));
		set->bits = calloc(n + 1, sizeof(*set->bits));
	}
	if (!sorted || !set || !set->from || !set->bits) {
		prefix_set_free(set);
		return err_new(-ENOMEM);
	}
	if (n)
		memcpy(sorted, prefixes, n * sizeof(*sorted));
	qsort(sorted, n, sizeof(*sorted), compare_prefixes);
	prefix_set_fill(set, sorted, n);
	*ret_set = set;
	return 0;
}

void prefix_set_free(struct prefix_set *set)
{
	if (!set)
		return;
	free(set->from);
	free(set->bits);
	free(set);
}

bool prefix_set_has(const struct prefix_set *set, const struct addr *addr)
{
	const struct span ip = addr_ip(addr);
	const ip_number number = ip_to_number(ip);
	size_t at = ip.len == 4 ? 0 : set->n_v4;
	size_t n = ip.len == 4 ? set->n_v4 : set->n - set->n_v4;

	if (n == 0 || ip.len == 0)
		return false;
	while (n > 1) { /* the candidate is in [at, at + n) */
		size_t half = n / 2;
		at += set->from[at + half] <= number ? half : 0;
		n -= half;
	}
	return set->bits[at] == 0 || (set->from[at] ^ number) >> (NUMBER_BITS - set->bits[at]) == 0;
}
