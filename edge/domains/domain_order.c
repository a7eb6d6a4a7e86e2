/* SPDX-License-Identifier: Apache-2.0
 *
 * domain_order: gets one domain's certificate. The edge exchanges its status with each edge that
 * may order. It takes a newer record from any of them, and waits for one that is ordering. Of two
 * that want to order at once, the election's rank decides.
 *
 *     status ---> DNS check ---> queue, CA ---> save ---> push
 *       ^  |                       |  ^
 *       +--+ busy, or newer        +--+ the challenge goes to the other edges
 */
#include <stdio.h>

#include "edge/acme/election.h"
#include "edge/acme/order_queue.h"
#include "edge/domains/domains_priv.h"

enum { EARLY_POLL_MS = 100, FIRST_POLL_MS = 200, MAX_POLL_MS = 4000, MAX_CHALLENGE_ROUNDS = 40 };

enum order_step {
	ORDER_WAITS,  /* for its timer, or a merge */
	ORDER_ASKS,   /* the status round; it does not want to order, or has yielded */
	ORDER_CLAIMS, /* the same round; another edge may still outrank it */
	ORDER_HOLDS,  /* all the later steps */
};

struct ca_order {
	struct acme_job job;
	struct domain_spec spec;
	struct domain_order *order;
	bool has_ended;
	unsigned n_rounds; /* for its challenge */
};

struct domain_order {
	struct domain *domain;
	enum order_step step;
	struct domain_record record;
	bool is_allowed, may_order, saw_busy;
	char obstacle[256]; /* an edge that would not answer the challenge; "": none */
	mono_t deadline;    /* of the wait for other edges */
	int64_t poll_ms;
	mono_t round_at; /* the next status round */
	bool is_early;   /* order_is_early() during the last one */
	struct loop_timer timer;
	/* Each of these is NULL unless it is in progress. */
	struct domain_round *round;
	struct store_job *job;
	struct dns_check *dns;
	struct ca_order *ca;
};

static void ca_order_free(struct domain_order *order)
{
	struct ca_order *ca = TAKE(order->ca);

	if (!ca)
		return;
	domain_challenge_set(order->domain->all, order->record.host, "");
	acme_job_fini(&ca->job);
	free(ca);
}

void domain_order_stop(struct domain *domain)
{
	struct domain_order *order = TAKE(domain->order);

	if (!order)
		return;
	domain->all->n_orders--;
	loop_timer_stop(&order->timer);
	domain_round_cancel(order->round);
	store_job_cancel(order->job);
	dns_check_cancel(order->dns);
	ca_order_free(order);
	free(order);
}

static void domain_give_up(struct domain *domain)
{
	domain->no_order_until = mono_add_ms(domains_now(domain->all), DOMAIN_QUIET_MS);
	domain->wishes = 0;
	domain_answer(domain, NEED_CERTIFICATE);
}

static void order_end(struct domain_order *order)
{
	struct domain *domain = order->domain;

	domain_order_stop(domain);
	domain_give_up(domain);
	domain_advance(domain);
}

/* The job has read or written the record. Another edge's vouches for a name that this edge's
 * application has not answered for. */
static void order_take_record(struct domain_order *order, const struct store_job *job)
{
	struct domain *domain = order->domain;
	const struct domain_record *record = &job->record;
	char service[sizeof(record->service)];

	domain_apply_record(domain, record, NULL);
	if (!domain->host && !record->is_removed && !record->is_refused) {
		domain_serve_briefly(domain, order->record.service);
		domain->refused_until = MONO_ZERO;
	}
	domain_apply_record(domain, record, job->tls);
	memcpy(service, order->record.service, sizeof(service));
	order->record = *record;
	memcpy(order->record.service, service, sizeof(service));
}

/* ---- the result ---- */

static void on_order_pushed(void *arg)
{
	struct domain_order *order = arg;

	order->round = NULL;
	order_end(order);
}

/* Clients wait until another region has the certificate, so that the loss of this one costs none.
 */
