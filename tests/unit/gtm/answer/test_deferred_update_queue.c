/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/answer/deferred_update_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/transport/tcp_tls.h"
#include "gtm/transport/udp.h"
#include "gtm/zone/wire.h"
#include "tests/unit/gtm/answer/dns_stage.h"

#define ZONE SPAN_LIT("\7example\4test\0")

enum { MAX_TURNS = 2000 };

/* One loop plays both the worker and the control thread. */
static struct {
	struct stage *stage;
	struct mailbox mailbox;
	struct conn_counts *counts;
	struct deferred_zone zone;
	struct deferred_zones zones;
	struct udp_server *udp;
	struct coalesce coalesce;
	struct tcp_server *tcp;
	int udp_fd, tcp_fd, udp_client, tcp_client;
	struct deferred_request *requests[DEFERRED_MAX_REQUESTS];
	size_t n_requests;
	struct tsig_session session; /* of the last request */
	uint8_t packet[2 + ANSWER_MAX];
} s;

#define AWAIT(condition)                                                                           \
	for (unsigned turn = 0; !(condition); turn++, loop_turn(s.stage->loop, 5))                 \
	assert_true(turn < MAX_TURNS)

static void keep_request(struct deferred_request *request, void *arg)
{
	(void)arg;
	s.requests[s.n_requests++] = request;
}

/* The server listens on the wildcard address, and the client connects to 127.0.0.2. */
static struct addr open_socket_pair(int type, int *ret_server, int *ret_client)
{
	struct addr addr, to;

	assert_true(addr_parse(SPAN_LIT("0.0.0.0:0"), &addr));
	*ret_server = socket(AF_INET, type | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(*ret_server, &addr.any, addr.len), 0);
	assert_int_equal(getsockname(*ret_server, &addr.any, &addr.len), 0);
	assert_true(type == SOCK_DGRAM || listen(*ret_server, 4) == 0);
	snprintf((char *)s.packet, 32, "127.0.0.2:%u", addr_port(&addr));
	assert_true(addr_parse(span_str((char *)s.packet), &to));
	*ret_client = socket(AF_INET, type, 0);
	assert_int_equal(connect(*ret_client, &to.any, to.len), 0);
	return addr;
}

static int set_up(void **state)
{
	const struct deferred_service service = { &s.mailbox, keep_request, NULL };

	(void)state;
	memset(&s, 0, sizeof(s));
	s.stage = stage_new();
	struct answer_context *ctx = &s.stage->serving;
	s.zone = (struct deferred_zone){ ZONE, &s.stage->key.name, .n_keys = 1 };
	s.zones = (struct deferred_zones){ &s.zone, 1 };
	ctx->update_zones = &s.zones;
	assert_int_equal(mailbox_open(&s.mailbox, s.stage->loop), 0);
	assert_int_equal(deferred_queue_new(&service, &s.mailbox, ctx, &ctx->deferred), 0);
	assert_int_equal(conn_counts_new(&s.counts), 0);
	struct addr addr = open_socket_pair(SOCK_DGRAM, &s.udp_fd, &s.udp_client);
	assert_int_equal(udp_server_new(s.stage->loop, s.udp_fd, &addr, ctx, &s.coalesce, &s.udp),
			 0);
	open_socket_pair(SOCK_STREAM, &s.tcp_fd, &s.tcp_client);
	const struct tcp_shared shared = { s.stage->loop, ctx, s.counts };
	assert_int_equal(tcp_server_new(&shared, s.tcp_fd, false, &s.tcp), 0);
	return 0;
}

/* Requests that are left get their response after the worker has ended. */
static int tear_down(void **state)
{
	(void)state;
	udp_server_free(s.udp);
	tcp_server_free(s.tcp);
	deferred_queue_close(s.stage->serving.deferred);
	mailbox_close(&s.mailbox);
	conn_counts_free(s.counts);
	stage_free(s.stage);
	for (size_t i = 0; i < s.n_requests; i++) {
		if (s.requests[i])
			deferred_respond(s.requests[i], RCODE_NOERROR, NULL);
	}
	close(s.udp_fd);
	close(s.tcp_fd);
	close(s.udp_client);
	close(s.tcp_client);
	return 0;
}

