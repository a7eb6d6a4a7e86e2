/* SPDX-License-Identifier: Apache-2.0
 *
 * sockets: binds each worker's UDP, TCP and TLS sockets for the configured DNS addresses.
 */
#include "gtm/control/control_priv.h"

#include <stdio.h>

enum { UDP_BUFFER_BYTES = 4 << 20 };

static size_t n_a_worker(const struct gtm_plan *plan)
{
	return plan->gtm->dns.n_listen * 2 + plan->gtm->dns.tls.n_listen;
}

/* A worker's sockets are UDP and TCP for each plain address, followed by the TLS addresses. */
static int get_socket(struct control *control, const struct gtm_plan *plan, unsigned slot, size_t i,
		      struct port_socket *socket)
{
	const struct gtm_dns_conf *dns = &plan->gtm->dns;
	size_t n_plain = dns->n_listen * 2;
	const struct addr *addr = i < n_plain ? &dns->listen[i / 2] : &dns->tls.listen[i - n_plain];
	struct sock_wish wish = {
		.purpose = "dns", .type = SOCK_TYPE_STREAM, .addr = *addr, .slot = slot
	};

	socket->way = i < n_plain ? PORT_TCP : PORT_TLS;
	if (i < n_plain && i % 2 == 0) {
		socket->way = PORT_UDP;
		wish.type = SOCK_TYPE_DATAGRAM;
		wish.receive_bytes = wish.send_bytes = UDP_BUFFER_BYTES;
	}
	int r = sock_get(control->daemon.socks, &wish, &socket->fd, &socket->addr);
	if (r < 0) {
		sock_error_log(&wish, r);
		conf_fault(plan->conf, addr, "cannot listen on this address: %s", err_text(r));
	}
	return err_pass(r);
}

int control_get_sockets(struct control *control, const struct gtm_plan *plan,
			struct port_socket **ret_sockets)
{
	size_t n = n_a_worker(plan);
	CLEANUP(free_drop)
	struct port_socket *all = calloc(control->daemon.n_workers * n + 1, sizeof(*all));

	if (!all)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < control->daemon.n_workers * n; i++) {
		int r = get_socket(control, plan, (unsigned)(i / n), i % n, &all[i]);
		if (r < 0)
			return err_pass(r);
	}
	*ret_sockets = TAKE(all);
	return 0;
}

int control_get_handover(struct control *control, int *ret_fd)
{
	const char *takeover = control->first->gtm->process.takeover;
	struct sock_wish wish = { .purpose = "dns-clients", .type = SOCK_TYPE_DATAGRAM };
	char text[ADDR_TEXT_MAX];
	struct addr bound;
	int fd = HANDOVER_NONE;

	if (!takeover) {
		*ret_fd = fd;
		return 0;
	}
	snprintf(text, sizeof(text), "unix:%s.tcp", takeover);
	int r = addr_parse(span_str(text), &wish.addr) ? 0 : err_new(-ENAMETOOLONG);
	if (r == 0)
		r = sock_get(control->daemon.socks, &wish, &fd, &bound);
	if (r == 0)
		r = handover_open(fd, &bound);
	if (r < 0) {
		sock_error_log(&wish, r);
		return err_pass(r);
	}
	*ret_fd = fd;
	return 0;
}

int control_deal_sockets(struct control *control, const struct port_socket *sockets)
{
	size_t n = n_a_worker(control->plan);
	int r = 0;

	for (size_t i = 0; r == 0 && i < control->daemon.n_workers; i++)
		r = worker_set_sockets(control->daemon.workers[i], &sockets[i * n], n);
	return err_pass(r);
}
