/* SPDX-License-Identifier: Apache-2.0
 *
 * udp: the batch arrays are set up once, and each batch only resets lengths. A wildcard socket
 * learns each query's destination (IP_PKTINFO), and responds from that address.
 *
 * An UPDATE can fill the largest datagram, so each receive buffer has that much address space. Only
 * the pages that a datagram reaches become resident, and they are released after a large one.
 */
#include "gtm/transport/udp.h"

#include <netinet/ip.h>
#include <sys/mman.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/answer/deferred_update_queue.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/answer/query_parse.h"

enum {
	BATCH = 128,
	MAX_BATCHES = 8,
	BUSY_BATCH = 16, /* a batch this large predicts more queries */
	LISTEN_AGAIN_MS = 10,
	MAX_QUERY = 65536, /* more than any datagram */
	LARGE_QUERY = 1536,
	RELEASE_PAGES_MS = 1000,
	/* an odd number of cache lines spreads them over all cache sets */
	QUERY_STRIDE = MAX_QUERY + 64,
	QUERIES_BYTES = BATCH * QUERY_STRIDE,
	CONTROL_BYTES = DEFERRED_ROUTE_BYTES,
};

struct udp_slot {
	struct addr from;
	struct iovec in_iov, out_iov;
	struct dns_request question;
	_Alignas(struct cmsghdr) uint8_t control[CONTROL_BYTES];
};

struct udp_server {
	uint32_t kind;
	int fd;
	bool any_address, is_held;
	const struct answer_context *ctx;
	struct coalesce *coalesce;
	struct loop_io io;
	struct loop_timer listen_timer, release_timer;
	struct deferred_list deferred;
	struct mmsghdr in[BATCH], out[BATCH];
	struct udp_slot slots[BATCH];
	uint8_t (*queries)[QUERY_STRIDE];     /* an owned mapping of QUERIES_BYTES */
	uint8_t answers[BATCH * DNS_MAX_UDP]; /* packed back to back */
};

#define UDP_KIND OBJ_KIND('u', 'd', 'p', 's')

/* The query's destination becomes the response's source. The kernel chooses the interface. */
static void set_response_source(struct msghdr *out, struct msghdr *in)
{
	for (struct cmsghdr *c = CMSG_FIRSTHDR(in); c; c = CMSG_NXTHDR(in, c)) {
		if (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO)
			((struct in_pktinfo *)(void *)CMSG_DATA(c))->ipi_ifindex = 0;
		if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_PKTINFO)
			((struct in6_pktinfo *)(void *)CMSG_DATA(c))->ipi6_ifindex = 0;
	}
	out->msg_control = in->msg_control;
	out->msg_controllen = in->msg_controllen;
}

static void release_query_pages(void *arg)
{
	struct udp_server *server = OBJ_CAST(struct udp_server, arg, UDP_KIND);

	(void)madvise(server->queries, QUERIES_BYTES, MADV_DONTNEED);
}

static void read_udp_query(struct udp_server *server, unsigned i)
{
	struct udp_slot *slot = &server->slots[i];
	size_t len = server->in[i].msg_len;

	if (len > LARGE_QUERY)
		loop_timer_set(&server->release_timer,
			       mono_add_ms(loop_now(server->io.loop), RELEASE_PAGES_MS));
	slot->from.len = server->in[i].msg_hdr.msg_namelen;
	answer_read(server->ctx, span_of(slot->in_iov.iov_base, len), &slot->question);
}

/* Returns false if the worker answers the request by itself. */
static bool defer_udp_request(struct udp_server *server, unsigned i)
{
	struct udp_slot *slot = &server->slots[i];
	struct msghdr out = { 0 };

	if (server->any_address)
		set_response_source(&out, &server->in[i].msg_hdr);
	const struct deferred_source source = { &slot->from, ANSWER_UDP,
						span_of(out.msg_control, out.msg_controllen) };
	return deferred_start(&server->deferred, server->ctx, &slot->question, &source);
}

