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
