/* SPDX-License-Identifier: Apache-2.0
 *
 * check_scheduler: times the health checks, marks an origin up or down, and logs it.
 */
#include "edge/health/check_scheduler.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

#define ORIGIN_PROBE_KIND OBJ_KIND('p', 'r', 'o', 'b')

enum { SPREAD_MS = 1000 }; /* all first checks start within this time */

struct origin_probe {
	uint32_t kind;
	struct origin_probe_setup setup;
	char *server_name; /* owned */
	struct health health;
	struct loop_timer timer;
	struct check *check; /* NULL between checks */
	mono_t begun_at, passed_at;
	int64_t checked_s, took_us;
	bool passed;
	char reason[CHECK_REASON_BYTES], down_reason[CHECK_REASON_BYTES];
	int64_t certificate_until_s;
	bool certificate_warned;
};

static const struct health_check_conf *conf_of(const struct origin_probe *probe)
{
	return probe->setup.target.conf;
}

static void schedule(struct origin_probe *probe, int64_t delay_ms)
{
	loop_timer_set(&probe->timer, mono_add_ms(loop_now(probe->setup.target.loop), delay_ms));
}

static void change_log(const struct origin_probe *probe)
{
	struct log_field pool = kv_str("pool", probe->setup.pool);
	struct log_field server = kv_str("server", probe->setup.target.server);
	struct log_field addr = kv_addr("addr", &probe->setup.target.addr);

	if (probe->health.state == ORIGIN_DOWN)
		LOG_WARN("origin.down", pool, server, addr, kv_str("reason", probe->reason));
	else
		LOG_INFO("origin.up", pool, server, addr);
}

/* Warns once for each certificate that is about to expire. */
static void certificate_look(struct origin_probe *probe, int64_t until_s)
{
	int64_t warn_s = (conf_of(probe)->certificate_warn_ms + MS_PER_S - 1) / MS_PER_S;
	int64_t left_s = until_s - loop_wall_s(probe->setup.target.loop);

	if (until_s == 0)
		return;
	if (until_s != probe->certificate_until_s)
		probe->certificate_warned = false;
	probe->certificate_until_s = until_s;
	if (warn_s == 0 || left_s >= warn_s || probe->certificate_warned)
		return;
	probe->certificate_warned = true;
	LOG_WARN("origin.certificate-expires", kv_str("pool", probe->setup.pool),
		 kv_str("server", probe->setup.target.server),
		 kv_addr("addr", &probe->setup.target.addr), kv_int("days_left", left_s / 86400));
}

static void on_result(const struct check_result *result, void *arg)
{
	struct origin_probe *probe = OBJ_CAST(struct origin_probe, arg, ORIGIN_PROBE_KIND);
	const struct health_check_conf *conf = conf_of(probe);
	struct loop *loop = probe->setup.target.loop;

	probe->check = NULL;
	probe->passed = result->passed;
	if (result->passed)
		probe->passed_at = probe->begun_at;
	probe->checked_s = loop_wall_s(loop);
	probe->took_us = mono_diff_us(loop_now(loop), probe->begun_at);
	snprintf(probe->reason, sizeof(probe->reason), "%s", result->reason);
	certificate_look(probe, result->certificate_until_s);
	bool changed = health_note(&probe->health, result->passed, conf->rise, conf->fall);
	if (probe->health.state != ORIGIN_DOWN)
		probe->down_reason[0] = '\0';
	else if (!result->passed)
		memcpy(probe->down_reason, probe->reason, sizeof(probe->reason));
	schedule(probe, health_delay_ms(&probe->health, conf, probe->setup.rng));
	if (probe->setup.on_checked)
		probe->setup.on_checked(result->passed, probe->setup.arg);
	if (!changed)
		return;
	change_log(probe);
	probe->setup.on_change(probe->setup.arg);
}

static void on_timer(void *arg)
{
	struct origin_probe *probe = OBJ_CAST(struct origin_probe, arg, ORIGIN_PROBE_KIND);

	MUST(!probe->check);
	probe->begun_at = loop_now(probe->setup.target.loop);
	if (probe->setup.plays_dead && probe->setup.plays_dead(probe->setup.id, probe->setup.arg)) {
		on_result(&(struct check_result){ .reason = "failure injected by a drill" }, probe);
		return;
	}
	int r = check_start(&probe->setup.target, on_result, probe, &probe->check);
	if (r < 0) {
		/* A local error: the origin's state does not change. */
		LOG_WARN("probe.failed", kv_str("server", probe->setup.target.server), kv_err(r));
		schedule(probe, conf_of(probe)->interval_ms);
	}
}

static void target_fill(struct origin_probe *probe)
{
	static const char *const usual[] = { "200-399" };
	struct check_target *target = &probe->setup.target;
	const struct http_check_conf *http = &target->conf->http;

	target->server_name = probe->server_name;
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

int origin_probe_start(const struct origin_probe_setup *setup, struct origin_probe **ret_probe)
{
	struct origin_probe *probe = OBJ_NEW(struct origin_probe, ORIGIN_PROBE_KIND);
	int64_t spread_ms = MIN(setup->target.conf->interval_ms / 10, SPREAD_MS);

	if (!probe)
		return err_new(-ENOMEM);
	probe->server_name = strndup((const char *)setup->server_name.at, setup->server_name.len);
	if (!probe->server_name) {
		OBJ_FREE(probe);
		return err_new(-ENOMEM);
	}
	probe->setup = *setup;
	probe->health = setup->health;
	target_fill(probe);
	loop_timer_init(&probe->timer, setup->target.loop, on_timer, probe);
	schedule(probe, (int64_t)rng_below(setup->rng, (uint64_t)(spread_ms + 1)));
	*ret_probe = probe;
	return 0;
}

void origin_probe_stop(struct origin_probe *probe)
{
	if (!probe)
		return;
	check_cancel(probe->check);
	loop_timer_stop(&probe->timer);
	tls_unref(probe->setup.target.tls);
	free(probe->server_name);
	OBJ_FREE(probe);
}

struct origin_probe_report origin_probe_report(const struct origin_probe *probe)
{
	return (struct origin_probe_report){
		.health = probe->health,
		.checked_s = probe->checked_s,
		.took_us = probe->took_us,
		.passed = probe->passed,
		.passed_at = probe->passed_at,
		.reason = probe->reason,
		.down_reason = probe->down_reason,
		.certificate_until_s = probe->certificate_until_s,
	};
}
