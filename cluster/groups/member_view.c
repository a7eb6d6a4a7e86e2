/* SPDX-License-Identifier: Apache-2.0
 *
 * member_view: decodes one member for a view, from its own facts or its row in a region summary.
 *
 * Decoded service reports of more than one page are cached: an edge is decoded whenever its load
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

static uint64_t service_report_key(const struct facts *facts)
{
	uint64_t key = 0;

	for (uint32_t page = 0; page < FACT_MAX_PAGES; page++) {
		const struct fact *fact = facts_find(facts, FACT_SERVICES + page);

		key += fact ? fact->hash : 0;
	}
	return key;
}

static bool decode_service_report(struct groups *groups, const struct facts *facts,
				  struct view *view, struct view_member *out)
{
	bool ok = service_pages_unpack(&groups->decoder, facts, view, out);

	view_hash_services(out);
	return ok;
}

static struct cached_services *find_cached_services(const struct groups *groups, uint64_t key)
{
	struct cached_services *entry;

	TABLE_FIND(groups->service_cache, span_of(&key, sizeof(key)), entry);
	return entry;
}

/* NULL: out of memory. */
static struct cached_services *find_or_decode_services(struct groups *groups,
						       const struct facts *facts)
{
	uint64_t key = service_report_key(facts);
	struct cached_services *entry = find_cached_services(groups, key);

	if (entry)
		return entry;
	entry = calloc(1, sizeof(*entry));
	if (!entry)
		return NULL;
	entry->key = key;
	entry->decoded = view_new(1);
	if (entry->decoded &&
	    decode_service_report(groups, facts, entry->decoded, entry->decoded->members) &&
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
	if (!fact_is_allowed(FACT_SERVICES, out->roles))
		return true;
	out->services_incomplete = !service_pages_are_complete(&member->facts);
	if (facts_bytes(&member->facts, FACT_SERVICES + 1).len == 0)
		return decode_service_report(groups, &member->facts, view, out);

	struct cached_services *entry = find_or_decode_services(groups, &member->facts);
	if (!entry || !view_hold(view, entry->decoded))
		return false;
	const struct view_member *decoded = entry->decoded->members;
	entry->is_used = true;
	out->services_hash = decoded->services_hash;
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
		if ((entry->is_used || view_is_shared(entry->decoded)) && !drop_all) {
			entry->is_used = false;
			continue;
		}
		MUST(groups->service_cache);
		TABLE_DELETE(groups->service_cache, entry);
		view_unref(entry->decoded);
		free(entry);
	}
}

static void decode_node_fact(struct pb_decoder *decoder, struct span bytes, struct view *view,
			     struct view_member *out)
{
	struct node_fact node;

	out->version = "";
	if (bytes.len == 0 || !fact_unpack_node(decoder, bytes, &node))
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

static void decode_load_fact(struct groups *groups, const struct member *member, struct view *view,
			     struct view_member *out)
{
	struct load_fact load = groups->load;

	if (!fact_is_allowed(FACT_LOAD, out->roles) ||
	    (!member->is_self &&
	     !fact_unpack_load(&groups->decoder, facts_bytes(&member->facts, FACT_LOAD), &load)))
		return;
	out->load_rps = load.requests_per_second;
	out->open_connections = load.open_connections;
	out->busy_permille = load.busy_permille;
	out->traffic = load.traffic;
	out->errors = view_errors(view, &load.errors);
	for (size_t i = 0; i < out->n_services; i++) {
		size_t at = load_fact_find_key(&load, out->services[i].key);

		out->services[i].load_rps = at < load.n_services ? load.services_rps[at] : 0;
	}
}

static void copy_member_records(const struct member *member, struct view *view,
				struct view_member *out)
{
	for (enum record_kind record = 0; record < N_RECORD_KINDS; record++) {
		if (fact_is_allowed(fact_record_key(record), out->roles))
			out->records[record] = view_bytes(
				view, facts_bytes(&member->facts, fact_record_key(record)));
	}
}

void member_view_set_state(const struct member *member, struct view_member *out)
{
	out->state = member->state;
	out->was_refused = member->state == MEMBER_DEAD && member->was_refused;
	out->incarnation = member->incarnation;
	out->gossip_addr = member->alive.addr;
}

bool member_view_from_facts(struct groups *groups, const struct member *member, struct view *view,
			    struct view_member *out)
{
	const struct certificate *certificate = member_certificate(groups, member);

	out->id = member->id;
	member_view_set_state(member, out);
	out->name = view_str(view, certificate->name);
	out->region = view_str(view, certificate->region);
	out->roles = certificate->roles;
	decode_node_fact(&groups->decoder, facts_bytes(&member->facts, FACT_NODE), view, out);
	if (!service_cache_describe(groups, member, view, out))
		return false;
	decode_load_fact(groups, member, view, out);
	copy_member_records(member, view, out);
	(void)fact_unpack_drain(&groups->decoder, facts_bytes(&member->facts, FACT_DRAIN),
				&out->draining, &out->staleness);
	return out->name && out->region;
}

bool member_view_from_row(struct groups *groups, const struct summary_fact *summary,
			  const struct summary_row *row, struct view *view, struct view_member *out)
{
	out->id = row->id;
	out->incarnation = row->incarnation;
	out->gossip_addr = row->gossip_addr;
	out->name = view_str(view, row->name);
	out->roles = ROLE_EDGE;
	out->gossip_role = GOSSIP_LOCAL;
	out->is_indirect = true;
	out->draining = row->draining;
	out->staleness = row->staleness;
	out->records[RECORD_CONFIG] = view_bytes(view, row->config);
	out->records[RECORD_ROLLOUT] = view_bytes(view, row->rollout);
	decode_node_fact(&groups->decoder, row->node, view, out);
	out->services = view_services(view, summary->n_services);
	for (size_t i = 0; out->services && i < summary->n_services; i++) {
		if (row->health[i] != SUMMARY_NO_SERVICE)
			out->services[out->n_services++] = (struct view_service){
				.name = summary->services[i],
				.health = (enum health_state)row->health[i],
				.capacity_rps = row->capacities_rps ? row->capacities_rps[i] : 0,
			};
	}
	view_hash_services(out);
	return out->name && out->services;
}

/* Only members, which have the secrets anyway, see these fingerprints. */
struct summary_secrets member_view_secrets(struct groups *groups, const struct member *member)
{
	struct summary_secrets secrets = { .n = 0 };
	struct keyring keyring;

	if (!fact_unpack_keyring(&groups->decoder, facts_bytes(&member->facts, FACT_KEYRING),
				 &keyring))
		return secrets;
	for (; secrets.n < keyring.n_secrets; secrets.n++) {
		const struct keyring_secret *secret = &keyring.secrets[secrets.n];
		uint32_t mark = htonl(
			(uint32_t)hash_fixed(span_of(secret->bytes, CRYPTO_KEY_BYTES), secret->id));

		memcpy(secrets.fingerprints[secrets.n], &mark, sizeof(mark));
	}
	crypto_wipe(&keyring, sizeof(keyring));
	return secrets;
}
