/* SPDX-License-Identifier: Apache-2.0
 *
 * passive_check: a check connects, and then sends `GET /` if the origin has left requests without a
 * response. Any status passes.
 *
 * Only a failure to connect makes an origin down, because only that cannot depend on the request. A
 * working origin may drop `GET /`, as nginx does for an unknown host with `return 444`. A silent
 * origin is therefore only avoided, and gets trial requests, of which one answer restores it.
 */
#include "edge/origin/passive_check.h"

#include <stdio.h>

#include "cluster/model/thresholds.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

#define PASSIVE_CHECK_KIND OBJ_KIND('p', 'a', 's', 'v')

struct passive_check {
	uint32_t kind;
	const struct pool_conf *pool;
	struct origin_stats *stats; /* a reference */
	struct check_target target; /* `tls` is a reference */
	struct health_check_conf conf;
	char *server_name;            /* owned */
	struct health_check *running; /* NULL: none */
	mono_t waits_since;           /* for any response; zero: no request has been sent since */
	bool has_dropped;             /* a request, and has answered none since */
	bool sends_request;           /* the running check does, after it has connected */
	bool needs_response;          /* and otherwise it passes unless it times out */
	mono_t check_at, trial_at;    /* the earliest next ones */
	void (*on_change)(void *arg);
	void *arg;
};

static void passive_log_change(const struct passive_check *check, struct passive_health before)
{
	const struct passive_health *health = &check->stats->passive;
	struct log_field pool = kv_str("pool", check->pool->name);
	struct log_field server = kv_str("server", check->target.server);
	struct log_field addr = kv_addr("addr", &check->target.addr);

	if (health->is_down)
		LOG_WARN("origin.down", pool, server, addr, kv_str("reason", health->reason));
	else if (before.is_down)
		LOG_INFO("origin.up", pool, server, addr);
	else if (health->fault == ORIGIN_SILENT)
		LOG_WARN("origin.ejected", pool, server, addr, kv_str("reason", health->reason),
			 kv_int("for_ms", ORIGIN_TRIAL_MS), kv_uint("times", 1));
	else if (before.fault == ORIGIN_SILENT && health->fault == ORIGIN_NO_FAULT)
		LOG_INFO("origin.returned", pool, server, addr, kv_str("reason", "it responds"));
}

static void passive_set_fault(struct passive_check *check, enum origin_fault fault,
			      const char *reason, mono_t now)
{
	struct passive_health *health = &check->stats->passive;
	const struct passive_health before = *health;

	if (fault == ORIGIN_NO_FAULT && before.fault == ORIGIN_NO_FAULT)
		return;
	if (fault != before.fault) {
		*health = (struct passive_health){ .fault = fault, .since = now };
		check->trial_at = now;
	}
	health->is_down |=
		fault == ORIGIN_UNREACHABLE && mono_diff_ms(now, health->since) >= ORIGIN_DOWN_MS;
	snprintf(health->reason, sizeof(health->reason), "%s", reason);
	if (fault != before.fault || health->is_down != before.is_down)
		passive_log_change(check, before);
	else if (before.reason[0]) /* an inherited verdict lacks it */
		return;
	check->on_change(check->arg);
}

static void on_passive_result(const struct check_result *result, void *arg);

/* After a local error, the verdict stands until the next check. */
static void passive_start_check(struct passive_check *check, bool is_request)
{
	check->conf.http.set = is_request;
	check->conf.timeout_ms = is_request ? ORIGIN_SILENCE_MS : check->pool->connect_timeout_ms;
	(void)check_start(&check->target, on_passive_result, check, &check->running);
}

static void on_passive_result(const struct check_result *result, void *arg)
{
	struct passive_check *check = OBJ_CAST(struct passive_check, arg, PASSIVE_CHECK_KIND);
	const bool was_request = check->conf.http.set;
	const mono_t now = loop_now(check->target.loop);
	char reason[CHECK_REASON_BYTES];

	check->running = NULL;
	if (was_request &&
	    (check->needs_response ? !result->has_response : result->is_unanswered)) {
		snprintf(reason, sizeof(reason), "no response: %s", result->reason);
		passive_set_fault(check, ORIGIN_SILENT, reason, now);
	} else if (!was_request && !result->passed) {
		passive_set_fault(check, ORIGIN_UNREACHABLE, result->reason, now);
	} else if (!was_request && check->sends_request) {
		passive_start_check(check, true);
	} else {
		passive_set_fault(check, ORIGIN_NO_FAULT, "", now);
	}
}

