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

struct block {
	UT_hash_handle hh;
	net_key key;
	mono_t due_at;
	bool is_changed;
	struct network **networks; /* owned; sorted by key, so each precedes those inside it */
	size_t n;
};

struct survey {
	struct snapshot snapshot; /* for its reference count */
	struct block *blocks;
	struct near_map *map; /* a reference */
	struct survey_counts counts;
};

static void drop_block(struct survey *survey, struct block *block)
{
	/* The analyser believes that a table which is not empty may have no first item. */
	TABLE_DELETE(
		survey->blocks,
		block); /* NOLINT(clang-analyzer-core.NullDereference,clang-analyzer-unix.Malloc) */
	for (size_t i = 0; i < block->n; i++)
		network_free(block->networks[i]);
	free(block->networks);
	free(block);
}

static void free_survey(struct snapshot *snapshot)
{
	struct survey *survey = CONTAINER_OF(snapshot, struct survey, snapshot);
	struct block *block, *next;

	TABLE_FOREACH (survey->blocks, block, next)
		drop_block(survey, block);
	near_map_unref(survey->map);
	free(survey);
}

int survey_new(const struct ground *ground, struct survey **ret_survey)
{
	struct survey *survey = calloc(1, sizeof(*survey));

	if (!survey)
		return err_new(-ENOMEM);
	snapshot_init(&survey->snapshot, free_survey);
	survey->map = near_map_ref(ground->map);
	*ret_survey = survey;
	return 0;
}

struct survey *survey_ref(struct survey *survey)
{
	snapshot_ref(&survey->snapshot);
	return survey;
}

void survey_unref(struct survey *survey)
{
	if (survey)
		snapshot_unref(&survey->snapshot);
}

/* ---- lookup ---- */

static struct block *find_block(const struct survey *survey, net_key inside)
{
	net_key key = net_widen(inside, NET_WIDEST);
	struct block *block;

	TABLE_FIND(survey->blocks, span_of(&key, sizeof(key)), block);
	return block;
}

/* The index of `key`, or where it would be inserted. */
static size_t place_of(const struct block *block, net_key key)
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

static struct network *find(const struct block *block, net_key key)
{
	size_t at = place_of(block, key);

	return at < block->n && block->networks[at]->key == key ? block->networks[at] : NULL;
}

static bool is_one_place(const struct ground *ground, net_key key)
{
	const struct prefix prefix = net_prefix(key);

	return near_map_match(ground->map, span_of(prefix.ip, prefix.len)).scope_bits <=
	       prefix.bits;
}

/* The network that ranks all of `key`: itself or, for NET_WIDE, the first measured one inside. */
static const struct network *speaker_of(const struct block *block, const struct ground *ground,
					net_key key)
{
	if (net_width_of(key) != NET_WIDE) {
		const struct network *itself = find(block, key);
		return itself && itself->weight ? itself : NULL;
	}
	for (size_t i = place_of(block, key);
	     i < block->n && net_widen(block->networks[i]->key, NET_WIDE) == key; i++) {
		if (block->networks[i]->weight)
			return is_one_place(ground, key) ? block->networks[i] : NULL;
	}
	return NULL;
}

const struct network *survey_find(const struct survey *survey, const struct ground *ground,
				  struct span ip)
{
	const struct block *block = find_block(survey, net_of_ip(ip));
	const struct network *found = NULL;

	for (enum net_width width = NET_NARROW; block && !found && width <= NET_WIDEST; width++)
		found = speaker_of(block, ground, net_widen(net_of_ip(ip), width));
	return found;
}

void survey_each(const struct survey *survey, void (*fn)(const struct network *network, void *arg),
		 void *arg)
{
	struct block *block, *next;

	TABLE_FOREACH (survey->blocks, block, next) {
		for (size_t i = 0; i < block->n; i++)
			fn(block->networks[i], arg);
	}
}

struct near_map *survey_map(const struct survey *survey)
{
	return survey->map;
}

struct survey_counts survey_counts(const struct survey *survey)
{
	return survey->counts;
}

/* ---- new readings ---- */

static struct block *add_block(struct survey *survey, net_key inside)
{
	struct block *block = calloc(1, sizeof(*block));

	if (!block)
		return NULL;
	block->key = net_widen(inside, NET_WIDEST);
	if (!TABLE_ADD(survey->blocks, span_of(&block->key, sizeof(block->key)), block))
		free(TAKE(block));
	return block;
}

static struct network *add_network(struct block *block, const struct ground *ground, net_key key)
{
	struct network **networks =
		reallocarray(block->networks, block->n + 1, sizeof(struct network *));

	if (!networks)
		return NULL;
	block->networks = networks;
	struct network *network = network_new(ground, key);
	if (!network)
		return NULL;
	size_t at = place_of(block, key);
	memmove(networks + at + 1, networks + at, (block->n++ - at) * sizeof(struct network *));
	networks[at] = network;
	return network;
}

