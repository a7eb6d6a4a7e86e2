/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_netdev: reads the properties and addresses of a network interface for AF_XDP. Any thread.
 */
#pragma once

#include <ifaddrs.h>

#include "core/base/addr.h"
#include "gtm/transport/xdp_filter.h"

struct xdp_netdev {
	const char *name; /* borrowed */
	int index, mtu;
	uint8_t mac[ETH_ALEN];
};

/* Errors: -ENODEV, -EMEDIUMTYPE (not Ethernet), the kernel's. */
int xdp_netdev_read(const char *name, struct xdp_netdev *ret_netdev);
/* Counts the queues that both receive and transmit. The sandbox does not allow this call. Errors:
 * -EXDEV (the queues belong to other interfaces). */
int xdp_netdev_count_queues(const char *name, unsigned *ret_n);
/* Adds the addresses of `host` that `listen` covers and that the interface may answer for: its own,
 * and those of loopback and dummy interfaces. Those beyond the capacity of `set` are left out. */
void xdp_netdev_add_destinations(const struct xdp_netdev *netdev, const struct ifaddrs *host,
				 const struct addr *listen, struct xdp_destinations *set);
/* Opens a socket that becomes readable when any interface or address changes. Errors: the kernel's.
 */
int xdp_netdev_watch(int *ret_fd);
