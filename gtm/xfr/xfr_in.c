/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_in: the SOA query and the transfer share one connection. Unsigned messages of a response are
 * buffered until the next TSIG signature, which covers them (RFC 8945 5.3.1).
 */
#include "gtm/xfr/xfr_in.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/net/conn.h"
#include "gtm/xfr/xfr_parse.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum {
	LENGTH_BYTES = 2,
	MAX_QUERY = 1024,
	MAX_IN = LENGTH_BYTES + UINT16_MAX,
	MAX_ZONE_BYTES = 1 << 30,
	MAX_UNSIGNED_BYTES = 100 * (UINT16_MAX + 1), /* RFC 8945 5.3.1 */
	TIMEOUT_MS = 10000,
	RCODE_MASK = 15,
	FLAG_QR_BYTE = 0x80,
	N_AUTHORITIES_AT = 8,
	SERIAL_AT = 2,
	SOA_BYTES = SERIAL_AT + 5 * 4,
};

struct xfr_in {
	uint32_t kind;
	struct xfr_in_conf conf;
	void (*on_end)(const struct xfr_in_result *result, void *arg);
	void *arg;
	struct conn *conn; /* owned */
	struct buf in, unsigned_before;
	struct xfr_parser parser;
	struct tsig_session session;
	uint8_t query[LENGTH_BYTES + MAX_QUERY];
	size_t query_len, sent;
	uint16_t id;
	uint16_t query_type; /* of the last query */
};

#define XFR_IN_KIND OBJ_KIND('p', 'u', 'l', 'l')

void xfr_in_cancel(struct xfr_in *xfr)
{
	if (!xfr)
		return;
	conn_close(xfr->conn);
	buf_fini(&xfr->in);
	buf_fini(&xfr->unsigned_before);
	xfr_parse_fini(&xfr->parser);
	OBJ_FREE(xfr);
}

static void finish_xfr(struct xfr_in *xfr, enum xfr_in_outcome outcome, const char *why)
{
	const struct xfr_in_result result = { .outcome = outcome,
					      .serial = xfr->parser.new_serial,
					      .why = why,
					      .text = &xfr->parser.text,
					      .was_ixfr = xfr->query_type == DNS_TYPE_IXFR };

	xfr->on_end(&result, xfr->arg);
	xfr_in_cancel(xfr);
}

static void reset_xfr_timeout(struct xfr_in *xfr)
{
	conn_set_deadline(xfr->conn, mono_add_ms(loop_now(xfr->conf.loop), TIMEOUT_MS));
}

/* Appends an SOA of which only the serial matters (RFC 1995 3). Returns the new length. */
static size_t add_ixfr_soa(const struct xfr_in *xfr, uint8_t *message, size_t len)
{
	uint8_t *data = message + len + WIRE_RECORD_HEAD;

	wire_put_u16(message + N_AUTHORITIES_AT, 1);
	wire_put_head(message + len, DNS_TYPE_SOA, 0, SOA_BYTES);
	memset(data, 0, SOA_BYTES);
	wire_put_u32(data + SERIAL_AT, xfr->conf.serial);
	return len + WIRE_RECORD_HEAD + SOA_BYTES;
}

static void build_xfr_query(struct xfr_in *xfr, uint16_t type)
{
	uint8_t *message = xfr->query + LENGTH_BYTES;
	size_t len = wire_put_query(message, ++xfr->id, 0, xfr->conf.zone, type);

	if (type == DNS_TYPE_IXFR)
		len = add_ixfr_soa(xfr, message, len);
	if (xfr->conf.key)
		len = tsig_sign_query(&xfr->session, xfr->conf.key, message, len,
				      loop_wall_s(xfr->conf.loop));
	wire_put_u16(xfr->query, (uint32_t)len);
	xfr->query_len = LENGTH_BYTES + len;
	xfr->sent = 0;
}

/* This and the other bool functions return false if the transfer has ended and is freed. */
static bool send_xfr_query(struct xfr_in *xfr)
{
	while (xfr->sent < xfr->query_len) {
		struct iovec iov = { xfr->query + xfr->sent, xfr->query_len - xfr->sent };
		size_t n = 0;
		int outcome = conn_writev(xfr->conn, &iov, 1, &n);
		if (outcome == CONN_BLOCKED)
			break;
		if (outcome != CONN_OK) {
			finish_xfr(xfr, XFR_IN_FAILED, conn_reason(xfr->conn));
			return false;
		}
		xfr->sent += n;
	}
	conn_want(xfr->conn, true, xfr->sent < xfr->query_len);
	return true;
}

static void on_xfr_writable(struct conn *conn, void *arg)
{
	(void)conn;
	(void)send_xfr_query(OBJ_CAST(struct xfr_in, arg, XFR_IN_KIND));
}

static bool start_xfr_query(struct xfr_in *xfr, uint16_t type)
{
	xfr->query_type = type;
	buf_reset(&xfr->unsigned_before);
	xfr_parse_begin(&xfr->parser, type == DNS_TYPE_IXFR ? &xfr->conf.serial : NULL);
	build_xfr_query(xfr, type);
	reset_xfr_timeout(xfr);
	return send_xfr_query(xfr);
}

static bool is_primary_newer(const struct xfr_in *xfr, uint32_t serial)
{
	return !xfr->conf.has_zone || zone_serial_is_newer(serial, xfr->conf.serial);
}

static bool on_soa_response(struct xfr_in *xfr, struct span message)
{
	if (!xfr_parse_serial(message, &xfr->parser.new_serial)) {
		finish_xfr(xfr, XFR_IN_FAILED, "the primary returned no SOA for the zone");
		return false;
	}
	if (!is_primary_newer(xfr, xfr->parser.new_serial)) {
		finish_xfr(xfr, XFR_IN_SAME, NULL);
		return false;
	}
	return start_xfr_query(xfr, xfr->conf.has_zone && !xfr->conf.force_axfr ? DNS_TYPE_IXFR
										: DNS_TYPE_AXFR);
}

