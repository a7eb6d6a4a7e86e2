/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: builds the runtime objects of a configuration: TLS contexts, caches, guards, routes.
 * Errors are collected with their positions in the file and reported together.
 */
#include "edge/conf/compiled.h"

#include <time.h>

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/geo/country_map.h"
#include "core/log/log.h"
#include "edge/exchange/route/drill_brownout.h"
#include "edge/log/variables.h"
#include "edge/rescue/budget.h"

enum { RETERR_BYTES = 256 };

static void plan_free(struct snapshot *snapshot)
{
	struct edge_plan *plan = CONTAINER_OF(snapshot, struct edge_plan, snapshot);

	for (size_t i = 0; plan->pool_tls && i < plan->edge->n_pools; i++)
		tls_unref(plan->pool_tls[i]);
	free(plan->pool_tls);
	for (size_t i = 0; plan->pool_keys && i < plan->edge->n_pools; i++)
		var_free(plan->pool_keys[i]);
	free(plan->pool_keys);
	for (size_t i = 0; plan->pool_halls && i < plan->edge->n_pools; i++)
		queue_hall_unref(plan->pool_halls[i]);
	free(plan->pool_halls);
	for (size_t i = 0; plan->error_pages && i <= plan->edge->n_services; i++)
		error_pages_free(plan->error_pages[i]);
	free(plan->error_pages);
	for (size_t i = 0; plan->tcp && i < plan->edge->n_listeners; i++)
		tcp_routes_free(plan->tcp[i]);
	free(plan->tcp);
	tls_unref(plan->rescue.server);
	tls_unref(plan->rescue.client);
	budget_free(plan->rescue.budget);
	edge_certs_unref(plan->certs);
	tls_tickets_unref(plan->tickets);
	for (size_t i = 0; plan->logs && i < plan->edge->n_access_logs; i++)
		access_log_rules_fini(&plan->logs[i]);
	free(plan->logs);
	service_map_free(plan->services);
	for (size_t i = 0; plan->doors && i < plan->edge->n_listeners; i++)
		guard_chain_free(plan->doors[i]);
	free(plan->doors);
	demand_free(plan->demand);
	free(plan->brownouts);
	map_set_free(plan->maps);
	for (size_t i = 0; plan->guards && i < plan->edge->n_guards; i++)
		guard_free(plan->guards[i]);
	free(plan->guards);
	country_map_unref(plan->countries);
	for (size_t i = 0; plan->caches && i < plan->edge->n_stores; i++)
		cache_unref(plan->caches[i]);
	free(plan->caches);
	conf_free(plan->conf);
	free(plan);
}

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

static int pool_tls_make(struct edge_plan *plan, size_t i)
{
	const struct pool_conf *pool = &plan->edge->pools[i];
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
	int r = tls_client_new(&conf, &plan->pool_tls[i], text);

	if (r < 0 && r != -ENOMEM)
		conf_fault(plan->conf, &pool->tls.ca, "%s", text);
	return r == -ENOMEM ? err_pass(r) : 0;
}

struct known_tls {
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

static const struct known_tls *known_tls_find(struct known_tls *table, const char *settings)
{
	struct known_tls *known;

	TABLE_FIND(table, span_str(settings), known);
	return known;
}

/* `entry` is zeroed storage for the table entry of pool i. */
static int pool_tls_share(struct edge_plan *plan, size_t i, struct known_tls **table,
			  struct known_tls *entry)
{
	entry->settings = pool_tls_settings(&plan->edge->pools[i]);
	if (!entry->settings)
		return err_new(-ENOMEM);
	const struct known_tls *same = known_tls_find(*table, entry->settings);
	if (same) {
		plan->pool_tls[i] = tls_ref(same->tls);
		return 0;
	}
	int r = pool_tls_make(plan, i);
	entry->tls = plan->pool_tls[i];
	if (entry->tls && !TABLE_ADD(*table, span_str(entry->settings), entry))
		return err_new(-ENOMEM);
	return err_pass(r);
}

/* Pools with the same settings share a context, because each context parses the whole CA bundle. */
static int pools_tls_make(struct edge_plan *plan)
{
	size_t n = plan->edge->n_pools;
	struct known_tls *entries = calloc(n + 1, sizeof(*entries)), *table = NULL;
	int r = 0;

	if (!entries)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < n; i++) {
		if (pool_uses_tls(&plan->edge->pools[i]))
			r = pool_tls_share(plan, i, &table, &entries[i]);
	}
	TABLE_CLEAR(table);
	for (size_t i = 0; i < n; i++)
		free(entries[i].settings);
	free(entries);
	return err_pass(r);
}

