/* SPDX-License-Identifier: Apache-2.0
 *
 * cohorts: members whose added latencies round to the same values form a cohort. The rounding gets
 * coarser until at most MAX_COHORTS remain, which bounds the cost of planning.
 */
#include "gtm/proximity/cohorts.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum { N_SLOTS = 2 * MAX_COHORTS };

struct cohort_member {
	uint64_t key;
	uint16_t cohort, position, width;
};

struct member_draft {
	uint64_t key;
	uint32_t weight;
	uint16_t cohort;
	uint8_t added_ms[]; /* the weighted mean of its networks */
};

struct cohorts_draft {
	const struct region_latency *latency;
	size_t n_regions, member_bytes;
	struct buf members;
	net_key wide;      /* the /20 or /40 that is being summed */
	region_set firsts; /* of its networks */
	struct member_sum {
		uint64_t weight, added_ms[PROX_MAX_REGIONS];
	} sums[PROX_MAX_REGIONS];
	struct cohort_slot {
		uint64_t hash; /* 0: free */
		uint16_t cohort;
	} slots[N_SLOTS];
	uint64_t placed[MAX_COHORTS]; /* the weight that has its positions */
};

/* The region replaces the prefix length. */
static uint64_t cohort_member_key(net_key wide, uint8_t first)
{
	return (wide & ~(uint64_t)UINT8_MAX) | first;
}

/* For struct cohort_member and struct member_draft. */
static int compare_member_keys(const void *left, const void *right)
{
	const uint64_t *a = left, *b = right;

	return (*a > *b) - (*a < *b);
}

static struct member_draft *drafted_member(const struct cohorts_draft *draft, size_t i)
{
	return (void *)(draft->members.at + i * draft->member_bytes);
}

static void flush_member_sums(struct cohorts_draft *draft)
{
	for (; draft->firsts; draft->firsts &= draft->firsts - 1) {
		uint8_t first = (uint8_t)__builtin_ctzll(draft->firsts);
		struct member_sum *sum = &draft->sums[first];
		struct member_draft *member =
			(void *)buf_reserve(&draft->members, draft->member_bytes);

		if (!member)
			return;
		buf_grew(&draft->members, draft->member_bytes);
		member->key = cohort_member_key(draft->wide, first);
		member->weight = (uint32_t)MIN(sum->weight, (uint64_t)UINT32_MAX);
		for (size_t i = 0; i < draft->n_regions; i++)
			member->added_ms[i] =
				(uint8_t)((sum->added_ms[i] + sum->weight / 2) / sum->weight);
		*sum = (struct member_sum){ 0 };
	}
}

/* The path to an unknown region is assumed to lead through the best of the known ones. */
static void estimate_added_ms(const struct region_latency *latency, const uint8_t *known_ms,
			      uint8_t *ret_ms)
{
	memcpy(ret_ms, known_ms, latency->n_regions);
	for (size_t via = 0; via < latency->n_regions; via++) {
		if (known_ms[via] == ADDED_MS_UNKNOWN)
			continue;
		for (size_t to = 0; to < latency->n_regions; to++) {
			int ms = known_ms[via] + latency->ms[via][to];

			if (known_ms[to] == ADDED_MS_UNKNOWN && ms < ret_ms[to])
				ret_ms[to] = (uint8_t)ms;
		}
	}
}

/* The store yields the networks of a /20 or /40 consecutively. */
static void sum_network(const struct rtt_network *network, void *arg)
{
	struct cohorts_draft *draft = arg;
	struct member_sum *sum = &draft->sums[network->rankings[0]];
	uint8_t added_ms[PROX_MAX_REGIONS];

	if (!network->weight || net_width_of(network->key) == NET_WIDEST)
		return;
	if (draft->wide != net_widen(network->key, NET_WIDE))
		flush_member_sums(draft);
	draft->wide = net_widen(network->key, NET_WIDE);
	draft->firsts |= region_bit(network->rankings[0]);
	sum->weight += network->weight;
	estimate_added_ms(draft->latency, rtt_network_added_ms(network, draft->n_regions),
			  added_ms);
	for (size_t i = 0; i < draft->n_regions; i++)
		sum->added_ms[i] += (uint64_t)network->weight * added_ms[i];
}

/* Returns the number of cohorts, but stops counting above MAX_COHORTS. */
static size_t group_into_cohorts(struct cohorts_draft *draft, size_t n_members, unsigned step_ms)
{
	uint8_t rounded[PROX_MAX_REGIONS] = { 0 };
	size_t n = 0;

	memset(draft->slots, 0, sizeof(draft->slots));
	for (size_t i = 0; i < n_members && n <= MAX_COHORTS; i++) {
		struct member_draft *member = drafted_member(draft, i);

		for (size_t k = 0; k < draft->n_regions; k++)
			rounded[k] = (uint8_t)(member->added_ms[k] / step_ms);
		uint64_t hash =
			hash_fixed(span_of(rounded, draft->n_regions), (uint8_t)member->key) | 1;
		size_t at = (hash >> 1) % N_SLOTS;

		while (draft->slots[at].hash && draft->slots[at].hash != hash)
			at = (at + 1) % N_SLOTS;
		if (!draft->slots[at].hash)
			draft->slots[at] = (struct cohort_slot){ hash, (uint16_t)n++ };
		member->cohort = draft->slots[at].cohort;
	}
	return n;
}

