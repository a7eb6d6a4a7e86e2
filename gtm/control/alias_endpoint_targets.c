/* SPDX-License-Identifier: Apache-2.0
 *
 * alias_endpoint_targets: changes are saved within a second, so that they outlast a crash.
 */
#include "gtm/control/alias_endpoint_targets.h"

#include "core/base/error.h"
#include "core/log/log.h"
#include "core/state/saved_state.h"
#include "gtm/conf/compiled.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/steer/alias_answers.h"
#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/zone.h"

enum { SAVE_MS = 5 * 60 * 1000 };
enum { CPU_SHARE_DIVISOR = 10 }; /* of the time that applying changes at once may take */

struct gtm_targets {
	struct gtm_targets_setup setup;
	struct target_cache *cache; /* owned */
	struct target_set *set;     /* a reference; NULL: none */
	/* What `set` was built from. Each configuration has zone sets of its own. */
	struct zone_set *zones; /* a reference */
	uint64_t revision;
	struct alias_table *aliases; /* a reference; NULL: none */
	bool aliases_are_stale;      /* `zones` or `set` is newer */
	uint64_t n_signed;
	uint64_t revision_saved;
	mono_t rests_until;
	struct loop_task change_task; /* tells steering of a new set */
	struct loop_timer upkeep;     /* each second while there are targets */
};

/* ---- building a target set ---- */

/* A name is followed through the served zones first; only what lies outside them comes from the
 * resolvers' cache. The cost is a few hash lookups for each wanted name, whatever the zones'
 * size. */

struct target_collector {
	struct target_cache *cache;
	const struct zone_set *zones;
	bool is_preview; /* the cache stays unchanged */
	/* Initially zero. */
	struct target_set *set;
	int r;
};

static void read_served_addresses(const struct target_chain *chain, enum target_family family,
				  struct target_answer *answer)
{
	const struct rrset_wire *set = zone_node_rrset(chain->node, target_family_type(family));
	struct span ip;

	answer->state = TARGET_OK;
	answer->n_addrs = 0;
	answer->ttl_s = rrset_ttl_s(set ?: zone_first_rrset(zone_negative_soa(chain->zone)));
	for (size_t at = 0; set && at < set->len; at += WIRE_RECORD_HEAD + ip.len) {
		ip = rrset_record_data(set->bytes + at);
		target_answer_add(answer, family, ip);
	}
}

/* Adds a name in wire form, lower case. Empty names and duplicates are ignored, and errors are
 * sticky. */
static void targets_want(struct target_collector *collector, struct span name)
{
	static const enum target_state states[] = { [CHAIN_STEERED] = TARGET_STEERED,
						    [CHAIN_NXDOMAIN] = TARGET_NXDOMAIN,
						    [CHAIN_LOOP] = TARGET_LOOP };
	struct target target = { .name = name, .steer = ZONE_NO_STEER };
	struct target_answer served[TARGET_N_FAMILIES];
	struct target_chain chain;

	if (collector->r < 0 || !name.len || target_set_find(collector->set, name))
		return;
	target_chain_follow(collector->zones, name, &chain);
	if (chain.end == CHAIN_STEERED)
		target.steer = chain.node->steer;
	if (chain.end == CHAIN_OUTSIDE && collector->is_preview)
		target_cache_peek(collector->cache, span_of(chain.name, chain.name_len),
				  target.families);
	else if (chain.end == CHAIN_OUTSIDE)
		collector->r = target_cache_use(
			collector->cache, span_of(chain.name, chain.name_len), target.families);
	for (enum target_family f = 0; f < TARGET_N_FAMILIES; f++) {
		struct target_rrset *rrset = &target.families[f];
		if (chain.end == CHAIN_NODE) {
			read_served_addresses(&chain, f, &served[f]);
			*rrset = target_answer_rrset(&served[f]);
		} else if (chain.end != CHAIN_OUTSIDE) {
			rrset->state = states[chain.end];
			rrset->ttl_s = chain.end == CHAIN_STEERED ? TARGET_MAX_TTL_S : 0;
		}
		rrset->ttl_s = MIN(rrset->ttl_s, chain.ttl_s);
	}
	if (collector->r == 0)
		collector->r = target_set_add(&collector->set, &target);
}

