/* SPDX-License-Identifier: Apache-2.0
 *
 * route_effects: compares what two configurations do with one request. It compares results, not
 * routes, so a new name or order alone has no effect.
 */
#include "core/base/hash.h"
#include "edge/predict/predict_priv.h"

const char *route_effects_subject(struct predictor *p, const struct replay *replay)
{
	if (!replay->host)
		return arena_printf(&p->arena, "listener %s", replay->listener->name) ?: "";
	if (!replay->service || !replay->route)
		return replay->host;
	const struct route_conf *conf = replay->route->conf;
	const char *path = conf->path.regex ?: conf->path.exact ?: conf->path.prefix ?: "/";
	if (!replay->route->match)
		return arena_printf(&p->arena, "%s %s", replay->host, path) ?: "";
	return arena_printf(&p->arena, "%s routes[%td] %s", replay->host,
			    conf - replay->service->conf->routes, path)
		       ?: "";
}

/* ---- pools ---- */

/* Of where the pool sends requests, whatever the order of its origins. */
static uint64_t pool_origins_hash(const struct pool_conf *pool)
{
	const struct discover_conf *from = &pool->discover;
	/* A file's directory changes with each revision. */
	const char *sources[] = { from->file ? basename(from->file) : NULL,
				  from->srv,
				  from->etcd.prefix,
				  from->kubernetes.service,
				  from->kubernetes.name_space,
				  from->kubernetes.port };
	uint64_t hash = 2 * (uint64_t)pool->protocol + pool_uses_tls(pool);

	for (size_t i = 0; i < ARRAY_LEN(sources); i++)
		hash += sources[i] ? hash_fixed(span_str(sources[i]), i) : 0;
	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_conf *origin = &pool->origins[i];
		hash += origin->weight ? hash_fixed(span_str(origin->address), origin->backup) : 0;
	}
	return hash;
}

/* Pools rarely change order, so the search starts at `from`. */
static uint32_t pool_named(const struct edge_conf *edge, const char *name, size_t from)
{
	for (size_t k = 0; k < edge->n_pools; k++) {
		size_t i = (from + k) % edge->n_pools;
		if (strcmp(edge->pools[i].name, name) == 0)
			return (uint32_t)i;
	}
	return UINT32_MAX;
}

static const struct pool_fate *pool_fate_of(struct predictor *p, uint32_t at)
{
	const struct edge_conf *before = p->before.config->edge, *after = p->after.config->edge;
	struct pool_fate *fate = &p->pools[at];

	if (fate->is_known)
		return fate;
	uint64_t hash = pool_origins_hash(&before->pools[at]);
	fate->is_known = true;
	fate->successor = pool_named(after, before->pools[at].name, at);
	if (fate->successor != UINT32_MAX)
		fate->has_other_origins = pool_origins_hash(&after->pools[fate->successor]) != hash;
	for (size_t k = 0; fate->successor == UINT32_MAX && k < after->n_pools; k++) {
		size_t i = (at + k) % after->n_pools;
		if (pool_origins_hash(&after->pools[i]) == hash)
			fate->successor = (uint32_t)i;
	}
	return fate;
}

size_t replay_n_pools(const struct replay *replay)
{
	if (replay->action != ROUTE_PROXY &&
	    !(replay->action == ROUTE_FILES && replay->route->conf->proxy.set))
		return 0;
	return replay->route && replay->route->split_pools
		       ? replay->route->conf->proxy.split.n_parts
		       : 1;
}

/* A pool, and its part of the points of traffic_split.h, from 0 to 1. */
struct pool_range {
	uint32_t pool;
	double from, to;
};

static struct pool_range pool_range_at(const struct replay *replay, size_t at)
{
	if (!replay->route || !replay->route->split_pools)
		return (struct pool_range){ replay->pool, 0, 1 };
	const struct split_conf *split = &replay->route->conf->proxy.split;
	double total = 0, from = 0;

	for (size_t i = 0; i < split->n_parts; i++) {
		from += i < at ? split->parts[i].weight : 0;
		total += split->parts[i].weight;
	}
	return (struct pool_range){ replay->route->split_pools[at], from / total,
				    (from + split->parts[at].weight) / total };
}

/* A client keeps its point, so the overlap of two ranges goes from one pool to the other. Returns
 * whether any request keeps its pool. */