static void fill_cohorts(struct cohorts *cohorts, struct cohorts_draft *draft)
{
	for (size_t i = 0; i < cohorts->n_members; i++) {
		const struct member_draft *member = drafted_member(draft, i);
		struct cohort *cohort = &cohorts->all[member->cohort];

		cohort->id = member->key;
		cohort->first = (uint8_t)member->key;
		cohort->weight += member->weight;
	}
	for (size_t i = 0; i < cohorts->n_members; i++) {
		const struct member_draft *member = drafted_member(draft, i);
		struct cohort *cohort = &cohorts->all[member->cohort];
		uint64_t from = draft->placed[member->cohort] * COHORT_POSITIONS / cohort->weight;
		float share = (float)member->weight / (float)cohort->weight;

		draft->placed[member->cohort] += member->weight;
		uint64_t to = draft->placed[member->cohort] * COHORT_POSITIONS / cohort->weight;
		cohorts->members[i] =
			(struct cohort_member){ member->key, member->cohort, (uint16_t)from,
						(uint16_t)(to - from) };
		for (size_t k = 0; k < draft->n_regions; k++)
			cohort->added_ms[k] += share * (float)member->added_ms[k];
	}
}

static void free_cohorts(struct snapshot *snapshot)
{
	struct cohorts *cohorts = CONTAINER_OF(snapshot, struct cohorts, snapshot);

	free(cohorts->members);
	free(cohorts);
}

static int finish_cohorts(struct cohorts_draft *draft, struct cohorts **ret_cohorts)
{
	size_t n_members = draft->members.len / draft->member_bytes, n = SIZE_MAX;

	if (n_members)
		qsort(draft->members.at, n_members, draft->member_bytes, compare_member_keys);
	for (unsigned step_ms = 1; n > MAX_COHORTS; step_ms *= 2)
		n = group_into_cohorts(draft, n_members, step_ms);
	CLEANUP(free_drop)
	struct cohorts *cohorts = calloc(1, sizeof(*cohorts) + n * sizeof(struct cohort));
	if (!cohorts)
		return err_new(-ENOMEM);
	cohorts->members = calloc(n_members + 1, sizeof(*cohorts->members));
	if (!cohorts->members)
		return err_new(-ENOMEM);
	snapshot_init(&cohorts->snapshot, free_cohorts);
	cohorts->n_members = n_members;
	cohorts->n = n;
	cohorts->latency = *draft->latency;
	fill_cohorts(cohorts, draft);
	*ret_cohorts = TAKE(cohorts);
	return 0;
}

int cohorts_new(const struct rtt_store *rtts, const struct region_latency *latency,
		struct cohorts **ret_cohorts)
{
	const size_t n_regions = latency->n_regions;
	CLEANUP(free_drop) struct cohorts_draft *draft = calloc(1, sizeof(*draft));

	if (!draft)
		return err_new(-ENOMEM);
	draft->latency = latency;
	draft->n_regions = n_regions;
	draft->member_bytes = sizeof(struct member_draft) + (n_regions + 7) / 8 * 8;
	buf_init(&draft->members, (rtt_store_counts(rtts).n_networks + 1) * draft->member_bytes);
	rtt_store_each(rtts, sum_network, draft);
	flush_member_sums(draft);
	int r = draft->members.failed ? err_new(-ENOMEM) : finish_cohorts(draft, ret_cohorts);
	buf_fini(&draft->members);
	return err_pass(r);
}

struct cohorts *cohorts_ref(struct cohorts *cohorts)
{
	if (cohorts)
		snapshot_ref(&cohorts->snapshot);
	return cohorts;
}

void cohorts_unref(struct cohorts *cohorts)
{
	if (cohorts)
		snapshot_unref(&cohorts->snapshot);
}

bool cohorts_match(const struct cohorts *cohorts, const struct client_net *client, uint8_t first,
		   uint64_t hash, struct cohort_match *ret_match)
{
	uint64_t key =
		cohort_member_key(net_widen(net_of_ip(client_net_ip(client)), NET_WIDE), first);
	const struct cohort_member *member = bsearch(&key, cohorts->members, cohorts->n_members,
						     sizeof(*member), compare_member_keys);

	if (!member)
		return false;
	uint64_t offset = client_net_is_subnet(client) ? (hash >> 32) * member->width >> 32
						       : member->width / 2u;
	*ret_match = (struct cohort_match){ member->cohort, (uint16_t)(member->position + offset) };
	return true;
}
