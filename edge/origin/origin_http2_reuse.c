/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_http2_reuse: an origin's HTTP/2 connections. One connection serves many requests, so while
 * the first is being opened, other requests wait for it instead of opening their own.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/origin/origin_priv.h"

enum origin_protocol origin_conn_protocol(struct origin *origin, const struct conn *conn)
{
	bool demanded = origin->shared->setup.protocol == POOL_HTTP2;
	bool agreed =
		origin->shared->setup.tls ? span_eq(conn_alpn(conn), SPAN_LIT("h2")) : demanded;

	if (demanded && !agreed)
		return ORIGIN_PROTO_MISMATCH;
	origin->http2_known = agreed;
	return agreed ? ORIGIN_PROTO_HTTP2 : ORIGIN_PROTO_HTTP1;
}

static void on_origin_h2_closed(struct h2_client *client, void *arg)
{
	struct origin_client *entry = arg;

	MUST(entry->client == client);
	LIST_REMOVE(entry, link);
	free(entry);
}

struct h2_client *origin_http2(struct origin *origin)
{
	struct origin_client *entry;

	MUST(origin->kind == ORIGIN_KIND);
	LIST_FOREACH (entry, &origin->clients, link) {
		if (h2_client_can_open(entry->client)) {
			metric_add(origin->shared->setup.metrics, EDGE_METRIC_ORIGIN_REUSES, 1);
			return entry->client;
		}
	}
	return NULL;
}

static void origin_ref_cb(void *origin)
{
	origin_ref(origin);
}

static void origin_unref_cb(void *origin)
{
	origin_unref(origin);
}

int origin_http2_add(struct origin *origin, struct conn *conn, struct h2_client **ret_client)
{
	struct origin_client *entry = calloc(1, sizeof(*entry));

	if (!entry) {
		conn_close(conn);
		return err_new(-ENOMEM);
	}
	entry->origin = origin;
	int r = h2_client_new(&origin->shared->http2, conn, on_origin_h2_closed, entry,
			      &entry->client);
	if (r < 0) {
		free(entry);
		return err_pass(r);
	}
	h2_client_set_owner_ref(entry->client,
				(struct h2_owner_ref){ origin_ref_cb, origin_unref_cb, origin });
	LIST_INSERT_HEAD(&origin->clients, entry, link);
	*ret_client = entry->client;
	return 0;
}

bool origin_http2_is_connecting(struct origin *origin, bool *ret_lead)
{
	*ret_lead = origin->http2_known && !origin->http2_connecting;
	if (*ret_lead)
		origin->http2_connecting = true;
	return origin->http2_connecting && !*ret_lead;
}

void origin_http2_wait(struct origin *origin, struct origin_wait *wait)
{
	MUST(!wait->origin && origin->http2_connecting);
	wait->origin = origin;
	TAILQ_INSERT_TAIL(&origin->waiting, wait, link);
}

void origin_http2_unwait(struct origin_wait *wait)
{
	struct origin *origin = TAKE(wait->origin);

	if (origin)
		TAILQ_REMOVE(&origin->waiting, wait, link);
}

void origin_http2_connect_done(struct origin *origin, enum close_reason reason)
{
	struct origin_wait *wait;
	size_t n = 0;

	MUST(origin->http2_connecting);
	origin->http2_connecting = false;
	/* A callback may queue itself again, so only the current waiters are woken. */
	TAILQ_FOREACH (wait, &origin->waiting, link)
		n++;
	for (; n && (wait = TAILQ_FIRST(&origin->waiting)); n--) {
		origin_http2_unwait(wait);
		wait->fn(wait->arg, reason);
	}
}

void origin_http2_retire(struct origin *origin)
{
	struct origin_client *entry;

	LIST_FOREACH (entry, &origin->clients, link)
		h2_client_drain(entry->client);
}

void origin_http2_close(struct origin *origin)
{
	struct origin_client *entry;

	while ((entry = LIST_FIRST(&origin->clients)))
		h2_client_close(entry->client);
}

