/* SPDX-License-Identifier: Apache-2.0
 *
 * check_scheduler: starts and times the health checks of the configured type, marks an origin up or
 * down, and logs it.
 */
#include "edge/health/check_scheduler.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

int check_start(const struct check_target *target, check_fn fn, void *arg,
		struct health_check **ret_check)
{
	if (target->conf->http.set)
		return err_pass(check_http_start(target, fn, arg, ret_check));
	if (target->conf->grpc.set)
		return err_pass(check_grpc_start(target, fn, arg, ret_check));
	return err_pass(check_conn_start(target, fn, arg, ret_check));
}

void check_cancel(struct health_check *check)
{
	if (check)
		check->ops->cancel(check);
}

/* ---- check scheduler ---- */

#define CHECK_SCHEDULER_KIND OBJ_KIND('p', 'r', 'o', 'b')

enum { SPREAD_MS = 1000 }; /* all first checks start within this time */

struct check_scheduler {
	uint32_t kind;
	struct check_scheduler_setup setup;
	char *server_name; /* owned */
	struct health health;
	struct loop_timer timer;
	struct health_check *check; /* NULL between checks */
	mono_t begun_at, passed_at;
	int64_t checked_s, took_us;
	bool passed, down_has_response;
	char reason[CHECK_REASON_BYTES], down_reason[CHECK_REASON_BYTES];
	int64_t certificate_until_s;
	bool certificate_warned;
};

static const struct health_check_conf *check_conf_of(const struct check_scheduler *sched)
{
	return sched->setup.target.conf;
}

static int64_t check_interval_ms(const struct health *health, const struct health_check_conf *conf)
{
	if (health->streak && conf->fast_interval_ms)
		return conf->fast_interval_ms;
	if (health->state == ORIGIN_DOWN && conf->down_interval_ms)
		return conf->down_interval_ms;
	return conf->interval_ms;
}

int64_t health_delay_ms(const struct health *health, const struct health_check_conf *conf,
			struct rng *rng)
{
	int64_t base_ms = check_interval_ms(health, conf);
	int64_t jitter_ms = base_ms * conf->jitter_pct / 100;

	return base_ms - jitter_ms + (int64_t)rng_below(rng, (uint64_t)(2 * jitter_ms + 1));
}

static void schedule_check(struct check_scheduler *sched, int64_t delay_ms)
{
	loop_timer_set(&sched->timer, mono_add_ms(loop_now(sched->setup.target.loop), delay_ms));
}

static void log_health_change(const struct check_scheduler *sched)
{
	struct log_field pool = kv_str("pool", sched->setup.pool);
	struct log_field server = kv_str("server", sched->setup.target.server);
	struct log_field addr = kv_addr("addr", &sched->setup.target.addr);

	if (sched->health.state == ORIGIN_DOWN)
		LOG_WARN("origin.down", pool, server, addr, kv_str("reason", sched->reason));
	else
		LOG_INFO("origin.up", pool, server, addr);
}

/* Warns once for each certificate that is about to expire. */
static void warn_certificate_expiry(struct check_scheduler *sched, int64_t until_s)
{
	int64_t warn_s = (check_conf_of(sched)->certificate_warn_ms + MS_PER_S - 1) / MS_PER_S;
	int64_t left_s = until_s - loop_wall_s(sched->setup.target.loop);

	if (until_s == 0)
		return;
	if (until_s != sched->certificate_until_s)
		sched->certificate_warned = false;
	sched->certificate_until_s = until_s;
	if (warn_s == 0 || left_s >= warn_s || sched->certificate_warned)
		return;
	sched->certificate_warned = true;
	LOG_WARN("origin.certificate-expires", kv_str("pool", sched->setup.pool),
		 kv_str("server", sched->setup.target.server),
		 kv_addr("addr", &sched->setup.target.addr), kv_int("days_left", left_s / 86400));
}

