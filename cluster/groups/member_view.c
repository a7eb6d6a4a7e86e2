/* SPDX-License-Identifier: Apache-2.0
 *
 * member_view: decodes one member for a view, from its own facts or its row in a region summary.
 *
 * Decoded service reports of more than one page are cached: views are rebuilt whenever a load
 * changes, and decoding thousands of services per edge would keep the cluster thread busy. Entries
 * are keyed by content, so equal reports share one, and are dropped when a view does not use them.
 */
#include "cluster/groups/groups_priv.h"

#include "core/base/crypto.h"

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

/* Sets the services of `out` from the member's facts. False: out of memory. */
static bool service_cache_describe(struct groups *groups, const struct member *member,
				   struct view *view, struct view_member *out)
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

static void add_node(struct door *door, struct span bytes, struct view *view,
		     struct view_member *out)
{
	struct content_node node;

	out->version = "";
	if (bytes.len == 0 || !content_unpack_node(door, bytes, &node))
		return;
	out->has_location = node.has_location;
	out->latitude = node.latitude;
	out->longitude = node.longitude;
	memcpy(out->addresses, node.addresses, node.n_addresses * sizeof(struct addr));
	out->n_addresses = node.n_addresses;
	out->ports = node.ports;
	out->rescue_addr = node.rescue_addr;
	out->capacity_rps = node.capacity_rps;
	const char *version = view_str(view, node.version);
	if (version)
		out->version = version;
}

static void add_load(struct groups *groups, const struct member *member, struct view *view,
		     struct view_member *out)
{
	struct content_load load = groups->load;

	if (!content_allowed(CONTENT_LOAD, out->roles) ||
	    (!member->is_self &&
	     !content_unpack_load(&groups->door, facts_bytes(&member->facts, CONTENT_LOAD), &load)))
		return;
	out->load_rps = load.requests_per_second;
	out->open_connections = load.open_connections;
	out->busy_permille = load.busy_permille;
	out->traffic = load.traffic;
	out->errors = view_errors(view, &load.errors);
	for (size_t i = 0; i < out->n_services; i++) {
		size_t at = content_find_service_load(&load, out->services[i].name);

		out->services[i].load_rps = at < load.n_services ? load.services_rps[at] : 0;
	}
}

static void add_notes(const struct member *member, struct view *view, struct view_member *out)
{
	for (uint32_t note = 0; note < N_NOTES; note++) {
		if (content_allowed(CONTENT_NOTES + note, out->roles))
			out->notes[note] =
				view_bytes(view, facts_bytes(&member->facts, CONTENT_NOTES + note));
	}
}

bool describe_member(struct groups *groups, const struct member *member, struct view *view,
		     struct view_member *out)
{
	const struct certificate *certificate = certificate_of(groups, member);

	out->id = member->id;
	out->state = member->state;
	out->was_refused = member->state == MEMBER_DEAD && member->was_refused;
	out->incarnation = member->incarnation;
	out->gossip_addr = member->alive.addr;
	out->name = view_str(view, certificate->name);
	out->region = view_str(view, certificate->region);
	out->roles = certificate->roles;
	add_node(&groups->door, facts_bytes(&member->facts, CONTENT_NODE), view, out);
	if (!service_cache_describe(groups, member, view, out))
		return false;
	add_load(groups, member, view, out);
	add_notes(member, view, out);
	(void)content_unpack_drain(&groups->door, facts_bytes(&member->facts, CONTENT_DRAIN),
				   &out->draining, &out->staleness);
	return out->name && out->region;
}

bool describe_row(struct groups *groups, const struct roster *roster, const struct roster_row *row,
		  struct view *view, struct view_member *out)
{
	out->id = row->id;
	out->gossip_addr = row->gossip_addr;
	out->name = view_str(view, row->name);
	out->roles = ROLE_EDGE;
	out->draining = row->draining;
	out->staleness = row->staleness;
	add_node(&groups->door, row->node, view, out);
	out->services = view_services(view, roster->n_services);
	for (size_t i = 0; out->services && i < roster->n_services; i++) {
		if (row->health[i] != ROSTER_NO_SERVICE)
			out->services[out->n_services++] = (struct view_service){
				.name = roster->services[i],
				.health = (enum health_state)row->health[i],
				.capacity_rps = row->capacities_rps ? row->capacities_rps[i] : 0,
			};
	}
	return out->name && out->services;
}

/* Only members, which have the secrets anyway, see these fingerprints. */
struct roster_secrets describe_secrets(struct groups *groups, const struct member *member)
{
	struct roster_secrets secrets = { .n = 0 };
	struct keyring keyring;

	if (!content_unpack_keyring(&groups->door, facts_bytes(&member->facts, CONTENT_KEYRING),
				    &keyring))
		return secrets;
	for (; secrets.n < keyring.n_secrets; secrets.n++) {
		const struct keyring_secret *secret = &keyring.secrets[secrets.n];
		uint32_t mark = htonl(
			(uint32_t)hash_fixed(span_of(secret->bytes, CRYPTO_KEY_BYTES), secret->id));

		memcpy(secrets.marks[secrets.n], &mark, sizeof(mark));
	}
	crypto_wipe(&keyring, sizeof(keyring));
	return secrets;
}