/* The second half of `max_networks` is reserved for networks with enough samples to be ranked. */
static bool has_room(const struct survey *survey, const struct near_conf *conf,
		     const struct reading *reading)
{
	return survey->counts.n_networks <
	       conf->max_networks / (reading->n_samples < conf->min_samples ? 2 : 1);
}

static bool hear(struct survey *survey, const struct ground *ground, net_key key,
		 const struct reading *reading)
{
	struct block *block = find_block(survey, key);
	struct network *network = block ? find(block, key) : NULL;

	if (!network && has_room(survey, ground->conf, reading)) {
		block = block ? block : add_block(survey, key);
		network = block ? add_network(block, ground, key) : NULL;
		survey->counts.n_networks += network != NULL;
	}
	if (!network)
		return false;
	block->due_at = MONO_ZERO;
	return network_hear(network, ground->conf, reading) == 0;
}

size_t survey_hear(struct survey *survey, const struct ground *ground,
		   const struct survey_news *news, mono_t now)
{
	size_t n_dropped = 0;

	for (size_t i = 0; i < news->n_rows; i++) {
		const struct digest_row *row = &news->rows[i];
		const struct reading reading = {
			.at = mono_add_ms(now, -MS_PER_S * row->age_s),
			.rtt_us = row->rtt_us,
			.spread_us = row->spread_us,
			.n_samples = MAX(row->n_samples, 1u),
			.teller = news->teller,
			.region = news->region,
		};

		/* If a wide network spans several locations, each region sees different clients. */
		if (net_width_of(row->net) == NET_NARROW || is_one_place(ground, row->net))
			n_dropped += !hear(survey, ground, row->net, &reading);
	}
	return n_dropped;
}

/* ---- review ---- */

static void review_block(struct survey *survey, struct block *block, const struct ground *ground,
			 struct moment moment, region_set open)
{
	size_t n = 0;

	block->due_at = MONO_NEVER;
	for (size_t i = 0; i < block->n; i++) {
		struct network *network = block->networks[i];

		survey->counts.n_trials -= network->trial != NO_REGION;
		if (!mono_before(moment.now, network->due_at))
			block->is_changed |= network_review(network, ground, moment, open);
		if (network->n_readings == 0) {
			network_free(network);
			survey->counts.n_networks--;
			continue;
		}
		survey->counts.n_trials += network->trial != NO_REGION;
		block->due_at = mono_min(block->due_at, network->due_at);
		block->networks[n++] = network;
	}
	block->n = n;
}

/* `under` is the network that ranks `key` so far, or NULL. Returns the one that does now. */
static const struct network *paint(struct near_draft *draft, const struct ground *ground,
				   net_key key, const struct network *speaker,
				   const struct network *under)
{
	const struct prefix where = net_prefix(key);

	if (!speaker ||
	    (under && under->trial == speaker->trial &&
	     memcmp(under->orders, speaker->orders, N_NEAR_WAYS * ground->n_regions) == 0))
		return under;
	near_draft_paint(draft, &where, speaker->orders, speaker->trial);
	return speaker;
}

static void paint_block(struct near_draft *draft, const struct block *block,
			const struct ground *ground)
{
	const struct prefix whole = net_prefix(block->key);
	const struct network *of_block, *of_wide = NULL;
	net_key wide = 0;

	near_draft_clear(draft, &whole);
	of_block = paint(draft, ground, block->key, speaker_of(block, ground, block->key), NULL);
	for (size_t i = 0; i < block->n; i++) {
		const struct network *network = block->networks[i];

		if (wide != net_widen(network->key, NET_WIDE)) {
			wide = net_widen(network->key, NET_WIDE);
			of_wide = paint(draft, ground, wide, speaker_of(block, ground, wide),
					of_block);
		}
		if (network->weight && net_width_of(network->key) == NET_NARROW)
			(void)paint(draft, ground, network->key, network, of_wide);
	}
}

static int renew_map(struct survey *survey, const struct ground *ground)
{
	struct block *block, *next;
	struct near_draft *draft;
	struct near_map *map;
	int r = near_draft_new(survey->map, &draft);

	if (r < 0)
		return err_pass(r);
	TABLE_FOREACH (survey->blocks, block, next) {
		if (block->is_changed)
			paint_block(draft, block, ground);
	}
	r = near_draft_end(draft, &map);
	if (r < 0)
		return err_pass(r);
	near_map_unref(survey->map);
	survey->map = map;
	TABLE_FOREACH (survey->blocks, block, next)
		block->is_changed = false;
	return 0;
}

int survey_review(struct survey *survey, const struct ground *ground, struct moment moment,
		  region_set open)
{
	struct block *block, *next;
	bool is_changed = false;

	TABLE_FOREACH (survey->blocks, block, next) {
		if (!mono_before(moment.now, block->due_at))
			review_block(survey, block, ground, moment, open);
		is_changed |= block->is_changed;
		if (block->n == 0 && !block->is_changed)
			drop_block(survey, block);
	}
	return is_changed ? err_pass(renew_map(survey, ground)) : 0;
}