static void on_udp_deferred_response(struct deferred_list *list, struct deferred *deferred)
{
	struct udp_server *server = CONTAINER_OF(list, struct udp_server, deferred);
	const struct deferred_source source = deferred_source_of(deferred);
	struct addr to = *source.from;
	_Alignas(struct cmsghdr) uint8_t control[CONTROL_BYTES];
	struct iovec iov = { server->answers, deferred_write(deferred, false, server->answers) };
	const struct msghdr out = { .msg_name = &to.any,
				    .msg_namelen = to.len,
				    .msg_iov = &iov,
				    .msg_iovlen = 1,
				    .msg_control = control,
				    .msg_controllen = source.route.len };

	memcpy(control, source.route.at, source.route.len);
	if (iov.iov_len == 0 || sendmsg(server->fd, &out, MSG_DONTWAIT) < 0)
		metric_add(server->ctx->metrics, GTM_METRIC_SEND_FAILED, 1);
	deferred_finish(deferred);
}

static void answer_udp_query(struct udp_server *server, unsigned i, uint8_t **at, unsigned *n_out)
{
	struct msghdr *in = &server->in[i].msg_hdr, *out = &server->out[*n_out].msg_hdr;
	struct udp_slot *slot = &server->slots[i];

	if (slot->question.outcome == QUERY_DEFERRED && defer_udp_request(server, i))
		return;
	size_t len = answer_write(server->ctx, &slot->question, &slot->from, ANSWER_UDP, *at,
				  DNS_MAX_UDP);
	if (len == 0)
		return;
	slot->out_iov = (struct iovec){ *at, len };
	*at += len;
	out->msg_name = &slot->from.any;
	out->msg_namelen = slot->from.len;
	out->msg_iov = &slot->out_iov;
	if (server->any_address)
		set_response_source(out, in);
	(*n_out)++;
}

/* A response that the kernel rejects is dropped; the client retries. */
static void send_udp_batch(struct udp_server *server, unsigned n)
{
	unsigned at = 0;

	while (at < n) {
		int sent = sendmmsg(server->fd, server->out + at, n - at, MSG_DONTWAIT);
		if (sent > 0) {
			at += (unsigned)sent;
			continue;
		}
		if (sent < 0 && errno == EINTR)
			continue;
		metric_add(server->ctx->metrics, GTM_METRIC_SEND_FAILED, 1);
		at++;
	}
}

/* Three passes, so that one query's cache misses overlap with work on the next ones. */
static void answer_udp_batch(struct udp_server *server, unsigned n)
{
	uint8_t *at = server->answers;
	unsigned n_out = 0;

	for (unsigned i = 0; i < n; i++)
		read_udp_query(server, i);
	for (unsigned i = 0; i < n; i++)
		answer_seek(&server->slots[i].question);
	for (unsigned i = 0; i < n; i++)
		answer_udp_query(server, i, &at, &n_out);
	send_udp_batch(server, n_out);
}

/* Returns the number of queries read. */
static unsigned serve_udp_batch(struct udp_server *server)
{
	int n = recvmmsg(server->fd, server->in, BATCH, MSG_DONTWAIT, NULL);

	if (n <= 0)
		return 0;
	answer_udp_batch(server, (unsigned)n);
	for (int i = 0; i < n; i++) { /* the kernel overwrote these */
		server->in[i].msg_hdr.msg_namelen = sizeof(struct sockaddr_in6);
		server->in[i].msg_hdr.msg_controllen = server->any_address ? CONTROL_BYTES : 0;
	}
	return (unsigned)n;
}

static unsigned serve_udp_batches(struct udp_server *server)
{
	unsigned total = 0;

	for (unsigned i = 0, n = 1; i < MAX_BATCHES && n; i++) {
		n = serve_udp_batch(server);
		total += n;
	}
	return total;
}

/* Retries shortly if the event cannot be registered for lack of memory. */
static void poll_udp_socket(void *arg)
{
	struct udp_server *server = OBJ_CAST(struct udp_server, arg, UDP_KIND);

	if (loop_io_want(&server->io, true, false) < 0)
		loop_timer_set(&server->listen_timer,
			       mono_add_ms(loop_now(server->io.loop), LISTEN_AGAIN_MS));
}

/* A polled socket triggers a wake-up for each packet received or sent, which is a tenth of a
 * query's cost. The socket is therefore not polled while it is busy. */
static void on_dns_udp_readable(void *arg)
{
	struct udp_server *server = OBJ_CAST(struct udp_server, arg, UDP_KIND);
	mono_t now = loop_now(server->io.loop);
	unsigned n = serve_udp_batch(server);

	if (n >= BUSY_BATCH) {
		loop_io_want(&server->io, false, false);
		n += serve_udp_batches(server);
		poll_udp_socket(server);
	}
	if (coalesce_count(server->coalesce, now, n) && n < BUSY_BATCH)
		coalesce_sleep(server->coalesce, server->io.loop);
}

