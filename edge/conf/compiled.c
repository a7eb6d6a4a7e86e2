/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: builds the runtime objects of a configuration: TLS contexts, caches, guards, routes.
 * Errors are collected with their positions in the file and reported together.
 */
#include "edge/conf/compiled.h"

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/conf/conf_confine_paths.h"
#include "core/conf/conf_positions.h"
#include "core/geo/ip_country_map.h"
#include "core/log/log.h"
#include "edge/exchange/route/drill_brownout.h"
#include "edge/guard/file_url_refresh.h"
#include "edge/log/variables.h"
#include "edge/outcome/repeat_budget.h"
#include "edge/rescue/send_accept_budget.h"

enum { RETERR_BYTES = 256 };

/* ---- TLS to origins ---- */

/* Builds the TLS context with which each pool connects to its origins. */

static struct span pool_alpn(const struct pool_conf *pool)
{
	switch ((enum pool_protocol)pool->protocol) {
	case POOL_HTTP1:
		return SPAN_LIT("\x08http/1.1");
	case POOL_HTTP2:
		return SPAN_LIT("\x02h2");
	case POOL_AUTO:
		return SPAN_LIT("\x02h2\x08http/1.1");
	case POOL_TCP:
		return SPAN_NONE;
	}
	UNREACHABLE();
}

static int pool_tls_create(struct edge_config *config, size_t i)
{
	const struct pool_conf *pool = &config->edge->pools[i];
	const struct span alpn = pool_alpn(pool);
	const struct tls_client_conf conf = { .ca_file = pool->tls.ca,
					      .insecure = !pool->tls.verify,
					      .alpn = alpn.at,
					      .alpn_len = alpn.len,
					      .certificate_file = pool->tls.certificate,
					      .key_file = pool->tls.key,
					      .min_version = pool->tls.min_version,
					      .max_version = pool->tls.max_version };
	char text[RETERR_BYTES] = "";
	int r = tls_client_new(&conf, &config->pool_tls[i], text);

	if (r < 0 && r != -ENOMEM)
		conf_file_error(config->conf, &pool->tls.ca, r, text);
	return r == -ENOMEM ? err_pass(r) : 0;
}

struct shared_tls {
	UT_hash_handle hh;
	struct tls_context *tls; /* borrowed */
	char *settings;          /* owned */
};

/* Serializes every setting that pool_tls_create() uses. Returns NULL if out of memory. */
static char *pool_tls_settings(const struct pool_conf *pool)
{
	const struct span ca = span_str(pool->tls.ca), key = span_str(pool->tls.key);
	char *text;

	if (asprintf(&text, "%d %d %d %d %zu:%s %zu:%s %s", pool->protocol, pool->tls.verify,
		     pool->tls.min_version, pool->tls.max_version, ca.len,
		     ca.len ? pool->tls.ca : "", key.len, key.len ? pool->tls.key : "",
		     pool->tls.certificate ? pool->tls.certificate : "") < 0)
		return NULL;
	return text;
}

static const struct shared_tls *shared_tls_find(struct shared_tls *table, const char *settings)
{
	struct shared_tls *known;

	TABLE_FIND(table, span_str(settings), known);
	return known;
}

/* `entry` is zeroed storage for the table entry of pool i. */
static int pool_tls_share(struct edge_config *config, size_t i, struct shared_tls **table,
			  struct shared_tls *entry)
{
	entry->settings = pool_tls_settings(&config->edge->pools[i]);
	if (!entry->settings)
		return err_new(-ENOMEM);
	const struct shared_tls *same = shared_tls_find(*table, entry->settings);
	if (same) {
		config->pool_tls[i] = tls_ref(same->tls);
		return 0;
	}
	int r = pool_tls_create(config, i);
	entry->tls = config->pool_tls[i];
	if (entry->tls && !TABLE_ADD(*table, span_str(entry->settings), entry))
		return err_new(-ENOMEM);
	return err_pass(r);
}

/* Pools with the same settings share a context, because each context parses the whole CA bundle. */
/* Fills config->pool_tls, and adds errors to config->conf. Errors: -ENOMEM. */
static int compile_pool_tls(struct edge_config *config)
{
	size_t n = config->edge->n_pools;
	struct shared_tls *entries = calloc(n + 1, sizeof(*entries)), *table = NULL;
	int r = 0;

	if (!entries)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < n; i++) {
		if (pool_uses_tls(&config->edge->pools[i]))
			r = pool_tls_share(config, i, &table, &entries[i]);
	}
	TABLE_CLEAR(table);
	for (size_t i = 0; i < n; i++)
		free(entries[i].settings);
	free(entries);
	return err_pass(r);
}

