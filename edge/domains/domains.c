/* SPDX-License-Identifier: Apache-2.0
 *
 * domains: the table of the domains that are in use, and the workers' lookups. A name without a
 * record needs a token before it costs anything, and returns it once it gets a certificate.
 */
#include "core/base/gcra.h"
#include "core/base/hash.h"
#include "daemon/problems/problem.h"
#include "edge/acme/election.h"
#include "edge/acme/order_queue.h"
#include "edge/domains/domains_priv.h"

enum {
	TICK_MS = 1000,
	EVICT_MS = 60000, /* after a worker has dropped the name */
	UNKNOWN_PER_S = 20,
	UNKNOWN_BURST = 250,
	UNANSWERED_MS = 10000, /* until the application is asked again */
	MAX_ROOTS_BYTES = 1 << 20,
	MIN_RETRY_S = 30,
	MAX_RETRY_S = 6 * 3600,
};

static const struct gcra_rate unknown_rate = { MS_PER_S * NS_PER_MS / UNKNOWN_PER_S,
					       UNKNOWN_BURST };

/* clang-format off */
#define STATES_HELP "The stored customer domains, by their state on this edge."
static const struct metric_def metric_defs[DOMAINS_METRIC_N] = {
	[DOMAIN_VALID]            = { "meridian_customer_domains{state=\"valid\"}",   METRIC_GAUGE,   STATES_HELP },
	[DOMAIN_PENDING]          = { "meridian_customer_domains{state=\"pending\"}", METRIC_GAUGE,   STATES_HELP },
	[DOMAIN_FAILING]          = { "meridian_customer_domains{state=\"failing\"}", METRIC_GAUGE,   STATES_HELP },
	[DOMAIN_REFUSED]          = { "meridian_customer_domains{state=\"refused\"}", METRIC_GAUGE,   STATES_HELP },
	[DOMAINS_METRIC_ASKS]     = { "meridian_customer_asks_total",                 METRIC_COUNTER, "Counts the requests that ask an application about a customer domain." },
	[DOMAINS_METRIC_UNANSWERED] = { "meridian_customer_ask_failures_total",       METRIC_COUNTER, "Counts those of the requests that neither allowed nor refused the name." },
	[DOMAINS_METRIC_SHED]     = { "meridian_customer_names_shed_total",           METRIC_COUNTER, "Counts unknown names that were refused without asking, because too many arrived." },
	[DOMAINS_METRIC_ISSUED]   = { "meridian_customer_certificates_issued_total",  METRIC_COUNTER, "Counts the certificates for customer domains that this edge has obtained from the CA." },
	[DOMAINS_METRIC_FAILURES] = { "meridian_customer_order_failures_total",       METRIC_COUNTER, "Counts this edge's failed ACME orders for customer domains." },
};
/* clang-format on */

const struct service_conf *domains_service(const struct domains *all, const char *name)
{
	const struct service *service =
		service_with_customers_named(all->env->config->services, span_str(name));

	return service ? service->conf : NULL;
}

bool domains_ca_is_final(struct domains *all)
{
	const uint32_t ca = acme_ca_id(domains_acme(all));

	if (!all->env->is_provisional)
		all->final_ca = ca;
	return all->final_ca == ca;
}

/* ---- what the workers see ---- */

static void customer_host_free(struct snapshot *snapshot)
{
	struct customer_host *host = CONTAINER_OF(snapshot, struct customer_host, snapshot);

	tls_unref(host->tls);
	free(host);
}

void domain_revoke(struct domain *domain)
{
	if (domain->host)
		domain->host->until_ns = 0;
	customer_host_unref(TAKE(domain->host));
}

/* The new host has no times yet. */
static bool domain_replace_host(struct domain *domain, const char *service, struct tls_context *tls)
{
	struct customer_host *host = calloc(1, sizeof(*host) + strlen(service) + 1);

	if (!host)
		return false;
	snapshot_init(&host->snapshot, customer_host_free);
	host->tls = tls ? tls_ref(tls) : NULL;
	memcpy(host->service, service, strlen(service) + 1);
	domain_revoke(domain);
	domain->host = host;
	return true;
}

