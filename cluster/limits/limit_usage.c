/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_usage: a set-associative table. Clients cannot aim at a set, because the hashes are keyed.
 */
#include "cluster/limits/limit_usage.h"

#include "core/base/obj.h"

static struct limit_row *limit_usage_find(struct limit_usage *usage, const struct limit_row *row)
{
	size_t set = limit_usage_set(row);

	for (size_t i = 0; i < usage->n_rows[set]; i++) {
		struct limit_row *known = &usage->rows[set][i];

		if (known->key == row->key && known->limit == row->limit)
			return known;
	}
	return NULL;
}

static uint64_t limit_row_rank(const struct limit_row *row)
{
	return (uint64_t)row->priority << 32 | row->n_used;
}

bool limit_usage_add(struct limit_usage *usage, const struct limit_row *row)
{
	size_t set = limit_usage_set(row);
	struct limit_row *known = limit_usage_find(usage, row), *rows = usage->rows[set];

	if (known) {
		known->n_admitted =
			MIN(known->n_admitted + row->n_admitted, (uint32_t)LIMIT_MAX_ADMITTED);
		known->n_used = MAX(known->n_used, row->n_used);
		known->priority = MAX(known->priority, row->priority);
		return true;
	}
	if (usage->n_rows[set] < LIMIT_USAGE_WAYS) {
		rows[usage->n_rows[set]++] = *row;
		return true;
	}
	struct limit_row *least = rows;
	for (size_t i = 1; i < LIMIT_USAGE_WAYS; i++) {
		if (limit_row_rank(&rows[i]) < limit_row_rank(least))
			least = &rows[i];
	}
	if (limit_row_rank(least) < limit_row_rank(row))
		*least = *row;
	return false;
}

void limit_usage_subtract(struct limit_usage *usage, const struct limit_row *row)
{
	struct limit_row *known = limit_usage_find(usage, row);

	if (known)
		known->n_admitted -= MIN(known->n_admitted, row->n_admitted);
}

size_t limit_usage_list(const struct limit_usage *usage, struct limit_row *ret_rows)
{
	size_t n = 0;

	for (size_t set = 0; set < LIMIT_USAGE_SETS; set++) {
		for (size_t i = 0; i < usage->n_rows[set]; i++) {
			if (usage->rows[set][i].n_admitted > 0)
				ret_rows[n++] = usage->rows[set][i];
		}
	}
	return n;
}

void limit_usage_clear(struct limit_usage *usage)
{
	memset(usage->n_rows, 0, sizeof(usage->n_rows));
}