static void on_order_saved(struct store_job *job)
{
	struct domain_order *order = job->arg;

	order->job = NULL;
	if (job->has_record) {
		order_take_record(order, job);
		order->round =
			domain_round_push(order->domain->all, job, true, on_order_pushed, order);
	}
	if (!order->round)
		order_end(order);
}

static void order_save(struct domain_order *order)
{
	domain_record_touch(&order->record, wall_read_us() / 1000);
	order->job = domains_job(order->domain->all, store_job_save, on_order_saved, order);
	if (!order->job) {
		order_end(order);
		return;
	}
	order->job->record = order->record;
	store_job_submit(order->job);
}

/* The CA was not involved, so there is no backoff. A name that has no record gets none: anybody can
 * send names. */
static void order_hold_back(struct domain_order *order, const char *problem)
{
	struct domain_record *record = &order->record;
	/* A change of the CA may be undone, and then no order would clear the problem. */
	const bool is_due =
		domain_order_at_s(record, record->ca) <= domains_wall_s(order->domain->all);

	if (strcmp(record->problem, problem) == 0) {
		order_end(order);
		return;
	}
	LOG_INFO("domain.not_ordered", kv_str("name", record->host), kv_str("reason", problem));
	snprintf(record->problem, sizeof(record->problem), "%s", problem);
	if (is_due && record->changed_ms && !record->is_removed)
		order_save(order);
	else
		order_end(order);
}

/* ---- the CA ---- */

static json_t *order_status_json(const struct domain_order *order)
{
	const struct domain_record *record = &order->record;

	return json_pack("{s:s, s:s, s:I, s:I, s:I, s:b, s:I}", "host", record->host, "service",
			 record->service, "removed_at_ms", (json_int_t)record->removed_ms,
			 "edition", (json_int_t)record->version, "changed_at_ms",
			 (json_int_t)record->changed_ms, "removed", record->is_removed, "ca",
			 (json_int_t)acme_ca_id(domains_acme(order->domain->all)));
}

static bool order_round_start(struct domain_order *order, json_t *json, struct round_setup setup)
{
	CLEANUP(buf_fini) struct buf head;

	buf_init(&head, SIZE_MAX);
	cert_head_add(&head, json);
	setup.service = order->record.service;
	setup.head = buf_span(&head);
	setup.arg = order;
	order->obstacle[0] = '\0';
	order->saw_busy = false;
	order->round = head.failed ? NULL : domain_round_start(order->domain->all, &setup);
	return order->round;
}

/* An edge that does not reply is leaving DNS. One that refuses would fail the validation. With 403,
 * gossip has yet to tell it that this edge serves the service. */
static bool on_challenge_reply(const struct round_reply *reply, void *arg)
{
	struct domain_order *order = arg;

	order->saw_busy |= reply->status == 403 || reply->status == 429 || reply->status == 503;
	if (reply->status == 423)
		snprintf(order->obstacle, sizeof(order->obstacle),
			 "at %s, the name is a domain of another service", reply->member);
	if ((reply->status == 404 || reply->status == 409) && !reply->is_outsider)
		snprintf(order->obstacle, sizeof(order->obstacle),
			 "%s does not answer challenges for this service: give it the same "
			 "`customer_hosts`, `acme` and version as the other edges",
			 reply->member);
	return false;
}

static void on_challenge_sent(void *arg)
{
	struct domain_order *order = arg;

	order->round = NULL;
	if (order->obstacle[0])
		acme_job_fail(&order->ca->job, order->obstacle);
	else if (!order->saw_busy || ++order->ca->n_rounds >= MAX_CHALLENGE_ROUNDS)
		acme_job_resume(&order->ca->job);
}

static struct ca_order *ca_order_of(struct acme_job *job)
{
	return CONTAINER_OF(job, struct ca_order, job);
}