static bool pool_effects(struct predictor *p, const char *subject, const struct replay *was,
			 const struct replay *will)
{
	bool any_stays = false;

	for (size_t i = 0; i < replay_n_pools(was); i++) {
		const struct pool_range from = pool_range_at(was, i);
		const struct pool_fate *fate = pool_fate_of(p, from.pool);
		const char *name = p->before.config->edge->pools[from.pool].name;

		for (size_t k = 0; k < replay_n_pools(will); k++) {
			const struct pool_range to = pool_range_at(will, k);
			double start = MAX(from.from, to.from), share = MIN(from.to, to.to) - start;

			if (share <= 0)
				continue;
			any_stays |= to.pool == fate->successor;
			if (to.pool != fate->successor)
				prediction_add_share(&p->report, share, EFFECT_CHANGE, subject,
						     "move from pool %s to pool %s", name,
						     p->after.config->edge->pools[to.pool].name);
			else if (fate->has_other_origins)
				prediction_add_share(&p->report, share, EFFECT_UNKNOWN, NULL,
						     "could not evaluate the responses of pool %s: "
						     "its origins change",
						     name);
		}
	}
	return any_stays;
}

/* ---- timeouts ---- */

enum { TIMEOUT_TOTAL, TIMEOUT_FIRST_BYTE, TIMEOUT_TRY, N_TIMEOUTS };

/* The lowest of the route's pools. INT64_MAX: none. */
static int64_t replay_timeout_ms(const struct edge_conf *edge, const struct replay *replay,
				 int which)
{
	const struct request_timeouts *own =
		replay->route ? replay->route->conf->merged_timeouts : NULL;
	int64_t ms = INT64_MAX;

	if (which == TIMEOUT_TOTAL)
		return (own && own->total_set ? own->total_ms : edge->timeouts.total_ms) ?: ms;
	for (size_t i = 0; i < replay_n_pools(replay); i++) {
		const struct pool_range range = pool_range_at(replay, i);
		const struct pool_conf *pool = &edge->pools[range.pool];
		int64_t of_pool = which == TIMEOUT_TRY ? pool->retry.try_timeout_ms
						       : timeout_or(own ? own->first_byte_ms : 0,
								    pool->first_byte_timeout_ms);

		ms = of_pool && range.to > range.from ? MIN(ms, of_pool) : ms;
	}
	return ms;
}

void timeout_effects(struct predictor *p, const struct request_sample *sample,
		     const struct replay *was, const struct replay *will)
{
	static const char *const names[N_TIMEOUTS] = { "total", "first-byte", "per-try" };
	int64_t body_ms = sample->body_time_key
				  ? path_times_peak_ms(p->load->times, sample->body_time_key)
				  : 0;

	for (int i = 0; i < N_TIMEOUTS && was->action == will->action; i++) {
		int64_t ms = replay_timeout_ms(p->after.config->edge, will, i);
		int64_t took_ms =
			i == TIMEOUT_TOTAL ? sample->head_ms + MAX(body_ms, 0) : sample->origin_ms;

		if (took_ms > ms && ms < replay_timeout_ms(p->before.config->edge, was, i))
			prediction_add(&p->report, EFFECT_WARNING, route_effects_subject(p, will),
				       "take longer than the new %s timeout of %lld ms", names[i],
				       (long long)ms);
	}
}

/* ---- guards ---- */

/* The listener's rules, then the route's. */
struct rule_list {
	const struct guard_chain *chains[2];
};

static struct rule_list rule_list_of(const struct replay_config *in, const struct replay *replay)
{
	return (struct rule_list){
		{ in->config->listener_guards[replay->listener - in->config->edge->listeners],
		  replay->route ? replay->route->guards : NULL }
	};
}

/* Counts the enforced rules of the same kind as `like`; with `by_name`, only in its guard. */
static unsigned count_like_rules(const struct rule_list *list, const struct guard_link *like,
				 bool by_name)
{
	const struct guard_link *link;
	unsigned n = 0;

	for (size_t k = 0; k < ARRAY_LEN(list->chains); k++) {
		for (size_t i = 0; (link = guard_chain_at(list->chains[k], i)); i++)
			n += link->rule->kind == like->rule->kind &&
			     replay_rule_is_enforced(link) &&
			     (!by_name || strcmp(link->conf->name, like->conf->name) == 0);
	}
	return n;
}

/* True if the guard's name is gone, and the request meets as many rules of this kind as before. */
static bool guard_seems_renamed(const struct predictor *p, const struct guard_link *link,
				const struct rule_list *before, const struct rule_list *after)
{
	const struct edge_conf *edge = p->after.config->edge;

	for (size_t i = 0; i < edge->n_guards; i++) {
		if (strcmp(edge->guards[i].name, link->conf->name) == 0)
			return false;
	}
	return count_like_rules(after, link, false) >= count_like_rules(before, link, false);
}