struct request {
	uint16_t id;
	const char *zone;           /* NULL: example.test */
	uint16_t type, class;       /* 0: SOA, IN */
	const struct tsig_key *key; /* NULL: the stage's */
	bool is_query, is_unsigned;
	size_t n_extra; /* bytes of garbage at the end */
};

static void send_request(int fd, struct request request)
{
	uint8_t *message = s.packet + 2;
	const struct ask ask = { request.zone ?: "example.test", request.type ?: DNS_TYPE_SOA,
				 .edns = true };
	size_t len = stage_query(&ask, message, 512);
	size_t prefix = fd == s.udp_client ? 0 : 2;

	wire_put_u16(message, request.id);
	message[2] = request.is_query ? 0 : OPCODE_UPDATE << 3;
	wire_put_u16(message + len - 13, request.class ?: CLASS_IN);
	if (!request.is_unsigned)
		len = tsig_sign_query(&s.session, request.key ?: &s.stage->key, message, len,
				      loop_wall_s(s.stage->loop));
	len += request.n_extra;
	wire_put_u16(s.packet, (uint32_t)len);
	assert_int_equal(send(fd, message - prefix, prefix + len, 0), prefix + len);
}

static bool has_bytes(int fd, size_t len)
{
	return recv(fd, s.packet, len, MSG_DONTWAIT | MSG_PEEK) == (ssize_t)len;
}

static struct span receive(int fd)
{
	AWAIT(has_bytes(fd, 2));
	if (fd == s.udp_client)
		return span_of(s.packet, (size_t)recv(fd, s.packet, ANSWER_MAX, 0));
	size_t len = wire_get_u16(s.packet);
	assert_int_equal(recv(fd, s.packet, 2, 0), 2);
	for (size_t n = 0; n < len; n += (size_t)recv(fd, s.packet + n, len - n, MSG_DONTWAIT))
		AWAIT(recv(fd, &(uint8_t){ 0 }, 1, MSG_DONTWAIT | MSG_PEEK) == 1);
	return span_of(s.packet, len);
}

static struct span receive_signed(int fd)
{
	struct span message = receive(fd);
	struct buf unsigned_before = { 0 };

	assert_true(tsig_verify_response(&s.session, message, &unsigned_before,
					 loop_wall_s(s.stage->loop)));
	return message;
}

static void expect(struct span message, unsigned rcode, const char *text)
{
	assert_int_equal(message.at[3] & 15, rcode);
	assert_true(!text || memmem(message.at, message.len, text, strlen(text)));
}

static void respond(size_t i, uint8_t rcode, const char *text)
{
	AWAIT(s.n_requests > i);
	deferred_respond(TAKE(s.requests[i]), rcode, text);
}

static void respond_with_messages(size_t i, size_t n, size_t len)
{
	struct buf messages;

	buf_init(&messages, SIZE_MAX);
	for (; n > 0; n--) {
		uint8_t *at = memset(buf_reserve(&messages, 2 + len), 0, 2 + len);
		wire_put_u16(at, (uint32_t)len);
		size_t head = wire_put_query(at + 2, 0, FLAG_QR, ZONE, DNS_TYPE_AXFR);
		at[2 + 7] = 1;
		wire_put_head(at + 2 + head, 10, 0, len - head - WIRE_RECORD_HEAD);
		buf_grew(&messages, 2 + len);
	}
	AWAIT(s.n_requests > i);
	deferred_respond_messages(TAKE(s.requests[i]), &messages);
}

