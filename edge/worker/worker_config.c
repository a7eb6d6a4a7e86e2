/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_config: the pools are freed with the last reference, which an exchange may hold long after
 * a reload.
 */
#include "edge/worker/worker_config.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics.h"
#include "edge/outcome/recorder.h"
#include "edge/rescue/targets.h"

#define WORLD_KIND OBJ_KIND('w', 'r', 'l', 'd')

struct worker_world {
	uint32_t kind;
	struct exchange_world world;
	struct edge_plan *plan;             /* a reference */
	struct worker_world *older, *newer; /* this worker's other live ones; not references */
};

static void world_free(struct exchange_world *base)
{
	struct worker_world *world = CONTAINER_OF(base, struct worker_world, world);

	MUST(world->kind == WORLD_KIND);
	if (world->older)
		world->older->newer = world->newer;
	if (world->newer)
		world->newer->older = world->older;
	for (size_t i = 0; i < base->n_pools; i++) {
		queue_free(base->pools[i].queue);
		free(base->pools[i].latencies);
		pool_free(base->pools[i].pool);
		origin_set_free(base->pools[i].origins);
	}
	free(base->pools);
	free(base->outcome_rates);
	for (size_t i = 0; i < base->n_service_metrics; i++)
		metric_block_free(base->service_metrics[i]);
	free(base->service_metrics);
	havens_free(base->havens);
	regex_scratch_free(base->scratch);
	access_logs_free(base->logs);
	edge_plan_unref(world->plan);
	OBJ_FREE(world);
}

static int pool_make(const struct exchange_env *env, const struct edge_plan *plan, size_t i,
		     struct rng *rng, struct exchange_pool *ret_pool)
{
	const struct pool_conf *conf = &plan->edge->pools[i];
	const struct origin_setup setup = {
		.loop = env->loop,
		.slab = env->slab,
		.protocol = (enum pool_protocol)conf->protocol,
		.metrics = env->metrics,
		.tls = plan->pool_tls[i],
		.server_name = conf->tls.server_name,
		.limits = { .send_timeout_ms = conf->send_timeout_ms,
			    .first_byte_timeout_ms = conf->first_byte_timeout_ms,
			    .read_timeout_ms = conf->read_timeout_ms,
			    .max_head_bytes = plan->edge->limits.response_head_bytes,
			    .max_fields = (uint16_t)plan->edge->limits.response_fields,
			    .accept_invalid = conf->accept_invalid_responses },
		.connect_timeout_ms = conf->connect_timeout_ms,
		.max_idle = conf->proxy_protocol ? 0 : conf->max_idle_connections,
		.idle_timeout_ms = conf->idle_timeout_ms,
		.max_fd = env->origin_max_fd,
	};

	ret_pool->conf = conf;
	const struct pool_setup balance = {
		.policy = (enum pool_policy)conf->balance,
		.table = (enum pool_table)conf->hash.table,
		.load_factor_pct = conf->hash.load_factor,
		.load_floor = conf->hash.load_floor,
		.slow_start_ms = conf->slow_start_ms,
		.zone_min_up_pct = conf->zone_min_up,
		.seed = rng_u64(rng),
		.records = pool_ejects(conf),
	};
	const struct queue_setup queue = {
		.hall = plan->pool_halls[i],
		.mailbox = env->mailbox,
		.max = conf->queue.max,
		.timeout_ms = conf->queue.timeout_ms,
	};
	ret_pool->hash_key = plan->pool_keys[i];
	ret_pool->retry = retry_rules_of(conf);
	if (conf->hedge.set) {
		ret_pool->latencies = calloc(1, sizeof(*ret_pool->latencies));
		if (!ret_pool->latencies)
			return err_new(-ENOMEM);
	}
	int r = pool_new(&balance, &ret_pool->pool);
	if (r == 0 && conf->queue.max)
		r = queue_new(&queue, &ret_pool->queue);
	if (r == 0)
		r = origin_set_new(&setup, &ret_pool->origins);
	return err_pass(r);
}

static int havens_make(const struct exchange_env *env, const struct edge_plan *plan,
		       struct exchange_world *world)
{
	const struct havens_setup setup = {
		.env = env,
		.world = world,
		.n_services = plan->edge->n_services,
		.max_head_bytes = plan->edge->limits.response_head_bytes,
		.tls = plan->rescue.client,
		.budget = plan->rescue.budget,
	};

