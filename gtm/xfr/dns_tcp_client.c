/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_tcp_client: unsigned messages of a response are buffered until the next TSIG signature, which
 * covers them (RFC 8945 5.3.1).
 */
#include "gtm/xfr/dns_tcp_client.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/net/conn.h"
#include "gtm/answer/query_parse.h"
#include "gtm/zone/wire.h"

enum {
	LENGTH_BYTES = 2,
	MAX_FRAME = LENGTH_BYTES + UINT16_MAX,
	MAX_UNSIGNED_BYTES = 100 * (UINT16_MAX + 1), /* RFC 8945 5.3.1 */
	/* A server that is stopping waits for its connections to close. */
	KEEPALIVE_IDLE_MS = 250,
	KEEPALIVE_MAX_MS = 2000,
};

struct dns_exchange {
	uint32_t kind;
	struct dns_exchange_conf conf;
	struct conn *conn; /* owned */
	mono_t deadline;
	struct buf in, out, unsigned_before;
	size_t sent; /* bytes of `out` */
	uint16_t id;
	bool was_sent, has_timed_out;
	bool has_failed; /* dns_exchange_continue() did */
	struct tsig_session session;
	struct tsig_key key;
	uint8_t key_bytes[]; /* its name and secret */
};

#define DNS_EXCHANGE_KIND OBJ_KIND('d', 'e', 'x', 'c')

void dns_exchange_cancel(struct dns_exchange *exchange)
{
	if (!exchange)
		return;
	conn_close(exchange->conn);
	buf_fini(&exchange->in);
	buf_fini(&exchange->out);
	buf_fini(&exchange->unsigned_before);
	explicit_bzero(exchange->key_bytes, exchange->key.name.len + exchange->key.secret.len);
	OBJ_FREE(exchange);
}

void dns_keepalive_close(struct dns_keepalive *keepalive)
{
	conn_close(TAKE(keepalive->conn));
}

static void on_dns_keepalive_event(struct conn *conn, void *arg)
{
	(void)conn;
	dns_keepalive_close(arg);
}

static void keep_dns_connection(struct dns_exchange *exchange)
{
	static const struct conn_events idle_events = { .on_readable = on_dns_keepalive_event,
							.on_deadline = on_dns_keepalive_event,
							.on_failed = on_dns_keepalive_event };
	struct dns_keepalive *keepalive = exchange->conf.keepalive;
	mono_t now = loop_now(exchange->conf.loop);

	if (!keepalive || !mono_before(now, keepalive->until) || exchange->sent < exchange->out.len)
		return;
	keepalive->conn = TAKE(exchange->conn);
	conn_set_events(keepalive->conn, &idle_events, keepalive);
	conn_set_deadline(keepalive->conn, mono_add_ms(now, KEEPALIVE_IDLE_MS));
}

static void end_dns_exchange(struct dns_exchange *exchange, const char *error)
{
	const struct dns_exchange_conf conf = exchange->conf;
	const struct dns_exchange_end end = { error, exchange->was_sent, exchange->has_timed_out };

	if (!error)
		keep_dns_connection(exchange);
	dns_exchange_cancel(exchange);
	conf.on_end(&end, conf.arg);
}

/* On its own, "refused" would read as the rcode. */
static const char *dns_connection_error(const struct conn *conn)
{
	enum conn_cause cause = conn_failure_cause(conn);

	if (cause == CONN_CAUSE_REFUSED)
		return "connection refused";
	return cause == CONN_CAUSE_RESET ? "connection reset" : conn_reason(conn);
}

static void touch_dns_exchange(struct dns_exchange *exchange)
{
	const struct dns_exchange_conf *conf = &exchange->conf;
	mono_t idle = mono_add_ms(loop_now(conf->loop), conf->idle_timeout_ms);

	conn_set_deadline(exchange->conn,
			  conf->idle_timeout_ms && mono_before(idle, exchange->deadline)
				  ? idle
				  : exchange->deadline);
}

/* ---- the request ---- */

static int frame_dns_request(struct dns_exchange *exchange, struct span request)
{
	const struct dns_exchange_conf *conf = &exchange->conf;
	size_t len = request.len;

	if (len < DNS_HEAD || (conf->key && conf->is_signed &&
			       !tsig_resume_query(&exchange->session, conf->key, request)))
		return err_new(-EINVAL);
	buf_reset(&exchange->out);
	buf_reset(&exchange->unsigned_before);
	uint8_t *frame = buf_reserve(&exchange->out, LENGTH_BYTES + len + TSIG_MAX_RECORD);
	if (!frame)
		return err_new(-ENOMEM);
	memcpy(frame + LENGTH_BYTES, request.at, len);
	if (conf->key && !conf->is_signed)
		len = tsig_sign_query(&exchange->session, conf->key, frame + LENGTH_BYTES, len,
				      loop_wall_s(conf->loop));
	if (len == 0 || len > UINT16_MAX)
		return err_new(len ? -EMSGSIZE : -EIO);
	wire_put_u16(frame, (uint32_t)len);
	buf_grew(&exchange->out, LENGTH_BYTES + len);
	exchange->sent = 0;
	exchange->id = wire_get_u16(request.at);
	return 0;
}

