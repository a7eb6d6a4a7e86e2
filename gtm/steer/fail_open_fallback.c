/* SPDX-License-Identifier: Apache-2.0
 *
 * fail_open_fallback: fills a name's sites from the regions that are up. If that yields no address,
 * it ignores first the probes and then the regions' health, because an answer that may fail is
 * better than none. While no region has an address at all, the name's `fallback` addresses are
 * answered.
 *
 * A geofence, and each rule of `policy: geolocation`, fails open on its own. Each of its regions is
 * therefore filled as if it were the only one, and a query prefers the region for which the least
 * was ignored.
 */
#include "core/base/error.h"
#include "gtm/steer/eligible_addresses.h"

static struct fill_options tier_options(const struct steer_table *table, size_t name,
					enum answer_tier tier)
{
	const struct steer_name_conf *conf = &table->conf->names[name];
	/* NULL would ignore the health of nested names too, and end fill_tier() after one pass. */
	static const struct unreachable none;
	const struct unreachable *failed = table->decision->unreachable;
	bool needs_set = table->rows[name].level || table->decision->drains.n;

	return (struct fill_options){ .tier = tier,
				      .unreachable = !failed && needs_set ? &none : failed,
				      .service = conf->service,
				      .ttl_s = table->rows[name].ttl_s,
				      .https_port = steer_https_port(conf->https) };
}

/* Probes never leave a name without an address, nor without an IPv4 address if it has one. They may
 * leave it without IPv6: clients then use IPv4. */
static int fill_tier(struct steer_table *table, size_t name, enum answer_tier tier)
{
	struct steer_row *row = &table->rows[name];
	struct fill_options opts = tier_options(table, name, tier);
	int r = fill_regions(table, name, &opts);
	bool is_done = !opts.unreachable || steer_has_family(table, row, STEER_A);

	row->is_separable =
		is_done && tier == TIER_UP && table->conf->names[name].policy != STEER_ALL;
	if (r < 0 || is_done)
		return err_pass(r);
	opts.unreachable = NULL;
	opts.is_ipv4_only = steer_has_family(table, row, STEER_AAAA);
	return err_pass(fill_regions(table, name, &opts));
}

static bool row_is_empty(const struct steer_table *table, const struct steer_row *row)
{
	return !steer_has_family(table, row, STEER_A) && !steer_has_family(table, row, STEER_AAAA);
}

/* Without any address or fallback, a CNAME is better than SERVFAIL: the client's resolver may
 * succeed where this GTM's has not. */
static int fill_unresolved(struct steer_table *table, size_t name)
{
	struct steer_row *row = &table->rows[name];
	struct fill_options opts = { .has_unresolved = true,
				     .service = table->conf->names[name].service,
				     .ttl_s = row->ttl_s };
	int r = 0;

	row->fail_open = false; /* this is also the state before the first lookups finish */
	for (; r == 0 && opts.tier <= TIER_ALL && row_is_empty(table, row); opts.tier++)
		r = fill_regions(table, name, &opts);
	return err_pass(r);
}

static int fill_together(struct steer_table *table, size_t name)
{
	struct steer_row *row = &table->rows[name];
	int r = 0;

	for (enum answer_tier tier = 0; r == 0 && row->known && tier <= TIER_ALL; tier++) {
		row->fail_open = tier > TIER_UP;
		r = fill_tier(table, name, tier);
		if (!row_is_empty(table, row))
			break;
	}
	if (r == 0 && row->has_cname && !table->conf->names[name].n_fallback &&
	    row_is_empty(table, row))
		r = fill_unresolved(table, name);
	return err_pass(r);
}

/* ---- rules that fail open on their own ---- */

static int fill_step(struct steer_table *table, size_t name, uint8_t region,
		     struct fill_options opts, unsigned step)
{
	struct steer_site *site = &table->rows[name].sites[region];

	opts.skipped = ~region_bit(region);
	opts.is_ipv4_only = site->families[STEER_AAAA].n_edges > 0;
	site->families[STEER_A].fail_open_step = (uint8_t)step;
	if (!opts.is_ipv4_only)
		site->families[STEER_AAAA].fail_open_step = (uint8_t)step;
	return err_pass(fill_regions(table, name, &opts));
}

/* The steps of fill_together(). Step 1 ignores the probes of a region that is up; each further
 * tier is a step, and the last admits unresolved host names. */
static int fill_alone(struct steer_table *table, size_t name, uint8_t region)
{
	const struct steer_row *row = &table->rows[name];
	const struct steer_site *site = &row->sites[region];
	struct fill_options opts = tier_options(table, name, TIER_UP);
	int r = 0;

	for (enum answer_tier tier = 0; r == 0 && tier <= TIER_ALL && !steer_site_n_edges(site);
	     tier++) {
		opts = tier_options(table, name, tier);
		r = fill_step(table, name, region, opts, tier == TIER_UP ? 0 : tier + 1);
		opts.unreachable = NULL;
		if (r == 0 && !site->families[STEER_A].n_edges)
			r = fill_step(table, name, region, opts, tier + 1);
	}
	opts.has_unresolved = true;
	if (r == 0 && row->has_cname && !table->conf->names[name].n_fallback &&
	    !steer_site_n_edges(site))
		r = fill_step(table, name, region, opts, STEP_UNRESOLVED);
	return err_pass(r);
}

