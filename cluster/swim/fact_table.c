/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_table: a sorted array with linear search, which suffices for a member's few facts.
 */
#include "cluster/swim/fact_table.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"

int fact_compare(const struct swim_fact *a, const struct swim_fact *b)
{
	if (a->generation != b->generation)
		return a->generation < b->generation ? -1 : 1;
	return a->version < b->version ? -1 : a->version > b->version;
}

bool fact_same(const struct swim_fact *a, const struct swim_fact *b)
{
	return fact_compare(a, b) == 0 &&
	       memcmp(a->signature, b->signature, SWIM_SIGNATURE_BYTES) == 0;
}

static void fact_free(struct fact *fact)
{
	broadcast_remove(&fact->item);
	free(fact->bytes);
	free(fact);
}

static void facts_empty(struct facts *facts)
{
	for (size_t i = 0; i < facts->n; i++)
		fact_free(facts->all[i]);
	facts->n = 0;
	facts->n_bytes = 0;
}

void facts_fini(struct facts *facts)
{
	facts_empty(facts);
	free(facts->all);
	*facts = (struct facts){ 0 };
}

/* Returns the key's index, or its insertion point. */
static size_t fact_index(const struct facts *facts, uint32_t key)
{
	size_t i = 0;

	while (i < facts->n && facts->all[i]->record.key < key)
		i++;
	return i;
}

struct fact *facts_find(const struct facts *facts, uint32_t key)
{
	size_t i = fact_index(facts, key);

	return i < facts->n && facts->all[i]->record.key == key ? facts->all[i] : NULL;
}

struct span facts_bytes(const struct facts *facts, uint32_t key)
{
	const struct fact *fact = facts_find(facts, key);

	return fact ? fact->record.bytes : SPAN_NONE;
}

enum facts_outcome facts_classify(const struct facts *facts, const struct swim_fact *record)
{
	if (record->generation != facts->generation)
		return record->generation < facts->generation ? FACTS_OLD : FACTS_NEW;

	const struct fact *fact = facts_find(facts, record->key);
	if (fact)
		return fact_compare(record, &fact->record) > 0 ? FACTS_NEW : FACTS_OLD;
	return facts->n < SWIM_MAX_FACTS ? FACTS_NEW : FACTS_FULL;
}

static int fact_add(struct facts *facts, uint32_t key, struct fact **ret_fact)
{
	struct fact **all = reallocarray(facts->all, facts->n + 1, sizeof(struct fact *));

	if (!all)
		return err_new(-ENOMEM);
	facts->all = all;
	struct fact *fact = calloc(1, sizeof(*fact));
	if (!fact)
		return err_new(-ENOMEM);

	size_t at = fact_index(facts, key);
	MUST(facts->n < SWIM_MAX_FACTS);
	memmove(&facts->all[at + 1], &facts->all[at], (facts->n - at) * sizeof(struct fact *));
	facts->all[at] = fact;
	facts->n++;
	*ret_fact = fact;
	return 0;
}

int facts_put(struct facts *facts, const struct swim_fact *record, struct fact **ret_fact)
{
	enum facts_outcome outcome = facts_classify(facts, record);

	if (outcome != FACTS_NEW)
		return outcome;

	CLEANUP(free_drop) uint8_t *bytes = malloc(MAX(record->bytes.len, (size_t)1));
	if (!bytes)
		return err_new(-ENOMEM);
	if (record->bytes.len)
		memcpy(bytes, record->bytes.at, record->bytes.len);

	if (record->generation > facts->generation)
		facts_empty(facts);
	struct fact *fact = facts_find(facts, record->key);
	int r = fact ? 0 : fact_add(facts, record->key, &fact);
	if (r < 0)
		return err_pass(r);

	MUST(fact);
	facts->generation = record->generation;
	facts->n_bytes += record->bytes.len - fact->record.bytes.len;
	free(fact->bytes);
	fact->record = *record;
	fact->bytes = TAKE(bytes);
	fact->record.bytes = span_of(fact->bytes, record->bytes.len);
	*ret_fact = fact;
	return FACTS_NEW;
}