static void on_ca_paused(struct acme_job *job)
{
	struct domain_order *order = ca_order_of(job)->order;
	const char *answer = acme_job_progress(job)->challenges[0].answer;

	if (order->round)
		return;
	domain_challenge_set(order->domain->all, order->record.host, answer);
	json_t *json = order_status_json(order);
	json_object_set_new(json, "answer", json_string(answer));
	if (!order_round_start(order, json,
			       (struct round_setup){ .route = DOMAIN_CHALLENGE_ROUTE,
						     .on_reply = on_challenge_reply,
						     .on_end = on_challenge_sent }))
		acme_job_fail(job, "out of memory");
}

static void ca_order_end(struct ca_order *ca, enum domains_metric metric)
{
	struct domains *all = ca->order->domain->all;

	ca->has_ended = true;
	metric_add(all->metrics, metric, 1);
	loop_timer_set(&ca->order->timer, domains_now(all));
}

static void on_ca_installed(struct acme_job *job, int64_t age_s)
{
	struct ca_order *ca = ca_order_of(job);

	(void)age_s;
	ca->order->record.ca = acme_ca_id(job->queue->conf);
	json_object_set_new(job->state.fields, "ca", json_integer(ca->order->record.ca));
	ca_order_end(ca, DOMAINS_METRIC_ISSUED);
}

static void on_ca_failed(struct acme_job *job, const char *why, int64_t delay_s)
{
	LOG_WARN("acme.failed", kv_str("name", job->state.spec->name), kv_str("reason", why),
		 kv_int("retry_in_s", delay_s));
	ca_order_end(ca_order_of(job), DOMAINS_METRIC_FAILURES);
}

static void order_finish_at_ca(struct domain_order *order)
{
	const struct cert_state *state = &order->ca->job.state;
	struct domain_record *record = &order->record;

	record->version = state->status.version;
	record->validity = state->validity;
	record->n_failures = state->status.n_failures;
	record->retry_at_s = state->status.retry_at_s;
	memcpy(record->problem, state->problem, sizeof(record->problem));
	ca_order_free(order);
	order_save(order);
}

static void order_at_ca(struct domain_order *order)
{
	static const struct acme_job_events events = { on_ca_paused, on_ca_installed,
						       on_ca_failed };
	struct domains *all = order->domain->all;
	struct domain_record *record = &order->record;

	order->ca = calloc(1, sizeof(*order->ca));
	if (!order->ca) {
		order_end(order);
		return;
	}
	domain_return_token(order->domain);
	if (record->is_removed || !record->changed_ms)
		domain_record_touch(record, wall_read_us() / 1000);
	record->is_removed = false;
	record->tried_with = all->acme_id;
	record->problem[0] = '\0';
	order->ca->order = order;
	domain_spec_init(&order->ca->spec, all->store, record);
	acme_job_init(&order->ca->job, acme_manager_queue(all->mgr), &order->ca->spec.conf,
		      &events);
	order->ca->job.state.fields = domain_record_json(record);
	/* A lower version means that the disk has failed. Saving it would lose the certificate. */
	if (order->ca->job.state.fields && order->ca->job.state.status.version >= record->version)
		acme_job_submit(&order->ca->job);
	else
		order_end(order);
}

/* Gossip may have yet to find the edge that the name leads to. */
static bool order_may_await_edges(const struct domain_order *order)
{
	const struct domains *all = order->domain->all;

	return acme_manager_has_just_joined(all->mgr) &&
	       mono_before(domains_now(all), order->deadline);
}

static void order_wait(struct domain_order *order);

static void on_dns_checked(const char *problem, bool needs_cname, void *arg)
{
	struct domain_order *order = arg;
	const struct service_conf *service =
		domains_service(order->domain->all, order->record.service);
	const char *target = service ? service_plain_host(service) : NULL;
	char text[ACME_PROBLEM_TEXT];

	order->dns = NULL;
	if (!problem) {
		order_at_ca(order);
		return;
	}
	if (!needs_cname && order_may_await_edges(order)) {
		order_wait(order);
		return;
	}
	snprintf(text, sizeof(text), "%s; give it only a CNAME record to %s", problem,
		 target ?: "the service's steered name");
	order_hold_back(order, needs_cname ? text : problem);
}

/* ---- the other edges ---- */