bool domain_serve(struct domain *domain, const char *service, mono_t refresh_at, mono_t until)
{
	const struct customer_host *old = domain->host;
	const int64_t left_s = domain->until_s - domains_wall_s(domain->all);
	struct tls_context *tls = old && left_s > 0 ? old->tls : NULL;

	if ((!old || old->tls != tls || strcmp(old->service, service) != 0) &&
	    !domain_replace_host(domain, service, tls))
		return false;
	if (tls)
		until = mono_min(until, mono_add_ms(domains_now(domain->all), left_s * MS_PER_S));
	domain->host->refresh_at_ns = mono_min(refresh_at, until).ns;
	domain->host->until_ns = until.ns;
	return true;
}

void domain_serve_briefly(struct domain *domain, const char *service)
{
	const struct service_conf *conf = domains_service(domain->all, service);
	const mono_t now = domains_now(domain->all);

	if (!conf)
		return;
	const int64_t ms = MIN(conf->customer_hosts.recheck_ms, (int64_t)2 * UNANSWERED_MS);
	(void)domain_serve(domain, service, mono_add_ms(now, ms / 2), mono_add_ms(now, ms));
}

/* It grows with the time for which nothing has changed. */
static int64_t record_retry_s(const struct domains *all, const struct domain_record *record)
{
	int64_t retry_s =
		MIN((domains_wall_s(all) - record->changed_ms / MS_PER_S) / 8, MAX_RETRY_S);

	if (record->version)
		retry_s = MIN(retry_s, lifetime_s(record->validity) / 30);
	if (record->n_failures && record->tried_with != all->acme_id)
		retry_s = 0;
	if (domain_is_live(record) && !domains_service(all, record->service))
		retry_s = 0; /* it has yet to move to its service's new name */
	return MAX(retry_s, MIN(acme_retry_s(domains_acme(all)), MIN_RETRY_S));
}

void domain_apply_record(struct domain *domain, const struct domain_record *record,
			 struct tls_context *tls)
{
	domain->retry_s = record_retry_s(domain->all, record);
	if (record->removed_ms > domain->removed_ms) {
		domain->removed_ms = record->removed_ms;
		domain_revoke(domain); /* the application may have allowed it before that */
	}
	struct customer_host *old = domain->host;
	if (!old || !tls || !domain_has_certificate(record, domains_wall_s(domain->all)))
		return;
	if (old->tls && record->version <= domain->version)
		return;
	const mono_t refresh_at = { old->refresh_at_ns }, until = { old->until_ns };
	if (!domain_replace_host(domain, old->service, tls))
		return;
	domain->version = record->version;
	domain->until_s = record->validity.until_s;
	(void)domain_serve(domain, domain->host->service, refresh_at, until);
	domain_return_token(domain);
}

/* ---- lookups ---- */

bool domain_has_lookup(const struct domain *domain, enum host_need need)
{
	const struct host_lookup *lookup;

	STAILQ_FOREACH (lookup, &domain->lookups, link) {
		if (lookup->need == need)
			return true;
	}
	return false;
}

/* Replies to those of this kind, or else to those that are overdue. */
static void domain_reply(struct domain *domain, enum host_need need)
{
	STAILQ_HEAD(, host_lookup) waiting = STAILQ_HEAD_INITIALIZER(waiting);
	struct host_lookup *lookup;

	STAILQ_CONCAT(&waiting, &domain->lookups);
	while ((lookup = STAILQ_FIRST(&waiting))) {
		STAILQ_REMOVE_HEAD(&waiting, link);
		if (lookup->need == need ||
		    !mono_before(domains_now(domain->all), lookup->deadline))
			host_lookup_reply(lookup, domain->host);
		else
			STAILQ_INSERT_TAIL(&domain->lookups, lookup, link);
	}
}

