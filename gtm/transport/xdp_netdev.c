/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_netdev: XDP runs before routing, so a wildcard listen address is expanded to the host's
 * addresses. Matching only the port would capture the DNS traffic that the host forwards.
 */
#include "gtm/transport/xdp_netdev.h"

#include <linux/ethtool.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <sys/ioctl.h>

#include "core/base/error.h"
#include "core/base/obj.h"

static int netdev_ioctl(const char *name, unsigned long command, struct ifreq *request)
{
	CLEANUP(fd_drop) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	snprintf(request->ifr_name, sizeof(request->ifr_name), "%s", name);
	return fd < 0 || ioctl(fd, command, request) < 0 ? err_new(-errno) : 0;
}

int xdp_netdev_read(const char *name, struct xdp_netdev *ret_netdev)
{
	struct ifreq index = { 0 }, mtu = { 0 }, mac = { 0 };
	int r = netdev_ioctl(name, SIOCGIFINDEX, &index);

	if (r == 0)
		r = netdev_ioctl(name, SIOCGIFMTU, &mtu);
	if (r == 0)
		r = netdev_ioctl(name, SIOCGIFHWADDR, &mac);
	if (r < 0)
		return err_pass(r);
	if (mac.ifr_hwaddr.sa_family != ARPHRD_ETHER)
		return err_new(-EMEDIUMTYPE);
	*ret_netdev =
		(struct xdp_netdev){ .name = name, .index = index.ifr_ifindex, .mtu = mtu.ifr_mtu };
	memcpy(ret_netdev->mac, mac.ifr_hwaddr.sa_data, ETH_ALEN);
	return 0;
}

int xdp_netdev_count_queues(const char *name, unsigned *ret_n)
{
	struct ethtool_drvinfo info = { .cmd = ETHTOOL_GDRVINFO };
	struct ethtool_channels channels = { .cmd = ETHTOOL_GCHANNELS };

	/* A driver without these commands leaves the results empty. */
	(void)netdev_ioctl(name, SIOCETHTOOL, &(struct ifreq){ .ifr_data = (void *)&info });
	(void)netdev_ioctl(name, SIOCETHTOOL, &(struct ifreq){ .ifr_data = (void *)&channels });
	/* These drivers run the program on their lower interfaces, and the kernel drops a packet
	 * that is redirected to the socket of another interface. */
	if (strcmp(info.driver, "bonding") == 0 || strcmp(info.driver, "hv_netvsc") == 0)
		return err_new(-EXDEV);
	unsigned n = channels.combined_count + MIN(channels.rx_count, channels.tx_count);
	*ret_n = MAX(n, 1u);
	return 0;
}

/* The address of a VLAN interface must not qualify: a NIC may strip the tag before XDP sees the
 * frame, and the response would have none. */
static bool netdev_answers_for(const struct xdp_netdev *netdev, const struct ifaddrs *entry)
{
	struct span owner =
		span_of(entry->ifa_name, strcspn(entry->ifa_name, ":")); /* eth0:label */
	bool is_dummy = (entry->ifa_flags & IFF_NOARP) && (entry->ifa_flags & IFF_BROADCAST);

	return span_eq(owner, span_str(netdev->name)) || is_dummy ||
	       entry->ifa_flags & IFF_LOOPBACK;
}

static bool listen_covers(const struct addr *listen, const struct addr *local)
{
	if (addr_is_loopback(local) ||
	    (local->any.sa_family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&local->v6.sin6_addr)))
		return false;
	return addr_is_dual_stack(listen) || addr_ip_eq(listen, local) ||
	       (addr_is_any(listen) && listen->any.sa_family == local->any.sa_family);
}

void xdp_netdev_add_destinations(const struct xdp_netdev *netdev, const struct ifaddrs *host,
				 const struct addr *listen, struct xdp_destinations *set)
{
	for (; host && set->n < XDP_MAX_DESTINATIONS; host = host->ifa_next) {
		int family = host->ifa_addr ? host->ifa_addr->sa_family : AF_UNSPEC;

		if ((family != AF_INET && family != AF_INET6) || !netdev_answers_for(netdev, host))
			continue;
		const struct addr local = addr_from_sockaddr(
			host->ifa_addr, family == AF_INET ? sizeof(local.v4) : sizeof(local.v6));
		if (!listen_covers(listen, &local))
			continue;
		struct xdp_destination *added = &set->at[set->n++];
		struct span ip = addr_ip(&local);
		*added = (struct xdp_destination){ .ip.s6_addr = { [10] = 0xff, 0xff },
						   .port = htons(addr_port(listen)) };
		memcpy(added->ip.s6_addr + sizeof(added->ip) - ip.len, ip.at, ip.len);
		memcpy(added->mac, netdev->mac, ETH_ALEN);
	}
}

int xdp_netdev_watch(int *ret_fd)
{
	const struct sockaddr_nl groups = {
		.nl_family = AF_NETLINK,
		.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR,
	};
	CLEANUP(fd_drop)
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);

	if (fd < 0 || bind(fd, (const struct sockaddr *)&groups, sizeof(groups)) < 0)
		return err_new(-errno);
	*ret_fd = TAKE_FD(fd);
	return 0;
}
