/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_votes: an edge has no vote on its own region.
 */
#include "gtm/health/probe_votes.h"

#include "core/base/hash.h"
#include "core/base/obj.h"

static bool has_majority(unsigned n_for, unsigned n_against, uint64_t regions,
			 const struct probe_health *votes)
{
	return n_for > n_against &&
	       __builtin_popcountll(regions) >= MIN(2, __builtin_popcountll(votes->voter_regions));
}

bool probes_are_troubled(const struct probe_health *votes)
{
	return has_majority(votes->n_troubled, votes->n_ok + votes->n_failed - votes->n_troubled,
			    votes->troubled_regions, votes);
}

enum probe_verdict probe_judge(const struct probe_health *votes, bool is_served)
{
	unsigned n_credible = votes->peers == PEERS_NONE ? votes->n_failed : votes->n_credible;

	if (votes->n_ok && !has_majority(n_credible, votes->n_ok, votes->failed_regions, votes))
		return VERDICT_PASSES;
	if (!votes->n_failed)
		return VERDICT_UNKNOWN;
	if (is_served && __builtin_popcountll(votes->failed_regions) == 1)
		return VERDICT_OUTVOTED;
	if (votes->peers == PEERS_FAIL)
		return VERDICT_EVERYWHERE;
	if (votes->peers == PEERS_TROUBLED) /* any probe may then fail by chance */
		return votes->n_ok ? VERDICT_UNKNOWN : VERDICT_SPREADING;
	if (!n_credible || votes->n_failed < votes->quorum)
		return VERDICT_UNCONFIRMED;
	return VERDICT_FAILS;
}

/* An iterator over the members whose record of one kind counts. */
struct voters {
	const struct view *view; /* may be NULL */
	enum record_kind kind;
	const struct view_member *member;
	uint64_t place; /* a bit for the member's region; regions after the 63rd share one */
	size_t next, n_regions;
	const char *regions[63];
};

static bool has_current_votes(const struct view *view, const struct view_member *member,
			      enum record_kind kind)
{
	if (member->is_indirect || member->records[kind].len == 0)
		return false;
	if (member_id_equal(&member->id, &view->self))
		return true;
	return member_is_known_live(member) && !view->is_isolated;
}

static bool voters_next(struct voters *voters)
{
	size_t at = 0;

	do {
		if (!voters->view || voters->next == voters->view->n_members)
			return false;
		voters->member = &voters->view->members[voters->next++];
	} while (!has_current_votes(voters->view, voters->member, voters->kind));
	while (at < voters->n_regions && strcmp(voters->regions[at], voters->member->region) != 0)
		at++;
	if (at == voters->n_regions && at < ARRAY_LEN(voters->regions))
		voters->regions[voters->n_regions++] = voters->member->region;
	voters->place = UINT64_C(1) << at;
	return true;
}

static bool may_vote_on(const struct view_member *member, const char *region)
{
	return !(member->roles & ROLE_EDGE) || strcmp(member->region, region) != 0;
}

enum probe_vote { VOTE_OK, VOTE_TROUBLED, VOTE_FAILED };

static void add_vote(struct probe_health *votes, uint64_t place, enum probe_vote vote,
		     bool is_credible)
{
	votes->voter_regions |= place;
	if (vote != VOTE_OK) {
		votes->n_troubled++;
		votes->troubled_regions |= place;
	}
	if (vote != VOTE_FAILED) {
		votes->n_ok++;
		return;
	}
	votes->n_failed++;
	votes->n_credible += is_credible;
	votes->failed_regions |= place;
}

/* ---- addresses ---- */

struct address_count {
	struct voters voters;
	address_votes_fn find;
	void *arg;
	bool skips_local;
};

static void on_address_vote(const struct reach_result *result, void *arg)
{
	const struct address_count *count = arg;
	struct address_votes *votes = count->find(result->key, count->arg);
	enum probe_vote vote = result->is_suspect ? VOTE_TROUBLED : VOTE_OK;

	if (!votes || (votes->is_local && count->skips_local) ||
	    !may_vote_on(count->voters.member, votes->region))
		return;
	if (result->outcome != REACH_OK)
		vote = VOTE_FAILED;
	votes->outcome = MAX(votes->outcome, result->outcome);
	add_vote(&votes->all, count->voters.place, vote, result->is_confirmed);
	if (vote != VOTE_FAILED || result->has_worked || votes->is_explicit)
		add_vote(&votes->proven, count->voters.place, vote, result->is_confirmed);
}

