/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_relay: the states are HELLO (only with routes), CONNECT and OPEN. The ClientHello is the
 * first data that the origin gets. Once data may have flowed, a failure resets the remaining side,
 * so that it cannot be mistaken for a clean close.
 */
#include "edge/tcp/tcp_relay.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/route/sticky.h"
#include "edge/http/edge_metrics.h"
#include "edge/tcp/client_hello.h"
#include "edge/tcp/tcp_connect.h"
#include "edge/tcp/tcp_duplex.h"

#define RELAY_KIND OBJ_KIND('r', 'e', 'l', 'y')

enum { KEY_MAX_BYTES = 16 * 1024 };
_Static_assert((int)TLS_HELLO_MAX_BYTES <= (int)BLOCK_BYTES, "a hello fits in a block");

/* RFC 8446 5.1 and 6. */
enum tls_numbers {
	TLS_ALERT = 21,
	TLS_HANDSHAKE = 22,
	TLS_FATAL = 2,
	TLS_DECODE_ERROR = 50,
	TLS_UNRECOGNIZED_NAME = 112,
};

enum relay_state { RELAY_HELLO, RELAY_CONNECT, RELAY_OPEN };

struct tcp_relay {
	uint32_t kind;
	enum relay_state state;
	enum close_reason reason;
	bool alerted; /* the client was sent a TLS alert */
	LIST_ENTRY(tcp_relay) link;
	struct tcp_relays *relays;
	struct exchange_world *world; /* a reference */
	const struct tcp_routes *routes;
	struct conn *client, *origin; /* owned; origin is NULL until connected */
	struct block *hello;          /* owned; input read before the origin is connected */
	char *server_name;            /* owned; NULL: no SNI */
	struct tcp_dial dial;
	struct tcp_ways ways; /* valid in RELAY_OPEN */
	mono_t begun_at;
};

/* ---- closing ---- */

/* Describes the connection as a request, for log and hash key variables. */
struct story {
	struct http_head head;
	char local[ADDR_TEXT_MAX];
	struct map_view maps;
	struct facts facts;
};

static void story_fill(const struct tcp_relay *relay, struct story *story)
{
	const struct exchange_env *env = relay->relays->env;
	const struct exchange_pool *pool = relay->dial.pool;
	const struct tcp_ways *ways = &relay->ways;
	bool answered = ways->down.pump.n_bytes > 0;

	story->head = (struct http_head){
		.method_text = SPAN_LIT("TCP"),
		.scheme = SPAN_LIT("tcp"),
		.target = span_str(addr_text(conn_local_addr(relay->client), story->local)),
		.host = span_str(relay->server_name),
	};
	story->maps = map_view_of(relay->world->maps, relay->world->scratch, env->metrics, NULL);
	story->facts = (struct facts){
		.request = &story->head,
		.conn = conn_get_info(relay->client),
		.client = conn_remote_addr(relay->client),
		.node = env->node,
		.region = env->region,
		.maps = relay->world->maps ? &story->maps.maps : NULL,
		.pool = pool ? pool->conf->name : NULL,
		.origin = relay->dial.origin ? origin_addr(relay->dial.origin) : NULL,
		.request_body_bytes = ways->up.pump.n_bytes,
		.response_body_bytes = ways->down.pump.n_bytes,
		.wall_s = loop_wall_s(env->loop),
		.duration_us = mono_diff_us(loop_now(env->loop), relay->begun_at),
		.first_byte_us = answered ? mono_diff_us(ways->answered_at, relay->begun_at) : -1,
		.n_tries = relay->dial.n_tries,
		.reason = relay->reason,
	};
}

static void tell(const struct tcp_relay *relay)
{
	struct exchange_env *env = relay->relays->env;
	struct story story;

	edge_metrics_ended(env->metrics, relay->reason);
	metric_move(env->metrics, EDGE_METRIC_TCP_OPEN, -1);
	if (!relay->world->logs)
		return;
	story_fill(relay, &story);
	access_logs_add(relay->world->logs, &story.facts);
}

/* If both directions ended but one failed, that side closed before reading everything. The other
 * side gets a lingering close, so that it can read the forwarded data before any reset. */
static void leave(const struct tcp_relay *relay, struct conn *conn)
{
	bool open = relay->state == RELAY_OPEN;

	if (relay->reason == REASON_DONE || (!open && !relay->alerted))
		conn_close(conn);
	else if (open && !tcp_ways_have_ended(&relay->ways))
		conn_reset(conn);
	else if (conn)
		conn_close_lingering(conn, relay->relays->limits.linger_ms);
}

