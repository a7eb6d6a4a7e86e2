/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_store: networks are grouped in *blocks*, the widest prefixes that edges report. A block is
 * reviewed when a network in it is due, and rewritten in the map when one has changed.
 *
 * An unmeasured network takes the ranking of a measured neighbour, if the baseline ranks both
 * alike. An ISP's resolver, which connects to no edge, is thus steered like its customers.
 */
#include "gtm/proximity/rtt_store.h"

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

struct rtt_block {
	UT_hash_handle hh;
	net_key key;
	mono_t due_at;
	bool is_changed;
	bool has_paths;                /* one of its networks may have a `fault` */
	struct rtt_network **networks; /* owned; sorted by key, so each precedes those inside it */
	size_t n;
};

struct rtt_store {
	struct snapshot snapshot; /* for its reference count */
	struct rtt_block *blocks;
	struct prox_map *map; /* a reference */
	struct rtt_counts counts;
	bool has_paths;
	uint32_t edges[PROX_MAX_REGIONS]; /* these two as in struct path_context */
	int32_t changed_s[PROX_MAX_REGIONS];
	struct path_summary summaries[PROX_MAX_REGIONS];
};

static void drop_block(struct rtt_store *rtts, struct rtt_block *block)
{
	/* The analyser believes that a table which is not empty may have no first item. */
	TABLE_DELETE(
		rtts->blocks,
		block); /* NOLINT(clang-analyzer-core.NullDereference,clang-analyzer-unix.Malloc) */
	for (size_t i = 0; i < block->n; i++)
		rtt_network_free(block->networks[i]);
	free(block->networks);
	free(block);
}

static void free_rtt_store(struct snapshot *snapshot)
{
	struct rtt_store *rtts = CONTAINER_OF(snapshot, struct rtt_store, snapshot);
	struct rtt_block *block, *next;

	TABLE_FOREACH (rtts->blocks, block, next)
		drop_block(rtts, block);
	prox_map_unref(rtts->map);
	free(rtts);
}

int rtt_store_new(const struct geo_baseline *baseline, struct rtt_store **ret_rtts)
{
	struct rtt_store *rtts = calloc(1, sizeof(*rtts));

	if (!rtts)
		return err_new(-ENOMEM);
	snapshot_init(&rtts->snapshot, free_rtt_store);
	rtts->map = prox_map_ref(baseline->map);
	*ret_rtts = rtts;
	return 0;
}

struct rtt_store *rtt_store_ref(struct rtt_store *rtts)
{
	snapshot_ref(&rtts->snapshot);
	return rtts;
}

void rtt_store_unref(struct rtt_store *rtts)
{
	if (rtts)
		snapshot_unref(&rtts->snapshot);
}

/* ---- lookup ---- */

static struct rtt_block *find_block(const struct rtt_store *rtts, net_key net)
{
	net_key key = net_widen(net, NET_WIDEST);
	struct rtt_block *block;

	TABLE_FIND(rtts->blocks, span_of(&key, sizeof(key)), block);
	return block;
}