void probe_votes_count_addresses(const struct view *view, struct reach_results local,
				 address_votes_fn find, void *arg)
{
	struct address_count count = { { .view = view, .kind = RECORD_REACH }, find, arg, false };
	CLEANUP(arena_fini) struct arena arena;
	struct reach_record record;

	arena_init(&arena, REACH_ARENA_BYTES);
	while (voters_next(&count.voters)) {
		bool is_self = member_id_equal(&count.voters.member->id, &view->self);

		count.skips_local = false;
		for (size_t i = 0; is_self && i < local.n; i++)
			on_address_vote(&local.all[i], &count);
		count.skips_local = is_self;
		arena_reset(&arena);
		if (reach_record_read(count.voters.member->records[RECORD_REACH], &arena, &record))
			reach_results_each(record.results, on_address_vote, &count);
	}
}

/* ---- regions ---- */

struct region_count {
	struct voters voters;
	const struct steer_conf *conf;
	region_set probed, reached; /* by the current voter, for any service */
	struct probe_health *all;   /* NULL: only those two sets are filled */
};

/* A GTM with an older configuration may still request such a region probe. */
static bool has_own_endpoint_probes(const struct steer_service_conf *service, uint8_t region)
{
	const struct endpoints *endpoints = steer_name_endpoints(service->leads[region], region);

	for (size_t i = 0; endpoints && i < endpoints->n_addresses + endpoints->n_hosts; i++) {
		if (endpoints_options(endpoints, i)->probe ||
		    endpoints_options(endpoints, i)->is_unprobed)
			return true;
	}
	return false;
}

static void on_region_vote(const struct probe_result *result, void *arg)
{
	struct region_count *count = arg;
	const struct steer_conf *conf = count->conf;
	size_t service = steer_conf_service(conf, result->service);
	uint8_t region = baseline_region(conf->baseline, span_str(result->region));
	enum probe_vote vote = result->n_failed ? VOTE_TROUBLED : VOTE_OK;

	if (service == conf->n_services || region == NO_REGION ||
	    !may_vote_on(count->voters.member, result->region) ||
	    has_own_endpoint_probes(&conf->services[service], region))
		return;
	count->probed |= region_bit(region);
	count->reached |= result->n_failed ? 0 : region_bit(region);
	if (count->all)
		add_vote(&count->all[service * conf->n_regions + region], count->voters.place,
			 result->n_failed == PROBE_MAX_FAILED ? VOTE_FAILED : vote,
			 (count->reached & ~region_bit(region)) ||
				 count->probed == region_bit(region));
}

static void compare_regions(struct probe_health *regions, size_t n_regions, unsigned quorum)
{
	size_t n_probed = 0;
	bool any_ok = false;

	for (size_t i = 0; i < n_regions; i++) {
		n_probed += regions[i].voter_regions != 0;
		any_ok |= regions[i].n_troubled < regions[i].n_ok + regions[i].n_failed;
	}
	for (size_t i = 0; i < n_regions; i++) {
		regions[i].peers = n_probed > 1 && !any_ok ? PEERS_FAIL : PEERS_PASS;
		regions[i].quorum = quorum;
	}
}

void signals_of_probes(const struct steer_conf *conf, const struct view *view,
		       struct probe_health *ret_all)
{
	struct region_count count = { { .view = view, .kind = RECORD_PROBE_RESULTS },
				      .conf = conf };

	while (voters_next(&count.voters)) {
		struct span record = count.voters.member->records[RECORD_PROBE_RESULTS];

		count = (struct region_count){ count.voters, .conf = conf };
		probe_results_read(record, on_region_vote, &count);
		count.all = ret_all;
		probe_results_read(record, on_region_vote, &count);
	}
	for (size_t k = 0; view && k < conf->n_services; k++)
		compare_regions(ret_all + k * conf->n_regions, conf->n_regions,
				view->n_members == 1 ? 1 : 2);
}

uint64_t probe_votes_hash(const struct view *view)
{
	uint64_t hash = 0;

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (has_current_votes(view, member, RECORD_PROBE_RESULTS))
			hash += hash_fixed(span_str(member->region),
					   hash_keyed(member->records[RECORD_PROBE_RESULTS]) +
						   UINT64_C(2) * member->roles +
						   (view->n_members == 1));
	}
	return hash;
}

bool probe_votes_equal(const struct probe_health *a, const struct probe_health *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}