static void the_worker_refuses_without_the_control_thread(void **state)
{
	struct tsig_key other = s.stage->key;
	int fd = s.udp_client;

	(void)state;
	send_request(fd, (struct request){ .type = DNS_TYPE_A });
	expect(receive_signed(fd), RCODE_FORMERR, NULL);
	send_request(fd, (struct request){ .is_unsigned = true });
	expect(receive(fd), RCODE_REFUSED, "unsigned");
	other.secret = SPAN_LIT("other");
	send_request(fd, (struct request){ .key = &other });
	struct span response = receive(fd);
	expect(response, RCODE_NOTAUTH, NULL);
	assert_int_equal(tsig_response_error(response), TSIG_BADSIG);
	send_request(fd, (struct request){ .zone = "www.example.test" });
	expect(receive_signed(fd), RCODE_NOTAUTH, "no such zone");
	send_request(fd, (struct request){ .class = CLASS_CH });
	expect(receive_signed(fd), RCODE_NOTAUTH, NULL);
	send_request(fd, (struct request){ .is_query = true, .class = CLASS_REPLICATION });
	expect(receive_signed(fd), RCODE_REFUSED, "replication_key");
	send_request(fd, (struct request){ .n_extra = 2000 });
	expect(receive(fd), RCODE_FORMERR, NULL);
	s.zone.n_keys = 0;
	send_request(s.tcp_client, (struct request){ 0 });
	expect(receive_signed(s.tcp_client), RCODE_REFUSED, "the key may not");
	s.zones.n = 0;
	send_request(fd, (struct request){ 0 });
	expect(receive_signed(fd), RCODE_REFUSED, "are off");
	assert_int_equal(s.n_requests, 0);
}

static void a_udp_response_survives_a_key_change_and_a_stop(void **state)
{
	const struct tsig_key key = s.stage->key;

	(void)state;
	send_request(s.udp_client, (struct request){ .id = 7, .key = &key });
	AWAIT(s.n_requests == 1);
	assert_true(span_eq(s.requests[0]->zone, ZONE) &&
		    span_eq(s.requests[0]->key.name, key.name));
	assert_int_equal(s.requests[0]->transport, ANSWER_UDP);
	s.stage->key.secret = SPAN_LIT("replaced");
	udp_server_stop(s.udp);
	assert_int_equal(udp_server_n_deferred(s.udp), 1);
	respond(0, RCODE_NXRRSET, "the reason");
	struct span response = receive_signed(s.udp_client);
	expect(response, RCODE_NXRRSET, "the reason");
	assert_memory_equal(response.at, "\0\7\xa8", 3);
	assert_int_equal(udp_server_n_deferred(s.udp), 0);
}

static void requests_in_flight_are_bounded(void **state)
{
	(void)state;
	for (size_t i = 0; i < DEFERRED_MAX_REQUESTS; i++) {
		send_request(s.udp_client, (struct request){ 0 });
		AWAIT(s.n_requests > i);
	}
	send_request(s.udp_client, (struct request){ 0 });
	expect(receive_signed(s.udp_client), RCODE_SERVFAIL, "too many");
	udp_server_drop_deferred(s.udp);
	while (s.n_requests)
		deferred_respond(s.requests[--s.n_requests], RCODE_NOERROR, NULL);
	loop_turn(s.stage->loop, 1000);
	send_request(s.udp_client, (struct request){ 0 });
	respond(0, RCODE_YXRRSET, NULL);
	expect(receive_signed(s.udp_client), RCODE_YXRRSET, NULL);
}

static void queries_overtake_updates_which_keep_their_order(void **state)
{
	enum { N = DEFERRED_MAX_PIPELINED + 2 };

	(void)state;
	for (size_t i = 0; i < N; i++) {
		send_request(s.tcp_client, (struct request){ .id = (uint16_t)i });
		if (i == 1)
			send_request(s.tcp_client, (struct request){ .id = 999, .is_query = true });
	}
	shutdown(s.tcp_client, SHUT_WR);
	assert_int_equal(wire_get_u16(receive(s.tcp_client).at), 999);
	AWAIT(s.n_requests == DEFERRED_MAX_PIPELINED);
	for (size_t i = 0; i < N; i++)
		respond(i ^ 1, RCODE_NOERROR, NULL);
	for (size_t i = 0; i < N; i++)
		assert_int_equal(wire_get_u16(receive(s.tcp_client).at), i);
	AWAIT(tcp_server_n_conns(s.tcp) == 0);
}