static int init_udp_batch(struct udp_server *server)
{
	void *queries = mmap(NULL, QUERIES_BYTES, PROT_READ | PROT_WRITE,
			     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	if (queries == MAP_FAILED)
		return err_new(-ENOMEM);
	(void)madvise(queries, QUERIES_BYTES, MADV_NOHUGEPAGE);
	server->queries = queries;
	for (unsigned i = 0; i < BATCH; i++) {
		struct udp_slot *slot = &server->slots[i];
		slot->in_iov = (struct iovec){ server->queries[i], MAX_QUERY };
		server->in[i].msg_hdr = (struct msghdr){
			.msg_name = &slot->from.any,
			.msg_namelen = sizeof(struct sockaddr_in6),
			.msg_iov = &slot->in_iov,
			.msg_iovlen = 1,
			.msg_control = server->any_address ? slot->control : NULL,
			.msg_controllen = server->any_address ? CONTROL_BYTES : 0,
		};
		server->out[i].msg_hdr.msg_iovlen = 1;
	}
	return 0;
}

static int set_ip_option(int fd, const struct addr *listen, int v4_name, int v6_name, int value)
{
	bool v4 = listen->any.sa_family == AF_INET;

	if (setsockopt(fd, v4 ? IPPROTO_IP : IPPROTO_IPV6, v4 ? v4_name : v6_name, &value,
		       sizeof(value)) < 0)
		return err_new(-errno);
	return 0;
}

int udp_server_new(struct loop *loop, int fd, const struct addr *listen,
		   const struct answer_context *ctx, struct coalesce *coalesce,
		   struct udp_server **ret_server)
{
	struct udp_server *server = OBJ_NEW(struct udp_server, UDP_KIND);

	if (!server)
		return err_new(-ENOMEM);
	server->fd = fd;
	server->ctx = ctx;
	server->coalesce = coalesce;
	server->any_address = addr_is_any(listen);
	deferred_list_init(&server->deferred, on_udp_deferred_response);
	loop_io_init(&server->io, loop, fd, on_dns_udp_readable, NULL, server);
	loop_timer_init(&server->listen_timer, loop, poll_udp_socket, server);
	loop_timer_init(&server->release_timer, loop, release_query_pages, server);
	int r = init_udp_batch(server);
	if (r == 0 && server->any_address)
		r = set_ip_option(fd, listen, IP_PKTINFO, IPV6_RECVPKTINFO, 1);
	/* An attacker could spoof fragments and the path MTU (RFC 9715 3.1). No response needs
	 * fragments, as the largest fits the IPv6 minimum MTU. The kernel then also generates no IP
	 * ID, which costs as much as the whole lookup. */
	if (r == 0) /* IPV6_PMTUDISC_PROBE is the same number */
		r = set_ip_option(fd, listen, IP_MTU_DISCOVER, IPV6_MTU_DISCOVER,
				  IP_PMTUDISC_PROBE);
	if (r == 0)
		r = loop_io_want(&server->io, true, false);
	if (r < 0) {
		udp_server_free(server);
		return err_pass(r);
	}
	*ret_server = server;
	return 0;
}

static void stop_udp_polling(struct udp_server *server)
{
	loop_timer_stop(&server->listen_timer);
	loop_io_stop(&server->io);
}

void udp_server_hold(struct udp_server *server, bool is_held)
{
	server->is_held = is_held;
	if (is_held)
		stop_udp_polling(server);
	else
		poll_udp_socket(server);
}

void udp_server_stop(struct udp_server *server)
{
	stop_udp_polling(server);
	if (!server->is_held)
		serve_udp_batches(server);
}

size_t udp_server_n_deferred(const struct udp_server *server)
{
	return server->deferred.n;
}

void udp_server_drop_deferred(struct udp_server *server)
{
	deferred_list_clear(&server->deferred);
}

void udp_server_free(struct udp_server *server)
{
	if (!server)
		return;
	stop_udp_polling(server);
	udp_server_drop_deferred(server);
	loop_timer_stop(&server->release_timer);
	if (server->queries)
		munmap(server->queries, QUERIES_BYTES);
	OBJ_FREE(server);
}