/* ---- the other sections ---- */

static void edge_config_free(struct snapshot *snapshot)
{
	struct edge_config *config = CONTAINER_OF(snapshot, struct edge_config, snapshot);

	for (size_t i = 0; config->pool_tls && i < config->edge->n_pools; i++)
		tls_unref(config->pool_tls[i]);
	free(config->pool_tls);
	for (size_t i = 0; config->pool_keys && i < config->edge->n_pools; i++)
		var_free(config->pool_keys[i]);
	free(config->pool_keys);
	for (size_t i = 0; config->pool_queues && i < config->edge->n_pools; i++)
		wait_queue_shared_unref(config->pool_queues[i]);
	free(config->pool_queues);
	for (size_t i = 0; config->error_pages && i <= config->edge->n_services; i++)
		error_pages_free(config->error_pages[i]);
	free(config->error_pages);
	for (size_t i = 0; config->tcp && i < config->edge->n_listeners; i++)
		tcp_routes_free(config->tcp[i]);
	free(config->tcp);
	tls_unref(config->rescue.server);
	tls_unref(config->rescue.client);
	budget_free(config->rescue.budget);
	edge_certs_unref(config->certs);
	tls_tickets_unref(config->tickets);
	for (size_t i = 0; config->logs && i < config->edge->n_access_logs; i++)
		access_log_rules_fini(&config->logs[i]);
	free(config->logs);
	service_map_free(config->services);
	for (size_t i = 0; config->listener_guards && i < config->edge->n_listeners; i++)
		guard_chain_free(config->listener_guards[i]);
	free(config->listener_guards);
	request_rate_free(config->demand);
	free(config->brownouts);
	free(config->repeat_budgets);
	map_set_free(config->maps);
	for (size_t i = 0; config->guards && i < config->edge->n_guards; i++)
		guard_free(config->guards[i]);
	free(config->guards);
	country_map_unref(config->countries);
	for (size_t i = 0; config->caches && i < config->edge->n_stores; i++)
		cache_unref(config->caches[i]);
	free(config->caches);
	conf_free(config->conf);
	free(config);
}

static int compile_hash_keys(struct edge_config *config)
{
	config->pool_keys = calloc(config->edge->n_pools + 1, sizeof(struct var_template *));
	if (!config->pool_keys)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < config->edge->n_pools; i++) {
		const char *const *key = &config->edge->pools[i].hash.key;
		char text[RETERR_BYTES] = "";
		int r = *key ? var_compile(edge_vars, span_str(*key), &config->pool_keys[i], text)
			     : 0;
		if (r == -ENOMEM) /* edge_conf_check() has reported other errors */
			return err_pass(r);
	}
	return 0;
}

static int compile_tcp_routes(struct edge_config *config)
{
	const struct edge_conf *edge = config->edge;
	int r = 0;

	config->tcp = calloc(edge->n_listeners + 1, sizeof(struct tcp_routes *));
	if (!config->tcp)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < edge->n_listeners; i++) {
		if (edge->listeners[i].tcp.set)
			r = tcp_routes_new(&edge->listeners[i].tcp, edge->pools, edge->n_pools,
					   &config->tcp[i]);
	}
	return err_pass(r);
}

static bool pools_may_share_origins(const struct pool_conf *a, const struct pool_conf *b)
{
	for (size_t i = 0; i < a->n_origins; i++) {
		for (size_t k = 0; k < b->n_origins; k++) {
			if (strcmp(a->origins[i].address, b->origins[k].address) == 0)
				return true;
		}
	}
	return a->discover.set || b->discover.set;
}

/* Pools rarely change order, so the search starts at *from, which is set to follow the match. */
static struct wait_queue_shared *previous_wait_queue(const struct edge_config *before,
						     const struct pool_conf *pool, size_t *from)
{
	size_t n = before ? before->edge->n_pools : 0;

	for (size_t k = 0; k < n; k++) {
		size_t i = (*from + k) % n;

		if (strcmp(before->edge->pools[i].name, pool->name) == 0) {
			*from = i + 1;
			return pools_may_share_origins(&before->edge->pools[i], pool)
				       ? before->pool_queues[i]
				       : NULL;
		}
	}
	return NULL;
}

