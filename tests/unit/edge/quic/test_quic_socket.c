/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/quic/quic_socket over loopback. A client with UDP_GRO gets each GSO message whole.
 */
#include "tests/unit/edge/edge_test.h"

#include <netinet/udp.h>
#include <poll.h>

#include "edge/http/edge_metrics_list.h"
#include "edge/quic/quic_socket.h"

static struct metric_block *metrics;
static struct quic_socket *server;
static int server_fd;
static struct test_client {
	int fd;
	struct quic_path path; /* as the server sees it */
	uint8_t n_queued, n_received;
} clients[2];

static int udp_open(in_addr_t ip, union quic_addr *ret_addr)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof(ret_addr->v4);

	ret_addr->v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = htonl(ip) };
	assert_int_equal(bind(fd, &ret_addr->any, len), 0);
	assert_int_equal(getsockname(fd, &ret_addr->any, &len), 0);
	return fd;
}

/* The server has a wildcard address. Each client is connected to another address of it, and so
 * receives only what is sent from there. */
static int setup(void **state)
{
	union quic_addr bound = { 0 };
	const int on = 1;

	(void)state;
	server_fd = udp_open(INADDR_ANY, &bound);
	assert_int_equal(edge_metrics_new(&metrics), 0);
	assert_int_equal(quic_socket_new(server_fd, metrics, &server), 0);
	for (uint32_t i = 0; i < ARRAY_LEN(clients); i++) {
		struct test_client *client = &clients[i];

		*client = (struct test_client){ .path.local = bound };
		client->fd = udp_open(INADDR_LOOPBACK, &client->path.remote);
		client->path.local.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1 + i);
		assert_int_equal(connect(client->fd, &client->path.local.any, sizeof(bound.v4)), 0);
		assert_int_equal(setsockopt(client->fd, IPPROTO_UDP, UDP_GRO, &on, sizeof(on)), 0);
	}
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	quic_socket_free(server);
	metric_block_free(metrics);
	close(server_fd);
	close(clients[0].fd);
	close(clients[1].fd);
	return 0;
}

static void wait_readable(int fd)
{
	assert_int_equal(poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, EDGE_TEST_PATIENCE_MS), 1);
}

/* A datagram is filled with its sequence number. */
static void queue(struct test_client *client, size_t n, size_t len, bool is_probe)
{
	while (n--) {
		memset(quic_socket_reserve(server), client->n_queued++, len);
		quic_socket_commit(server, &client->path, len, is_probe);
	}
}

static void expect_message(struct test_client *client, size_t len, size_t segment_bytes)
{
	static uint8_t bytes[1 << 16];

	wait_readable(client->fd);
	assert_int_equal(recv(client->fd, bytes, sizeof(bytes), 0), len);
	for (size_t at = 0; at < len; at += segment_bytes)
		assert_int_equal(bytes[at], client->n_received++);
}

static void shorter_datagram_ends_a_message_and_longer_one_starts_one(void **state)
{
	(void)state;
	queue(clients, 2, 1000, false);
	queue(clients, 2, 300, false);
	queue(clients, 2, 1200, false);
	quic_socket_flush(server);
	expect_message(clients, 2300, 1000);
	expect_message(clients, 300, 300);
	expect_message(clients, 2400, 1200);
	assert_int_equal(metric_read("meridian_edge_quic_sent_packets_total", NULL), 6);
}

static void probes_and_other_clients_get_their_own_message(void **state)
{
	(void)state;
	queue(&clients[0], 1, 1400, true);
	queue(&clients[0], 2, 1200, false);
	queue(&clients[1], 1, 1200, false);
	quic_socket_flush(server);
	expect_message(&clients[0], 1400, 1400);
	expect_message(&clients[0], 2400, 1200);
	expect_message(&clients[1], 1200, 1200);
}

static void messages_stay_within_the_kernels_limits(void **state)
{
	(void)state;
	queue(&clients[0], 65, 100, false);
	queue(&clients[1], 46, 1450, false);
	quic_socket_flush(server);
	expect_message(&clients[0], 6400, 100);
	expect_message(&clients[0], 100, 100);
	expect_message(&clients[1], 63800, 1450);
	expect_message(&clients[1], 2900, 1450);
}

static void full_queue_is_flushed(void **state)
{
	(void)state;
	queue(clients, 65, 50, true);
	for (int i = 0; i < 64; i++)
		expect_message(clients, 50, 50);
	quic_socket_flush(server);
	expect_message(clients, 50, 50);
}

/* The kernel refuses GSO on a socket without checksums. */
static void refused_gso_message_is_sent_as_single_datagrams(void **state)
{
	const int on = 1;

	(void)state;
	assert_int_equal(setsockopt(server_fd, SOL_SOCKET, SO_NO_CHECK, &on, sizeof(on)), 0);
	queue(clients, 1, 1000, false);
	queue(clients, 1, 300, false);
	quic_socket_flush(server);
	expect_message(clients, 1000, 1000);
	expect_message(clients, 300, 300);
}

static void refused_message_is_counted_and_the_rest_is_sent(void **state)
{
	(void)state;
	clients[0].path.remote.v4.sin_port = 0;
	queue(&clients[0], 2, 100, false);
	queue(&clients[1], 1, 100, false);
	quic_socket_flush(server);
	expect_message(&clients[1], 100, 100);
	assert_int_equal(metric_read("meridian_edge_quic_dropped_packets_total", NULL), 2);
}

static void received_datagram_has_its_path_and_no_bytes_if_too_long(void **state)
{
	static const uint8_t bytes[QUIC_MAX_RECEIVED_BYTES + 1];
	struct quic_datagram datagrams[QUIC_BATCH];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
		assert_true(send(clients[i].fd, bytes, QUIC_MAX_RECEIVED_BYTES + i, 0) > 0);
		wait_readable(server_fd);
		assert_int_equal(quic_socket_receive(server, datagrams), 1);
		assert_int_equal(datagrams[0].bytes.len, i ? 0 : QUIC_MAX_RECEIVED_BYTES);
		assert_memory_equal(&datagrams[0].path.local, &clients[i].path.local,
				    sizeof(struct sockaddr_in));
		assert_memory_equal(&datagrams[0].path.remote, &clients[i].path.remote,
				    sizeof(struct sockaddr_in));
	}
	assert_int_equal(quic_socket_receive(server, datagrams), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			shorter_datagram_ends_a_message_and_longer_one_starts_one, setup, teardown),
		cmocka_unit_test_setup_teardown(probes_and_other_clients_get_their_own_message,
						setup, teardown),
		cmocka_unit_test_setup_teardown(messages_stay_within_the_kernels_limits, setup,
						teardown),
		cmocka_unit_test_setup_teardown(full_queue_is_flushed, setup, teardown),
		cmocka_unit_test_setup_teardown(refused_gso_message_is_sent_as_single_datagrams,
						setup, teardown),
		cmocka_unit_test_setup_teardown(refused_message_is_counted_and_the_rest_is_sent,
						setup, teardown),
		cmocka_unit_test_setup_teardown(
			received_datagram_has_its_path_and_no_bytes_if_too_long, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