/* An edge that gossip has yet to find, or a backup, may have the certificate. */
static bool order_is_early(const struct domain_order *order)
{
	const struct domains *all = order->domain->all;

	if (!acme_manager_knows_peers(all->mgr))
		return true;
	return !order->record.version && domains_await_backup(all);
}

/* An early order does not wait for its next round once the cause has ended. */
static void order_set_timer(struct domain_order *order)
{
	const mono_t soon = mono_add_ms(domains_now(order->domain->all), EARLY_POLL_MS);

	loop_timer_set(&order->timer,
		       order->is_early ? mono_min(soon, order->round_at) : order->round_at);
}

static void order_wait(struct domain_order *order)
{
	const mono_t now = domains_now(order->domain->all);

	order->step = ORDER_WAITS;
	order->poll_ms = MIN(MAX(order->poll_ms * 3 / 2, FIRST_POLL_MS), MAX_POLL_MS);
	order->round_at = mono_add_ms(now, order->poll_ms);
	if (mono_before(now, order->deadline))
		order_set_timer(order);
	else
		order_end(order);
}

static bool order_is_due(const struct domain *domain, const struct domain_record *record)
{
	const struct domains *all = domain->all;

	if (record->is_removed)
		return domain_has_lookup(domain, NEED_CERTIFICATE) || (domain->wishes & ~WISH_DUE);
	return domain_order_at_s(record, acme_ca_id(domains_acme(all))) <= domains_wall_s(all);
}

static void merge_or_read(struct store_job *job)
{
	if (!store_job_merge(job))
		store_job_read(job);
}

static bool is_of_other_service(const struct domain_order *order,
				const struct domain_record *record)
{
	return domain_is_live(record) && strcmp(record->service, order->record.service) != 0 &&
	       domains_service(order->domain->all, record->service) &&
	       domain_record_compare(record, &order->record) > 0;
}

/* Whether the application must be asked again before an order. */
static bool voids_permission(const struct domain_order *order, const struct domain_record *record)
{
	if (!record->is_removed)
		return is_of_other_service(order, record);
	if ((order->domain->wishes & WISH_OF_OPERATOR) &&
	    order->record.changed_ms > record->removed_ms)
		return false; /* it has been added again */
	return record->removed_ms > order->record.removed_ms;
}

static void on_order_merged(struct store_job *job)
{
	struct domain_order *order = job->arg;

	order->job = NULL;
	if (job->has_record && voids_permission(order, &job->record)) {
		struct domain *domain = order->domain;

		domain_order_stop(domain);
		if (job->record.is_removed)
			domain_apply_record(domain, &job->record, NULL);
		if (job->r < 0) /* a check would not find the record */
			domain_give_up(domain);
		domain->has_changed = true;
		domain_advance(domain);
		return;
	}
	if (job->has_record)
		order_take_record(order, job);
	if (order_is_due(order->domain, &order->record))
		order_wait(order);
	else
		order_end(order);
}

static bool on_status_reply(const struct round_reply *reply, void *arg)
{
	struct domain_order *order = arg;
	struct span rest = reply->body, bundle;
	struct domain_record record;

	(void)on_challenge_reply(reply, order);
	if (reply->status != 200)
		return false;
	CLEANUP(json_drop) json_t *head = cert_head_next(&rest);
	order->saw_busy |= flag_at(head, "busy");
	if (!domain_entry_next(&rest, &record, &bundle) ||
	    strcmp(record.host, order->record.host) != 0)
		return false;
	order->saw_busy = true;
	order->job = domains_job(order->domain->all, merge_or_read, on_order_merged, order);
	if (!order->job)
		return false;
	order->job->record = record;
	buf_add(&order->job->bundle, bundle);
	store_job_submit(order->job);
	return true;
}

static void order_check_dns(struct domain_order *order)
{
	order->dns = dns_check_start(order->domain->all, order->record.host, on_dns_checked, order);
	if (!order->dns)
		order_end(order);
}

