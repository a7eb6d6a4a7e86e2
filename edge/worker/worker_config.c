/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_config: the pools are freed with the last reference, which an exchange may hold long after
 * a reload.
 */
#include "edge/worker/worker_config.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/conf/conf_layers.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/outcome/outcome_recorder.h"
#include "edge/rescue/target_selection.h"
#include "edge/share/owners.h"

#define CONFIG_NODE_KIND OBJ_KIND('w', 'r', 'l', 'd')

struct worker_config_node {
	uint32_t kind;
	struct worker_config base;
	struct edge_config *compiled; /* a reference */
	struct worker_config_node *older,
		*newer; /* this worker's other live ones; not references */
};

static void worker_config_free(struct worker_config *base)
{
	struct worker_config_node *node = CONTAINER_OF(base, struct worker_config_node, base);

	MUST(node->kind == CONFIG_NODE_KIND);
	if (node->older)
		node->older->newer = node->newer;
	if (node->newer)
		node->newer->older = node->older;
	for (size_t i = 0; i < base->n_pools; i++) {
		wait_queue_free(base->pools[i].queue);
		free(base->pools[i].latencies);
		pool_free(base->pools[i].pool);
		origin_set_free(base->pools[i].origins);
	}
	free(base->pools);
	free(base->outcome_rates);
	free(base->n_finished);
	for (size_t i = 0; i < base->n_service_metrics; i++)
		metric_block_free(base->service_metrics[i]);
	free(base->service_metrics);
	rescue_targets_free(base->rescue_targets);
	owners_free(base->owners);
	regex_scratch_free(base->scratch);
	access_logs_free(base->logs);
	edge_config_unref(node->compiled);
	OBJ_FREE(node);
}

static int init_worker_pool(const struct worker_context *ctx, const struct edge_config *config,
			    size_t i, struct rng *rng, struct worker_pool *ret_pool)
{
	const struct pool_conf *conf = &config->edge->pools[i];
	const struct origin_setup setup = {
		.loop = ctx->loop,
		.slab = ctx->slab,
		.protocol = (enum pool_protocol)conf->protocol,
		.metrics = ctx->metrics,
		.tls = config->pool_tls[i],
		.server_name = conf->tls.server_name,
		.server_name_from_host = conf->tls.server_name_from_host,
		.limits = { .send_timeout_ms = conf->send_timeout_ms,
			    .first_byte_timeout_ms = conf->first_byte_timeout_ms,
			    .read_timeout_ms = conf->read_timeout_ms,
			    .max_head_bytes = config->edge->limits.response_head_bytes,
			    .max_headers = (uint16_t)config->edge->limits.response_header_count,
			    .accept_invalid = conf->accept_invalid_responses },
		.connect_timeout_ms = conf->connect_timeout_ms,
		.max_idle = conf->proxy_protocol ? 0 : conf->max_idle_connections,
		.idle_timeout_ms = conf->idle_timeout_ms,
		.has_connection_limit =
			conf->circuit_breaker.connections || conf->circuit_breaker.connecting,
		.max_fd = ctx->origin_max_fd,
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
		.record_results = pool_ejects(conf),
	};
	const struct wait_queue_setup queue = {
		.shared = config->pool_queues[i],
		.mailbox = ctx->mailbox,
		.max = conf->queue.max,
		.timeout_ms = conf->queue.timeout_ms,
	};
	ret_pool->hash_key = config->pool_keys[i];
	ret_pool->retry = retry_rules_of(conf);
	if (conf->hedge.set) {
		ret_pool->latencies = calloc(1, sizeof(*ret_pool->latencies));
		if (!ret_pool->latencies)
			return err_new(-ENOMEM);
	}
	int r = pool_new(&balance, &ret_pool->pool);
	if (r == 0 && conf->queue.max)
		r = wait_queue_new(&queue, &ret_pool->queue);
	if (r == 0)
		r = origin_set_new(&setup, &ret_pool->origins);
	return err_pass(r);
}

static int init_rescue_targets(const struct worker_context *ctx, const struct edge_config *config,
			       struct worker_config *instance)
{
	const struct rescue_targets_setup setup = {
		.ctx = ctx,
		.config = instance,
		.n_services = config->edge->n_services,
		.max_head_bytes = config->edge->limits.response_head_bytes,
		.tls = config->rescue.client,
		.budget = config->rescue.budget,
	};
	int r = rescue_targets_new(&setup, &instance->rescue_targets);

	return err_pass(r == 0 ? owners_new(&setup, &instance->owners) : r);
}

static int compare_service_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The first services have series before their first request. The others get a block with that
 * request, and again here, or their counters would expire like those of a removed service. */
static int init_service_metrics(const struct worker_config *previous,
				struct worker_config *instance)
{
	size_t n_previous = previous ? previous->n_service_metrics : 0, n_counted = 0;
	CLEANUP(free_drop) const char **counted = calloc(n_previous + 1, sizeof(*counted));
	int r = 0;

	instance->service_metrics = calloc(instance->n_services + 1, sizeof(struct metric_block *));
	if (!counted || !instance->service_metrics)
		return err_new(-ENOMEM);
	instance->n_service_metrics = instance->n_services;
	for (size_t i = 0; i < n_previous; i++) {
		if (previous->service_metrics[i])
			counted[n_counted++] = previous->service_confs[i].name;
	}
	qsort(counted, n_counted, sizeof(*counted), compare_service_names);
	for (size_t i = 0; r == 0 && i < instance->n_services; i++) {
		const char *name = instance->service_confs[i].name;

		if (i < EDGE_METRICS_MAX_SERVICES ||
		    bsearch(&name, counted, n_counted, sizeof(*counted), compare_service_names))
			r = edge_metrics_new_for(name, &instance->service_metrics[i]);
	}
	return err_pass(r);
}