static int fill_each_alone(struct steer_table *table, size_t name)
{
	struct steer_row *row = &table->rows[name];
	bool any_is_up = false, any_is_resolved = false;
	int r = 0;

	row->is_separable = true;
	for (region_set left = row->known; r == 0 && left; left &= left - 1) {
		uint8_t region = (uint8_t)__builtin_ctzll(left);
		const struct steer_site *site = &row->sites[region];

		if (!steer_site_is_shared(row, region))
			r = fill_alone(table, name, region);
		row->is_separable &=
			row->statuses[region].is_up && site->families[STEER_A].fail_open_step == 0;
		any_is_up |= row->statuses[region].is_up && steer_site_n_edges(site);
		any_is_resolved |= row->statuses[region].finding != FINDING_UNRESOLVED;
	}
	row->fail_open = !any_is_up && any_is_resolved;
	return err_pass(r);
}

/* Fills the regions of geofences that fill_together() has left empty, or without IPv4. */
static int fill_fences(struct steer_table *table, size_t name)
{
	struct steer_row *row = &table->rows[name];
	region_set left = row->known & steer_name_fences_down(&table->conf->names[name], 0);
	int r = 0;

	for (; r == 0 && left; left &= left - 1) {
		uint8_t region = (uint8_t)__builtin_ctzll(left);

		mark_lost_ipv4(table, name, region);
		if (row->sites[region].has_lost_ipv4) {
			struct fill_options opts = tier_options(table, name, TIER_UP);

			opts.unreachable = NULL;
			row->is_separable = false;
			r = fill_step(table, name, region, opts, 1);
		} else if (!steer_site_n_edges(&row->sites[region])) {
			row->is_separable = false;
			row->fence_only |= region_bit(region);
			r = fill_alone(table, name, region);
		}
	}
	return err_pass(r);
}

/* ---- all policies ---- */

int fill_sites(struct steer_table *table, size_t name)
{
	const struct steer_name_conf *conf = &table->conf->names[name];
	struct steer_row *row = &table->rows[name];
	int r = conf->policy == STEER_GEOLOCATION ? fill_each_alone(table, name)
						  : fill_together(table, name);

	if (r == 0 && conf->policy != STEER_GEOLOCATION && !row_is_empty(table, row))
		r = fill_fences(table, name);
	for (size_t i = 0; i < conf->n_regions; i++) {
		if (steer_site_is_shared(row, conf->regions[i]))
			continue;
		if (!steer_name_endpoints(conf, conf->regions[i]))
			count_excluded(&row->sites[conf->regions[i]],
				       table->decision->edge_sets[conf->regions[i]].now,
				       conf->service);
		mark_lost_ipv4(table, name, conf->regions[i]);
	}
	if (row_is_empty(table, row)) { /* resolvers would cache NODATA for too long */
		row->known = 0;
		row->fail_open = false;
	}
	row->is_spilled &= !row->fail_open;
	return err_pass(r);
}

/* ---- fallback addresses ---- */

int make_fallback(struct steer_row *row, const struct steer_name_conf *name)
{
	bool has_rules = name->policy == STEER_GEOLOCATION || name->n_fences || row->is_fenced_tree;

	for (size_t f = 0; has_rules && f < STEER_N_FAMILIES; f++) {
		struct addr null;
		bool is_valid = addr_parse_ip(
			span_str(f == STEER_A ? STEER_NULL_IPV4 : STEER_NULL_IPV6), &null);

		MUST(is_valid);
		row->null_addresses[f].wire = rrset_address(&null, STEER_NULL_TTL_S);
		if (!row->null_addresses[f].wire)
			return err_new(-ENOMEM);
	}
	for (size_t i = 0; i < name->n_fallback; i++) {
		bool v4 = addr_ip(&name->fallback[i]).len == 4;
		enum steer_family family = v4 ? STEER_A : STEER_AAAA;
		if (row->n_fallback[family] == STEER_MAX_ANSWERS ||
		    addrs_have_ip(name->fallback, i, &name->fallback[i]))
			continue;
		struct rrset_wire *wire = rrset_address(&name->fallback[i], name->ttl_s);
		if (!wire)
			return err_new(-ENOMEM);
		row->fallback[family][row->n_fallback[family]++] = wire;
	}
	return 0;
}

int choose_fallback(const struct steer_row *row, enum steer_family family,
		    struct steer_answer *answer)
{
	if (row->n_fallback[STEER_A] + row->n_fallback[STEER_AAAA] == 0)
		return STEER_NOTHING;
	for (size_t i = 0; i < row->n_fallback[family]; i++)
		answer->records[answer->n_records++] = row->fallback[family][i];
	answer->signatures = row->fallback_signatures[family];
	return STEER_CHOSEN;
}