	return err_pass(havens_new(&setup, &world->havens));
}

static int service_metrics_make(const struct edge_conf *edge, struct exchange_world *world)
{
	size_t n = MIN(edge->n_services, (size_t)EDGE_METRICS_MAX_SERVICES);
	int r = 0;

	world->service_metrics = calloc(n + 1, sizeof(struct metric_block *));
	if (!world->service_metrics)
		return err_new(-ENOMEM);
	world->n_service_metrics = n;
	for (size_t i = 0; r == 0 && i < n; i++)
		r = edge_metrics_new_for(edge->services[i].name, &world->service_metrics[i]);
	return err_pass(r);
}

int worker_world_new(const struct exchange_env *env, struct edge_plan *plan,
		     struct exchange_world **ret_world)
{
	struct worker_world *world = OBJ_NEW(struct worker_world, WORLD_KIND);
	const struct edge_conf *edge = plan->edge;
	struct rng rng;

	if (!world)
		return err_new(-ENOMEM);
	rng_seed_os(&rng); /* so that workers do not rotate in step */
	world->plan = edge_plan_ref(plan);
	world->world = (struct exchange_world){
		.n_refs = 1,
		.free = world_free,
		.services = plan->services,
		.maps = plan->maps,
		.forward = &edge->forwarded,
		.error_pages = plan->error_pages,
		.service_confs = edge->services,
		.brownouts = plan->brownouts,
		.demand = demand_counters(plan->demand),
		.outcome_rates = calloc(edge->n_services * N_OUTCOME_CLASSES + 1,
					sizeof(struct outcome_rate)),
		.tracer = edge->tracing.set ? &plan->tracer : NULL,
		.total_timeout_ms = edge->timeouts.total_ms,
		.max_lag_us = edge->limits.lag_ms * 1000,
		.tunnel_idle_ms = edge->timeouts.tunnel_idle_ms,
		.pools = calloc(edge->n_pools + 1, sizeof(struct exchange_pool)),
	};
	int r = world->world.pools && world->world.outcome_rates ? 0 : err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < edge->n_pools; i++) {
		world->world.n_pools = i + 1;
		r = pool_make(env, plan, i, &rng, &world->world.pools[i]);
	}
	if (r == 0)
		r = service_metrics_make(edge, &world->world);
	if (r == 0 && plan->rescue.budget)
		r = havens_make(env, plan, &world->world);
	if (r == 0)
		r = regex_scratch_new(REGEX_MAX_STEPS, &world->world.scratch);
	if (r == 0 && edge->n_access_logs)
		r = access_logs_new(plan->logs, edge->n_access_logs,
				    env->world ? env->world->logs : NULL, env->loop, env->metrics,
				    &world->world.logs);
	if (r < 0) {
		exchange_world_unref(&world->world);
		return err_pass(r);
	}
	if (env->world) {
		world->older = CONTAINER_OF(env->world, struct worker_world, world);
		world->older->newer = world;
	}
	*ret_world = &world->world;
	return 0;
}

/* Requests that began before a reload still retry and queue in the older pools. Those must follow
 * discovery too, or a retry could reach an address that has been removed since. */
static int older_worlds_set_origins(struct worker_world *world, const struct origin_view *origins)
{
	while ((world = world->older)) {
		for (size_t i = 0; i < world->world.n_pools; i++) {
			struct exchange_pool *pool = &world->world.pools[i];
			const struct origin_pool_fact *facts =
				pool->conf->discover.set
					? origin_view_pool(origins, pool->conf->name)
					: NULL;
			int r = facts ? exchange_pool_set(pool, facts) : 0;
			if (r < 0)
				return err_pass(r);
		}
	}
	return 0;
}

int worker_world_set_origins(struct exchange_world *world, const struct origin_view *origins)
{
	MUST(origins->n_pools == world->n_pools);
	for (size_t i = 0; i < world->n_pools; i++) {
		int r = exchange_pool_set(&world->pools[i], &origins->pools[i]);
		if (r < 0)
			return err_pass(r);
	}
	return err_pass(
		older_worlds_set_origins(CONTAINER_OF(world, struct worker_world, world), origins));
}