/* `old` may be NULL. */
static void log_target_change(const struct target *old, const struct target *target)
{
	enum target_state state = target->families[TARGET_IPV4].state;
	char name[4 * ZONE_MAX_NAME];

	if (old && old->families[TARGET_IPV4].state == state)
		return;
	zone_name_to_text(target->name, name, sizeof(name));
	if (state == TARGET_LOOP)
		LOG_ERROR("target.loop", kv_str("target", name),
			  kv_str("msg",
				 "the target's chain of ALIAS and CNAME records loops or is too "
				 "long, so it has no addresses; change one of the records"));
	else if (state == TARGET_NXDOMAIN)
		LOG_ERROR("target.nxdomain", kv_str("target", name),
			  kv_str("msg",
				 "the target does not exist, so it has no addresses; correct "
				 "the ALIAS record or the endpoint that names it"));
}

/* Replaces *set (a reference; may be NULL) if the wanted targets differ from it, and logs the
 * differences. Other names are no longer refreshed. Errors: -ENOMEM; *set is unchanged. */
static int targets_finish(struct target_collector *collector, struct target_set **set)
{
	struct target_set *built = TAKE(collector->set);
	bool is_same = target_set_count(built) == target_set_count(*set);

	if (collector->r < 0) {
		target_set_unref(built);
		return err_pass(collector->r);
	}
	target_cache_sweep(collector->cache);
	for (const struct target *target = target_set_first(built); target;
	     target = target_set_next(target)) {
		const struct target *old = target_set_find(*set, target->name);
		if (old && target_is_same(old, target))
			continue;
		is_same = false;
		log_target_change(old, target);
	}
	target_set_unref(is_same ? built : *set);
	if (!is_same)
		*set = built;
	return 0;
}

/* ---- the configured targets ---- */

static void want_alias_targets(struct target_collector *collector, const struct zone *zone)
{
	const struct zone_aliases list = zone_alias_names(zone);
	uint8_t wire[ZONE_MAX_NAME];

	for (size_t i = 0; i < list.n; i++) {
		const struct rrset_wire *record = target_alias_at(zone, list.names[i]);
		struct span target = record ? target_of_rrset(zone, record, wire) : SPAN_NONE;
		if (target.len)
			targets_want(collector, target);
	}
}

static void want_endpoint_targets(struct target_collector *collector, const struct steer_conf *conf)
{
	for (size_t i = 0; i < conf->n_names; i++) {
		for (size_t region = 0; conf->names[i].endpoints && region < conf->n_regions;
		     region++) {
			const struct endpoints *endpoints = conf->names[i].endpoints[region];

			for (size_t k = 0; endpoints && k < endpoints->n_hosts; k++)
				targets_want(collector, endpoints->hosts[k].name);
			for (size_t k = 0;
			     endpoints && k < endpoints->n_addresses + endpoints->n_hosts; k++)
				targets_want(collector,
					     endpoints_options(endpoints, k)->target_name);
		}
	}
}

/* Every source of host names is listed here. */
static void want_all_targets(struct target_collector *collector, const struct gtm_config *config)
{
	for (size_t i = 0; i < zone_set_n_zones(collector->zones); i++)
		want_alias_targets(collector, zone_set_at(collector->zones, i));
	want_endpoint_targets(collector, &config->steering.conf);
}

struct target_cache *gtm_targets_cache(struct gtm_targets *targets)
{
	return targets->cache;
}

int gtm_targets_list(struct target_cache *cache, const struct gtm_config *config,
		     const struct zone_set *zones, struct target_set **ret_set)
{
	struct target_collector collector = { .cache = cache, .zones = zones, .is_preview = true };

	want_all_targets(&collector, config);
	*ret_set = collector.set;
	return err_pass(collector.r);
}

static void schedule_target_upkeep(struct gtm_targets *targets)
{
	struct loop_timer *timer = &targets->upkeep;

	loop_timer_set(timer,
		       mono_min(timer->at, mono_add_ms(loop_now(targets->setup.loop), MS_PER_S)));
}

struct target_set *gtm_targets_served(struct gtm_targets *targets)
{
	const struct gtm_config *config = *targets->setup.config;
	struct target_collector collector = { .cache = targets->cache, .zones = config->zones };
	uint64_t revision = target_cache_count(targets->cache).revision;
	const struct gtm_dns_conf *dns = &config->gtm->dns;
	uintptr_t before = (uintptr_t)targets->set;

