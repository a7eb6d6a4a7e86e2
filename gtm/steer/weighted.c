/* SPDX-License-Identifier: Apache-2.0
 *
 * weighted: shares client networks among a region's edges by capacity, and among
 * regions for `policy: weighted`. The choice is computed in advance for each hash bucket of client
 * networks.
 */
#include <math.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "gtm/steer/table.h"

/* ---- the edges of each bucket ---- */

/* Weighted rendezvous (highest random weight): -w / ln(u), where u hashes the ID and bucket. */
static double rendezvous_score(uint32_t weight, uint64_t id_hash, unsigned bucket)
{
	uint32_t row = bucket;
	uint64_t hash = hash_fixed(span_of(&row, sizeof(row)), id_hash);
	double unit = ((double)(hash >> 11) + 0.5) / 9007199254740992.0; /* 2^53 */

	return -(double)weight / log(unit);
}

static void fill_bucket(struct steer_site_family *family, unsigned bucket)
{
	double best[STEER_MAX_ANSWERS];
	uint16_t *picks = family->buckets + bucket * family->n_picks;
	size_t n = 0;

	for (size_t i = 0; i < family->n_edges; i++) {
		double value =
			rendezvous_score(family->edges[i].weight, family->edges[i].id_hash, bucket);
		size_t at = n;
		while (at > 0 && best[at - 1] < value)
			at--;
		if (at == family->n_picks)
			continue;
		n = MIN(n + 1, family->n_picks);
		memmove(best + at + 1, best + at, (n - at - 1) * sizeof(*best));
		memmove(picks + at + 1, picks + at, (n - at - 1) * sizeof(*picks));
		best[at] = value;
		picks[at] = (uint16_t)i;
	}
}

static bool has_same_buckets(const struct steer_site_family *a, const struct steer_site_family *b)
{
	bool alike = a->n_edges == b->n_edges && a->n_picks == b->n_picks;

	for (size_t i = 0; alike && i < a->n_edges; i++)
		alike = a->edges[i].id_hash == b->edges[i].id_hash &&
			a->edges[i].weight == b->edges[i].weight;
	return alike;
}

int steer_weigh_edges(struct steer_site_family *family, unsigned n_answers,
		      const struct steer_site_family *before)
{
	if (family->n_edges == 0)
		return 0;
	family->n_picks = MIN(MIN(n_answers, (unsigned)STEER_MAX_ANSWERS), family->n_edges);
	family->buckets = calloc(STEER_BUCKETS * family->n_picks, sizeof(*family->buckets));
	if (!family->buckets)
		return err_new(-ENOMEM);
	if (before && has_same_buckets(family, before)) {
		memcpy(family->buckets, before->buckets,
		       STEER_BUCKETS * family->n_picks * sizeof(*family->buckets));
		return 0;
	}
	for (unsigned i = 0; family->n_edges > 1 && i < STEER_BUCKETS; i++)
		fill_bucket(family, i);
	return 0;
}

/* ---- the regions of each bucket ---- */

/* The share of a region that is down goes to the others in proportion to their weights. Regions of
 * weight 0 get negative scores: they come last, and share their clients equally. */
static void fill_weighted_ranking(const struct steer_conf *conf, const struct steer_name_conf *name,
				  unsigned bucket, uint8_t *order)
{
	double scores[STEER_MAX_REGIONS];

	for (size_t i = 0; i < name->n_regions; i++) {
		uint64_t hash = conf->regions[name->regions[i]].name_hash;
		double value = name->weights[i] ? rendezvous_score(name->weights[i], hash, bucket)
						: -rendezvous_score(1, hash, bucket);
		size_t at = i;
		for (; at > 0 && scores[at - 1] < value; at--) {
			scores[at] = scores[at - 1];
			order[at] = order[at - 1];
		}
		scores[at] = value;
		order[at] = name->regions[i];
	}
}

bool steer_weight_has_clients(const struct steer_conf *conf, const struct steer_name_conf *name,
			      size_t i)
{
	uint8_t order[STEER_MAX_REGIONS] = { 0 };

	for (unsigned bucket = 0; bucket < STEER_BUCKETS; bucket++) {
		fill_weighted_ranking(conf, name, bucket, order);
		if (order[0] == name->regions[i])
			return true;
	}
	return false;
}

int steer_weigh_regions(const struct steer_conf *conf, const struct steer_name_conf *name,
			struct steer_row *row)
{
	if (name->policy != STEER_WEIGHTED)
		return 0;
	row->rankings = malloc(STEER_BUCKETS * name->n_regions + 1);
	if (!row->rankings)
		return err_new(-ENOMEM);
	for (unsigned i = 0; i < STEER_BUCKETS; i++)
		fill_weighted_ranking(conf, name, i, row->rankings + i * name->n_regions);
	return 0;
}
