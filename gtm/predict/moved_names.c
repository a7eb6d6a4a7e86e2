/* SPDX-License-Identifier: Apache-2.0
 *
 * moved_names: it follows the zones, not the sampled queries, because a name with a long TTL has
 * clients without recent queries. A fault that the name has already is not blamed on the revision.
 */
#include "gtm/predict/moved_names.h"

#include <stdio.h>

#include "gtm/predict/address_test.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/steer/edge_mismatch_warnings.h"
#include "gtm/steer/table_rows.h"

enum { MAX_TESTS_OF_SITE = 4, FINAL_MS = 10000, PLAN_MS = 3000 };

/* A steered name in one configuration. `row` NULL: the name is not steered there. */
struct steered {
	const struct steered_side *side;
	const struct steer_name_conf *conf;
	const struct steer_row *row;
	region_set up;
};

struct move_search {
	const struct steered_side *before, *after;
	struct prediction *prediction;
	struct address_test test;
	bool *is_cname_target; /* by steered name */
	bool has_moves;
};

static struct steered steered_at(const struct steered_side *side, const struct target_chain *chain)
{
	struct steered name = { .side = side };

	if (chain->end != CHAIN_STEERED)
		return name;
	name.conf = &side->table->conf->names[chain->node->steer];
	name.row = &side->table->rows[chain->node->steer];
	EACH_REGION (i, steer_name_regions(name.conf)) {
		const struct site_status *site = &name.row->statuses[i];

		/* A new host name is resolved, or refused, when the revision is loaded. */
		if (site->is_up || site->is_healthy || site->finding == FINDING_UNRESOLVED)
			name.up |= region_bit(i);
	}
	if (name.row->level && side->table->decision->nested->names[chain->node->steer].is_pending)
		name.up = steer_name_regions(name.conf);
	return name;
}

/* The regions whose clients have no other region that is up. */
static region_set failed_regions(const struct steered *name)
{
	return name->up ? steer_name_rules_down(name->conf, name->up) |
				  steer_name_fences_down(name->conf, name->up)
			: steer_name_regions(name->conf);
}

/* The addresses that clients get from the name's i-th region; NULL: none, as from a standby. */
static const struct steer_site_family *answered_site(const struct steered *name, size_t i)
{
	const struct steer_name_conf *conf = name->conf;
	const struct steer_site *site = &name->row->sites[conf->regions[i]];
	bool is_standby =
		(conf->standby & region_bit(conf->regions[i])) && (name->up & ~conf->standby);

	for (size_t k = 0; k < i && conf->policy == STEER_FAILOVER && !conf->overrides; k++)
		is_standby |= name->row->statuses[conf->regions[k]].is_up;
	if (conf->policy == STEER_ALL && i == 0)
		site = &name->row->sites[name->side->table->everywhere];
	else if (is_standby ||
		 (name->up && !((name->up | failed_regions(name)) & region_bit(conf->regions[i]))))
		return NULL;
	return &site->families[site->families[STEER_A].n_edges ? STEER_A : STEER_AAAA];
}

static bool answers_with(const struct steered *name, const struct steer_edge *edge)
{
	for (size_t i = 0; i < name->conf->n_regions; i++) {
		const struct steer_site_family *site = answered_site(name, i);

		for (size_t k = 0; site && k < site->n_edges; k++) {
			if (site->edges[k].id_hash == edge->id_hash)
				return true;
		}
	}
	return false;
}

static uint64_t steering_hash(const struct steered *name)
{
	uint64_t hash = hash_fixed(span_str(name->conf->service), 0);

	for (size_t i = 0; i < name->conf->n_regions; i++)
		hash += name->side->table->conf->regions[name->conf->regions[i]].name_hash;
	return hash;
}

enum address_finding { NO_NEW_ADDRESS, NEW_ADDRESSES, ADDRESS_FAILS };

/* With `tests`, a few of the addresses that `before` lacks are tested in each region. */
static enum address_finding find_new_addresses(struct move_search *search,
					       const struct steered *before,
					       const struct steered *name, bool tests)
{
	enum address_finding finding = NO_NEW_ADDRESS;

	for (size_t i = 0; i < name->conf->n_regions; i++) {
		const struct steer_site_family *site = answered_site(name, i);
		/* An edge is new to a name whose service changes, but an endpoint is not. */
		bool is_comparable =
			before->row && (steer_name_endpoints(name->conf, name->conf->regions[i]) ||
					strcmp(before->conf->service, name->conf->service) == 0);

		for (size_t k = 0, n = 0; site && k < site->n_edges && n < MAX_TESTS_OF_SITE; k++) {
			if (is_comparable && answers_with(before, &site->edges[k]))
				continue;
			n++;
			finding = NEW_ADDRESSES;
			if (tests && address_test_fails(&search->test, name->side->config->probes,
							name->conf->service, &site->edges[k]))
				return ADDRESS_FAILS;
		}
	}
	return finding;
}