void dns_exchange_continue(struct dns_exchange *exchange, struct span request)
{
	/* A server that responds before it has read the request cannot be sent another. */
	exchange->has_failed =
		exchange->sent < exchange->out.len || frame_dns_request(exchange, request) < 0;
	conn_want(exchange->conn, true, true);
}

static void on_dns_exchange_writable(struct conn *conn, void *arg)
{
	struct dns_exchange *exchange = OBJ_CAST(struct dns_exchange, arg, DNS_EXCHANGE_KIND);

	while (exchange->sent < exchange->out.len) {
		struct iovec iov = { exchange->out.at + exchange->sent,
				     exchange->out.len - exchange->sent };
		size_t n = 0;
		int outcome = conn_writev(conn, &iov, 1, &n);
		if (outcome == CONN_BLOCKED)
			break;
		if (outcome != CONN_OK) {
			end_dns_exchange(exchange, dns_connection_error(conn));
			return;
		}
		exchange->sent += n;
		exchange->was_sent |= exchange->sent == exchange->out.len;
		touch_dns_exchange(exchange);
	}
	conn_want(conn, true, exchange->sent < exchange->out.len);
}

/* ---- the response ---- */

/* Returns NULL if the message is the server's response, else the reason. */
static const char *verify_dns_response(struct dns_exchange *exchange, struct span message)
{
	if (message.len < DNS_HEAD || wire_get_u16(message.at) != exchange->id ||
	    !(wire_get_u16(message.at + 2) & FLAG_QR))
		return "the response does not match the query";
	if (!exchange->conf.key ||
	    tsig_verify_response(&exchange->session, message, &exchange->unsigned_before,
				 loop_wall_s(exchange->conf.loop)))
		return NULL;
	switch (tsig_response_error(message)) {
	case TSIG_BADKEY:
		return "the server does not know the TSIG key (BADKEY); check the key's name and "
		       "algorithm";
	case TSIG_BADSIG:
		return "the server rejected the TSIG signature (BADSIG); check the key's secret";
	case TSIG_BADTIME:
		return "the server rejected the TSIG time (BADTIME); check both clocks";
	default:
		return "the TSIG signature is invalid; check the key and both clocks";
	}
}

/* Returns false if the exchange has ended and is freed. */
static bool deliver_dns_response(struct dns_exchange *exchange, struct span message)
{
	const char *error = verify_dns_response(exchange, message);

	if (!error && !exchange->conf.on_message(message, exchange->conf.arg)) {
		if (!exchange->has_failed)
			return true;
		error = "the next request could not be sent";
	}
	if (!error && exchange->unsigned_before.len)
		error = "the last message of the response has no TSIG signature";
	end_dns_exchange(exchange, error);
	return false;
}

static void on_dns_exchange_readable(struct conn *conn, void *arg)
{
	struct dns_exchange *exchange = OBJ_CAST(struct dns_exchange, arg, DNS_EXCHANGE_KIND);
	struct buf *in = &exchange->in;
	uint8_t *space = buf_reserve(in, MAX_FRAME - in->len);
	size_t n = 0;
	int outcome = space ? conn_read(conn, space, MAX_FRAME - in->len, &n) : CONN_BROKEN;

	if (outcome == CONN_BLOCKED)
		return;
	if (outcome != CONN_OK) {
		end_dns_exchange(exchange,
				 space ? "the server closed the connection" : "out of memory");
		return;
	}
	buf_grew(in, n);
	touch_dns_exchange(exchange);
	struct span rest = buf_span(in);
	while (rest.len >= LENGTH_BYTES && wire_get_u16(rest.at) <= rest.len - LENGTH_BYTES) {
		size_t len = wire_get_u16(rest.at);
		if (!deliver_dns_response(exchange, span_of(rest.at + LENGTH_BYTES, len)))
			return;
		rest = span_from(rest, LENGTH_BYTES + len);
	}
	buf_drop_front(in, in->len - rest.len);
}

static void on_dns_exchange_failed(struct conn *conn, void *arg)
{
	end_dns_exchange(OBJ_CAST(struct dns_exchange, arg, DNS_EXCHANGE_KIND),
			 dns_connection_error(conn));
}

