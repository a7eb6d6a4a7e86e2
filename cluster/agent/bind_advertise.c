/* SPDX-License-Identifier: Apache-2.0
 *
 * bind_advertise: binds the gossip sockets, and selects the address that the member advertises.
 */
#include "cluster/agent/cluster_priv.h"
#include "core/base/error.h"

enum {
	GOSSIP_RECEIVE_BYTES = 4 * 1024 * 1024,
	GOSSIP_SEND_BYTES = 1024 * 1024,
	MAX_PORT_TRIES = 64,
};

static struct sock_request gossip_socket_spec(enum sock_type type, const struct addr *addr)
{
	return (struct sock_request){
		.purpose = "gossip",
		.type = type,
		.addr = *addr,
		.receive_bytes = type == SOCK_TYPE_DATAGRAM ? GOSSIP_RECEIVE_BYTES : 0,
		.send_bytes = type == SOCK_TYPE_DATAGRAM ? GOSSIP_SEND_BYTES : 0,
	};
}

/* UDP and TCP use the same port. With port 0, the kernel picks the UDP port, which may be taken for
 * TCP, so the bind is retried. */
int open_gossip_sockets(struct cluster *cluster, struct sock_registry *socks)
{
	const struct cluster_conf *conf = cluster->agent.conf;
	bool chosen = addr_port(&conf->listen) == 0;
	struct sock_request spec;
	struct addr listen = conf->listen, bound, tcp_bound;
	int r = 0;

	if (addr_is_dual_stack(&listen)) /* a member gossips in one address family */
		listen = addr_any(conf->advertise.any.sa_family, addr_port(&listen));
	for (int tries = chosen ? MAX_PORT_TRIES : 1; tries > 0; tries--) {
		spec = gossip_socket_spec(SOCK_TYPE_DATAGRAM, &listen);
		r = sock_get(socks, &spec, &cluster->udp_fd, &bound);
		if (r < 0)
			break;
		spec = gossip_socket_spec(SOCK_TYPE_STREAM, &bound);
		r = sock_get(socks, &spec, &cluster->tcp_fd, &tcp_bound);
		if (r != -EADDRINUSE)
			break;
		if (tries > 1)
			sock_close(socks, cluster->udp_fd);
	}
	if (r < 0) {
		sock_error_log(&spec, r);
		return err_pass(r);
	}
	cluster->addr = conf->advertise.len != 0 ? conf->advertise : bound;
	return 0;
}
