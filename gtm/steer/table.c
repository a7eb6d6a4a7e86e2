/* SPDX-License-Identifier: Apache-2.0
 *
 * table: builds a steer table from a decision: one row for each steered name, with its TTL and its
 * `fallback` addresses. edge_select.c lists the addresses of each region.
 */
#include "gtm/steer/table.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/policy/planner.h"

static int make_fallback(struct steer_row *row, const struct steer_name_conf *name)
{
	for (size_t i = 0; i < name->n_fallback; i++) {
		bool v4 = addr_ip(&name->fallback[i]).len == 4;
		enum steer_family family = v4 ? STEER_A : STEER_AAAA;
		if (row->n_fallback[family] == STEER_MAX_ANSWERS)
			continue;
		struct rrset_wire *wire = rrset_address(&name->fallback[i], name->ttl_s);
		if (!wire)
			return err_new(-ENOMEM);
		row->fallback[family][row->n_fallback[family]++] = wire;
	}
	return 0;
}

static void summarize_row(const struct steer_table *table, struct steer_row *row,
			  const struct steer_name_conf *name)
{
	bool any_down = false;

	row->statuses =
		decision_sites(table->decision, steer_conf_service(table->conf, name->service));
	for (size_t i = 0; i < name->n_regions; i++) {
		const struct site_status *status = &row->statuses[name->regions[i]];

		if (status->finding == FINDING_UNKNOWN)
			continue;
		row->known |= region_bit(name->regions[i]);
		row->is_spilled |= status->why_limited != NULL;
		any_down |= !status->is_up;
	}
	row->ttl_s = steer_name_ttl_s(name, any_down || table->decision->is_cut_off);
}

static void mark_families(const struct steer_conf *conf, const struct steer_name_conf *name,
			  struct steer_row *row)
{
	for (enum steer_family family = STEER_A; family <= STEER_AAAA; family++) {
		bool has = row->n_fallback[family] > 0;

		for (size_t i = 0; !has && i < name->n_regions; i++)
			has = steer_site_may_have(conf, name, name->regions[i], family);
		row->may_have[family] = has;
	}
}

static int make_row(struct steer_table *table, size_t index, const struct steer_row *before)
{
	const struct steer_name_conf *name = &table->conf->names[index];
	struct steer_row *row = &table->rows[index];

	row->sites = calloc(table->conf->n_regions + 1, sizeof(*row->sites));
	if (!row->sites)
		return err_new(-ENOMEM);
	summarize_row(table, row, name);
	int r = make_fallback(row, name);
	mark_families(table->conf, name, row);
	if (r == 0)
		r = steer_weigh_regions(table->conf, name, row);
	if (r == 0)
		r = fill_sites(table, index, before);
	if (r == 0)
		r = steer_hints_make(table, index);
	return err_pass(r);
}

static void free_row(struct steer_row *row, size_t n_regions)
{
	for (size_t i = 0; row->sites && i < (n_regions + 1) * STEER_N_FAMILIES; i++) {
		struct steer_site_family *family =
			&row->sites[i / STEER_N_FAMILIES].families[i % STEER_N_FAMILIES];
		for (size_t e = 0; e < family->n_edges; e++)
			free(family->edges[e].wire);
		free(family->edges);
		free(family->buckets);
		free(family->signatures);
	}
	for (size_t i = 0; row->sites && i <= n_regions; i++) {
		steer_hints_free(&row->sites[i].hints);
		steer_hints_free(&row->sites[i].tcp_hints);
	}
	free(row->fallback_hints.wire);
	free(row->sites);
	free(row->rankings);
	for (size_t f = 0; f < STEER_N_FAMILIES; f++) {
		for (size_t i = 0; i < row->n_fallback[f]; i++)
			free(row->fallback[f][i]);
	}
}

static void free_table(struct snapshot *snapshot)
{
	struct steer_table *table = CONTAINER_OF(snapshot, struct steer_table, snapshot);

	for (size_t i = 0; table->rows && i < table->conf->n_names; i++)
		free_row(&table->rows[i], table->conf->n_regions);
	free(table->rows);
	snapshot_unref(&table->decision->snapshot);
	snapshot_unref(table->owner);
	OBJ_FREE(table);
}

int steer_table_for_zones(struct decision *decision, const struct zone_set *zones,
			  const struct steer_table *before, struct steer_table **ret_table)
{
	const struct steer_conf *conf = decision->conf;
	const struct steer_row *like = before && before->conf == conf ? before->rows : NULL;
	struct steer_table *table = OBJ_NEW(struct steer_table, STEER_TABLE_KIND);
	if (!table)
		return err_new(-ENOMEM);

	snapshot_init(&table->snapshot, free_table);
	table->conf = conf;
	table->decision = decision;
	snapshot_ref(&decision->snapshot);
	table->everywhere = (uint8_t)conf->n_regions;

	int r = 0;
	table->rows = calloc(conf->n_names ? conf->n_names : 1, sizeof(*table->rows));
	if (!table->rows)
		r = err_new(-ENOMEM);
	for (size_t i = 0; table->rows && r == 0 && i < conf->n_names; i++) {
		const struct steer_name_conf *name = &conf->names[i];
		bool is_like_previous = i > 0 && !(like && (name->endpoints || name[-1].endpoints));

		table->rows[i].has_cname =
			name->allows_cname && !steer_name_has_records(zones, name->name);
		r = make_row(table, i,
			     is_like_previous ? &table->rows[i - 1]
			     : like           ? &like[i]
					      : NULL);
	}
	if (r < 0) {
		snapshot_unref(&table->snapshot);
		return err_pass(r);
	}
	*ret_table = table;
	return 0;
}

int steer_table_new(struct decision *decision, const struct steer_table *before,
		    struct steer_table **ret_table)
{
	return err_pass(steer_table_for_zones(decision, NULL, before, ret_table));
}

int steer_table_first(const struct steer_conf *conf, struct view *view,
		      struct steer_table **ret_table)
{
	const struct steer_time any = { MONO_ZERO, 0 };
	struct planner *planner = NULL;
	int r = planner_new(conf, NULL, any, &planner);

	if (r == 0)
		r = planner_step(planner, view, any);
	if (r >= 0)
		r = steer_table_new(planner_decision(planner), NULL, ret_table);
	planner_free(planner);
	return err_pass(r);
}

struct snapshot *steer_table_snapshot(struct steer_table *table)
{
	return &table->snapshot;
}
