/* SPDX-License-Identifier: Apache-2.0
 *
 * query_stats: each zone, type and region has its own metric block, labelled with its name.
 */
#include "gtm/answer/query_stats.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/answer/query.h"

enum { ZONE_QUERIES, ZONE_NO_NAME, ZONE_FAILED, ZONE_N };
/* clang-format off */
static const struct metric_def zone_defs[ZONE_N] = {
	[ZONE_QUERIES]  = { "meridian_gtm_zone_queries_total",  METRIC_COUNTER, "Counts answered DNS queries for names in the zone." },
	[ZONE_NO_NAME]  = { "meridian_gtm_zone_nxdomain_total", METRIC_COUNTER, "Counts queries for names in the zone that were answered with NXDOMAIN." },
	[ZONE_FAILED]   = { "meridian_gtm_zone_servfail_total", METRIC_COUNTER, "Counts queries for names in the zone that were answered with SERVFAIL." },
};
static const struct metric_def type_def = { "meridian_gtm_type_queries_total", METRIC_COUNTER, "Counts answered DNS queries, by query type." };
static const struct metric_def region_def = { "meridian_gtm_region_chosen_total", METRIC_COUNTER, "Counts answers for steered names, by the region that steering chose." };

static const struct {
	const char *word;
	uint16_t type;
} types[] = {
	{ "A", 1 }, { "NS", 2 }, { "CNAME", 5 }, { "SOA", 6 }, { "PTR", 12 }, { "MX", 15 }, { "TXT", 16 }, { "AAAA", 28 },
	{ "SRV", 33 }, { "DS", 43 }, { "DNSKEY", 48 }, { "HTTPS", 65 }, { "ANY", 255 }, { "CAA", 257 },
};
/* clang-format on */
enum { N_TYPES = ARRAY_LEN(types) + 1, OTHER_TYPES = ARRAY_LEN(types), MAX_TYPE = 257 };

struct tally {
	uint8_t type_index[MAX_TYPE + 1]; /* into `types`, or OTHER_TYPES */
	struct metric_block *types[N_TYPES];
	struct metric_block **zones, **regions; /* owned; the last region is "all" */
	size_t n_zones, n_regions;
};

static int make_types(struct tally *tally)
{
	int r = metric_block_new_for(&type_def, 1, "type", "other", &tally->types[OTHER_TYPES]);

	memset(tally->type_index, OTHER_TYPES, sizeof(tally->type_index));
	for (uint8_t i = 0; r == 0 && i < OTHER_TYPES; i++) {
		tally->type_index[types[i].type] = i;
		r = metric_block_new_for(&type_def, 1, "type", types[i].word, &tally->types[i]);
	}
	return err_pass(r);
}

static int make_zones(struct tally *tally, const struct zone_set *zones)
{
	char name[ZONE_MAX_NAME * 4];
	int r = 0;

	tally->n_zones = zone_set_n_zones(zones);
	tally->zones = calloc(tally->n_zones + 1, sizeof(struct metric_block *));
	if (!tally->zones)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < tally->n_zones; i++) {
		zone_name_to_text(zone_name(zone_set_at(zones, i)), name, sizeof(name));
		r = metric_block_new_for(zone_defs, ZONE_N, "zone", name, &tally->zones[i]);
	}
	return err_pass(r);
}

static int make_regions(struct tally *tally, const struct steer_conf *steer)
{
	int r = 0;

	tally->n_regions = steer->n_regions + 1;
	tally->regions = calloc(tally->n_regions, sizeof(struct metric_block *));
	if (!tally->regions)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < tally->n_regions; i++)
		r = metric_block_new_for(&region_def, 1, "region",
					 i < steer->n_regions ? steer->regions[i].name : "all",
					 &tally->regions[i]);
	return err_pass(r);
}

int tally_new(const struct zone_set *zones, const struct steer_conf *steer,
	      struct tally **ret_tally)
{
	struct tally *tally = calloc(1, sizeof(*tally));
	int r = tally ? make_types(tally) : err_new(-ENOMEM);

	if (r == 0)
		r = make_zones(tally, zones);
	if (r == 0)
		r = make_regions(tally, steer);
	if (r < 0) {
		tally_free(tally);
		return err_pass(r);
	}
	*ret_tally = tally;
	return 0;
}

void tally_free(struct tally *tally)
{
	if (!tally)
		return;
	for (size_t i = 0; i < N_TYPES; i++)
		metric_block_free(tally->types[i]);
	for (size_t i = 0; tally->zones && i < tally->n_zones; i++)
		metric_block_free(tally->zones[i]);
	for (size_t i = 0; tally->regions && i < tally->n_regions; i++)
		metric_block_free(tally->regions[i]);
	free(tally->zones);
	free(tally->regions);
	free(tally);
}

void tally_answer(struct tally *tally, const struct zone *zone, uint16_t type, unsigned rcode)
{
	metric_add(tally->types[type <= MAX_TYPE ? tally->type_index[type] : OTHER_TYPES], 0, 1);
	if (!zone)
		return;
	struct metric_block *block = tally->zones[zone_index(zone)];
	metric_add(block, ZONE_QUERIES, 1);
	if (rcode == RCODE_NXDOMAIN)
		metric_add(block, ZONE_NO_NAME, 1);
	if (rcode == RCODE_SERVFAIL)
		metric_add(block, ZONE_FAILED, 1);
}

void tally_region(struct tally *tally, int region)
{
	if (region >= 0)
		metric_add(tally->regions[region], 0, 1);
}

/* clang-format off */
const struct metric_def gtm_metric_defs[GTM_METRIC_N] = {
#define X(ID, kind_, name_, help_) { .name = (name_), .kind = METRIC_##kind_, .help = (help_) },
#include "gtm/answer/gtm_metrics.def"
#undef X
};
/* clang-format on */
