/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_answers: a name gets the addresses of its best regions that have any, within all its
 * geofences. Nested names and host names are flattened.
 */
#include "gtm/xfr/secondary_answers.h"

#include "core/base/error.h"
#include "gtm/conf/transfers_conf.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/steer/table_rows.h"

struct answer_walk {
	struct secondary_source *source;
	enum target_family family;
	unsigned depth;
	int r;
};

/* A full answer keeps the lowest hashes, so that all GTMs choose alike, and from all regions. */
static void add_secondary_ip(struct secondary_answer *answer, struct span ip)
{
	size_t worst = 0;

	for (size_t i = 0; i < answer->n; i++) {
		if (span_eq(answer->ips[i], ip))
			return;
		if (hash_fixed(answer->ips[i], 0) > hash_fixed(answer->ips[worst], 0))
			worst = i;
	}
	if (answer->n < SECONDARY_MAX_ADDRS)
		answer->ips[answer->n++] = ip;
	else if (hash_fixed(ip, 0) < hash_fixed(answer->ips[worst], 0))
		answer->ips[worst] = ip;
}

static void add_secondary_addrs(const struct answer_walk *walk, const struct addr *addrs, size_t n,
				struct secondary_answer *answer)
{
	for (size_t i = 0; i < n; i++) {
		if ((addr_ip(&addrs[i]).len == 4) == (walk->family == TARGET_IPV4))
			add_secondary_ip(answer, addr_ip(&addrs[i]));
	}
}

static void note_lack(struct secondary_answer *answer, enum secondary_lack lack)
{
	answer->lack = MAX(answer->lack, lack);
}

static void add_secondary_name(struct answer_walk *walk, size_t name,
			       struct secondary_answer *answer);

static void add_secondary_host(struct answer_walk *walk, struct span host,
			       struct secondary_answer *answer)
{
	const struct target *target = target_set_find(walk->source->targets, host);
	const struct target_rrset *rrset = target ? &target->families[walk->family] : NULL;

	if (!rrset || rrset->state == TARGET_PENDING)
		note_lack(answer, SECONDARY_PENDING);
	else if (rrset->state == TARGET_FAILED)
		note_lack(answer, SECONDARY_UNKNOWN);
	else if (rrset->state == TARGET_STEERED)
		add_secondary_name(walk, (size_t)target->steer, answer);
	else
		add_secondary_addrs(walk, rrset->addrs, rrset->n_addrs, answer);
}

/* A site that answers with CNAME records has them only in its IPv4 family. */
static void add_secondary_site(struct answer_walk *walk, const struct steer_site *site,
			       struct secondary_answer *answer)
{
	const struct steer_site_family *family =
		&site->families[site->is_cname || walk->family == TARGET_IPV4 ? STEER_A
									      : STEER_AAAA];

	for (size_t i = 0; i < family->n_edges; i++) {
		const struct steer_edge *edge = &family->edges[i];

		if (steer_edge_is_name(edge))
			add_secondary_host(walk, rrset_record_data(edge->wire->bytes), answer);
		else
			add_secondary_addrs(walk, &edge->addr, 1, answer);
	}
}

static uint32_t default_rule_rank(const struct steer_name_conf *name, uint8_t region)
{
	for (size_t i = 0; name->overrides && i < geo_rules_count(name->overrides); i++) {
		const struct geo_rule *rule = &geo_rules_list(name->overrides)[i];

		if (rule->is_default)
			return (uint32_t)span_find(span_of(rule->regions, rule->n_regions), region);
	}
	return 0;
}

/* Of the name's i-th region; the lowest wins. Health comes before the policy. */
static uint64_t secondary_rank(const struct steer_name_conf *name, const struct steer_row *row,
			       size_t i)
{
	uint8_t region = name->regions[i];
	const struct steer_site *site = &row->sites[region];
	uint64_t ignored =
		site->families[STEER_A].fail_open_step + !!(row->fence_only & region_bit(region));
	uint32_t place = name->policy == STEER_FAILOVER   ? (uint32_t)i
			 : name->policy == STEER_WEIGHTED ? UINT32_MAX - name->weights[i]
							  : default_rule_rank(name, region);

	if (!steer_site_n_edges(site) || !(gtm_transfers_regions(name) & region_bit(region)))
		return UINT64_MAX;
	return ignored << 32 | place;
}