	if (targets->zones == config->zones && targets->revision == revision)
		return targets->set;
	collector.r = target_cache_set_resolvers(targets->cache, dns->resolvers, dns->n_resolvers);
	want_all_targets(&collector, config);
	int r = targets_finish(&collector, &targets->set);
	targets->aliases_are_stale = true;
	if (r < 0) {
		LOG_ERROR("target.update", kv_err(r),
			  kv_str("msg",
				 "host-name targets cannot be updated; the previous addresses "
				 "stay in use"));
		return targets->set;
	}
	if (targets->zones)
		snapshot_unref(zone_set_snapshot(targets->zones));
	targets->zones = zone_set_of(snapshot_ref(zone_set_snapshot(config->zones)));
	targets->revision = revision;
	if ((uintptr_t)targets->set != before)
		loop_defer_soon(targets->setup.loop, &targets->change_task);
	if (targets->set)
		schedule_target_upkeep(targets);
	return targets->set;
}

static void on_targets_changed(void *arg)
{
	struct gtm_targets *targets = arg;
	mono_t began = mono_read();

	gtm_targets_served(targets);
	loop_undefer(targets->setup.loop, &targets->change_task);
	targets->setup.on_change(targets->aliases_are_stale, targets->setup.arg);
	targets->rests_until =
		mono_add_ms(began, CPU_SHARE_DIVISOR * mono_diff_ms(mono_read(), began));
}

/* Thousands of host names change all the time. What is skipped here, the steering step of the next
 * second picks up. */
static void on_target_resolved(void *arg)
{
	struct gtm_targets *targets = arg;

	if (!mono_before(loop_now(targets->setup.loop), targets->rests_until))
		on_targets_changed(targets);
}

/* ---- ALIAS answers ---- */

static bool alias_signatures_are_due(const struct gtm_targets *targets)
{
	const struct alias_table_facts facts = alias_table_describe(targets->aliases);
	int64_t now_s = loop_wall_s(targets->setup.loop);

	return now_s >= facts.renew_s || now_s < facts.signed_s;
}

int gtm_targets_aliases(struct gtm_targets *targets, const struct steer_table *steer,
			const struct target_set *steered, struct alias_table **ret_aliases)
{
	const struct alias_source source = {
		.zones = (*targets->setup.config)->zones,
		.targets = gtm_targets_served(targets),
		.steer = steer,
		.signer_of = gtm_signer_of,
		.before = targets->aliases,
		.now_s = loop_wall_s(targets->setup.loop),
	};
	struct alias_table *table;

	if (targets->zones != source.zones) /* the old set may name the wrong steered names */
		return err_new(-ENOMEM);
	if (targets->aliases_are_stale || alias_signatures_are_due(targets) ||
	    alias_table_describe(targets->aliases).follows_steering) {
		int r = alias_table_new(&source, &table);
		if (r < 0)
			return err_pass(r);
		alias_table_unref(targets->aliases);
		targets->aliases = table;
		/* After a change of a zone, the next steering step may find other trees. */
		targets->aliases_are_stale = steered != source.targets;
		targets->n_signed += alias_table_describe(table).n_signed;
	}
	*ret_aliases = alias_table_ref(targets->aliases);
	return 0;
}

/* ---- targets.json ---- */

static bool encode_saved_targets(void *arg, struct buf *out)
{
	struct gtm_targets *targets = arg;
	uint64_t revision = target_cache_count(targets->cache).revision;

	if (revision == targets->revision_saved)
		return false;
	CLEANUP(json_drop) json_t *root = target_cache_save(targets->cache);
	json_into(out, root);
	targets->revision_saved = revision;
	return true;
}

static int decode_saved_targets(void *targets, struct span bytes)
{
	return err_pass(target_cache_load(((struct gtm_targets *)targets)->cache, bytes));
}

static struct saved_state targets_file = {
	.name = "targets.json",
	.file = &state_json,
	.max_bytes = TARGET_FILE_MAX_BYTES,
	.period_ms = SAVE_MS,
	.encode = encode_saved_targets,
	.decode = decode_saved_targets,
	.unread = { LOG_LEVEL_WARN, "target.unread",
		    "the saved addresses of host-name targets cannot be read; they are unknown "
		    "until a resolver responds" },
	.unsaved = { LOG_LEVEL_WARN, "target.unsaved",
		     "the addresses of host-name targets cannot be saved; after a restart, they "
		     "are unknown until a resolver responds" },
};

