/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_filter: the XDP program of one interface, and its maps. It redirects a DNS query to the
 * AF_XDP socket of its receive queue, and passes everything else to the kernel. The control thread.
 */
#pragma once

#include <net/ethernet.h>
#include <netinet/in.h>
#include <stddef.h>

enum { XDP_MAX_DESTINATIONS = 1024 };

/* A destination whose queries are redirected. In network byte order; IPv4 is mapped into IPv6. */
struct xdp_destination {
	struct in6_addr ip;
	uint8_t mac[ETH_ALEN];
	in_port_t port;
};

struct xdp_destinations {
	size_t n;
	struct xdp_destination at[XDP_MAX_DESTINATIONS];
};

/* The descriptors are owned, or -1. */
struct xdp_filter {
	int program_fd, destinations_fd;
	int sockets_fd; /* an XSKMAP: the AF_XDP socket of each queue */
	struct xdp_destinations destinations;
};
#define XDP_FILTER_CLOSED                                                                          \
	{                                                                                          \
		.program_fd = -1, .destinations_fd = -1, .sockets_fd = -1                          \
	}

/* Loads a closed filter, with empty maps. It needs CAP_BPF and CAP_NET_ADMIN. Call
 * xdp_filter_close() even if it fails. Errors: those of bpf(2). */
int xdp_filter_load(struct xdp_filter *filter, unsigned n_queues);
/* Replaces the destinations, without interrupting those that stay. It needs no privileges. Errors:
 * those of bpf(2). */
int xdp_filter_set(struct xdp_filter *filter, const struct xdp_destinations *wanted);
void xdp_filter_close(struct xdp_filter *filter);
