/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_entries: a hash table of server lists. A registry reports keys in any order, so they are
 * sorted on reading, and the pool sees only real changes.
 */
#include "edge/discover/registry_entries.h"

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

struct registry_entry {
	UT_hash_handle hh;
	uint8_t *key; /* owned */
	struct server_list list;
	bool is_marked; /* until the next sweep */
};

static void registry_entry_drop(struct registry_entries *entries, struct registry_entry *entry)
{
	TABLE_DELETE(entries->table, entry);
	entries->n_servers -= entry->list.n;
	server_list_fini(&entry->list);
	free(entry->key);
	free(entry);
}

void registry_entries_remove(struct registry_entries *entries, struct span key)
{
	struct registry_entry *entry;

	for (; entries; entries = entries->unready) {
		TABLE_FIND(entries->table, key, entry);
		if (entry)
			registry_entry_drop(entries, entry);
	}
}

void registry_entries_clear(struct registry_entries *entries)
{
	struct registry_entry *entry, *next;

	for (; entries; entries = entries->unready) {
		TABLE_FOREACH (entries->table, entry, next)
			registry_entry_drop(entries, entry);
	}
}

void registry_entries_mark(struct registry_entries *entries, struct span key)
{
	struct registry_entry *entry;

	TABLE_FIND(entries->table, key, entry);
	if (entry)
		entry->is_marked = true;
}

void registry_entries_sweep(struct registry_entries *entries)
{
	struct registry_entry *entry, *next;

	TABLE_FOREACH (entries->table, entry, next) {
		if (entry->is_marked)
			entry->is_marked = false;
		else
			registry_entry_drop(entries, entry);
	}
}

static struct registry_entry *registry_entry_new(struct registry_entries *entries, struct span key)
{
	struct registry_entry *entry = calloc(1, sizeof(*entry));
	uint8_t *copy = malloc(key.len + 1);

	if (entry && copy) {
		if (key.len)
			memcpy(copy, key.at, key.len);
		entry->key = copy;
		if (TABLE_ADD(entries->table, span_of(copy, key.len), entry))
			return entry;
	}
	free(copy);
	free(entry);
	return NULL;
}

int registry_entries_put(struct registry_entries *entries, struct span key,
			 const struct origin_conf *servers, size_t n)
{
	struct registry_entry *entry;
	struct server_list list;
	int r = server_list_make(servers, n, &list);

	if (r < 0)
		return err_pass(r);
	TABLE_FIND(entries->table, key, entry);
	if (!entry)
		entry = registry_entry_new(entries, key);
	if (!entry) {
		server_list_fini(&list);
		return err_new(-ENOMEM);
	}
	entries->n_servers += n - entry->list.n;
	server_list_fini(&entry->list);
	entry->list = list;
	return 0;
}

static int compare_entry_keys(const void *a, const void *b)
{
	const struct registry_entry *first = *(const struct registry_entry *const *)a;
	const struct registry_entry *second = *(const struct registry_entry *const *)b;
	struct span one = span_of(first->key, first->hh.keylen);
	struct span two = span_of(second->key, second->hh.keylen);
	int by_bytes = memcmp(one.at, two.at, MIN(one.len, two.len));

	return by_bytes ? by_bytes : (one.len > two.len) - (one.len < two.len);
}

int registry_entries_read(const struct registry_entries *entries, struct origin_conf **ret_servers)
{
	size_t n_entries = TABLE_COUNT(entries->table), i = 0, n = 0;
	CLEANUP(free_drop)
	struct registry_entry **sorted = calloc(n_entries + 1, sizeof(struct registry_entry *));
	struct origin_conf *servers = calloc(entries->n_servers + 1, sizeof(*servers));
	struct registry_entry *entry, *next;

	if (!sorted || !servers) {
		free(servers);
		return err_new(-ENOMEM);
	}
	TABLE_FOREACH (entries->table, entry, next)
		sorted[i++] = entry;
	if (n_entries)
		qsort(sorted, n_entries, sizeof(struct registry_entry *), compare_entry_keys);
	for (i = 0; i < n_entries; i++) {
		for (size_t j = 0; j < sorted[i]->list.n; j++)
			servers[n++] = sorted[i]->list.servers[j];
	}
	*ret_servers = servers;
	return 0;
}
