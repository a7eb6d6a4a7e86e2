/* SPDX-License-Identifier: Apache-2.0
 *
 * targets: a region that disappears from the snapshot keeps its pool, without edges, because
 * fetches may still be using it.
 */
#include "edge/rescue/targets.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	MAX_HAVENS = 256,
	CONNECT_MS = 2000, /* intercontinental TCP and TLS handshakes with one lost packet */
	SILENCE_MS = 5000, /* an intercontinental PING that is lost three times */
	SHUN_MS = 5000,
	/* An edge that declines a request has read none of its body, so at most a stream's window
	 * and queue have been sent. */
	HELD_BODY_BYTES = 1024 * 1024,
};

struct havens {
	struct havens_setup setup;
	struct requester_limits limits;
	struct chart *chart; /* a reference; NULL: none yet */
	SLIST_HEAD(, haven) all;
	size_t n;
	const struct rescue_row *rows[]; /* per service, in the snapshot; NULL: none */
};

/* The other edge has the same origin timeouts as this one, and must time out first. */
static struct requester_limits limits_of(const struct havens_setup *setup)
{
	int64_t head_ms = 0, send_ms = 0, read_ms = 0;

	for (size_t i = 0; i < setup->world->n_pools; i++) {
		const struct pool_conf *pool = setup->world->pools[i].conf;
		int64_t before_ms = pool->queue.timeout_ms + pool->connect_timeout_ms;

		head_ms = MAX(head_ms, before_ms + pool->first_byte_timeout_ms);
		send_ms = MAX(send_ms, before_ms + pool->send_timeout_ms);
		read_ms = MAX(read_ms, pool->read_timeout_ms);
	}
	return (struct requester_limits){
		.send_timeout_ms = send_ms + CONNECT_MS,
		.first_byte_timeout_ms = head_ms + CONNECT_MS,
		.read_timeout_ms = read_ms + CONNECT_MS,
		.max_head_bytes = setup->max_head_bytes + HAVEN_MORE_HEAD_BYTES,
	};
}

int havens_new(const struct havens_setup *setup, struct havens **ret_havens)
{
	struct havens *havens =
		calloc(1, sizeof(*havens) + setup->n_services * sizeof(const struct rescue_row *));

	if (!havens)
		return err_new(-ENOMEM);
	havens->setup = *setup;
	havens->limits = limits_of(setup);
	*ret_havens = havens;
	return 0;
}

static void haven_free(struct haven *haven)
{
	pool_free(haven->pool.pool);
	origin_set_free(haven->pool.origins);
	free(haven);
}

void havens_free(struct havens *havens)
{
	struct haven *haven, *next;

	if (!havens)
		return;
	SLIST_FOREACH_SAFE(haven, &havens->all, link, next)
	haven_free(haven);
	chart_unref(havens->chart);
	free(havens);
}

static struct haven *haven_find(const struct havens *havens, const char *region)
{
	struct haven *haven;

	SLIST_FOREACH(haven, &havens->all, link)
	{
		if (strcmp(haven->region, region) == 0)
			break;
	}
	return haven;
}

static int haven_add(struct havens *havens, const char *region)
{
	const struct exchange_env *env = havens->setup.env;
	const struct pool_setup balance = { .policy = POOL_LEAST_CONNECTIONS };
	const struct origin_setup origins = {
		.loop = env->loop,
		.slab = env->slab,
		.metrics = env->metrics,
		.protocol = POOL_HTTP2,
		.tls = havens->setup.tls,
		.limits = havens->limits,
		.connect_timeout_ms = CONNECT_MS,
		.idle_timeout_ms = HAVEN_IDLE_MS,
		.silence_ms = SILENCE_MS,
		.max_fd = env->origin_max_fd,
	};
	struct haven *haven = havens->n < MAX_HAVENS ? calloc(1, sizeof(*haven)) : NULL;

	if (!haven)
		return err_new(-ENOMEM);
	snprintf(haven->region, sizeof(haven->region), "%s", region);
	snprintf(haven->name, sizeof(haven->name), "rescue:%s", region);
	haven->conf = (struct pool_conf){ .name = haven->name,
					  .retries = 1,
					  .retry.max_body_bytes = HELD_BODY_BYTES };
	haven->pool = (struct exchange_pool){ .conf = &haven->conf,
					      .retry = retry_rules_of(&haven->conf),
					      .is_of_edges = true };
	int r = pool_new(&balance, &haven->pool.pool);
	if (r == 0)
		r = origin_set_new(&origins, &haven->pool.origins);
	if (r < 0) {
		haven_free(haven);
		return err_pass(r);
	}
	SLIST_INSERT_HEAD(&havens->all, haven, link);
	havens->n++;
	return 0;
}