/* The index of `key`, or where it would be inserted. */
static size_t network_index(const struct rtt_block *block, net_key key)
{
	size_t from = 0, to = block->n;

	while (from < to) {
		size_t middle = (from + to) / 2;

		if (block->networks[middle]->key < key)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

static struct rtt_network *find_network(const struct rtt_block *block, net_key key)
{
	size_t at = network_index(block, key);

	return at < block->n && block->networks[at]->key == key ? block->networks[at] : NULL;
}

static bool is_one_location(const struct geo_baseline *baseline, net_key key)
{
	const struct prefix prefix = net_prefix(key);

	return prox_map_match(baseline->map, span_of(prefix.ip, prefix.len)).scope_bits <=
	       prefix.bits;
}

/* The network that ranks all of `key`: itself or, for NET_WIDE, the first measured one inside. */
static const struct rtt_network *ranking_source(const struct rtt_block *block,
						const struct geo_baseline *baseline, net_key key)
{
	if (net_width_of(key) != NET_WIDE) {
		const struct rtt_network *itself = find_network(block, key);
		return itself && itself->weight ? itself : NULL;
	}
	for (size_t i = network_index(block, key);
	     i < block->n && net_widen(block->networks[i]->key, NET_WIDE) == key; i++) {
		if (block->networks[i]->weight)
			return is_one_location(baseline, key) ? block->networks[i] : NULL;
	}
	return NULL;
}

const struct rtt_network *rtt_store_find(const struct rtt_store *rtts,
					 const struct geo_baseline *baseline, struct span ip)
{
	const struct rtt_block *block = find_block(rtts, net_of_ip(ip));
	const struct rtt_network *found = NULL;

	for (enum net_width width = NET_NARROW; block && !found && width <= NET_WIDEST; width++)
		found = ranking_source(block, baseline, net_widen(net_of_ip(ip), width));
	return found;
}

/* The end of the networks that share a /20 or /40 with the one at `first`. */
static size_t group_end(const struct rtt_block *block, size_t first)
{
	net_key wide = net_widen(block->networks[first]->key, NET_WIDE);
	size_t end = first;

	while (end < block->n && net_widen(block->networks[end]->key, NET_WIDE) == wide)
		end++;
	return end;
}

const struct rtt_network *rtt_store_find_moved(const struct rtt_store *rtts, struct span ip)
{
	const struct rtt_block *block = find_block(rtts, net_of_ip(ip));
	const struct rtt_network *found = NULL;

	for (size_t i = 0; block && i < block->n; i++) {
		const struct rtt_network *network = block->networks[i];

		if (!network->fault || network->fault->phase == PATH_USUAL)
			continue;
		if (network->key == net_of_ip(ip))
			return network;
		if (network->fault->takes_group &&
		    net_widen(network->key, NET_WIDE) == net_widen(net_of_ip(ip), NET_WIDE))
			found = network;
	}
	return found;
}

bool rtt_store_has_paths(const struct rtt_store *rtts)
{
	return rtts->has_paths;
}

const struct path_summary *rtt_store_path_summary(const struct rtt_store *rtts, size_t region)
{
	return &rtts->summaries[region];
}

void rtt_store_each(const struct rtt_store *rtts,
		    void (*fn)(const struct rtt_network *network, void *arg), void *arg)
{
	struct rtt_block *block, *next;

	TABLE_FOREACH (rtts->blocks, block, next) {
		for (size_t i = 0; i < block->n; i++)
			fn(block->networks[i], arg);
	}
}

struct prox_map *rtt_store_map(const struct rtt_store *rtts)
{
	return rtts->map;
}

struct rtt_counts rtt_store_counts(const struct rtt_store *rtts)
{
	return rtts->counts;
}

/* ---- new readings ---- */

static struct rtt_block *add_block(struct rtt_store *rtts, net_key net)
{
	struct rtt_block *block = calloc(1, sizeof(*block));

	if (!block)
		return NULL;
	block->key = net_widen(net, NET_WIDEST);
	if (!TABLE_ADD(rtts->blocks, span_of(&block->key, sizeof(block->key)), block))
		free(TAKE(block));
	return block;
}

static struct rtt_network *add_network(struct rtt_block *block, const struct geo_baseline *baseline,
				       net_key key)
{
	struct rtt_network **networks =
		reallocarray(block->networks, block->n + 1, sizeof(struct rtt_network *));

	if (!networks)
		return NULL;
	block->networks = networks;
	struct rtt_network *network = rtt_network_new(baseline, key);
	if (!network)
		return NULL;
	size_t at = network_index(block, key);
	memmove(networks + at + 1, networks + at, (block->n++ - at) * sizeof(struct rtt_network *));
	networks[at] = network;
	return network;
}

/* The second half of `max_networks` is reserved for networks with enough samples to be ranked. */
static bool can_add_network(const struct rtt_store *rtts, const struct latency_conf *conf,
			    const struct rtt_reading *reading)
{
	return rtts->counts.n_networks <
	       conf->max_networks / (reading->n_samples < conf->min_samples ? 2 : 1);
}

static bool add_reading(struct rtt_store *rtts, const struct geo_baseline *baseline,
			const struct digest_row *row, const struct rtt_reading *reading, mono_t now)
{
	const net_key key = row->net;
	struct rtt_block *block = find_block(rtts, key);
	struct rtt_network *network = block ? find_network(block, key) : NULL;

	if (!network && can_add_network(rtts, baseline->conf, reading)) {
		block = block ? block : add_block(rtts, key);
		network = block ? add_network(block, baseline, key) : NULL;
		rtts->counts.n_networks += network != NULL;
	}
	if (!network)
		return false;
	block->due_at = MONO_ZERO;
	if (row->path != PATH_UNKNOWN && net_width_of(key) == NET_NARROW) {
		block->has_paths = rtts->has_paths = true;
		if (path_fault_add(network, baseline->n_regions, reading->region, row, now) < 0)
			return false;
	}
	return rtt_network_add(network, baseline->conf, reading) == 0;
}

size_t rtt_store_add(struct rtt_store *rtts, const struct geo_baseline *baseline,
		     const struct rtt_report *report, mono_t now)
{
	size_t n_dropped = 0;

	for (size_t i = 0; i < report->n_rows; i++) {
		const struct digest_row *row = &report->rows[i];
		const struct rtt_reading reading = {
			.at = mono_add_ms(now, -MS_PER_S * row->age_s),
			.rtt_us = row->rtt_us,
			.spread_us = row->spread_us,
			.n_samples = MAX(row->n_samples, 1u),
			.reporter = report->reporter,
			.region = report->region,
		};

		/* If a wide network spans several locations, each region sees different clients. */
		if (net_width_of(row->net) == NET_NARROW || is_one_location(baseline, row->net))
			n_dropped += !add_reading(rtts, baseline, row, &reading, now);
	}
	return n_dropped;
}

/* ---- review ---- */

static void review_block(struct rtt_store *rtts, struct rtt_block *block,
			 const struct geo_baseline *baseline, struct steer_time moment,
			 region_set open)
{
	size_t n = 0;

	block->due_at = MONO_NEVER;
	for (size_t i = 0; i < block->n; i++) {
		struct rtt_network *network = block->networks[i];

		rtts->counts.n_explorations -= network->exploring != NO_REGION;
		if (!mono_before(moment.now, network->due_at))
			block->is_changed |= rtt_network_review(network, baseline, moment, open);
		if (network->n_readings == 0) {
			block->is_changed |= network->fault != NULL;
			rtt_network_free(network);
			rtts->counts.n_networks--;
			continue;
		}
		rtts->counts.n_explorations += network->exploring != NO_REGION;
		block->due_at = mono_min(block->due_at, network->due_at);
		block->networks[n++] = network;
	}
	block->n = n;
}

/* `under` is the network that ranks `key` so far, or NULL. Returns the one that does now. */
static const struct rtt_network *write_ranking(struct prox_draft *draft,
					       const struct geo_baseline *baseline, net_key key,
					       const struct rtt_network *source,
					       const struct rtt_network *under)
{
	const struct prefix where = net_prefix(key);

	if (!source ||
	    (under && under->exploring == source->exploring &&
	     memcmp(under->rankings, source->rankings, N_RANK_MODES * baseline->n_regions) == 0))
		return under;
	prox_draft_set(draft, &where, source->rankings, source->exploring);
	return source;
}

static void write_block_to_map(struct prox_draft *draft, const struct rtt_block *block,
			       const struct geo_baseline *baseline)
{
	const struct prefix prefix = net_prefix(block->key);
	const struct rtt_network *of_block, *of_wide = NULL;
	net_key wide = 0;

	prox_draft_clear(draft, &prefix);
	of_block = write_ranking(draft, baseline, block->key,
				 ranking_source(block, baseline, block->key), NULL);
	for (size_t i = 0; i < block->n; i++) {
		const struct rtt_network *network = block->networks[i];

		if (wide != net_widen(network->key, NET_WIDE)) {
			wide = net_widen(network->key, NET_WIDE);
			of_wide = write_ranking(draft, baseline, wide,
						ranking_source(block, baseline, wide), of_block);
		}
		if (network->weight && net_width_of(network->key) == NET_NARROW)
			(void)write_ranking(draft, baseline, network->key, network, of_wide);
	}
	for (size_t i = 0, end; block->has_paths && i < block->n; i = end) {
		end = group_end(block, i);
		path_faults_write(block->networks + i, end - i, draft);
	}
}

static int rebuild_prox_map(struct rtt_store *rtts, const struct geo_baseline *baseline)
{
	struct rtt_block *block, *next;
	struct prox_draft *draft;
	struct prox_map *map;
	int r = prox_draft_new(rtts->map, &draft);

	if (r < 0)
		return err_pass(r);
	TABLE_FOREACH (rtts->blocks, block, next) {
		if (block->is_changed)
			write_block_to_map(draft, block, baseline);
	}
	r = prox_draft_end(draft, &map);
	if (r < 0)
		return err_pass(r);
	prox_map_unref(rtts->map);
	rtts->map = map;
	TABLE_FOREACH (rtts->blocks, block, next)
		block->is_changed = false;
	return 0;
}

int rtt_store_review(struct rtt_store *rtts, const struct geo_baseline *baseline,
		     struct steer_time moment, region_set open)
{
	struct rtt_block *block, *next;
	bool is_changed = false;

	TABLE_FOREACH (rtts->blocks, block, next) {
		if (!mono_before(moment.now, block->due_at))
			review_block(rtts, block, baseline, moment, open);
		is_changed |= block->is_changed;
		if (block->n == 0 && !block->is_changed)
			drop_block(rtts, block);
	}
	return is_changed ? err_pass(rebuild_prox_map(rtts, baseline)) : 0;
}

static void review_block_paths(struct rtt_store *rtts, struct rtt_block *block,
			       const struct path_context *context)
{
	for (size_t i = 0, end; i < block->n; i = end) {
		end = group_end(block, i);
		block->is_changed |=
			path_faults_review(block->networks + i, end - i, context, rtts->summaries);
	}
	block->has_paths = false;
	for (size_t i = 0; i < block->n && !block->has_paths; i++)
		block->has_paths = block->networks[i]->fault != NULL;
}

int rtt_store_review_paths(struct rtt_store *rtts, struct path_context *context)
{
	struct rtt_block *block, *next;
	bool is_changed = false;

	for (size_t i = 0; i < context->baseline->n_regions; i++) {
		if (rtts->edges[i] && rtts->edges[i] != context->edges[i])
			rtts->changed_s[i] = context->now_s;
		rtts->edges[i] = context->edges[i];
		context->changed_s[i] = rtts->changed_s[i];
	}
	memset(rtts->summaries, 0, sizeof(rtts->summaries));
	rtts->has_paths = false;
	TABLE_FOREACH (rtts->blocks, block, next) {
		if (block->has_paths)
			review_block_paths(rtts, block, context);
		rtts->has_paths |= block->has_paths;
		is_changed |= block->is_changed;
	}
	return is_changed ? err_pass(rebuild_prox_map(rtts, context->baseline)) : 0;
}