static void describe_failed_service(const struct steered *name, const struct view *view, char *text)
{
	region_set failed = failed_regions(name);
	size_t region = (size_t)__builtin_ctzll(failed & name->row->known ?: failed);
	char why[ERROR_TEXT_MAX];

	if (!name->row->known && !name->conf->n_fallback && view && !name->conf->endpoints &&
	    !steer_service_is_reported(view, name->conf->service))
		snprintf(text, PREDICTION_TEXT_BYTES, SERVICE_MISSING_TEXT, name->conf->service);
	else
		snprintf(text, PREDICTION_TEXT_BYTES,
			 "would go to service %.64s, which is down in %.64s (%.100s)%s",
			 name->conf->service, name->side->table->conf->regions[region].name,
			 site_why(&name->row->statuses[region], why),
			 name->up ? "" : " and has no region up");
}

/* Fills in `text` if the name must not move. */
static void judge_move(struct move_search *search, const struct steered *before,
		       const struct steered *after, char *text)
{
	if (before->row && failed_regions(before) && (!before->up || after->up))
		return;
	if (before->row && steering_hash(before) == steering_hash(after) &&
	    find_new_addresses(search, before, after, false) == NO_NEW_ADDRESS)
		return;
	search->has_moves = true;
	if (failed_regions(after)) {
		describe_failed_service(after, search->test.view, text);
	} else if (after->side->config->probes &&
		   find_new_addresses(search, before, after, true) == ADDRESS_FAILS) {
		snprintf(text, PREDICTION_TEXT_BYTES, "would go to %s", search->test.failure);
		search->test.old.len = 0;
		if (before->row && find_new_addresses(search, &(struct steered){ 0 }, before,
						      true) == ADDRESS_FAILS)
			text[0] = '\0';
		else
			search->test.ends_at = MONO_ZERO;
	}
}

static const struct rrset_wire *address_records(const struct target_chain *chain)
{
	if (chain->end != CHAIN_NODE)
		return NULL;
	return zone_node_rrset(chain->node, DNS_TYPE_A)
		       ?: zone_node_rrset(chain->node, DNS_TYPE_AAAA);
}

static bool chain_has_address(const struct target_chain *chain, const struct zone_set *zones,
			      struct span name)
{
	const struct zone *zone = zone_set_find(zones, name);

	return address_records(chain) || chain->end == CHAIN_STEERED ||
	       (chain->end == CHAIN_OUTSIDE && zone && !zone_is_absent(zone));
}

/* Empty if the chain leads to no address in the served zones. */
static struct addr first_address(const struct target_chain *chain, const struct steered *name)
{
	const struct rrset_wire *set = address_records(chain);

	for (size_t i = 0; name->row && i < name->conf->n_regions; i++) {
		const struct steer_site_family *site = answered_site(name, i);

		if (site && site->n_edges)
			return site->edges[0].addr;
	}
	return set ? addr_from_ip(rrset_record_data(set->bytes), 0) : (struct addr){ 0 };
}

/* Plain records need not be for the web, so a lost port is only a warning. A name with an
 * underscore is no host, and deleting a target is no move. A loss merges with a query's. */
static void check_unsteered_name(struct move_search *search, const struct target_chain *from,
				 const struct target_chain *to, const char *subject, bool is_alias)
{
	static const char *const losses[] = { [CHAIN_NODE] = "would get no answer",
					      [CHAIN_NXDOMAIN] = "would get no answer (NXDOMAIN)",
					      [CHAIN_LOOP] = "would get no answer (SERVFAIL)" };
	const struct rrset_wire *old = address_records(from);
	const struct addr addr = first_address(to, &(struct steered){ 0 });
	const struct span ip = addr_ip(&addr);
	bool moves = is_alias &&
		     !span_eq(span_of(from->name, from->name_len), span_of(to->name, to->name_len));

	if (!addr.len && losses[to->end] && !strchr(subject, '_') &&
	    (moves || to->end == CHAIN_LOOP))
		prediction_refuse(search->prediction, EFFECT_LOSS, subject, losses[to->end]);
	else if (addr.len && !(old && memmem(old->bytes, old->len, ip.at, ip.len)) &&
		 address_test_loses_port(&search->test, &addr, false))
		prediction_add(search->prediction, EFFECT_WARNING, subject, "would go to %s",
			       search->test.failure);
}