/* Explains why none of the name's regions has an address. */
static void note_empty_regions(struct answer_walk *walk, const struct steer_name_conf *name,
			       struct secondary_answer *answer)
{
	const struct secondary_source *source = walk->source;

	EACH_REGION (region, gtm_transfers_regions(name)) {
		const struct endpoints *endpoints = steer_name_endpoints(name, region);
		struct secondary_answer hosts = { .n = 0 };

		for (size_t i = 0; endpoints && i < endpoints->n_hosts; i++)
			add_secondary_host(walk, endpoints->hosts[i].name, &hosts);
		if (!endpoints)
			hosts.lack = source->awaits_edges ? SECONDARY_PENDING : SECONDARY_UNKNOWN;
		else if (hosts.n && source->table->decision->targets != source->targets)
			hosts.lack = SECONDARY_PENDING; /* the next table has them */
		note_lack(answer, hosts.lack);
	}
}

static void find_name_answer(struct answer_walk *walk, size_t index,
			     struct secondary_answer *answer)
{
	const struct steer_table *table = walk->source->table;
	const struct steer_name_conf *name = &table->conf->names[index];
	const struct steer_row *row = &table->rows[index];
	uint64_t best = UINT64_MAX;

	if (gtm_transfers_use_fallback(name)) {
		add_secondary_addrs(walk, name->fallback, name->n_fallback, answer);
		return;
	}
	if (name->policy == STEER_ALL && !name->n_fences &&
	    steer_site_n_edges(&row->sites[table->everywhere])) {
		add_secondary_site(walk, &row->sites[table->everywhere], answer);
		return;
	}
	for (size_t i = 0; i < name->n_regions; i++)
		best = MIN(best, secondary_rank(name, row, i));
	for (size_t i = 0; best != UINT64_MAX && i < name->n_regions; i++) {
		if (secondary_rank(name, row, i) == best)
			add_secondary_site(walk, &row->sites[name->regions[i]], answer);
	}
	if (best != UINT64_MAX)
		return;
	note_empty_regions(walk, name, answer);
	if (!name->n_fences)
		add_secondary_addrs(walk, name->fallback, name->n_fallback, answer);
}

static void *take_zeroed(struct arena *arena, size_t len)
{
	void *at = arena_take(arena, len);

	return at ? memset(at, 0, len) : NULL;
}

/* A name that many paths reach is evaluated once. */
static void add_secondary_name(struct answer_walk *walk, size_t name,
			       struct secondary_answer *answer)
{
	struct secondary_source *source = walk->source;
	size_t n_slots = source->table->conf->n_names * TARGET_N_FAMILIES;

	if (!source->memo)
		source->memo =
			take_zeroed(source->arena, n_slots * sizeof(struct secondary_answer *));
	struct secondary_answer **known =
		source->memo ? &source->memo[name * TARGET_N_FAMILIES + walk->family] : NULL;
	if (known && !*known) {
		*known = take_zeroed(source->arena, sizeof(**known));
		walk->depth++;
		if (*known && walk->depth <= TARGET_MAX_CHAIN + 1)
			find_name_answer(walk, name, *known);
		walk->depth--;
	}
	if (!known || !*known) {
		walk->r = err_new(-ENOMEM);
		return;
	}
	for (size_t i = 0; i < (*known)->n; i++)
		add_secondary_ip(answer, (*known)->ips[i]);
	note_lack(answer, (*known)->lack);
}

int secondary_answer_of_name(struct secondary_source *source, size_t name,
			     enum target_family family, struct secondary_answer *ret_answer)
{
	struct answer_walk walk = { .source = source, .family = family };

	*ret_answer = (struct secondary_answer){ .n = 0 };
	add_secondary_name(&walk, name, ret_answer);
	return err_pass(walk.r);
}

int secondary_answer_of_host(struct secondary_source *source, struct span host,
			     enum target_family family, struct secondary_answer *ret_answer)
{
	struct answer_walk walk = { .source = source, .family = family };

	*ret_answer = (struct secondary_answer){ .n = 0 };
	add_secondary_host(&walk, host, ret_answer);
	return err_pass(walk.r);
}