void domain_answer(struct domain *domain, enum host_need need)
{
	domain_reply(domain, need);
	if (domain->host && domain->host->tls)
		domain_reply(domain, NEED_CERTIFICATE);
}

bool domain_take_token(struct domain *domain)
{
	struct domains *all = domain->all;

	if (!domain->has_token)
		domain->has_token =
			gcra_take(&unknown_rate, domains_now(all), &all->unknown_full_at_ns).passes;
	metric_add(all->metrics, DOMAINS_METRIC_SHED, !domain->has_token);
	return domain->has_token;
}

void domain_return_token(struct domain *domain)
{
	if (domain->has_token)
		domain->all->unknown_full_at_ns -= unknown_rate.interval_ns;
	domain->has_token = false;
}

struct domain *domains_find(const struct domains *all, const char *name)
{
	struct domain *domain;

	TABLE_FIND(all->table, span_str(name), domain);
	return domain;
}

/* Returns NULL without memory, or for an unknown name while the budget is used up. */
static struct domain *domains_get(struct domains *all, const char *name)
{
	struct domain *domain = domains_find(all, name);

	if (domain)
		return domain;
	const uint64_t key = domain_key(name);
	if (domain_store_is_indexed(all->store) && !domain_index_stamp(all->index, key) &&
	    !gcra_remaining(&unknown_rate, domains_now(all), all->unknown_full_at_ns)) {
		metric_add(all->metrics, DOMAINS_METRIC_SHED, 1);
		return NULL;
	}
	domain = calloc(1, sizeof(*domain) + strlen(name) + 1);
	if (!domain)
		return NULL;
	domain->all = all;
	domain->key = key;
	STAILQ_INIT(&domain->lookups);
	memcpy(domain->name, name, strlen(name) + 1);
	if (!TABLE_ADD(all->table, span_str(domain->name), domain))
		free(TAKE(domain));
	return domain;
}

static void domain_free(struct domain *domain)
{
	struct host_lookup *lookup;

	domain_check_stop(domain);
	domain_order_stop(domain);
	while ((lookup = STAILQ_FIRST(&domain->lookups))) {
		STAILQ_REMOVE_HEAD(&domain->lookups, link);
		lookup->is_unanswered = true;
		host_lookup_reply(lookup, NULL);
	}
	if (domain->is_busy)
		LIST_REMOVE(domain, busy_link);
	customer_host_unref(domain->host);
	TABLE_DELETE(domain->all->table, domain);
	free(domain);
}

static void domain_rest(struct domain *domain)
{
	struct domains *all = domain->all;

	if (domain->due_slot) {
		--*TAKE(domain->due_slot);
		domain_index_postpone(all->index, domain->key,
				      domains_wall_s(all) + domain->retry_s);
	}
	if (domain->is_busy)
		LIST_REMOVE(domain, busy_link);
	domain->is_busy = domain->has_token = false;
}

void domain_advance(struct domain *domain)
{
	const bool wants_order = domain->wishes || domain_has_lookup(domain, NEED_CERTIFICATE);

	if (!domain->check && (domain->has_changed || domain_has_lookup(domain, NEED_SERVICE) ||
			       (wants_order && !domain->order)))
		domain_check_start(domain);
	if (!domain->check && !domain->order) {
		domain_answer(domain, NEED_SERVICE); /* any that are left have found no memory */
		domain_answer(domain, NEED_CERTIFICATE);
		domain->wishes = 0;
		domain_rest(domain);
	} else if (!domain->is_busy) {
		domain->is_busy = true;
		LIST_INSERT_HEAD(&domain->all->busy, domain, busy_link);
	}
}

/* Whether the last result still stands. */
static bool domain_is_settled(const struct domain *domain, enum host_need need)
{
	const struct customer_host *host = domain->host;
	const mono_t now = domains_now(domain->all);

	if (mono_before(now, domain->refused_until))
		return true;
	if (!customer_host_is_current(host, now))
		return false;
	if (need == NEED_SERVICE)
		return now.ns < host->refresh_at_ns;
	return host->tls || mono_before(now, domain->no_order_until);
}