/* A queue survives a reload if old and new requests wait for the same origin slots. */
static int compile_wait_queues(struct edge_config *config, const struct edge_config *before)
{
	size_t from = 0;
	int r = 0;

	config->pool_queues = calloc(config->edge->n_pools + 1, sizeof(struct wait_queue_shared *));
	if (!config->pool_queues)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < config->edge->n_pools; i++) {
		struct wait_queue_shared *previous =
			previous_wait_queue(before, &config->edge->pools[i], &from);
		if (previous)
			config->pool_queues[i] = wait_queue_shared_ref(previous);
		else
			r = wait_queue_shared_new(&config->pool_queues[i]);
	}
	return err_pass(r);
}

static void on_certs_error(void *arg, const void *place, int r, const char *text)
{
	struct edge_config *config = arg;

	conf_file_error(config->conf, place, r, text);
}

static int compile_access_log(struct edge_config *config, const struct access_log_conf *conf,
			      struct access_log_rules *rules)
{
	char text[RETERR_BYTES] = "";
	int r = access_log_rules_init(rules, conf, text);

	if (r == -EINVAL) {
		conf_error(config->conf, &conf->template, "%s", text);
		return 0;
	}
	if (r == 0 && access_log_rules_lack_weight(rules))
		conf_warn(config->conf, &conf->sample.one_in,
			  "sampled lines do not show how many requests they represent: add "
			  "$log_weight to the template");
	return err_pass(r);
}

static int compile_access_logs(struct edge_config *config)
{
	const struct edge_conf *edge = config->edge;
	int r = 0;

	config->logs = calloc(edge->n_access_logs + 1, sizeof(struct access_log_rules));
	if (!config->logs)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < edge->n_access_logs; i++)
		r = compile_access_log(config, &edge->access_logs[i], &config->logs[i]);
	return err_pass(r);
}

/* Requires a configuration without errors: the service map trusts host names and prefixes. */
static int compile_services(struct edge_config *config)
{
	const struct edge_conf *edge = config->edge;
	CLEANUP(free_drop) const char **names = calloc(edge->n_pools + 1, sizeof(*names));

	if (!names)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < edge->n_pools; i++)
		names[i] = edge->pools[i].name;
	const struct route_pools pools = { names,
					   edge->n_pools,
					   config->caches,
					   edge->n_stores,
					   { config->guards, edge->n_guards } };
	return err_pass(
		service_map_new(edge->services, edge->n_services, &pools, &config->services));
}

static int compile_maps(struct edge_config *config)
{
	const struct edge_conf *edge = config->edge;
	const void *place = edge->maps;
	char text[RETERR_BYTES] = "";

	if (edge->n_maps == 0)
		return 0;
	int r = map_set_new(edge->maps, edge->n_maps, &config->maps, &place, text);
	if (r == -EINVAL) {
		conf_error(config->conf, place, "%s", text);
		return 0;
	}
	return err_pass(r);
}

static int unreachable_routes_warn(struct edge_config *config)
{
	const struct service *service;
	struct regex_scratch *scratch;
	int r = regex_scratch_new(REGEX_MAX_STEPS, &scratch);

	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; (service = service_at(config->services, i)); i++)
		routes_warn(config->conf, &service->routes, scratch);
	regex_scratch_free(scratch);
	return 0;
}

static int compile_page_list(struct edge_config *config, const struct error_page_conf *confs,
			     size_t n_confs, struct error_pages **ret_pages)
{
	char text[ERROR_PAGE_TEXT] = "";
	size_t item = 0;

	if (n_confs == 0)
		return 0;
	int r = error_pages_new(confs, n_confs, ret_pages, &item, text);
	if (r == -ENOMEM)
		return err_pass(r);
	bool is_reported = r == -EINVAL && confs[item].body; /* by edge_conf_check() */
	if (r < 0 && !is_reported)
		conf_file_error(config->conf,
				confs[item].file ? &confs[item].file : &confs[item].body, r, text);
	return 0;
}

static int compile_error_pages(struct edge_config *config)
{
	const struct edge_conf *edge = config->edge;

	config->error_pages = calloc(edge->n_services + 1, sizeof(struct error_pages *));
	if (!config->error_pages)
		return err_new(-ENOMEM);
	int r = compile_page_list(config, edge->error_pages, edge->n_error_pages,
				  &config->error_pages[0]);
	for (size_t i = 0; r == 0 && i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];
		r = compile_page_list(config, service->error_pages, service->n_error_pages,
				      &config->error_pages[i + 1]);
		/* A route loads its own pages. This reports their errors with a position. */
		for (size_t k = 0; r == 0 && k < service->n_routes; k++) {
			struct error_pages *pages = NULL;
			r = compile_page_list(config, service->routes[k].error_pages,
					      service->routes[k].n_error_pages, &pages);
			error_pages_free(pages);
		}
	}
	return err_pass(r);
}