static int pool_keys_make(struct edge_plan *plan)
{
	plan->pool_keys = calloc(plan->edge->n_pools + 1, sizeof(struct var_template *));
	if (!plan->pool_keys)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < plan->edge->n_pools; i++) {
		const char *const *key = &plan->edge->pools[i].hash.key;
		char text[RETERR_BYTES] = "";
		int r = *key ? var_compile(edge_vars, span_str(*key), &plan->pool_keys[i], text)
			     : 0;
		if (r == -ENOMEM) /* edge_conf_check() has reported other errors */
			return err_pass(r);
	}
	return 0;
}

static int tcp_make(struct edge_plan *plan)
{
	const struct edge_conf *edge = plan->edge;
	int r = 0;

	plan->tcp = calloc(edge->n_listeners + 1, sizeof(struct tcp_routes *));
	if (!plan->tcp)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < edge->n_listeners; i++) {
		if (edge->listeners[i].tcp.set)
			r = tcp_routes_new(&edge->listeners[i].tcp, edge->pools, edge->n_pools,
					   &plan->tcp[i]);
	}
	return err_pass(r);
}

/* Pools rarely change order, so the search starts at *from, which is set to follow the match. */
static struct queue_hall *hall_before(const struct edge_plan *before, const char *pool,
				      size_t *from)
{
	size_t n = before ? before->edge->n_pools : 0;

	for (size_t k = 0; k < n; k++) {
		size_t i = (*from + k) % n;

		if (strcmp(before->edge->pools[i].name, pool) == 0) {
			*from = i + 1;
			return before->pool_halls[i];
		}
	}
	return NULL;
}

/* A queue survives a reload, because old and new requests wait for the same origin slots. */
static int pool_halls_make(struct edge_plan *plan, const struct edge_plan *before)
{
	size_t from = 0;
	int r = 0;

	plan->pool_halls = calloc(plan->edge->n_pools + 1, sizeof(struct queue_hall *));
	if (!plan->pool_halls)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < plan->edge->n_pools; i++) {
		struct queue_hall *kept = hall_before(before, plan->edge->pools[i].name, &from);
		if (kept)
			plan->pool_halls[i] = queue_hall_ref(kept);
		else
			r = queue_hall_new(&plan->pool_halls[i]);
	}
	return err_pass(r);
}

static void on_certs_fault(void *arg, const void *place, const char *text)
{
	struct edge_plan *plan = arg;

	conf_fault(plan->conf, place, "%s", text);
}

static int log_make(struct edge_plan *plan, const struct access_log_conf *conf,
		    struct access_log_rules *rules)
{
	char text[RETERR_BYTES] = "";
	int r = access_log_rules_init(rules, conf, text);

	if (r == -EINVAL) {
		conf_fault(plan->conf, &conf->template, "%s", text);
		return 0;
	}
	if (r == 0 && access_log_rules_lack_weight(rules))
		conf_warn(plan->conf, &conf->sample.one_in,
			  "sampled lines do not show how many requests they represent: add "
			  "$log_weight to the template");
	return err_pass(r);
}

static int logs_make(struct edge_plan *plan)
{
	const struct edge_conf *edge = plan->edge;
	int r = 0;

	plan->logs = calloc(edge->n_access_logs + 1, sizeof(struct access_log_rules));
	if (!plan->logs)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < edge->n_access_logs; i++)
		r = log_make(plan, &edge->access_logs[i], &plan->logs[i]);
	return err_pass(r);
}

/* Requires a configuration without errors: the service map trusts host names and prefixes. */
static int services_make(struct edge_plan *plan)
{
	const struct edge_conf *edge = plan->edge;
	CLEANUP(free_drop) const char **names = calloc(edge->n_pools + 1, sizeof(*names));

	if (!names)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < edge->n_pools; i++)
		names[i] = edge->pools[i].name;
	const struct route_pools pools = {
		names, edge->n_pools, plan->caches, edge->n_stores, { plan->guards, edge->n_guards }
	};
	return err_pass(service_map_new(edge->services, edge->n_services, &pools, &plan->services));
}

static int maps_make(struct edge_plan *plan)
{
	const struct edge_conf *edge = plan->edge;
	const void *place = edge->maps;
	char text[RETERR_BYTES] = "";

	if (edge->n_maps == 0)
		return 0;
	int r = map_set_new(edge->maps, edge->n_maps, &plan->maps, &place, text);
	if (r == -EINVAL) {
		conf_fault(plan->conf, place, "%s", text);
		return 0;
	}
	return err_pass(r);
}