static void on_check_result(const struct check_result *result, void *arg)
{
	struct check_scheduler *sched = OBJ_CAST(struct check_scheduler, arg, CHECK_SCHEDULER_KIND);
	const struct health_check_conf *conf = check_conf_of(sched);
	struct loop *loop = sched->setup.target.loop;

	sched->check = NULL;
	sched->passed = result->passed;
	if (result->passed)
		sched->passed_at = sched->begun_at;
	sched->checked_s = loop_wall_s(loop);
	/* The turn may have begun before the response arrived. */
	sched->took_us = mono_diff_us(mono_read(), sched->begun_at);
	snprintf(sched->reason, sizeof(sched->reason), "%s", result->reason);
	warn_certificate_expiry(sched, result->certificate_until_s);
	bool changed = health_update(&sched->health, result->passed, conf->rise, conf->fall);
	bool had_reason = sched->down_reason[0]; /* an inherited state may lack it */
	if (sched->health.state != ORIGIN_DOWN) {
		sched->down_reason[0] = '\0';
	} else if (!result->passed) {
		memcpy(sched->down_reason, sched->reason, sizeof(sched->reason));
		sched->down_has_response = result->has_response;
	}
	schedule_check(sched, health_delay_ms(&sched->health, conf, sched->setup.rng));
	if (sched->setup.on_checked)
		sched->setup.on_checked(result->passed, sched->setup.arg);
	if (changed && sched->setup.pool)
		log_health_change(sched);
	if (changed || (!had_reason && sched->down_reason[0]))
		sched->setup.on_change(sched->setup.arg);
}

static void on_check_timer(void *arg)
{
	struct check_scheduler *sched = OBJ_CAST(struct check_scheduler, arg, CHECK_SCHEDULER_KIND);

	MUST(!sched->check);
	sched->begun_at = loop_now(sched->setup.target.loop);
	if (sched->setup.is_drill_down &&
	    sched->setup.is_drill_down(sched->setup.id, sched->setup.arg)) {
		on_check_result(&(struct check_result){ .reason = "failure injected by a drill" },
				sched);
		return;
	}
	int r = check_start(&sched->setup.target, on_check_result, sched, &sched->check);
	if (r < 0) {
		/* A local error: the origin's state does not change. */
		LOG_WARN("probe.failed", kv_str("server", sched->setup.target.server), kv_err(r));
		schedule_check(sched, check_conf_of(sched)->interval_ms);
	}
}

static void init_check_target(struct check_scheduler *sched)
{
	static const char *const usual[] = { "200-399" };
	struct check_target *target = &sched->setup.target;
	const struct http_check_conf *http = &target->conf->http;

	target->server_name = sched->server_name;
	target->expect = http->n_expect
				 ? status_set_of((const char *const *)http->expect, http->n_expect)
				 : status_set_of(usual, ARRAY_LEN(usual));
	if (target->conf->address.len) {
		uint16_t port = addr_port(&target->addr);
		target->addr = target->conf->address;
		addr_set_port(&target->addr, port);
	}
	if (target->conf->port)
		addr_set_port(&target->addr, (uint16_t)target->conf->port);
	if (target->tls)
		tls_ref(target->tls);
}

int check_scheduler_start(const struct check_scheduler_setup *setup,
			  struct check_scheduler **ret_sched)
{
	struct check_scheduler *sched = OBJ_NEW(struct check_scheduler, CHECK_SCHEDULER_KIND);
	int64_t spread_ms = MIN(setup->target.conf->interval_ms / 10, SPREAD_MS);

	if (!sched)
		return err_new(-ENOMEM);
	sched->server_name = strndup((const char *)setup->server_name.at, setup->server_name.len);
	if (!sched->server_name) {
		OBJ_FREE(sched);
		return err_new(-ENOMEM);
	}
	sched->setup = *setup;
	sched->health = setup->health;
	snprintf(sched->down_reason, sizeof(sched->down_reason), "%s", setup->down_reason ?: "");
	sched->down_has_response = setup->down_has_response;
	init_check_target(sched);
	loop_timer_init(&sched->timer, setup->target.loop, on_check_timer, sched);
	schedule_check(sched, (int64_t)rng_below(setup->rng, (uint64_t)(spread_ms + 1)));
	*ret_sched = sched;
	return 0;
}

void check_scheduler_stop(struct check_scheduler *sched)
{
	if (!sched)
		return;
	check_cancel(sched->check);
	loop_timer_stop(&sched->timer);
	tls_unref(sched->setup.target.tls);
	free(sched->server_name);
	OBJ_FREE(sched);
}

struct check_report check_scheduler_report(const struct check_scheduler *sched)
{
	return (struct check_report){
		.health = sched->health,
		.checked_s = sched->checked_s,
		.took_us = sched->took_us,
		.passed = sched->passed,
		.passed_at = sched->passed_at,
		.reason = sched->reason,
		.down_reason = sched->down_reason,
		.down_has_response = sched->down_has_response,
		.certificate_until_s = sched->certificate_until_s,
	};
}
