/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_rescue: selects each region's rescue targets: the regions that most of its clients rank
 * next. Regions in need share a target's spare capacity in proportion to their loads. The others
 * are sent the share that they would get, because they cannot wait for the GTM when they fail.
 */
#include "gtm/policy/planner_priv.h"

#include <math.h>

enum { FULL_ROW_BYTES = 4 + 3 * RESCUE_MAX_TARGETS };

struct asker {
	const struct rescue_row *row;
	const struct pilot_service *service;
	uint8_t targets[RESCUE_MAX_TARGETS];
	double weight;
	bool is_in_need;
};

/* Uses the measured load: the traffic still moving to the target is what it would be rescuing. */
static double free_rps(const struct pilot *pilot, const struct pilot_service *service,
		       size_t region)
{
	const struct usage *its = &service->room.sites[region].usage,
			   *whole = &pilot->usages[region];

	return fmin(its->capacity_rps - its->load_rps, whole->capacity_rps - whole->load_rps);
}

static bool can_help(const struct pilot *pilot, const struct pilot_service *service, size_t region)
{
	return service->sites[region].finding == FINDING_WORKS &&
	       service->room.sites[region].ceiling_permille &&
	       !service->sites[region].error_status.shed_permille &&
	       free_rps(pilot, service, region) >= 1;
}

/* `order` is the ranking of the region's clients, which starts with the region itself. */
static void choose(const struct pilot *pilot, struct span order, struct asker *asker,
		   struct rescue_row *row)
{
	const struct pilot_service *service = asker->service;
	const struct room_site *site = &service->room.sites[order.at[0]];

	asker->row = row;
	asker->weight = site->usage.load_rps + 1;
	row->forward = service->sites[order.at[0]].forward;
	asker->is_in_need = site->is_measured && (!site->ceiling_permille || row->forward ||
						  free_rps(pilot, service, order.at[0]) < 0);
	row->service = service->conf->name;
	row->region = pilot->conf->regions[order.at[0]].name;
	row->is_drained = !service->sites[order.at[0]].ordered.permille;
	for (size_t i = 1; i < order.len && row->n_targets < RESCUE_MAX_TARGETS; i++) {
		if (can_help(pilot, service, order.at[i]))
			asker->targets[row->n_targets++] = order.at[i];
	}
}

/* Rounds down to a power of 2^(1/4), so that the record does not change with every step. */
static uint32_t coarse(double rps)
{
	return rps >= INT32_MAX ? RESCUE_ANY_RPS
				: (uint32_t)exp2(floor(4 * log2(fmax(1, rps))) / 4);
}

static void share_out(const struct pilot *pilot, const struct asker *askers,
		      struct rescue_row *rows, size_t n)
{
	double needed[STEER_MAX_REGIONS] = { 0 };

	for (size_t i = 0; i < n; i++) {
		for (size_t k = 0; askers[i].is_in_need && k < rows[i].n_targets; k++)
			needed[askers[i].targets[k]] += askers[i].weight;
	}
	for (size_t i = 0; i < n; i++) {
		const struct asker *asker = &askers[i];

		for (size_t k = 0; k < rows[i].n_targets; k++) {
			uint8_t target = asker->targets[k];
			double share = asker->weight /
				       (needed[target] + (asker->is_in_need ? 0 : asker->weight));

			share *= asker->service->room.sites[target].ceiling_permille /
				 (double)ALL_PERMILLE;
			rows[i].targets[k].region = pilot->conf->regions[target].name;
			rows[i].targets[k].room_rps =
				coarse(share * free_rps(pilot, asker->service, target));
		}
	}
}

/* Rows that tie keep their order. */
static int by_urgency(const void *left, const void *right)
{
	const struct asker *a = left, *b = right;

	if (a->is_in_need != b->is_in_need)
		return a->is_in_need ? -1 : 1;
	if (ilogb(a->weight) != ilogb(b->weight))
		return ilogb(b->weight) - ilogb(a->weight);
	return (a->row > b->row) - (a->row < b->row);
}

/* Packs as many rows as fit in a record: those in need first, then the busiest. */
static int pack_urgent(struct asker *askers, size_t n, struct buf *out, size_t *ret_n_unserved)
{
	CLEANUP(free_drop) struct rescue_row *rows = calloc(n, sizeof(*rows));
	int r;

	if (!rows)
		return err_new(-ENOMEM);
	qsort(askers, n, sizeof(*askers), by_urgency);
	for (size_t i = 0; i < n; i++)
		rows[i] = *askers[i].row;
	size_t n_all = n;
	n = MIN(n, (size_t)NOTE_MAX_BYTES / FULL_ROW_BYTES);
	while ((r = rescue_pack(rows, n, out)) == -EMSGSIZE)
		n -= 1 + n / 8;
	for (size_t i = n; i < n_all; i++)
		*ret_n_unserved += askers[i].is_in_need;
	return err_pass(r);
}

int pilot_pack_rescue(struct pilot *pilot, struct buf *out)
{
	size_t most = pilot->conf->n_services * pilot->conf->n_regions + 1, n = 0;
	CLEANUP(free_drop) struct rescue_row *rows = calloc(most, sizeof(*rows));
	CLEANUP(free_drop) struct asker *askers = calloc(most, sizeof(*askers));

	if (!rows || !askers)
		return err_new(-ENOMEM);
	EACH_SERVICE (pilot, service) {
		size_t n_regions = pilot_model(pilot, service) ? pilot->conf->n_regions : 0;

		for (size_t i = 0; i < n_regions; i++) {
			struct span order = flow_order_of(&pilot->flow, (uint8_t)i);

			if (!order.len || !(service->sites[i].signs.inside.known ||
					    service->sites[i].signs.inside.any_starts))
				continue;
			askers[n].service = service;
			choose(pilot, order, &askers[n], &rows[n]);
			n++;
		}
	}
	share_out(pilot, askers, rows, n);
	int r = n ? rescue_pack(rows, n, out) : 0;
	size_t n_unserved = 0;
	if (r == -EMSGSIZE)
		r = pack_urgent(askers, n, out, &n_unserved);
	pilot_note_rows(pilot, NOTE_RESCUE, n_unserved,
			"too many services need rescue at once; the least busy ones get no rescue "
			"targets, and their requests fail until DNS has moved their clients");
	return err_pass(r);
}
