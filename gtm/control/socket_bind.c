/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/control/socket_bind.h"

#include <stdio.h>

#include "core/base/error.h"

enum { UDP_BUFFER_BYTES = 4 << 20 };

static size_t sockets_per_worker(const struct gtm_config *config)
{
	return config->gtm->dns.n_listen * 2 + config->gtm->dns.tls.n_listen;
}

/* A worker's sockets are UDP and TCP for each plain address, followed by the TLS addresses. */
static int bind_dns_socket(const struct daemon *daemon, const struct gtm_config *config,
			   unsigned slot, size_t i, struct dns_socket *socket)
{
	const struct gtm_dns_conf *dns = &config->gtm->dns;
	size_t n_plain = dns->n_listen * 2;
	const struct addr *addr = i < n_plain ? &dns->listen[i / 2] : &dns->tls.listen[i - n_plain];
	struct sock_request wish = {
		.purpose = "dns", .type = SOCK_TYPE_STREAM, .addr = *addr, .slot = slot
	};

	socket->transport = i < n_plain ? DNS_SOCKET_TCP : DNS_SOCKET_TLS;
	if (i < n_plain && i % 2 == 0) {
		socket->transport = DNS_SOCKET_UDP;
		wish.type = SOCK_TYPE_DATAGRAM;
		wish.receive_bytes = wish.send_bytes = UDP_BUFFER_BYTES;
	}
	int r = sock_get(daemon->socks, &wish, &socket->fd, &socket->addr);
	if (r < 0) {
		sock_error_log(&wish, r);
		conf_error(config->conf, addr, "cannot listen on this address: %s", err_text(r));
	}
	return err_pass(r);
}

int gtm_bind_sockets(const struct daemon *daemon, const struct gtm_config *config,
		     struct dns_socket **ret_sockets)
{
	size_t n = sockets_per_worker(config);
	CLEANUP(free_drop)
	struct dns_socket *all = calloc(daemon->n_workers * n + 1, sizeof(*all));

	if (!all)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < daemon->n_workers * n; i++) {
		int r = bind_dns_socket(daemon, config, (unsigned)(i / n), i % n, &all[i]);
		if (r < 0)
			return err_pass(r);
	}
	*ret_sockets = TAKE(all);
	return 0;
}

int gtm_bind_handover(const struct daemon *daemon, const char *purpose, const char *suffix,
		      int *ret_fd)
{
	const char *upgrade_path = daemon->conf.process->upgrade_socket;
	struct sock_request wish = { .purpose = purpose, .type = SOCK_TYPE_DATAGRAM };
	char text[ADDR_TEXT_MAX];
	struct addr bound;
	int fd = HANDOVER_NONE;

	if (!upgrade_path) {
		*ret_fd = fd;
		return 0;
	}
	snprintf(text, sizeof(text), "unix:%s.%s", upgrade_path, suffix);
	int r = addr_parse(span_str(text), &wish.addr) ? 0 : err_new(-ENAMETOOLONG);
	if (r == 0)
		r = sock_get(daemon->socks, &wish, &fd, &bound);
	if (r == 0)
		r = handover_open(fd, &bound);
	if (r < 0) {
		sock_error_log(&wish, r);
		return err_pass(r);
	}
	*ret_fd = fd;
	return 0;
}

int gtm_assign_sockets(const struct daemon *daemon, const struct gtm_config *config,
		       const struct dns_socket *sockets)
{
	size_t n = sockets_per_worker(config);
	int r = 0;

	for (size_t i = 0; r == 0 && i < daemon->n_workers; i++)
		r = gtm_worker_set_sockets(daemon->workers[i], &sockets[i * n], n);
	return err_pass(r);
}