static void relay_drop(struct tcp_relay *relay, enum close_reason reason)
{
	relay->reason = reason;
	tell(relay);
	leave(relay, relay->client);
	leave(relay, relay->origin);
	LIST_REMOVE(relay, link);
	relay->relays->n--;
	if (relay->hello)
		block_unref(relay->hello);
	tcp_ways_end(&relay->ways);
	tcp_dial_end(&relay->dial);
	exchange_world_unref(relay->world);
	free(relay->server_name);
	OBJ_FREE(relay);
}

static void relay_end(struct tcp_relay *relay, enum close_reason reason)
{
	struct tcp_relays *relays = relay->relays;

	relay_drop(relay, reason);
	if (relays->on_closed)
		relays->on_closed(relays->on_closed_arg);
}

void tcp_relays_close(struct tcp_relays *relays, enum close_reason reason)
{
	struct tcp_relay *relay, *next;

	LIST_FOREACH_SAFE (relay, &relays->list, link, next)
		relay_drop(relay, reason);
	MUST(relays->n == 0);
}

/* ---- the origin --------------------------------------------------------------------------------
 */

static void on_over(void *arg, enum close_reason reason)
{
	relay_end(OBJ_CAST(struct tcp_relay, arg, RELAY_KIND), reason);
}

static void on_origin_open(void *arg, struct conn *origin)
{
	struct tcp_relay *relay = OBJ_CAST(struct tcp_relay, arg, RELAY_KIND);
	const struct tcp_conf *conf = tcp_routes_conf(relay->routes);
	const struct exchange_env *env = relay->relays->env;

	MUST(relay->state == RELAY_CONNECT);
	relay->state = RELAY_OPEN;
	relay->origin = origin;
	relay->ways = (struct tcp_ways){
		.loop = env->loop,
		.slab = env->slab,
		.pipes = env->pipes,
		.metrics = env->metrics,
		.client = relay->client,
		.origin = origin,
		.up.patience_ms = relay->dial.pool->conf->send_timeout_ms,
		.down.patience_ms = relay->relays->limits.write_timeout_ms,
		.idle_ms = conf->idle_timeout_ms,
		.half_closed_ms = conf->half_closed_timeout_ms ?: conf->idle_timeout_ms,
		.on_over = on_over,
		.arg = relay,
	};
	if (conf->keep_alive_ms) {
		conn_keep_alive(relay->client, conf->keep_alive_ms);
		conn_keep_alive(origin, conf->keep_alive_ms);
	}
	tcp_ways_begin(&relay->ways, TAKE(relay->hello));
}

/* The load balancing hash. */
static uint64_t hash_of(const struct tcp_relay *relay)
{
	const struct exchange_pool *pool = relay->dial.pool;
	struct story story;
	struct arena arena;

	if (pool->conf->balance == POOL_CLIENT_HASH)
		return choice_client_hash(conn_remote_addr(relay->client));
	if (pool->conf->balance != POOL_HASH)
		return 0;
	story_fill(relay, &story);
	arena_init(&arena, KEY_MAX_BYTES);
	uint64_t hash = choice_key_hash(pool, &story.facts, &arena);
	arena_fini(&arena);
	return hash;
}

static void connect_to(struct tcp_relay *relay, uint32_t pool)
{
	struct tcp_dial *dial = &relay->dial;

	relay->state = RELAY_CONNECT;
	conn_set_deadline(relay->client, MONO_NEVER);
	conn_want(relay->client, false, false);
	dial->env = relay->relays->env;
	dial->pool = &relay->world->pools[pool];
	dial->client = relay->client;
	dial->choice.key_hash = hash_of(relay);
	dial->on_open = on_origin_open;
	dial->on_failed = on_over;
	dial->arg = relay;
	tcp_dial_begin(dial);
}

/* ---- routing ---- */

/* A TLS client that waits for a ServerHello gets an alert. */
static void refuse(struct tcp_relay *relay, enum close_reason reason, uint8_t description)
{
	uint8_t alert[] = { TLS_ALERT, 3, 1, 0, 2, TLS_FATAL, description };
	const struct iovec record = { alert, sizeof(alert) };
	size_t n;

	relay->alerted = relay->hello && relay->hello->bytes[0] == TLS_HANDSHAKE &&
			 conn_writev(relay->client, &record, 1, &n) == CONN_OK;
	relay_end(relay, reason);
}