/* ---- the standby connection ---- */

enum { STANDBY_PING_MS = 5000, STANDBY_RETRY_MS = 3000, RENEW_MARGIN_MS = 10000 };

static void on_standby_failed(struct conn *conn, void *arg)
{
	struct origin *origin = OBJ_CAST(struct origin, arg, ORIGIN_KIND);

	origin->standby.state = conn_is_established(conn) ? STANDBY_TLS_FAILED : STANDBY_REFUSED;
	conn_close(TAKE(origin->standby.conn));
}

static void on_standby_deadline(struct conn *conn, void *arg)
{
	on_standby_failed(conn, arg);
	OBJ_CAST(struct origin, arg, ORIGIN_KIND)->standby.state = STANDBY_TIMEOUT;
}

/* In TLS 1.3, the server verifies the client's certificate only after this. */
static void on_standby_open(struct conn *conn, void *arg)
{
	struct origin *origin = OBJ_CAST(struct origin, arg, ORIGIN_KIND);
	struct origin_standby *standby = &origin->standby;
	struct h2_client *client;

	if (origin_conn_protocol(origin, conn) != ORIGIN_PROTO_HTTP2) {
		on_standby_failed(conn, origin);
		return;
	}
	standby->opened_at = loop_now(origin->shared->setup.loop);
	standby->retry_at = mono_add_ms(standby->opened_at, STANDBY_RETRY_MS);
	standby->awaits_settings = origin_http2_add(origin, TAKE(standby->conn), &client) == 0;
}

static void origin_standby_connect(struct origin *origin, mono_t now)
{
	static const struct conn_events events = {
		.on_open = on_standby_open,
		.on_readable = on_standby_failed, /* no I/O is requested */
		.on_writable = on_standby_failed,
		.on_deadline = on_standby_deadline,
		.on_failed = on_standby_failed,
	};
	struct origin_standby *standby = &origin->standby;
	int r = origin_connect(origin, SPAN_NONE, SPAN_NONE, &events, origin, &standby->conn);

	standby->retry_at = mono_add_ms(now, STANDBY_RETRY_MS);
	if (r < 0 && r != -ENOMEM && r != -EMFILE && r != -ENFILE)
		standby->state = STANDBY_REFUSED;
	else if (standby->awaits_settings)
		standby->state = STANDBY_REJECTED;
	standby->awaits_settings = false;
}

/* PINGs postpone neither side's idle timeout, so a new connection opens just before it. */
enum standby_state origin_standby_run(struct origin *origin, bool is_wanted, mono_t used_at)
{
	const struct origin_setup *setup = &origin->shared->setup;
	struct origin_standby *standby = &origin->standby;
	mono_t now = loop_now(setup->loop);
	bool is_open = false, pings = !mono_before(now, standby->ping_at);
	struct origin_client *entry;

	if (!is_wanted && (!used_at.ns || mono_diff_ms(now, used_at) >= setup->idle_timeout_ms))
		origin_http2_retire(origin);
	if (pings)
		standby->ping_at = mono_add_ms(now, STANDBY_PING_MS);
	LIST_FOREACH (entry, &origin->clients, link) {
		struct h2_session *session = h2_client_session(entry->client);

		is_open |= h2_session_can_open(session) && h2_session_has_settings(session);
		if (pings)
			h2_session_check_peer(session);
	}
	standby->awaits_settings &= !is_open;
	if (is_open || !is_wanted || standby->state == STANDBY_OPEN)
		standby->state = is_open ? STANDBY_OPEN : STANDBY_UNKNOWN;
	int64_t idle_ms = MIN(mono_diff_ms(now, standby->opened_at), mono_diff_ms(now, used_at));
	if (is_wanted && !standby->conn && !mono_before(now, standby->retry_at) &&
	    (!is_open || idle_ms >= setup->idle_timeout_ms - RENEW_MARGIN_MS))
		origin_standby_connect(origin, now);
	return standby->state;
}