void domains_look_up(struct domains *all, struct host_lookup *lookup)
{
	MUST(all->kind == DOMAINS_KIND);
	if (lookup->need == NEED_CHALLENGE) {
		domain_challenge_look_up(all, lookup);
		return;
	}
	struct domain *domain = domains_get(all, lookup->name);
	if (!domain || domain_is_settled(domain, lookup->need)) {
		host_lookup_reply(lookup, domain ? domain->host : NULL);
		return;
	}
	lookup->deadline = mono_add_ms(domains_now(all), DOMAIN_WAIT_MS);
	STAILQ_INSERT_TAIL(&domain->lookups, lookup, link);
	/* A renewal may be in the queue for longer than an answer is valid. */
	domain->has_changed |= domain->host && domain->host->tls;
	domain_advance(domain);
}

struct domain *domains_wish(struct domains *all, const char *name, enum domain_wish wish)
{
	if (!customer_name_is_valid(name) ||
	    !service_map_leaves_open(all->env->config->services, span_str(name), all->scratch))
		return NULL;
	struct domain *domain = domains_get(all, name);
	if (!domain || (wish == WISH_OF_PEER && domain_is_settled(domain, NEED_CERTIFICATE)))
		return NULL;
	domain->wishes |= wish;
	domain_advance(domain);
	return domain;
}

void domains_changed(struct domains *all, const char *name)
{
	struct domain *domain = domains_find(all, name);

	if (!domain)
		return;
	domain->refused_until = domain->no_order_until = MONO_ZERO;
	domain->has_changed = true;
	domain_advance(domain);
}

void domains_changed_all(struct domains *all, const json_t *names)
{
	JSON_EACH (name, names)
		domains_changed(all, json_string_value(name));
}

/* ---- the timer ---- */

static void domains_evict(struct domains *all)
{
	const mono_t now = domains_now(all);
	struct domain *domain, *next;

	all->evict_at = mono_add_ms(now, EVICT_MS / 4);
	TABLE_FOREACH (all->table, domain, next) {
		if (domain->is_busy || mono_before(now, domain->refused_until))
			continue;
		if (!customer_host_is_current(domain->host, mono_add_ms(now, -EVICT_MS))) {
			domain_revoke(domain);
			domain_free(domain);
		}
	}
}

static void on_domains_tick(void *arg)
{
	struct domains *all = OBJ_CAST(struct domains, arg, DOMAINS_KIND);
	struct domain *domain;

	loop_timer_set(&all->tick, mono_add_ms(domains_now(all), TICK_MS));
	LIST_FOREACH (domain, &all->busy, busy_link)
		domain_reply(domain, N_HOST_NEEDS);
	if (!mono_before(domains_now(all), all->evict_at))
		domains_evict(all);
	domain_challenges_expire(all);
	domain_trials_tick(all);
	domain_store_tick(all->store, domains_now(all));
	domain_renewals_tick(all);
	for (size_t i = 0; i < N_DOMAIN_STATES; i++)
		metric_set(all->metrics, DOMAINS_METRIC_STATES + i, (int64_t)all->counts[i]);
	if (!domain_store_is_indexed(all->store))
		return;
	/* While it catches up, each new value would make all other edges compare with it. */
	if (!domain_sync_is_running(all->sync))
		acme_manager_set_domains_hash(all->mgr, domain_index_digest(all->index));
	domain_sync_tick(all);
}

void domains_report_problems(const struct domains *all, struct problem_list *list)
{
	if (all->counts[DOMAIN_FAILING])
		problem_add(list, PROBLEM_INFO, "domains",
			    "Some customer domains get no certificate: see meridianctl domains "
			    "list --state failing");
}

/* ---- life cycle ---- */

static uint64_t domains_settings(const struct domains *all, const struct resolver_conf *resolver)
{
	uint64_t hash = hash_fixed(span_str(resolver->servers), 0);
	const struct service *service;

	for (size_t i = 0; (service = service_with_customers_at(all->env->config->services, i));
	     i++) {
		const struct customer_hosts_conf *conf = &service->conf->customer_hosts;

		hash = hash_fixed(span_str(service->conf->name), hash);
		hash = hash_fixed(span_str(conf->ask), hash + (uint64_t)conf->recheck_ms);
		hash = hash_fixed(span_str(conf->pool), hash);
	}
	return hash;
}