/* The same revision may open the port, and clients fall back to 443, so this is only a warning. */
static void check_https_port(struct move_search *search, const struct steered *before,
			     const struct steered *after)
{
	const struct view *view = search->test.view;
	uint16_t port = steer_https_port(after->conf->https);
	bool has_edges = false;

	if (port == steer_https_port(before->row ? before->conf->https : NULL) ||
	    !after->conf->https || after->conf->endpoints)
		return;
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct public_ports *ports = &view->members[i].ports;

		has_edges |= ports->is_published;
		for (size_t k = 0; k < ports->n; k++) {
			if (ports->at[k].port == port)
				return;
		}
	}
	if (has_edges)
		prediction_add(search->prediction, EFFECT_WARNING, search->test.host,
			       "would get an HTTPS record with port %u, which no edge has open now",
			       (unsigned)port);
}

static void check_name_move(struct move_search *search, struct span name,
			    const struct target_chain *to)
{
	const struct zone_set *old_zones = search->before->config->zones;
	char host[4 * ZONE_MAX_NAME], subject[sizeof(host) + 2], text[PREDICTION_TEXT_BYTES] = "";
	bool is_own = span_eq(name, span_of(to->name, to->name_len));
	bool is_nested = is_own && target_set_find(search->after->table->decision->targets, name);
	struct target_chain from;

	target_chain_follow(old_zones, name, &from);
	const struct steered before = steered_at(search->before, &from),
			     after = steered_at(search->after, to);
	host[strlen(zone_name_to_text(name, host, sizeof(host))) - 1] = '\0';
	snprintf(subject, sizeof(subject), "%s A", host);
	search->test.host = host;
	search->test.old = first_address(&from, &before);
	/* Clients that reach a name through another one send the other one as the host. */
	search->test.may_lack_host = is_own && after.row &&
				     (is_nested || search->is_cname_target[to->node->steer]) &&
				     !span_eq(name, zone_name(to->zone));
	if (!after.row && chain_has_address(&from, old_zones, name))
		check_unsteered_name(search, &from, to, subject, !is_own);
	else if (after.row && chain_has_address(&from, old_zones, name))
		judge_move(search, &before, &after, text);
	else if (after.row && is_own && !is_nested)
		prediction_add(search->prediction, EFFECT_CHANGE, subject,
			       "gain an answer from service %s", after.conf->service);
	if (after.row && is_own)
		check_https_port(search, &before, &after);
	search->test.host = NULL;
	if (text[0])
		prediction_refuse(search->prediction, EFFECT_NEEDS_EDGES, subject, text);
}

static void mark_cname_target(struct move_search *search, struct span name,
			      const struct target_chain *to)
{
	if (to->end == CHAIN_STEERED && !span_eq(name, span_of(to->name, to->name_len)))
		search->is_cname_target[to->node->steer] = true;
}

/* Calls fn for the names in `zones`, except those that `skipped` has. */
static void each_zone_owner(struct move_search *search, const struct zone_set *zones,
			    const struct zone_set *skipped,
			    void (*fn)(struct move_search *, struct span,
				       const struct target_chain *))
{
	uint8_t bytes[ZONE_MAX_NAME];
	struct target_chain to;

	for (size_t i = 0; i < zone_set_n_zones(zones); i++) {
		const struct zone *zone = zone_set_at(zones, i);
		const struct zone *other =
			skipped ? zone_set_exact(skipped, zone_name(zone)) : NULL;

		for (const struct zone_node *node = zone_is_absent(zone) ? NULL : zone_first(zone);
		     node; node = zone_next(zone, node)) {
			struct span name = zone_node_name(zone, node, bytes);

			if ((node->flags & (ZONE_OCCLUDED | ZONE_NSEC3_OWNER)) ||
			    (other && !zone_is_absent(other) && zone_exact(other, name)))
				continue;
			target_chain_follow(search->after->config->zones, name, &to);
			if (to.end == CHAIN_STEERED || !search->after->config->probes)
				fn(search, name, &to);
		}
	}
}

bool moved_names_check(const struct steered_side *before, const struct steered_side *after,
		       const struct view *view, struct prediction *prediction)
{
	CLEANUP(free_drop)
	bool *is_cname_target = calloc(after->table->conf->n_names + 1, sizeof(bool));
	struct move_search search = { before,           after,           prediction,
				      { .view = view }, is_cname_target, false };

	search.test.is_stopping = after->config->is_stopping;
	search.test.ends_at = mono_add_ms(mono_read(), after->config->probes ? FINAL_MS : PLAN_MS);
	if (!is_cname_target || address_test_init(&search.test) < 0) {
		prediction->has_failed = true;
	} else {
		each_zone_owner(&search, after->config->zones, NULL, mark_cname_target);
		each_zone_owner(&search, after->config->zones, NULL, check_name_move);
		each_zone_owner(&search, before->config->zones, after->config->zones,
				check_name_move);
	}
	address_test_fini(&search.test);
	return search.has_moves;
}
