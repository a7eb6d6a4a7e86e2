/* SPDX-License-Identifier: Apache-2.0
 *
 * service_cache: decoded service reports of more than one page. Views are rebuilt whenever a load
 * changes, and decoding thousands of services for each edge would keep the cluster thread busy.
 * Entries are keyed by content, so edges with the same report share one. An entry is dropped when
 * a view is built without it.
 */
#include "cluster/groups/groups_priv.h"

struct cached_services {
	uint64_t key;
	struct view *decoded; /* one member; views that borrow its names hold a reference */
	bool is_used;
	UT_hash_handle hh;
};

static uint64_t key_of(const struct facts *facts)
{
	uint64_t hashes[CONTENT_MAX_PAGES];

	for (uint32_t page = 0; page < CONTENT_MAX_PAGES; page++)
		hashes[page] = hash_keyed(facts_bytes(facts, CONTENT_SERVICES + page));
	return hash_keyed(span_of(hashes, sizeof(hashes)));
}

static struct cached_services *find(const struct groups *groups, uint64_t key)
{
	struct cached_services *entry;

	TABLE_FIND(groups->service_cache, span_of(&key, sizeof(key)), entry);
	return entry;
}

/* NULL: out of memory. */
static struct cached_services *find_or_decode(struct groups *groups, const struct facts *facts)
{
	uint64_t key = key_of(facts);
	struct cached_services *entry = find(groups, key);

	if (entry)
		return entry;
	entry = calloc(1, sizeof(*entry));
	if (!entry)
		return NULL;
	entry->key = key;
	entry->decoded = view_new(1);
	if (entry->decoded &&
	    service_pages_unpack(&groups->door, facts, entry->decoded, entry->decoded->members) &&
	    TABLE_ADD(groups->service_cache, span_of(&entry->key, sizeof(key)), entry))
		return entry;
	view_unref(entry->decoded);
	free(entry);
	return NULL;
}

bool service_cache_describe(struct groups *groups, const struct member *member, struct view *view,
			    struct view_member *out)
{
	if (!content_allowed(CONTENT_SERVICES, out->roles))
		return true;
	out->services_incomplete = !service_pages_are_complete(&member->facts);
	if (facts_bytes(&member->facts, CONTENT_SERVICES + 1).len == 0)
		return service_pages_unpack(&groups->door, &member->facts, view, out);

	struct cached_services *entry = find_or_decode(groups, &member->facts);
	if (!entry || !view_hold(view, entry->decoded))
		return false;
	const struct view_member *decoded = entry->decoded->members;
	entry->is_used = true;
	/* The rows are copied because each view adds its own load figures. */
	out->services = view_services(view, decoded->n_services);
	for (; out->services && out->n_services < decoded->n_services; out->n_services++)
		out->services[out->n_services] = decoded->services[out->n_services];
	return out->services != NULL;
}

void service_cache_sweep(struct groups *groups, bool drop_all)
{
	struct cached_services *entry, *next;

	TABLE_FOREACH (groups->service_cache, entry, next) {
		if (entry->is_used && !drop_all) {
			entry->is_used = false;
			continue;
		}
		MUST(groups->service_cache);
		TABLE_DELETE(groups->service_cache, entry);
		view_unref(entry->decoded);
		free(entry);
	}
}