static void a_sequence_of_messages_is_signed(void **state)
{
	const struct request request = {
		.id = 9, .type = DNS_TYPE_AXFR, .class = CLASS_REPLICATION, .is_query = true
	};

	(void)state;
	s.zone.replication_key = s.stage->key.name;
	send_request(s.tcp_client, request);
	respond_with_messages(0, 20, DEFERRED_MAX_MESSAGE);
	for (size_t i = 0; i < 20; i++)
		assert_int_equal(wire_get_u16(receive_signed(s.tcp_client).at), 9);
	send_request(s.udp_client, request);
	respond_with_messages(1, 1, 500);
	assert_true(receive_signed(s.udp_client).len > 500);
	send_request(s.udp_client, request);
	respond_with_messages(2, 2, 500);
	assert_true(wire_get_u16(receive_signed(s.udp_client).at + 2) & FLAG_TC);
	send_request(s.tcp_client, request);
	respond_with_messages(3, 0, 0);
	expect(receive_signed(s.tcp_client), RCODE_SERVFAIL, NULL);
}

static void a_waiting_connection_is_not_idle(void **state)
{
	(void)state;
	send_request(s.tcp_client, (struct request){ 0 });
	s.stage->tcp.idle_timeout_ms = 50;
	mono_t until = mono_add_ms(loop_now(s.stage->loop), 200);
	AWAIT(!mono_before(loop_now(s.stage->loop), until));
	respond(0, RCODE_NOERROR, NULL);
	expect(receive_signed(s.tcp_client), RCODE_NOERROR, NULL);
	AWAIT(tcp_server_n_conns(s.tcp) == 0);
}

static void a_response_to_a_closed_connection_is_dropped(void **state)
{
	(void)state;
	for (size_t i = 0; i < 3; i++)
		send_request(s.tcp_client, (struct request){ 0 });
	respond(1, RCODE_NOERROR, NULL);
	AWAIT(s.n_requests == 3);
	setsockopt(s.tcp_client, SOL_SOCKET, SO_LINGER, &(struct linger){ 1, 0 },
		   sizeof(struct linger));
	fd_drop(&s.tcp_client);
	AWAIT(tcp_server_n_conns(s.tcp) == 0);
	respond(0, RCODE_NOERROR, NULL);
	loop_turn(s.stage->loop, 1000);
}

static void a_connection_is_handed_over_after_its_response(void **state)
{
	struct handover_conn conn;
	int queue[2];

	(void)state;
	assert_int_equal(socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0, queue), 0);
	send_request(s.tcp_client, (struct request){ .id = 1 });
	AWAIT(s.n_requests == 1);
	tcp_server_stop(s.tcp, queue[0]);
	send_request(s.tcp_client, (struct request){ .id = 2 });
	loop_turn(s.stage->loop, 5);
	assert_false(handover_receive(queue[1], &conn));
	respond(0, RCODE_NOERROR, NULL);
	assert_int_equal(wire_get_u16(receive(s.tcp_client).at), 1);
	assert_true(handover_receive(queue[1], &conn));
	AWAIT(has_bytes(conn.fd, 4));
	assert_int_equal(wire_get_u16(s.packet + 2), 2);
	close(conn.fd);
	close(queue[0]);
	close(queue[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_worker_refuses_without_the_control_thread,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_udp_response_survives_a_key_change_and_a_stop,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(requests_in_flight_are_bounded, set_up, tear_down),
		cmocka_unit_test_setup_teardown(queries_overtake_updates_which_keep_their_order,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_sequence_of_messages_is_signed, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_waiting_connection_is_not_idle, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_response_to_a_closed_connection_is_dropped,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_connection_is_handed_over_after_its_response,
						set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