static void on_status_end(void *arg)
{
	struct domain_order *order = arg;

	order->round = NULL;
	order->is_early |= order_is_early(order);
	if (order->job) {
		order->step = ORDER_WAITS;
	} else if (order->saw_busy || order->is_early) {
		order_wait(order);
	} else if (order->step != ORDER_CLAIMS) {
		order_end(order);
	} else {
		order->step = ORDER_HOLDS;
		if (order->obstacle[0])
			order_hold_back(order, order->obstacle);
		else
			order_check_dns(order);
	}
}

static void order_send_status(struct domain_order *order)
{
	const struct domain *domain = order->domain;
	struct domains *all = domain->all;
	json_t *json = order_status_json(order);

	order->may_order = order->is_allowed && !domains_is_local(all) &&
			   domains_ca_is_final(all) &&
			   (!all->env->daemon->cluster || domain_store_has_space(all->store));
	order->step = order->may_order ? ORDER_CLAIMS : ORDER_ASKS;
	/* The edges that gossip finds meanwhile are not in this round. */
	order->is_early = order_is_early(order);
	json_object_set_new(json, "claims", json_boolean(order->may_order));
	json_object_set_new(
		json, "wishes",
		json_boolean(!order->may_order && (domain_has_lookup(domain, NEED_CERTIFICATE) ||
						   (domain->wishes & WISH_OF_OPERATOR))));
	if (!order_round_start(order, json,
			       (struct round_setup){ .route = DOMAIN_STATUS_ROUTE,
						     .asks_outsiders = !order->record.version,
						     .on_reply = on_status_reply,
						     .on_end = on_status_end }))
		order_end(order);
}

static void order_resume(struct domain_order *order)
{
	if (order->is_early && !order_is_early(order)) {
		order->poll_ms = 0;
		order_send_status(order);
	} else if (mono_before(domains_now(order->domain->all), order->round_at)) {
		order_set_timer(order);
	} else {
		order_send_status(order);
	}
}

static void on_order_timer(void *arg)
{
	struct domain_order *order = arg;

	if (order->ca)
		order_finish_at_ca(order);
	else if (order_is_due(order->domain, &order->record))
		order_resume(order);
	else
		order_end(order);
}

bool domain_order_is_busy(struct domain *domain, const struct member_id *claimant)
{
	struct domain_order *order = domain->order;

	if (!claimant) /* it has asked this edge to get the certificate */
		return order ? order->may_order : domain->check != NULL;
	if (!order || order->step != ORDER_CLAIMS)
		return order && order->step == ORDER_HOLDS;
	if (election_rank(&domain->all->env->daemon->view->self, domain->key) <
	    election_rank(claimant, domain->key))
		return true;
	order->step = ORDER_ASKS;
	order->saw_busy = true;
	return false;
}

void domain_order_review(struct domain *domain, const struct domain_record *record)
{
	const struct domain_order *order = domain->order;

	if (!order)
		return;
	const bool is_own_version = order->ca && order->ca->has_ended;

	if (record->removed_ms > order->record.removed_ms ||
	    (record->version > order->record.version && !is_own_version))
		domain_order_stop(domain);
}

void domain_order_reset_dns(struct domain *domain)
{
	if (domain->order && domain->order->dns)
		domain_order_stop(domain);
}

void domain_order_start(struct domain *domain, const struct domain_record *record, bool is_allowed)
{
	struct domains *all = domain->all;
	const bool has_room = all->n_orders < DOMAIN_MAX_ORDERS || domain->due_slot;
	struct domain_order *order =
		has_room && order_is_due(domain, record) ? calloc(1, sizeof(*order)) : NULL;

	MUST(!domain->order);
	if (!order) {
		domain_give_up(domain);
		return;
	}
	order->domain = domain;
	order->record = *record;
	order->is_allowed = order->may_order = is_allowed;
	order->deadline = mono_add_ms(domains_now(all), DOMAIN_WAIT_MS);
	loop_timer_init(&order->timer, all->env->loop, on_order_timer, order);
	loop_timer_set(&order->timer, domains_now(all));
	domain->order = order;
	domain->no_order_until = MONO_ZERO; /* clients wait for this one */
	all->n_orders++;
}