static struct cache *previous_cache(const struct edge_config *before, const char *name)
{
	for (size_t i = 0; before && i < before->edge->n_stores; i++) {
		if (strcmp(before->edge->stores[i].name, name) == 0)
			return before->caches[i];
	}
	return NULL;
}

/* Existing stores are kept with their contents. A new size takes effect only when the configuration
 * is applied, because it may still be rejected. */
static int compile_caches(struct edge_config *config, const struct edge_config *before)
{
	config->caches = calloc(config->edge->n_stores + 1, sizeof(struct cache *));
	if (!config->caches)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < config->edge->n_stores; i++) {
		const struct cache_conf *conf = &config->edge->stores[i];
		struct cache *previous = previous_cache(before, conf->name);
		int r = 0;
		if (previous)
			config->caches[i] = cache_ref(previous);
		else
			r = cache_new(conf, wall_read_us(), &config->caches[i]);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

static const struct guard *previous_guard(const struct edge_config *before, const char *name)
{
	for (size_t i = 0; before && i < before->edge->n_guards; i++) {
		if (strcmp(before->edge->guards[i].name, name) == 0)
			return before->guards[i];
	}
	return NULL;
}

static int compile_country_map(struct edge_config *config, const struct edge_config *before)
{
	const struct geography_conf *conf = &config->edge->geography;
	const char *why;

	if (!conf->database)
		return 0;
	int r = country_map_new(conf, before ? before->countries : NULL, &config->countries, &why);
	if (r < 0 && r != -ENOMEM)
		conf_error(config->conf, &conf->database, "%s: %s", conf->database, why);
	if (r == 0 && conf->n_country_path && !country_map_has_countries(config->countries))
		conf_refuse(
			config->conf, &conf->country_path, "no client has a country",
			"no record of the database has a country code at `country_path`: correct "
			"it, or remove it to use the common layouts");
	return r == -ENOMEM ? err_pass(r) : 0;
}

static void guard_warnings_report(struct conf *conf, const struct guard_conf *guard,
				  const struct guard_warnings *warnings)
{
	size_t n = guard_warnings_stored(warnings);

	for (size_t i = 0; i < n; i++) {
		const struct guard_warning *warning = &warnings->at[i];

		if (warning->effect)
			conf_refuse(conf, warning->place, warning->effect, "%s", warning->text);
		else
			conf_warn(conf, warning->place, "%s", warning->text);
	}
	if (warnings->n > n)
		conf_warn(conf, guard, "%zu more warnings about this guard's files are not shown",
			  warnings->n - n);
}

/* Replaces an invalid guard of a stored revision with one that denies every client. */
static int compile_closed_guard(struct edge_config *config, size_t i)
{
	struct guard_conf *closed = conf_alloc(config->conf, sizeof(*closed));
	const void *place;
	char text[RETERR_BYTES];

	if (!closed)
		return err_new(-ENOMEM);
	*closed =
		(struct guard_conf){ .name = config->edge->guards[i].name, .denies_others = true };
	return err_pass(guard_new(closed, NULL, NULL, &config->guards[i], &place, text));
}

static int compile_guard(struct edge_config *config, const struct edge_config *before, size_t i)
{
	const struct guard_conf *conf = &config->edge->guards[i];
	const void *place = conf;
	char text[RETERR_BYTES] = "";

	if (conf->forward_auth.is_closed)
		return err_pass(compile_closed_guard(config, i));
	int r = guard_new(conf, previous_guard(before, conf->name), config->countries,
			  &config->guards[i], &place, text);

	if (r == -ENOMEM)
		return err_pass(r);
	if (r == 0) {
		guard_warnings_report(config->conf, conf, guard_warnings(config->guards[i]));
		return 0;
	}
	if (conf_is_stored_file(config->conf, place))
		(void)conf_refuse(config->conf, place, GUARD_IS_CLOSED, "%s", text);
	else
		conf_file_error(config->conf, place, r, text);
	/* A stored revision loads without the file, and so does an offline check. */
	return conf_n_errors(config->conf) ? 0 : err_pass(compile_closed_guard(config, i));
}

static int compile_guards(struct edge_config *config, const struct edge_config *before)
{
	config->guards = calloc(config->edge->n_guards + 1, sizeof(struct guard *));
	if (!config->guards)
		return err_new(-ENOMEM);
	int r = 0;

	cred_sources_begin_load();
	for (size_t i = 0; r == 0 && i < config->edge->n_guards; i++)
		r = compile_guard(config, before, i);
	return err_pass(r);
}

static int compile_listener_guards(struct edge_config *config)
{
	const struct guard_set set = { config->guards, config->edge->n_guards };

	config->listener_guards =
		calloc(config->edge->n_listeners + 1, sizeof(struct guard_chain *));
	if (!config->listener_guards)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < config->edge->n_listeners; i++) {
		const struct listener_section *listener = &config->edge->listeners[i];
		char text[RETERR_BYTES] = "";
		int r = guard_listener_chain_new(&set, listener->guards, listener->n_guards,
						 &config->listener_guards[i], text);
		if (r == -ENOMEM)
			return err_pass(r);
		if (r < 0)
			conf_error(config->conf, &listener->guards, "%s", text);
	}
	return 0;
}