static void passive_forget_signs(struct passive_check *check)
{
	check->waits_since = MONO_ZERO;
	check->has_dropped = false;
}

static void passive_read_signs(struct passive_check *check, mono_t now)
{
	const unsigned signs = origin_stats_take_signs(check->stats);

	if (signs & ORIGIN_SIGN_ANSWERED) {
		check_cancel(TAKE(check->running));
		passive_forget_signs(check);
		passive_set_fault(check, ORIGIN_NO_FAULT, "", now);
	} else if (signs) {
		check->has_dropped |= signs & ORIGIN_SIGN_DROPPED;
		check->waits_since = check->waits_since.ns ? check->waits_since : now;
	}
	if (signs & ORIGIN_SIGN_UNREACHABLE && check->stats->passive.fault == ORIGIN_NO_FAULT)
		passive_set_fault(check, ORIGIN_UNREACHABLE, "a connection failed", now);
}

/* They may be long polls, so this is no reason to move clients that have sessions at the origin. */
static bool passive_requests_wait(const struct passive_check *check, mono_t now)
{
	const struct pool_conf *pool = check->pool;

	if (pool->sticky.set || pool->balance == POOL_CLIENT_HASH || pool->balance == POOL_HASH)
		return false;
	return check->waits_since.ns && origin_stats_busy(check->stats) &&
	       mono_diff_ms(now, check->waits_since) >= ORIGIN_SILENCE_MS;
}

void passive_check_poll(struct passive_check *check, bool is_alone, mono_t now)
{
	const struct pool_conf *pool = check->pool;

	MUST(check->kind == PASSIVE_CHECK_KIND);
	passive_read_signs(check, now);
	const enum origin_fault fault = check->stats->passive.fault;
	if (fault == ORIGIN_SILENT && !mono_before(now, check->trial_at)) {
		origin_half_open_start(&check->stats->outcomes);
		check->trial_at = mono_add_ms(now, ORIGIN_TRIAL_MS);
	}
	if (check->running || mono_before(now, check->check_at))
		return;
	check->needs_response = fault == ORIGIN_SILENT || check->has_dropped;
	const bool seems_silent = check->needs_response || passive_requests_wait(check, now);
	/* Configured rules of ejection replace this one. */
	check->sends_request = seems_silent && !is_alone && !pool_ejects(pool);
	/* A required pool may get no requests. HTTP/2 requests wait on a dead connection, whereas
	 * HTTP/1 requests soon open another. */
	if (fault == ORIGIN_NO_FAULT && !check->sends_request && !pool->is_required &&
	    (!seems_silent || pool->protocol == POOL_HTTP1))
		return;
	if (seems_silent)
		passive_forget_signs(check);
	check->check_at = mono_add_ms(now, ORIGIN_RECHECK_MS);
	if (origin_stats_drill_down(check->stats))
		passive_set_fault(check, ORIGIN_UNREACHABLE, "failure injected by a drill", now);
	else
		passive_start_check(check, false);
}

int passive_check_new(const struct check_scheduler_setup *setup, const struct pool_conf *pool,
		      struct origin_stats *stats, struct passive_check **ret_check)
{
	struct passive_check *check = OBJ_NEW(struct passive_check, PASSIVE_CHECK_KIND);

	if (!check)
		return err_new(-ENOMEM);
	check->server_name = strndup((const char *)setup->server_name.at, setup->server_name.len);
	if (!check->server_name) {
		OBJ_FREE(check);
		return err_new(-ENOMEM);
	}
	check->pool = pool;
	check->stats = origin_stats_ref(stats);
	check->target = setup->target;
	check->target.conf = &check->conf;
	check->target.server_name = check->server_name;
	check->conf.http = (struct http_check_conf){ .method = "GET", .path = "/" };
	/* A handshake proves a fault only if it is the same as a client's. */
	check->conf.tls.set =
		check->target.tls && !pool->tls.server_name_from_host && !pool->proxy_protocol;
	if (check->target.tls)
		tls_ref(check->target.tls);
	check->on_change = setup->on_change;
	check->arg = setup->arg;
	*ret_check = check;
	return 0;
}

void passive_check_free(struct passive_check *check)
{
	if (!check)
		return;
	check_cancel(check->running);
	tls_unref(check->target.tls);
	origin_stats_unref(check->stats);
	free(check->server_name);
	OBJ_FREE(check);
}
