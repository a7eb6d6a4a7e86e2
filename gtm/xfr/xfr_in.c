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
	PATIENCE_MS = 10000,
	RCODE_MASK = 15,
	FLAG_QR_BYTE = 0x80,
	N_AUTHORITIES_AT = 8,
	SERIAL_AT = 2,
	SOA_BYTES = SERIAL_AT + 5 * 4,
};

struct pull {
	uint32_t kind;
	struct pull_conf conf;
	void (*on_end)(const struct pull_result *result, void *arg);
	void *arg;
	struct conn *conn; /* owned */
	struct buf in, unsigned_before;
	struct incoming incoming;
	struct tsig_session session;
	uint8_t query[LENGTH_BYTES + MAX_QUERY];
	size_t query_len, sent;
	uint16_t id;
	uint16_t asked; /* of the last query */
};

#define PULL_KIND OBJ_KIND('p', 'u', 'l', 'l')

void pull_cancel(struct pull *pull)
{
	if (!pull)
		return;
	conn_close(pull->conn);
	buf_fini(&pull->in);
	buf_fini(&pull->unsigned_before);
	incoming_fini(&pull->incoming);
	OBJ_FREE(pull);
}

static void end(struct pull *pull, enum pull_outcome outcome, const char *why)
{
	const struct pull_result result = { .outcome = outcome,
					    .serial = pull->incoming.theirs,
					    .why = why,
					    .text = &pull->incoming.text,
					    .by_difference = pull->asked == DNS_TYPE_IXFR };

	pull->on_end(&result, pull->arg);
	pull_cancel(pull);
}

static void be_patient(struct pull *pull)
{
	conn_set_deadline(pull->conn, mono_add_ms(loop_now(pull->conf.loop), PATIENCE_MS));
}

/* Appends an SOA of which only the serial matters (RFC 1995 3). Returns the new length. */
static size_t add_version(const struct pull *pull, uint8_t *message, size_t len)
{
	uint8_t *data = message + len + IMAGE_RECORD_HEAD;

	wire_put_u16(message + N_AUTHORITIES_AT, 1);
	wire_put_head(message + len, DNS_TYPE_SOA, 0, SOA_BYTES);
	memset(data, 0, SOA_BYTES);
	wire_put_u32(data + SERIAL_AT, pull->conf.serial);
	return len + IMAGE_RECORD_HEAD + SOA_BYTES;
}

static void compose(struct pull *pull, uint16_t type)
{
	uint8_t *message = pull->query + LENGTH_BYTES;
	size_t len = wire_put_query(message, ++pull->id, 0, pull->conf.zone, type);

	if (type == DNS_TYPE_IXFR)
		len = add_version(pull, message, len);
	if (pull->conf.key)
		len = tsig_ask(&pull->session, pull->conf.key, message, len,
			       loop_wall_s(pull->conf.loop));
	wire_put_u16(pull->query, (uint32_t)len);
	pull->query_len = LENGTH_BYTES + len;
	pull->sent = 0;
}

/* This and the other bool functions return false if the transfer has ended and is freed. */
static bool send_query(struct pull *pull)
{
	while (pull->sent < pull->query_len) {
		struct iovec iov = { pull->query + pull->sent, pull->query_len - pull->sent };
		size_t n = 0;
		int outcome = conn_writev(pull->conn, &iov, 1, &n);
		if (outcome == CONN_BLOCKED)
			break;
		if (outcome != CONN_OK) {
			end(pull, PULL_FAILED, conn_reason(pull->conn));
			return false;
		}
		pull->sent += n;
	}
	conn_want(pull->conn, true, pull->sent < pull->query_len);
	return true;
}

static void on_writable(struct conn *conn, void *arg)
{
	(void)conn;
	(void)send_query(OBJ_CAST(struct pull, arg, PULL_KIND));
}

static bool ask(struct pull *pull, uint16_t type)
{
	pull->asked = type;
	buf_empty(&pull->unsigned_before);
	incoming_begin(&pull->incoming, type == DNS_TYPE_IXFR ? &pull->conf.serial : NULL);
	compose(pull, type);
	be_patient(pull);
	return send_query(pull);
}

static bool is_newer(const struct pull *pull, uint32_t serial)
{
	return !pull->conf.has_zone || zone_serial_is_newer(serial, pull->conf.serial);
}

static bool take_soa(struct pull *pull, struct span message)
{
	if (!incoming_read_serial(message, &pull->incoming.theirs)) {
		end(pull, PULL_FAILED, "the primary returned no SOA for the zone");
		return false;
	}
	if (!is_newer(pull, pull->incoming.theirs)) {
		end(pull, PULL_SAME, NULL);
		return false;
	}
	return ask(pull, pull->conf.has_zone && !pull->conf.whole ? DNS_TYPE_IXFR : DNS_TYPE_AXFR);
}