/* ---- life cycle ---- */

static void on_target_upkeep(void *arg)
{
	struct gtm_targets *targets = arg;

	saved_state_changed(&targets_file);
	if (alias_signatures_are_due(targets))
		targets->setup.on_change(true, targets->setup.arg);
	if (targets->set)
		schedule_target_upkeep(targets);
}

int gtm_targets_open(const struct gtm_targets_setup *setup, struct gtm_targets **ret_targets)
{
	struct gtm_targets *targets = calloc(1, sizeof(*targets));

	if (!targets)
		return err_new(-ENOMEM);
	targets->setup = *setup;
	targets->change_task = (struct loop_task){ .fn = on_targets_changed, .arg = targets };
	loop_timer_init(&targets->upkeep, targets->setup.loop, on_target_upkeep, targets);
	int r = target_cache_new(targets->setup.loop, on_target_resolved, targets, &targets->cache);
	if (r < 0) {
		free(targets);
		return err_pass(r);
	}
	(void)saved_state_open(&targets_file, targets);
	*ret_targets = targets;
	return 0;
}

void gtm_targets_close(struct gtm_targets *targets)
{
	if (!targets)
		return;
	saved_state_close(&targets_file);
	loop_undefer(targets->setup.loop, &targets->change_task);
	loop_timer_stop(&targets->upkeep);
	alias_table_unref(targets->aliases);
	target_set_unref(targets->set);
	target_cache_free(targets->cache);
	if (targets->zones)
		snapshot_unref(zone_set_snapshot(targets->zones));
	free(targets);
}

/* ---- /status and /metrics ---- */

json_t *gtm_targets_json(const struct gtm_targets *targets)
{
	json_t *list = json_array();
	char name[4 * ZONE_MAX_NAME];

	for (const struct target *target = target_set_first(targets->set); target;
	     target = target_set_next(target))
		json_array_append_new(
			list,
			json_pack("{s:s, s:o, s:o}", "name",
				  zone_name_to_text(target->name, name, sizeof(name)), "a",
				  target_rrset_to_json(&target->families[TARGET_IPV4]), "aaaa",
				  target_rrset_to_json(&target->families[TARGET_IPV6])));
	return list;
}

enum { TARGETS_BY_STATE, TARGET_QUERIES, ALIAS_SIGNINGS };
/* clang-format off */
static const struct metric_def target_metric_defs[] = {
	[TARGETS_BY_STATE] = { "meridian_gtm_targets",              METRIC_GAUGE,   "Reports the number of host-name targets of ALIAS records and endpoints, by record type and state." },
	[TARGET_QUERIES]   = { "meridian_gtm_target_queries_total", METRIC_COUNTER, "Counts queries to resolvers for host-name targets, by result. NXDOMAIN and NODATA count as answered." },
	[ALIAS_SIGNINGS]   = { "meridian_gtm_alias_signed_total",   METRIC_COUNTER, "Counts the answers of ALIAS records that were signed because they were new, had changed or were due for renewal." },
};
/* clang-format on */

void gtm_targets_write_metrics(const struct gtm_targets *targets, struct metric_scrape *sheet)
{
	const struct target_cache_counts counts = target_cache_count(targets->cache);
	const struct metric_def *defs = target_metric_defs;

	for (enum target_family f = 0; targets->set && f < TARGET_N_FAMILIES; f++) {
		unsigned n[TARGET_STEERED + 1] = { 0 };
		for (const struct target *target = target_set_first(targets->set); target;
		     target = target_set_next(target))
			n[target->families[f].state]++;
		for (enum target_state state = 0; state < ARRAY_LEN(n); state++)
			metric_emit(sheet, &defs[TARGETS_BY_STATE],
				    METRIC_LABELS("type", f == TARGET_IPV4 ? "A" : "AAAA", "state",
						  target_state_name(state)),
				    n[state]);
	}
	metric_emit(sheet, &defs[TARGET_QUERIES], METRIC_LABELS("result", "answered"),
		    (double)counts.n_answered);
	metric_emit(sheet, &defs[TARGET_QUERIES], METRIC_LABELS("result", "failed"),
		    (double)counts.n_failed);
	metric_emit(sheet, &defs[ALIAS_SIGNINGS], NULL, (double)targets->n_signed);
}