/* `alpn` is as in struct tls_hello. */
static void choose(struct tcp_relay *relay, struct span server_name, struct span alpn)
{
	uint32_t pool = tcp_routes_find(relay->routes, server_name, alpn);

	if (server_name.len)
		relay->server_name = strndup((const char *)server_name.at, server_name.len);
	if (pool == TCP_NO_POOL)
		refuse(relay, REASON_NO_ROUTE, TLS_UNRECOGNIZED_NAME);
	else
		connect_to(relay, pool);
}

/* The edge terminated TLS itself. */
static void choose_by_tls(struct tcp_relay *relay)
{
	struct span agreed = conn_alpn(relay->client);
	uint8_t alpn[1 + UINT8_MAX];

	if (agreed.len) {
		alpn[0] = (uint8_t)agreed.len;
		memcpy(alpn + 1, agreed.at, agreed.len);
	}
	choose(relay, conn_server_name(conn_get_info(relay->client)),
	       span_of(alpn, agreed.len ? 1 + agreed.len : 0));
}

static void hello_read(struct tcp_relay *relay)
{
	struct tls_hello hello;

	switch ((enum tls_hello_outcome)tls_hello_parse(
		span_of(relay->hello->bytes, relay->hello->len), &hello)) {
	case TLS_HELLO_NEED_MORE:
		return;
	case TLS_HELLO_NONE:
		choose(relay, SPAN_NONE, SPAN_NONE);
		return;
	case TLS_HELLO_MALFORMED:
		refuse(relay, REASON_CLIENT_TLS, TLS_DECODE_ERROR);
		return;
	case TLS_HELLO_PARSED:
		choose(relay, hello.server_name, hello.alpn);
		return;
	}
	UNREACHABLE();
}

static void on_hello_readable(struct conn *conn, void *arg)
{
	struct tcp_relay *relay = OBJ_CAST(struct tcp_relay, arg, RELAY_KIND);
	size_t n;

	MUST(conn == relay->client && relay->state == RELAY_HELLO);
	if (!relay->hello)
		relay->hello = slab_take(relay->relays->env->slab);
	if (!relay->hello) {
		relay_end(relay, REASON_MEMORY);
		return;
	}
	struct block *block = relay->hello;
	int r = conn_read(conn, block->bytes + block->len, BLOCK_BYTES - block->len, &n);
	if (r == CONN_BLOCKED)
		return;
	if (r != CONN_OK) {
		relay_end(relay, REASON_CLIENT_GONE);
		return;
	}
	block->len += (uint32_t)n;
	hello_read(relay);
}

static void on_hello_deadline(struct conn *conn, void *arg)
{
	(void)conn;
	relay_end(OBJ_CAST(struct tcp_relay, arg, RELAY_KIND), REASON_CLIENT_HEAD_TIMEOUT);
}

static void on_unasked(struct conn *conn, void *arg)
{
	(void)conn;
	(void)arg;
	UNREACHABLE(); /* it is open, and nothing waits to be written */
}

static const struct conn_events hello_events = {
	.on_open = on_unasked,
	.on_readable = on_hello_readable,
	.on_writable = on_unasked,
	.on_deadline = on_hello_deadline,
	.on_failed = on_unasked,
};

int tcp_relay_begin(struct tcp_relays *relays, struct exchange_world *world,
		    const struct tcp_routes *routes, struct conn *conn)
{
	struct tcp_relay *relay = OBJ_NEW(struct tcp_relay, RELAY_KIND);

	if (!relay) {
		conn_close(conn);
		return err_new(-ENOMEM);
	}
	relay->relays = relays;
	relay->world = exchange_world_ref(world);
	relay->routes = routes;
	relay->client = conn;
	relay->begun_at = loop_now(relays->env->loop);
	LIST_INSERT_HEAD(&relays->list, relay, link);
	relays->n++;
	metric_add(relays->env->metrics, EDGE_METRIC_TCP, 1);
	metric_move(relays->env->metrics, EDGE_METRIC_TCP_OPEN, 1);
	conn_set_events(conn, &hello_events, relay);
	if (conn_has_tls(conn)) {
		choose_by_tls(relay);
	} else if (tcp_routes_conf(routes)->n_routes == 0) {
		choose(relay, SPAN_NONE, SPAN_NONE);
	} else {
		conn_set_deadline(conn,
				  mono_add_ms(relay->begun_at, relays->limits.hello_timeout_ms));
		conn_want(conn, true, false);
	}
	return 0;
}