static int services_warn(struct edge_plan *plan)
{
	const struct service *service;
	struct regex_scratch *scratch;
	int r = regex_scratch_new(REGEX_MAX_STEPS, &scratch);

	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; (service = service_at(plan->services, i)); i++)
		routes_warn(plan->conf, &service->routes, scratch);
	regex_scratch_free(scratch);
	return 0;
}

static int pages_make(struct edge_plan *plan, const struct error_page_conf *confs, size_t n_confs,
		      struct error_pages **ret_pages)
{
	char text[ERROR_PAGE_TEXT] = "";
	size_t item = 0;

	if (n_confs == 0)
		return 0;
	int r = error_pages_new(confs, n_confs, ret_pages, &item, text);
	if (r == -ENOMEM)
		return err_pass(r);
	bool is_told = r == -EINVAL && confs[item].body; /* by edge_conf_check() */
	if (r < 0 && !is_told)
		conf_fault(plan->conf, confs[item].file ? &confs[item].file : &confs[item].body,
			   "%s", text);
	return 0;
}

static int error_pages_make(struct edge_plan *plan)
{
	const struct edge_conf *edge = plan->edge;

	plan->error_pages = calloc(edge->n_services + 1, sizeof(struct error_pages *));
	if (!plan->error_pages)
		return err_new(-ENOMEM);
	int r = pages_make(plan, edge->error_pages, edge->n_error_pages, &plan->error_pages[0]);
	for (size_t i = 0; r == 0 && i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];
		r = pages_make(plan, service->error_pages, service->n_error_pages,
			       &plan->error_pages[i + 1]);
	}
	return err_pass(r);
}

static struct cache *cache_before(const struct edge_plan *before, const char *name)
{
	for (size_t i = 0; before && i < before->edge->n_stores; i++) {
		if (strcmp(before->edge->stores[i].name, name) == 0)
			return before->caches[i];
	}
	return NULL;
}

/* Existing stores are kept with their contents. A new size takes effect only when the configuration
 * is applied, because it may still be rejected. */
static int caches_make(struct edge_plan *plan, const struct edge_plan *before)
{
	plan->caches = calloc(plan->edge->n_stores + 1, sizeof(struct cache *));
	if (!plan->caches)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < plan->edge->n_stores; i++) {
		const struct cache_conf *conf = &plan->edge->stores[i];
		struct cache *kept = cache_before(before, conf->name);
		int r = 0;
		if (kept)
			plan->caches[i] = cache_ref(kept);
		else
			r = cache_new(conf, time(NULL), &plan->caches[i]);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

static const struct guard *plan_guard_before(const struct edge_plan *before, const char *name)
{
	for (size_t i = 0; before && i < before->edge->n_guards; i++) {
		if (strcmp(before->edge->guards[i].name, name) == 0)
			return before->guards[i];
	}
	return NULL;
}

static int countries_make(struct edge_plan *plan, const struct edge_plan *before)
{
	const struct geography_conf *conf = &plan->edge->geography;
	const char *why;

	if (!conf->database)
		return 0;
	int r = country_map_new(conf, before ? before->countries : NULL, &plan->countries, &why);
	if (r < 0 && r != -ENOMEM)
		conf_fault(plan->conf, &conf->database, "%s: %s", conf->database, why);
	if (r == 0 && conf->n_country_path && !country_map_has_countries(plan->countries))
		conf_warn(plan->conf, &conf->country_path,
			  "no record of the database has a country code at `country_path`: correct "
			  "it, or remove it to use the common layouts");
	return r == -ENOMEM ? err_pass(r) : 0;
}

static void guard_warnings_report(struct conf *conf, const struct guard_conf *guard,
				  const struct guard_warnings *warnings)
{
	size_t n = guard_warnings_stored(warnings);

	for (size_t i = 0; i < n; i++)
		conf_warn(conf, warnings->at[i].place, "%s", warnings->at[i].text);
	if (warnings->n > n)
		conf_warn(conf, guard, "%zu more warnings about this guard's files are not shown",
			  warnings->n - n);
}

static int guards_make(struct edge_plan *plan, const struct edge_plan *before)
{
	plan->guards = calloc(plan->edge->n_guards + 1, sizeof(struct guard *));
	if (!plan->guards)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < plan->edge->n_guards; i++) {
		const struct guard_conf *conf = &plan->edge->guards[i];
		const void *place = conf;
		char text[RETERR_BYTES] = "";
		int r = guard_new(conf, plan_guard_before(before, conf->name), plan->countries,
				  &plan->guards[i], &place, text);
		if (r == -ENOMEM)
			return err_pass(r);
		if (r < 0)
			conf_fault(plan->conf, place, "%s", text);
		else
			guard_warnings_report(plan->conf, conf, guard_warnings(plan->guards[i]));
	}
	return 0;
}