static bool on_xfr_response(struct xfr_in *xfr, struct span message)
{
	struct xfr_parser *parser = &xfr->parser;
	const char *why = xfr_parse_message(parser, message);

	if (!why && xfr->query_type == DNS_TYPE_IXFR && parser->part == XFR_PARSE_SOA &&
	    !is_primary_newer(xfr, parser->new_serial)) {
		finish_xfr(xfr, XFR_IN_SAME, NULL);
		return false;
	}
	if (!why && parser->part != XFR_PARSE_END)
		return true;
	if (!why && xfr->unsigned_before.len)
		why = "the last message of the transfer has no TSIG signature";
	finish_xfr(xfr, why ? XFR_IN_FAILED : parser->is_diff ? XFR_IN_DIFF : XFR_IN_FULL, why);
	return false;
}

/* Returns NULL if the message is the primary's response, else the reason. */
static const char *verify_xfr_message(struct xfr_in *xfr, struct span message)
{
	if (message.len < WIRE_QUESTION_AT || wire_get_u16(message.at) != xfr->id ||
	    !(message.at[2] & FLAG_QR_BYTE))
		return "the response does not match the query";
	if (xfr->conf.key && !tsig_verify_response(&xfr->session, message, &xfr->unsigned_before,
						   loop_wall_s(xfr->conf.loop)))
		return "the TSIG signature is invalid; check the key and both clocks";
	return NULL;
}

static bool on_xfr_message(struct xfr_in *xfr, struct span message)
{
	const char *why = verify_xfr_message(xfr, message);
	bool refused = !why && message.at[3] & RCODE_MASK;

	if (refused && xfr->query_type == DNS_TYPE_IXFR)
		return start_xfr_query(xfr, DNS_TYPE_AXFR); /* the primary lacks IXFR */
	if (refused)
		why = "the primary refused the request; check that it has the zone and allows this "
		      "address and key";
	if (why) {
		finish_xfr(xfr, XFR_IN_FAILED, why);
		return false;
	}
	return xfr->query_type == DNS_TYPE_SOA ? on_soa_response(xfr, message)
					       : on_xfr_response(xfr, message);
}

static void on_xfr_readable(struct conn *conn, void *arg)
{
	struct xfr_in *xfr = OBJ_CAST(struct xfr_in, arg, XFR_IN_KIND);
	uint8_t *space = buf_reserve(&xfr->in, MAX_IN - xfr->in.len);
	size_t n = 0;
	int outcome = space ? conn_read(conn, space, MAX_IN - xfr->in.len, &n) : CONN_BROKEN;

	if (outcome == CONN_BLOCKED)
		return;
	if (outcome != CONN_OK) {
		finish_xfr(xfr, XFR_IN_FAILED, "the primary closed the connection");
		return;
	}
	buf_grew(&xfr->in, n);
	reset_xfr_timeout(xfr);
	struct span rest = buf_span(&xfr->in);
	while (rest.len >= LENGTH_BYTES) {
		size_t len = wire_get_u16(rest.at);
		if (len > rest.len - LENGTH_BYTES)
			break;
		if (!on_xfr_message(xfr, span_of(rest.at + LENGTH_BYTES, len)))
			return;
		rest = span_from(rest, LENGTH_BYTES + len);
	}
	buf_drop_front(&xfr->in, xfr->in.len - rest.len);
}

static void on_xfr_open(struct conn *conn, void *arg)
{
	(void)conn;
	(void)start_xfr_query(OBJ_CAST(struct xfr_in, arg, XFR_IN_KIND), DNS_TYPE_SOA);
}

static void on_xfr_failed(struct conn *conn, void *arg)
{
	finish_xfr(OBJ_CAST(struct xfr_in, arg, XFR_IN_KIND), XFR_IN_FAILED, conn_reason(conn));
}

static void on_xfr_timeout(struct conn *conn, void *arg)
{
	(void)conn;
	finish_xfr(OBJ_CAST(struct xfr_in, arg, XFR_IN_KIND), XFR_IN_FAILED,
		   "the primary did not respond in time");
}

static const struct conn_events events = {
	.on_open = on_xfr_open,
	.on_readable = on_xfr_readable,
	.on_writable = on_xfr_writable,
	.on_deadline = on_xfr_timeout,
	.on_failed = on_xfr_failed,
};

int xfr_in_start(const struct xfr_in_conf *conf,
		 void (*on_end)(const struct xfr_in_result *result, void *arg), void *arg,
		 struct xfr_in **ret_xfr)
{
	struct xfr_in *xfr = OBJ_NEW(struct xfr_in, XFR_IN_KIND);
	const struct conn_target target = { .addr = conf->primary };

	if (!xfr)
		return err_new(-ENOMEM);
	xfr->conf = *conf;
	xfr->on_end = on_end;
	xfr->arg = arg;
	buf_init(&xfr->in, MAX_IN);
	buf_init(&xfr->unsigned_before, MAX_UNSIGNED_BYTES);
	int r = xfr_parse_init(&xfr->parser, MAX_ZONE_BYTES);
	if (r == 0)
		r = crypto_random(&xfr->id, sizeof(xfr->id));
	if (r == 0)
		r = conn_connect(conf->loop, &target, &events, xfr, &xfr->conn);
	if (r < 0) {
		xfr_in_cancel(xfr);
		return err_pass(r);
	}
	reset_xfr_timeout(xfr);
	*ret_xfr = xfr;
	return 0;
}