/* Reports each guard that has a rule in `list` and not in `other`. */
static void report_extra_guards(struct predictor *p, const char *subject,
				const struct rule_list *list, const struct rule_list *other,
				bool is_lost)
{
	const struct guard_link *link;

	for (size_t k = 0; k < ARRAY_LEN(list->chains); k++) {
		uint64_t reported = 0;

		for (size_t i = 0; (link = guard_chain_at(list->chains[k], i)); i++) {
			if (reported >> link->guard & 1 || !replay_rule_is_enforced(link) ||
			    count_like_rules(other, link, true) ||
			    (is_lost && guard_seems_renamed(p, link, list, other)))
				continue;
			reported |= UINT64_C(1) << link->guard;
			prediction_add(&p->report, is_lost ? EFFECT_WARNING : EFFECT_CHANGE, NULL,
				       "%s %s guard %s", subject,
				       is_lost ? "loses its" : "gains the", link->conf->name);
		}
	}
}

/* A redirect exposes nothing. */
static void guard_effects(struct predictor *p, const char *subject, const struct replay *was,
			  const struct replay *will)
{
	const struct rule_list before = rule_list_of(&p->before, was),
			       after = rule_list_of(&p->after, will);

	if (will->action == ROUTE_REDIRECT)
		return;
	if (!will->failure)
		report_extra_guards(p, subject, &before, &after, true);
	if (!was->failure)
		report_extra_guards(p, subject, &after, &before, false);
	else if (!will->failure && !will->unknown_guard &&
		 (was->status == 401 || was->status == 403))
		prediction_add(&p->report, EFFECT_WARNING, subject, "would no longer be denied");
}

/* ---- actions ---- */

static const char *action_text(const struct replay_config *in, const struct replay *replay)
{
	switch (replay->action) {
	case ROUTE_PROXY:
		if (replay_n_pools(replay) > 1)
			return "a traffic split";
		return arena_printf(in->arena, "pool %s",
				    in->config->edge->pools[pool_range_at(replay, 0).pool].name)
			       ?: "a pool";
	case ROUTE_RESPOND:
		return "a fixed response";
	case ROUTE_REDIRECT:
		return replay->target.at || replay->route ? "a redirect" : "a redirect to HTTPS";
	case ROUTE_FILES:
		return "static files";
	}
	UNREACHABLE();
}

/* Returns whether the response may still come from the same source. */
static bool action_effects(struct predictor *p, const char *subject, const struct replay *was,
			   const struct replay *will)
{
	bool is_same_target = span_eq(was->target, will->target);

	if (was->action != will->action) {
		prediction_add(&p->report, EFFECT_CHANGE, subject, "move from %s to %s",
			       action_text(&p->before, was), action_text(&p->after, will));
		return false;
	}
	if (will->status && was->status != will->status)
		prediction_add(&p->report, EFFECT_CHANGE, subject, "would get status %u",
			       will->status);
	if (was->action == ROUTE_RESPOND)
		return span_eq(span_str(was->route->conf->respond.body),
			       span_str(will->route->conf->respond.body));
	if (!is_same_target)
		prediction_add(&p->report, EFFECT_CHANGE, subject, "would be %s to another URL",
			       was->action == ROUTE_REDIRECT ? "redirected" : "rewritten");
	if (was->action == ROUTE_REDIRECT)
		return is_same_target;
	/* The directory above a root may be that of the revision. */
	return pool_effects(p, subject, was, will) ||
	       (was->action == ROUTE_FILES && strcmp(basename(was->route->conf->files.root),
						     basename(will->route->conf->files.root)) == 0);
}

static bool falls_to_default_service(const struct replay *was, const struct replay *will)
{
	return was->service && will->service && was->host && will->host &&
	       !host_is_default(was->host) && host_is_default(will->host) &&
	       strcmp(was->service->conf->name, will->service->conf->name) != 0;
}

/* A new route that takes a part of a wider one's requests names them better. */
static bool route_is_narrower(const struct replay *will, const struct replay *was)
{
	return was->route && will->route && was->host && will->host &&
	       strcmp(was->host, will->host) == 0 && will->route->path.len > was->route->path.len &&
	       !was->route->regex && !will->route->regex;
}

void route_effects(struct predictor *p, const struct replay *was, const struct replay *will,
		   bool is_served)
{
	const char *subject =
		was->service && !will->service
			? was->host
			: route_effects_subject(p, route_is_narrower(will, was) ? will : was);

	guard_effects(p, subject, was, will);
	if (will->failure && is_served)
		prediction_add(&p->report, EFFECT_LOSS, subject, "%s", will->failure);
	if (will->failure || was->failure)
		return;
	if (!action_effects(p, subject, was, will) && is_served &&
	    falls_to_default_service(was, will))
		prediction_add(&p->report, EFFECT_LOSS, was->host,
			       "would lose their route, and fall to the default service %s",
			       will->service->conf->name);
}