static int doors_make(struct edge_plan *plan)
{
	const struct guard_set set = { plan->guards, plan->edge->n_guards };

	plan->doors = calloc(plan->edge->n_listeners + 1, sizeof(struct guard_chain *));
	if (!plan->doors)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < plan->edge->n_listeners; i++) {
		const struct listener_section *listener = &plan->edge->listeners[i];
		char text[RETERR_BYTES] = "";
		int r = guard_door_new(&set, listener->guards, listener->n_guards, &plan->doors[i],
				       text);
		if (r == -ENOMEM)
			return err_pass(r);
		if (r < 0)
			conf_fault(plan->conf, &listener->guards, "%s", text);
	}
	return 0;
}

static int plan_fill(struct edge_plan *plan, const struct edge_plan *before,
		     struct edge_certs_reload certs)
{
	plan->pool_tls = calloc(plan->edge->n_pools + 1, sizeof(struct tls_context *));
	if (!plan->pool_tls)
		return err_new(-ENOMEM);
	edge_conf_check(plan->conf, plan->edge);
	int r = pools_tls_make(plan);
	if (r == 0)
		r = pool_keys_make(plan);
	if (r == 0)
		r = pool_halls_make(plan, before);
	if (r == 0)
		r = edge_certs_new(plan->edge, plan->tickets, certs, on_certs_fault, plan,
				   &plan->certs);
	if (r == 0)
		r = error_pages_make(plan);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = logs_make(plan);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = tcp_make(plan);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = caches_make(plan, before);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = countries_make(plan, before);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = guards_make(plan, before);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = doors_make(plan);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = maps_make(plan);
	if (r == 0)
		r = demand_new(plan->edge->n_services, &plan->demand);
	if (r == 0)
		r = brownouts_new(plan->edge->n_services, &plan->brownouts);
	if (r == 0 && conf_n_errors(plan->conf) == 0)
		r = services_make(plan);
	if (r < 0 || !plan->services)
		return err_pass(r);
	edge_certs_warn(plan->conf, plan->certs);
	return err_pass(services_warn(plan));
}

static int tickets_make(struct edge_plan *plan, const struct edge_plan *before)
{
	if (!before)
		return err_pass(tls_tickets_new(&plan->tickets));
	plan->tickets = tls_tickets_ref(before->tickets);
	return 0;
}

/* Must run before any TLS context is created. */
static void key_log_open(struct edge_plan *plan)
{
	const char *const *file = &plan->edge->tls.key_log;

	if (!*file)
		return;
	int r = tls_key_log(*file);
	if (r < 0)
		conf_fault(plan->conf, file, "%s: %s", *file, err_text(r));
	else
		LOG_WARN("tls.key-log", kv_str("file", *file),
			 kv_str("danger", "anyone who can read this file can decrypt all traffic"));
}

int edge_plan_read(const char *path, const struct edge_plan *before, struct buf *errors,
		   struct edge_plan **ret_plan)
{
	const struct edge_certs_reload certs = { .before = before ? before->certs : NULL };
	struct conf *conf;
	void *root;
	int r = conf_read_file(path, &edge_section, &conf, &root);

	return r < 0 ? err_pass(r) : edge_plan_make(conf, before, certs, errors, ret_plan);
}

int edge_plan_make(struct conf *conf, const struct edge_plan *before,
		   struct edge_certs_reload certs, struct buf *errors, struct edge_plan **ret_plan)
{
	struct edge_plan *plan = calloc(1, sizeof(*plan));

	if (!plan) {
		conf_free(conf);
		return err_new(-ENOMEM);
	}
	snapshot_init(&plan->snapshot, plan_free);
	plan->conf = conf;
	plan->edge = conf_root(conf);
	int r = tickets_make(plan, before);
	if (!before)
		key_log_open(plan);
	if (r == 0)
		r = plan_fill(plan, before, certs);
	if (r == 0)
		conf_print_warnings(plan->conf, errors);
	if (r == 0 && conf_n_errors(plan->conf) > 0) {
		conf_print_errors(plan->conf, errors);
		r = EDGE_PLAN_WRONG;
	}
	if (r != 0) {
		edge_plan_unref(plan);
		return r < 0 ? err_pass(r) : r;
	}
	*ret_plan = plan;
	return EDGE_PLAN_MADE;
}
