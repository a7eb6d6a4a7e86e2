/* SPDX-License-Identifier: Apache-2.0
 *
 * member_view: decodes one member for a view, from its own facts or its row in a region summary.
 */
#include "cluster/groups/groups_priv.h"

#include "core/base/crypto.h"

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