/* A NULL `region` removes all edges. */
static int haven_set_edges(struct haven *haven, const struct ways_region *region)
{
	char name[EDGE_TLS_NAME_MAX], servers[CHART_MAX_EDGES][sizeof(name) + sizeof(":65535")];
	struct origin_fact edges[CHART_MAX_EDGES];
	const struct origin_pool_fact facts = { .origins = edges,
						.n_origins = region ? region->n_edges : 0 };

	MUST(facts.n_origins <= CHART_MAX_EDGES);
	for (size_t i = 0; i < facts.n_origins; i++) {
		const struct ways_edge *edge = &region->edges[i];

		edge_tls_name(&edge->id, haven->region, name);
		snprintf(servers[i], sizeof(servers[i]), "%s:%u", name, addr_port(&edge->addr));
		edges[i] = (struct origin_fact){ .id = origin_id(haven->name, name, &edge->addr),
						 .server = servers[i],
						 .addr = edge->addr,
						 .weight = 1,
						 .state = ORIGIN_UP,
						 .standing = ORIGIN_IN };
	}
	return err_pass(exchange_pool_set(&haven->pool, &facts));
}

int havens_set_chart(struct havens *havens, struct chart *chart)
{
	struct haven *haven;
	bool failed = false;

	snapshot_ref(&chart->snapshot);
	chart_unref(havens->chart);
	havens->chart = chart;
	for (size_t i = 0; i < havens->setup.n_services; i++)
		havens->rows[i] = chart_row(chart, havens->setup.world->service_confs[i].name);
	for (size_t i = 0; i < chart->ways.n_regions; i++) {
		const struct ways_region *region = &chart->ways.regions[i];

		if (region->n_edges && !haven_find(havens, region->name))
			failed |= haven_add(havens, region->name) < 0;
	}
	SLIST_FOREACH(haven, &havens->all, link)
	failed |= haven_set_edges(haven, chart_region(chart, haven->region)) < 0;
	return failed ? err_new(-ENOMEM) : 0;
}

/* ---- sending ---- */

static bool region_is_drained(const struct havens *havens, size_t service)
{
	return havens->rows[service] && havens->rows[service]->is_drained;
}

bool havens_is_drained(const struct havens *havens, size_t service)
{
	return (havens->chart && havens->chart->source.is_drained) ||
	       region_is_drained(havens, service);
}

uint32_t havens_excess(const struct havens *havens, size_t service)
{
	return budget_excess(havens->setup.budget, service);
}

uint32_t havens_forward(const struct havens *havens, size_t service)
{
	return havens->rows[service] ? havens->rows[service]->forward : 0;
}

static bool may_ask(const struct haven *haven, const struct havens_tried *tried, mono_t at)
{
	for (size_t i = 0; i < tried->n; i++) {
		if (tried->at[i] == haven)
			return false;
	}
	return haven && origin_set_count(haven->pool.origins) &&
	       !mono_before(at, haven->shunned_until);
}

/* Skips targets that are in backoff at time `at`. */
static struct haven *best_of(struct havens *havens, size_t service,
			     const struct havens_tried *tried, mono_t at)
{
	const struct exchange_env *env = havens->setup.env;
	const struct rescue_row *row = havens->rows[service];
	struct haven *haven = haven_find(havens, env->region);

	if (havens->chart->source.is_drained && !region_is_drained(havens, service) &&
	    may_ask(haven, tried, at))
		return haven;
	for (size_t i = 0; row && i < row->n_targets; i++) {
		haven = haven_find(havens, row->targets[i].region);
		if (may_ask(haven, tried, at) &&
		    budget_send(havens->setup.budget, service, row, i, loop_now(env->loop)))
			return haven;
	}
	return NULL;
}

struct haven *havens_next(struct havens *havens, size_t service, bool is_lost,
			  struct havens_tried *tried)
{
	if (!havens->chart || tried->n == ARRAY_LEN(tried->at))
		return NULL;
	struct haven *haven = best_of(havens, service, tried, loop_now(havens->setup.env->loop));
	if (!haven && is_lost)
		haven = best_of(havens, service, tried, MONO_NEVER);
	if (haven)
		tried->at[tried->n++] = haven;
	return haven;
}

void haven_shun(struct haven *haven, mono_t now)
{
	haven->shunned_until = mono_add_ms(now, SHUN_MS);
}

/* ---- receiving ---- */

bool havens_believe(const struct havens *havens, const struct edge_peer *peer)
{
	return havens->chart && edge_tls_holds(peer, havens->chart->source.evicted,
					       loop_wall_s(havens->setup.env->loop));
}

bool havens_take(struct havens *havens, size_t service)
{
	return !havens_is_drained(havens, service) && !havens_forward(havens, service) &&
	       budget_take(havens->setup.budget, service, loop_now(havens->setup.env->loop));
}
