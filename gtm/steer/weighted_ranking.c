/* SPDX-License-Identifier: Apache-2.0
 *
 * weighted_ranking: shares client networks among regions for `policy: weighted`. The ranking is
 * computed in advance for each hash bucket of client networks.
 */
#include <math.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "gtm/steer/table_rows.h"

double rendezvous_score(double weight, uint64_t id_hash, unsigned bucket)
{
	uint32_t row = bucket;
	uint64_t hash = hash_fixed(span_of(&row, sizeof(row)), id_hash);
	double unit = ((double)(hash >> 11) + 0.5) / 9007199254740992.0; /* 2^53 */

	return -weight / log(unit);
}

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