/* Requires a configuration without errors, and stops at the first. */
static int compile_valid_sections(struct edge_config *config, const struct edge_config *before)
{
	int r = compile_wait_queues(config, before);

	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_access_logs(config);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_tcp_routes(config);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_caches(config, before);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_country_map(config, before);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_guards(config, before);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_listener_guards(config);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_maps(config);
	return err_pass(r);
}

/* After an error, any string may be NULL. Only the steps that report errors of their own go on. */
static int compile_sections(struct edge_config *config, const struct edge_config *before,
			    struct edge_certs_reload certs)
{
	edge_conf_check(config->conf, conf_root_mutable(config->conf)); /* it adds pools */
	config->pool_tls = calloc(config->edge->n_pools + 1, sizeof(struct tls_context *));
	if (!config->pool_tls)
		return err_new(-ENOMEM);
	int r = compile_pool_tls(config);
	if (r == 0)
		r = compile_hash_keys(config);
	if (r == 0)
		r = edge_certs_new(config->edge, config->tickets, certs, on_certs_error, config,
				   &config->certs);
	if (r == 0)
		r = compile_error_pages(config);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_valid_sections(config, before);
	if (r == 0)
		r = request_rate_new(config->edge->n_services, &config->demand);
	if (r == 0)
		r = brownouts_new(config->edge->n_services, &config->brownouts);
	if (r == 0)
		r = repeat_budgets_new(config->edge->n_services, &config->repeat_budgets);
	if (r == 0 && conf_n_errors(config->conf) == 0)
		r = compile_services(config);
	if (r < 0 || !config->services)
		return err_pass(r);
	if (!conf_is_offline(config->conf))
		edge_certs_warn(config->conf, config->certs);
	return err_pass(unreachable_routes_warn(config));
}

static int session_tickets_init(struct edge_config *config, const struct edge_config *before)
{
	if (!before)
		return err_pass(tls_tickets_new(&config->tickets));
	config->tickets = tls_tickets_ref(before->tickets);
	return 0;
}

/* Must run before any TLS context is created. */
static void key_log_open(struct edge_config *config)
{
	const char *const *file = &config->edge->tls.key_log;

	if (!*file)
		return;
	int r = tls_key_log(*file);
	if (r < 0)
		conf_error(config->conf, file, "%s: %s", *file, err_text(r));
	else
		LOG_WARN("tls.key-log", kv_str("file", *file),
			 kv_str("danger", "anyone who can read this file can decrypt all traffic"));
}

int edge_config_compile(struct conf *conf, const struct edge_config *before,
			struct edge_certs_reload certs, struct edge_config **ret_config)
{
	struct edge_config *config = calloc(1, sizeof(*config));

	if (!config) {
		conf_free(conf);
		return err_new(-ENOMEM);
	}
	snapshot_init(&config->snapshot, edge_config_free);
	config->conf = conf;
	config->edge = conf_root(conf);
	int r = session_tickets_init(config, before);
	if (!before)
		key_log_open(config);
	if (r == 0)
		r = compile_sections(config, before, certs);
	if (r == 0 && conf_n_errors(config->conf) > 0)
		r = EDGE_CONFIG_INVALID;
	if (r != 0) {
		edge_config_unref(config);
		return r < 0 ? err_pass(r) : r;
	}
	*ret_config = config;
	return EDGE_CONFIG_OK;
}