static void init_recording(const struct edge_conf *edge, struct worker_config *instance)
{
	instance->has_customer_hosts = edge_has_customer_hosts(edge, NULL);
	instance->truncates_clients = edge->log.truncate_addresses;
	for (size_t i = 0; i < edge->n_services; i++) {
		if (!edge->services[i].record_requests)
			instance->unrecorded += hash_fixed(span_str(edge->services[i].name), 0);
	}
}

int worker_config_new(const struct worker_context *ctx, struct edge_config *config,
		      struct worker_config **ret_instance)
{
	struct worker_config_node *node = OBJ_NEW(struct worker_config_node, CONFIG_NODE_KIND);
	const struct edge_conf *edge = config->edge;
	struct rng rng;

	if (!node)
		return err_new(-ENOMEM);
	rng_seed_os(&rng); /* so that workers do not rotate in step */
	node->compiled = edge_config_ref(config);
	const char *files_dir = conf_revision_dir(config->conf); /* its name is their hash */
	node->base = (struct worker_config){
		.n_refs = 1,
		.free = worker_config_free,
		.services = config->services,
		.maps = config->maps,
		.forward = &edge->forwarded,
		.purge_allow = edge->purge.allow,
		.n_purge_allow = edge->purge.n_allow,
		.error_pages = config->error_pages,
		.service_confs = edge->services,
		.n_services = edge->n_services,
		.n_finished = calloc(edge->n_services + 1, sizeof(uint64_t)),
		.brownouts = config->brownouts,
		.repeat_budgets = config->repeat_budgets,
		.request_rates = request_rate_counters(config->demand),
		.outcome_rates = calloc(edge->n_services * N_OUTCOME_CLASSES + 1,
					sizeof(struct outcome_rate)),
		.tracer = edge->tracing.set ? &config->tracer : NULL,
		.total_timeout_ms = edge->timeouts.total_ms,
		.max_lag_us = edge->limits.lag_ms * 1000,
		.is_revert = config->is_revert,
		.revision = files_dir ? hash_fixed(span_str(strrchr(files_dir, '/')), 0) : 0,
		.tunnel_idle_ms = edge->timeouts.tunnel_idle_ms,
		.pools = calloc(edge->n_pools + 1, sizeof(struct worker_pool)),
	};
	init_recording(edge, &node->base);
	int r = node->base.pools && node->base.outcome_rates && node->base.n_finished
			? 0
			: err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < edge->n_pools; i++) {
		node->base.n_pools = i + 1;
		r = init_worker_pool(ctx, config, i, &rng, &node->base.pools[i]);
	}
	if (r == 0)
		r = init_service_metrics(ctx->config, &node->base);
	if (r == 0 && config->rescue.budget)
		r = init_rescue_targets(ctx, config, &node->base);
	if (r == 0)
		r = regex_scratch_new(REGEX_MAX_STEPS, &node->base.scratch);
	if (r == 0 && edge->n_access_logs)
		r = access_logs_new(config->logs, edge->n_access_logs,
				    ctx->config ? ctx->config->logs : NULL, ctx->loop, ctx->metrics,
				    &node->base.logs);
	if (r < 0) {
		worker_config_unref(&node->base);
		return err_pass(r);
	}
	if (ctx->config) {
		node->older = CONTAINER_OF(ctx->config, struct worker_config_node, base);
		node->older->newer = node;
	}
	*ret_instance = &node->base;
	return 0;
}

/* Requests that began before a reload still retry and queue in the older pools. Those must follow
 * discovery too, or a retry could reach an address that has been removed since. A pool that
 * closes TCP connections must not open one to an origin that has gone down since. */
static int older_configs_set_origins(struct worker_config_node *node,
				     const struct origin_view *origins)
{
	while ((node = node->older)) {
		for (size_t i = 0; i < node->base.n_pools; i++) {
			struct worker_pool *pool = &node->base.pools[i];
			const struct origin_pool_info *origin_pool =
				pool->conf->discover.set || pool->conf->close_on_down
					? origin_view_pool(origins, pool->conf->name)
					: NULL;
			int r = origin_pool ? worker_pool_set(pool, origin_pool) : 0;
			if (r < 0)
				return err_pass(r);
		}
	}
	return 0;
}

int worker_config_set_origins(struct worker_config *instance, const struct origin_view *origins)
{
	MUST(origins->n_pools == instance->n_pools);
	for (size_t i = 0; i < instance->n_pools; i++) {
		int r = worker_pool_set(&instance->pools[i], &origins->pools[i]);
		if (r < 0)
			return err_pass(r);
	}
	return err_pass(older_configs_set_origins(
		CONTAINER_OF(instance, struct worker_config_node, base), origins));
}

int worker_config_set_targets(struct worker_config *instance, struct target_snapshot *snap)
{
	struct worker_config_node *node = CONTAINER_OF(instance, struct worker_config_node, base);
	bool failed = rescue_targets_update(instance->rescue_targets, snap) < 0;

	while ((node = node->older)) {
		struct rescue_targets *targets = node->base.rescue_targets;

		if (targets && rescue_targets_has_primary(targets))
			failed |= rescue_targets_update(targets, snap) < 0;
	}
	return failed ? err_new(-ENOMEM) : 0;
}