static bool take_zone(struct pull *pull, struct span message)
{
	struct incoming *incoming = &pull->incoming;
	const char *why = incoming_take(incoming, message);

	if (!why && pull->asked == DNS_TYPE_IXFR && incoming->part == INCOMING_SOA &&
	    !is_newer(pull, incoming->theirs)) {
		end(pull, PULL_SAME, NULL);
		return false;
	}
	if (!why && incoming->part != INCOMING_END)
		return true;
	if (!why && pull->unsigned_before.len)
		why = "the last message of the transfer has no TSIG signature";
	end(pull, why ? PULL_FAILED : incoming->is_difference ? PULL_CHANGES : PULL_NEW, why);
	return false;
}

/* Returns NULL if the message is the primary's response, else the reason. */
static const char *check(struct pull *pull, struct span message)
{
	if (message.len < IMAGE_QUESTION_AT || wire_get_u16(message.at) != pull->id ||
	    !(message.at[2] & FLAG_QR_BYTE))
		return "the response does not match the query";
	if (pull->conf.key && !tsig_check_answer(&pull->session, message, &pull->unsigned_before,
						 loop_wall_s(pull->conf.loop)))
		return "the TSIG signature is invalid; check the key and both clocks";
	return NULL;
}

static bool on_message(struct pull *pull, struct span message)
{
	const char *why = check(pull, message);
	bool refused = !why && message.at[3] & RCODE_MASK;

	if (refused && pull->asked == DNS_TYPE_IXFR)
		return ask(pull, DNS_TYPE_AXFR); /* the primary lacks IXFR */
	if (refused)
		why = "the primary refused the request; check that it has the zone and allows this "
		      "address and key";
	if (why) {
		end(pull, PULL_FAILED, why);
		return false;
	}
	return pull->asked == DNS_TYPE_SOA ? take_soa(pull, message) : take_zone(pull, message);
}

static void on_readable(struct conn *conn, void *arg)
{
	struct pull *pull = OBJ_CAST(struct pull, arg, PULL_KIND);
	uint8_t *room = buf_room(&pull->in, MAX_IN - pull->in.len);
	size_t n = 0;
	int outcome = room ? conn_read(conn, room, MAX_IN - pull->in.len, &n) : CONN_BROKEN;

	if (outcome == CONN_BLOCKED)
		return;
	if (outcome != CONN_OK) {
		end(pull, PULL_FAILED, "the primary closed the connection");
		return;
	}
	buf_grew(&pull->in, n);
	be_patient(pull);
	struct span rest = buf_span(&pull->in);
	while (rest.len >= LENGTH_BYTES) {
		size_t len = wire_get_u16(rest.at);
		if (len > rest.len - LENGTH_BYTES)
			break;
		if (!on_message(pull, span_of(rest.at + LENGTH_BYTES, len)))
			return;
		rest = span_from(rest, LENGTH_BYTES + len);
	}
	buf_drop_front(&pull->in, pull->in.len - rest.len);
}

static void on_open(struct conn *conn, void *arg)
{
	(void)conn;
	(void)ask(OBJ_CAST(struct pull, arg, PULL_KIND), DNS_TYPE_SOA);
}

static void on_failed(struct conn *conn, void *arg)
{
	end(OBJ_CAST(struct pull, arg, PULL_KIND), PULL_FAILED, conn_reason(conn));
}

static void on_deadline(struct conn *conn, void *arg)
{
	(void)conn;
	end(OBJ_CAST(struct pull, arg, PULL_KIND), PULL_FAILED,
	    "the primary did not respond in time");
}

static const struct conn_events events = {
	.on_open = on_open,
	.on_readable = on_readable,
	.on_writable = on_writable,
	.on_deadline = on_deadline,
	.on_failed = on_failed,
};

int pull_begin(const struct pull_conf *conf,
	       void (*on_end)(const struct pull_result *result, void *arg), void *arg,
	       struct pull **ret_pull)
{
	struct pull *pull = OBJ_NEW(struct pull, PULL_KIND);
	const struct conn_target target = { .addr = conf->primary };

	if (!pull)
		return err_new(-ENOMEM);
	pull->conf = *conf;
	pull->on_end = on_end;
	pull->arg = arg;
	buf_init(&pull->in, MAX_IN);
	buf_init(&pull->unsigned_before, MAX_UNSIGNED_BYTES);
	int r = incoming_init(&pull->incoming, MAX_ZONE_BYTES);
	if (r == 0)
		r = crypto_random(&pull->id, sizeof(pull->id));
	if (r == 0)
		r = conn_connect(conf->loop, &target, &events, pull, &pull->conn);
	if (r < 0) {
		pull_cancel(pull);
		return err_pass(r);
	}
	be_patient(pull);
	*ret_pull = pull;
	return 0;
}