/* It has no path, so it is the same on all edges. */
static uint32_t acme_settings_id(const struct acme_conf *acme)
{
	const char *const files[] = { acme->roots, acme->directory_ca };
	uint64_t hash = hash_fixed(span_str(acme->external_account.key_id), acme_ca_id(acme));

	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		CLEANUP(buf_fini) struct buf text;

		buf_init(&text, MAX_ROOTS_BYTES);
		if (files[i] && small_file_read(files[i], &text) == 0)
			hash = hash_fixed(buf_span(&text), hash);
	}
	return (uint32_t)hash;
}

int domains_set(struct domains *all, const struct resolver_conf *conf)
{
	const uint64_t settings = domains_settings(all, conf);
	struct domain *domain, *next;
	struct resolver *resolver;

	all->acme_id = acme_settings_id(domains_acme(all));
	domain_trials_set(all);
	if (all->resolver && settings == all->settings)
		return 0;
	int r = resolver_new(all->env->loop, conf, &resolver);
	if (r < 0)
		return err_pass(r);
	struct resolver *old = all->resolver;
	all->resolver = resolver;
	all->settings = settings;
	domain_asks_reset(all);
	TABLE_FOREACH (all->table, domain, next) {
		domain_check_stop(domain);
		domain_order_reset_dns(domain);
		if (domain->host) /* it expires, and stays known */
			domain->host->refresh_at_ns = domain->host->until_ns = domains_now(all).ns;
		domain->refused_until = MONO_ZERO;
		domain_advance(domain);
	}
	resolver_free(old);
	return 0;
}

int domains_new(const struct edge_env *env, struct acme_manager *mgr, struct domains **ret_domains)
{
	struct domains *all = OBJ_NEW(struct domains, DOMAINS_KIND);

	if (!all)
		return err_new(-ENOMEM);
	all->env = env;
	all->mgr = mgr;
	loop_timer_init(&all->tick, env->loop, on_domains_tick, all);
	domain_challenges_init(all);
	int r = domain_store_open(env->config->edge->state_directory, &env->daemon->mailbox,
				  &all->store);
	if (r == 0)
		r = http_client_new(env->loop, &all->fetcher);
	if (r == 0)
		r = regex_scratch_new(REGEX_MAX_STEPS, &all->scratch);
	if (r == 0)
		r = metric_block_new(metric_defs, DOMAINS_METRIC_N, NULL, &all->metrics);
	if (r < 0) {
		domains_free(all);
		return err_pass(r);
	}
	all->index = domain_store_index(all->store);
	acme_manager_set_domains_hash(mgr, domain_index_digest(all->index));
	loop_timer_set(&all->tick, mono_add_ms(domains_now(all), TICK_MS));
	*ret_domains = all;
	return 0;
}

void domains_free(struct domains *all)
{
	struct domain_call *call, *next_call;
	struct domain *domain, *next;

	if (!all)
		return;
	loop_timer_stop(&all->tick);
	if (domains_are_warming_up(all))
		loop_timer_stop(&all->warmup.timer);
	LIST_FOREACH_SAFE (call, &all->calls, link, next_call)
		domain_call_fail(call, 503, "the edge is stopping or reloading; try again");
	TABLE_FOREACH (all->table, domain, next)
		domain_free(domain);
	domain_trials_free(all);
	domain_sync_free(all->sync);
	domain_challenges_fini(all);
	domain_asks_reset(all);
	acme_manager_set_domains_hash(all->mgr, 0);
	domain_store_close(all->store);
	resolver_free(all->resolver);
	http_client_free(all->fetcher);
	regex_scratch_free(all->scratch);
	metric_block_free(all->metrics);
	OBJ_FREE(all);
}