static void on_dns_exchange_timeout(struct conn *conn, void *arg)
{
	struct dns_exchange *exchange = OBJ_CAST(struct dns_exchange, arg, DNS_EXCHANGE_KIND);

	(void)conn;
	exchange->has_timed_out = true;
	end_dns_exchange(exchange, "the server did not respond in time");
}

static const struct conn_events events = {
	.on_open = on_dns_exchange_writable,
	.on_readable = on_dns_exchange_readable,
	.on_writable = on_dns_exchange_writable,
	.on_deadline = on_dns_exchange_timeout,
	.on_failed = on_dns_exchange_failed,
};

static struct dns_exchange *dns_exchange_new(const struct dns_exchange_conf *conf)
{
	const struct tsig_key *key = conf->key;
	struct dns_exchange *exchange =
		calloc(1, sizeof(*exchange) + (key ? key->name.len + key->secret.len : 0));

	if (!exchange)
		return NULL;
	exchange->kind = DNS_EXCHANGE_KIND;
	exchange->conf = *conf;
	exchange->deadline =
		conf->timeout_ms ? mono_add_ms(loop_now(conf->loop), conf->timeout_ms) : MONO_NEVER;
	buf_init(&exchange->in, MAX_FRAME);
	buf_init(&exchange->out, SIZE_MAX);
	buf_init(&exchange->unsigned_before, MAX_UNSIGNED_BYTES);
	if (!key)
		return exchange;
	uint8_t *secret = mempcpy(exchange->key_bytes, key->name.at, key->name.len);
	memcpy(secret, key->secret.at, key->secret.len);
	exchange->key = (struct tsig_key){ .name = span_of(exchange->key_bytes, key->name.len),
					   .algorithm = key->algorithm,
					   .secret = span_of(secret, key->secret.len) };
	exchange->conf.key = &exchange->key;
	return exchange;
}

static int connect_dns_exchange(struct dns_exchange *exchange)
{
	const struct dns_exchange_conf *conf = &exchange->conf;
	const struct conn_target target = { .addr = conf->server, .source = &conf->source };

	if (conf->keepalive && conf->keepalive->conn) {
		exchange->conn = TAKE(conf->keepalive->conn);
		conn_set_events(exchange->conn, &events, exchange);
		conn_want(exchange->conn, true, true);
		return 0;
	}
	if (conf->keepalive)
		conf->keepalive->until = mono_add_ms(loop_now(conf->loop), KEEPALIVE_MAX_MS);
	return err_pass(conn_connect(conf->loop, &target, &events, exchange, &exchange->conn));
}

int dns_exchange_start(const struct dns_exchange_conf *conf, struct span request,
		       struct dns_exchange **ret_exchange)
{
	struct dns_exchange *exchange = dns_exchange_new(conf);
	int r = exchange ? frame_dns_request(exchange, request) : err_new(-ENOMEM);

	if (r == 0)
		r = connect_dns_exchange(exchange);
	if (r < 0) {
		dns_exchange_cancel(exchange);
		return err_pass(r);
	}
	touch_dns_exchange(exchange);
	*ret_exchange = exchange;
	return 0;
}

/* ---- EDNS options ---- */

static struct span find_edns_options(struct span message)
{
	struct cursor c = cursor_over(message);
	size_t n_records = 0;

	cursor_skip(&c, 4);
	size_t n_questions = cursor_u16(&c);
	for (int i = 0; i < 3; i++)
		n_records += cursor_u16(&c);
	for (; n_questions > 0 && !c.failed; n_questions--) {
		wire_skip_name(&c);
		cursor_skip(&c, 4);
	}
	for (; n_records > 0 && !c.failed; n_records--) {
		wire_skip_name(&c);
		uint16_t type = cursor_u16(&c);
		cursor_skip(&c, 6);
		struct span rdata = cursor_bytes(&c, cursor_u16(&c));
		if (type == DNS_TYPE_OPT)
			return rdata;
	}
	return SPAN_NONE;
}

struct span dns_exchange_option(struct span message, uint16_t code, size_t min_len)
{
	struct cursor c = cursor_over(find_edns_options(message));

	while (c.rest.len && !c.failed) {
		bool matches = cursor_u16(&c) == code;
		struct span option = cursor_bytes(&c, cursor_u16(&c));
		if (matches && option.len >= min_len)
			return option;
	}
	return SPAN_NONE;
}

const char *dns_exchange_error_text(struct span message, char *text, size_t text_len)
{
	struct span option = dns_exchange_option(message, OPTION_EDE, 3);
	struct span found = span_first(span_from(option, 2), text_len - 1);

	for (size_t i = 0; i < found.len; i++)
		text[i] = (char)(found.at[i] >= ' ' && found.at[i] <= '~' ? found.at[i] : '?');
	text[found.len] = '\0';
	return text;
}
