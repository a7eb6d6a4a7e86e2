/* SPDX-License-Identifier: Apache-2.0
 *
 * region_probe_votes: counts the vantage points' votes on each region's HTTP probe. It discounts a
 * vantage point that is at fault itself, and a probe that fails everywhere.
 */
#include "gtm/policy/region_probe_votes.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

struct service_probes { /* of one service */
	region_set probed, failing[PROBE_MAX_FAILED];
};

struct probe_voter {
	const struct steer_conf *conf;
	uint8_t own_region; /* an edge's probe of its own region does not count */
	bool is_self;
	region_set probed, reached; /* for any service */
	struct service_probes *seen;
};

static void on_voter_result(const struct probe_result *result, void *arg)
{
	struct probe_voter *voter = arg;
	size_t service = steer_conf_service(voter->conf, result->service);
	uint8_t region = baseline_region(voter->conf->baseline, span_str(result->region));

	if (service == voter->conf->n_services || region == NO_REGION ||
	    region == voter->own_region)
		return;
	voter->probed |= region_bit(region);
	voter->reached |= result->n_failed ? 0 : region_bit(region);
	voter->seen[service].probed |= region_bit(region);
	for (size_t i = 0; i < result->n_failed; i++)
		voter->seen[service].failing[i] |= region_bit(region);
}

/* A vantage point that misses more than half of the other regions is probably at fault itself. One
 * other region is too little evidence, unless the vantage point is this GTM. */
static bool voter_is_blind(const struct probe_voter *voter, region_set region)
{
	int n_others = __builtin_popcountll(voter->probed & ~region);

	return (n_others > 1 || voter->is_self) &&
	       2 * __builtin_popcountll(voter->reached & ~region) < n_others;
}

static void count_voter(const struct probe_voter *voter, const struct service_probes *seen,
			uint64_t place, struct probe_health *regions)
{
	for (size_t i = 0; seen->probed && i < voter->conf->n_regions; i++) {
		bool fails = seen->failing[0] & region_bit(i);

		if (!(seen->probed & region_bit(i)))
			continue;
		if (fails && voter_is_blind(voter, region_bit(i))) {
			regions[i].n_blind++;
			continue;
		}
		regions[i].n_voters++;
		regions[i].voter_regions |= place;
		regions[i].failing_regions |= fails ? place : 0;
		for (size_t k = 0; k < PROBE_MAX_FAILED && (seen->failing[k] & region_bit(i)); k++)
			regions[i].n_failing[k]++;
	}
}

/* A probe that succeeds nowhere is probably misconfigured. If it took all regions out, the GTM
 * would fail open: also to regions that really fail, and without rescue. */
static void ignore_broken_probe(struct probe_health *regions, size_t n_regions)
{
	size_t n_probed = 0;

	for (size_t i = 0; i < n_regions; i++) {
		if (regions[i].n_failing[0] < regions[i].n_voters)
			return;
		n_probed += regions[i].n_voters || regions[i].n_blind;
	}
	for (size_t i = 0; n_probed > 1 && i < n_regions; i++)
		regions[i] = (struct probe_health){ .n_blind = regions[i].n_blind +
							       regions[i].n_voters };
}

static bool has_current_votes(const struct view *view, const struct view_member *member)
{
	if (member->is_indirect || member->records[RECORD_PROBE_RESULTS].len == 0)
		return false;
	if (member_id_equal(&member->id, &view->self))
		return true;
	return member_is_known_live(member) && !view->is_isolated;
}

int signals_of_probes(const struct steer_conf *conf, const struct view *view,
		      struct probe_health *ret_all)
{
	CLEANUP(free_drop)
	struct service_probes *seen = calloc(conf->n_services + 1, sizeof(*seen));

	if (!seen)
		return err_new(-ENOMEM);
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (!has_current_votes(view, member))
			continue;
		uint8_t region = baseline_region(conf->baseline, span_str(member->region));
		struct probe_voter voter = { conf, member->roles & ROLE_EDGE ? region : NO_REGION,
					     member_id_equal(&member->id, &view->self),
					     .seen = seen };
		size_t place = region != NO_REGION
				       ? region
				       : hash_fixed(span_str(member->region), 0) % PROX_MAX_REGIONS;

		memset(seen, 0, conf->n_services * sizeof(*seen));
		probe_results_read(member->records[RECORD_PROBE_RESULTS], on_voter_result, &voter);
		for (size_t k = 0; k < conf->n_services; k++)
			count_voter(&voter, &seen[k], region_bit(place),
				    ret_all + k * conf->n_regions);
	}
	for (size_t k = 0; k < conf->n_services; k++)
		ignore_broken_probe(ret_all + k * conf->n_regions, conf->n_regions);
	return 0;
}

uint64_t probe_votes_hash(const struct view *view)
{
	uint64_t hash = 0;

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (has_current_votes(view, member))
			hash += hash_fixed(span_str(member->region),
					   hash_keyed(member->records[RECORD_PROBE_RESULTS]) +
						   UINT64_C(2) * member->roles +
						   member_id_equal(&member->id, &view->self));
	}
	return hash;
}

bool probe_votes_equal(const struct probe_health *a, const struct probe_health *b)
{
	return a->n_blind == b->n_blind && a->n_voters == b->n_voters &&
	       memcmp(a->n_failing, b->n_failing, sizeof(a->n_failing)) == 0 &&
	       a->voter_regions == b->voter_regions && a->failing_regions == b->failing_regions;
}

bool probes_fail(const struct probe_health *probes, unsigned n_times)
{
	return 2 * probes->n_failing[n_times - 1] > probes->n_voters &&
	       __builtin_popcountll(probes->failing_regions) >=
		       MIN(2, __builtin_popcountll(probes->voter_regions));
}

bool probes_pass(const struct probe_health *probes)
{
	return 2 * probes->n_failing[1] < probes->n_voters;
}
