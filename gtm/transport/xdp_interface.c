/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_interface: attaches the filter through a BPF link. With netlink or libxdp's dispatcher, it
 * would stay attached after a crash.
 */
#include "gtm/transport/xdp_interface.h"

#include <bpf/bpf.h>
#include <stdio.h>
#include <string.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "gtm/answer/query_parse.h"
#include "gtm/transport/xdp_frame.h"

/* The largest response fits, so none needs fragments. */
enum { MIN_MTU = FRAME_V6_UDP_AT - FRAME_IP_AT + FRAME_UDP_BYTES + DNS_MAX_UDP };

/* ---- diagnostics ---- */

#define GRANT_PRIVILEGES                                                                           \
	"start as root, or with CAP_BPF, CAP_PERFMON, CAP_NET_ADMIN, CAP_NET_RAW and "             \
	"CAP_IPC_LOCK; under systemd, install the drop-in xdp.conf"

/* The first match applies. Each step ends with a row for any error. */
/* clang-format off */
static const struct xdp_problem {
	enum xdp_step step;
	int error;
	const char *reason, *advice;
} problems[] = {
	{ XDP_STEP_FIND, ENODEV, "the interface does not exist", "correct dns.xdp.interfaces, or create the interface before the GTM starts" },
	{ XDP_STEP_FIND, EMEDIUMTYPE, "it is not an Ethernet interface", "remove it from dns.xdp.interfaces" },
	{ XDP_STEP_FIND, EXDEV, "bonds and Hyper-V interfaces are not supported", "remove it from dns.xdp.interfaces" },
	{ XDP_STEP_FIND, 0, "the interface cannot be read", "check the limit of open files, and restart the GTM" },
	{ XDP_STEP_LOAD, EPERM, "loading the XDP program is not permitted", GRANT_PRIVILEGES },
	{ XDP_STEP_LOAD, 0, "the kernel rejected the XDP program", "use Linux 5.19 or later with CONFIG_XDP_SOCKETS, and " GRANT_PRIVILEGES },
	{ XDP_STEP_SOCKET, ENOBUFS, "the packet buffers exceed the locked memory limit", "raise the limit (ulimit -l), lower dns.xdp.ring_size, or " GRANT_PRIVILEGES },
	{ XDP_STEP_SOCKET, ENOMEM, "the packet buffers cannot be allocated", "lower dns.xdp.ring_size" },
	{ XDP_STEP_SOCKET, 0, "an AF_XDP socket cannot be created", GRANT_PRIVILEGES },
	{ XDP_STEP_WATCH, 0, "address changes cannot be watched", "allow AF_NETLINK sockets, and restart the GTM" },
	{ XDP_STEP_ATTACH, EBUSY, "another XDP program is attached", "find it with `ip link show`, remove it, and restart the GTM" },
	{ XDP_STEP_ATTACH, ERANGE, "the MTU is too large for the driver's XDP support", "lower the MTU to 1500, on both ends of a veth pair, and restart the GTM" },
	{ XDP_STEP_ATTACH, 0, "the XDP program cannot be attached", "check the driver's limits for XDP, such as the MTU, and that Linux is 5.19 or later" },
	{ XDP_STEP_BIND, EBUSY, "another AF_XDP socket is bound to a queue", "stop the process that has it; the GTM keeps trying" },
	{ XDP_STEP_BIND, 0, "an AF_XDP socket cannot be bound to a queue", "set dns.xdp.zero_copy to false, and check the kernel's log" },
	{ XDP_STEP_REDIRECT, ENODEV, "the interface was removed or renamed", "restart the GTM once it exists again" },
	{ XDP_STEP_REDIRECT, EMSGSIZE, "the MTU is below 1280 bytes", "raise the MTU" },
	{ XDP_STEP_REDIRECT, EADDRNOTAVAIL, "dns.listen covers no address of the interface", "add one of its addresses to dns.listen" },
	{ XDP_STEP_REDIRECT, 0, "the addresses cannot be updated", "check the free memory and the limit of open files; the GTM keeps trying" },
};
/* clang-format on */

static void log_xdp_fallback(struct xdp_interface *interface, enum xdp_step step, int r)
{
	const struct xdp_problem *problem = problems;
	const char *error = strerrorname_np(-r); /* err_text() would add an unrelated remedy */
	char reason[128];

	while (problem->step != step || (problem->error && problem->error != -r))
		problem++;
	if (interface->problem == problem->reason)
		return;
	interface->problem = problem->reason;
	interface->is_serving_logged = false;
	/* Drivers reject a large MTU with different errors. */
	if (step == XDP_STEP_ATTACH && r != -EBUSY)
		snprintf(reason, sizeof(reason), "%s (MTU %d)", problem->reason,
			 interface->netdev.mtu);
	else
		snprintf(reason, sizeof(reason), "%s", problem->reason);
	LOG_WARN("xdp.fallback", kv_str("interface", interface->netdev.name),
		 kv_str("reason", reason), kv_str("error", error ? error : "unknown"),
		 kv_str("advice", problem->advice));
}

static void log_if_xdp_serves(struct xdp_interface *interface)
{
	if (interface->is_serving_logged || interface->n_bound < interface->n_queues ||
	    interface->filter.destinations.n == 0)
		return;
	interface->is_serving_logged = true;
	LOG_INFO("xdp.serving", kv_str("interface", interface->netdev.name),
		 kv_uint("queues", interface->n_queues),
		 kv_str("mode",
			xdp_socket_is_zero_copy(interface->sockets[0]) ? "zero-copy" : "copy"));
}

bool xdp_interface_check(struct xdp_interface *interface, enum xdp_step step, int r)
{
	if (r >= 0)
		return true;
	log_xdp_fallback(interface, step, r);
	if (interface->n_bound == 0)
		xdp_interface_close(interface);
	return false;
}

/* ---- set-up ---- */

static int create_xdp_sockets(struct xdp_interface *interface, struct xdp_socket_conf conf)
{
	int r = 0;

	interface->sockets = calloc(interface->n_queues, sizeof(struct xdp_socket *));
	if (!interface->sockets)
		return err_new(-ENOMEM);
	conf.map_fd = interface->filter.sockets_fd;
	for (conf.queue = 0; r == 0 && conf.queue < interface->n_queues; conf.queue++)
		r = xdp_socket_new(&conf, &interface->sockets[conf.queue]);
	return err_pass(r);
}

void xdp_interface_open(struct xdp_interface *interface, struct xdp_socket_conf conf)
{
	*interface = (struct xdp_interface){ .netdev.name = conf.interface,
					     .filter = XDP_FILTER_CLOSED,
					     .link_fd = -1 };
	int r = xdp_netdev_read(conf.interface, &interface->netdev);
	if (r == 0)
		r = xdp_netdev_count_queues(conf.interface, &interface->n_queues);
	if (xdp_interface_check(interface, XDP_STEP_FIND, r) &&
	    xdp_interface_check(interface, XDP_STEP_LOAD,
				xdp_filter_load(&interface->filter, interface->n_queues)))
		xdp_interface_check(interface, XDP_STEP_SOCKET,
				    create_xdp_sockets(interface, conf));
}

void xdp_interface_attach(struct xdp_interface *interface)
{
	if (!interface->sockets || interface->link_fd >= 0)
		return;
	int fd = bpf_link_create(interface->filter.program_fd, interface->netdev.index, BPF_XDP,
				 NULL);
	/* EEXIST: the other program is attached in generic mode, or to a bond above. */
	if (xdp_interface_check(interface, XDP_STEP_ATTACH, fd == -EEXIST ? -EBUSY : fd))
		interface->link_fd = fd;
}

void xdp_interface_take_over(struct xdp_interface *interface)
{
	if (interface->sockets)
		xdp_interface_check(
			interface, XDP_STEP_ATTACH,
			bpf_link_update(interface->link_fd, interface->filter.program_fd, NULL));
}

bool xdp_interface_bind(struct xdp_interface *interface, bool is_overdue)
{
	if (!interface->sockets || interface->n_bound == interface->n_queues)
		return true;
	for (; interface->n_bound < interface->n_queues; interface->n_bound++) {
		int r = xdp_socket_bind(interface->sockets[interface->n_bound]);

		if (r == -EBUSY && is_overdue)
			log_xdp_fallback(interface, XDP_STEP_BIND, r);
		if (r == -EBUSY)
			return false;
		if (!xdp_interface_check(interface, XDP_STEP_BIND, r))
			return true;
	}
	log_if_xdp_serves(interface);
	return true;
}

void xdp_interface_close(struct xdp_interface *interface)
{
	fd_drop(&interface->link_fd);
	for (unsigned i = 0; interface->sockets && i < interface->n_queues; i++)
		xdp_socket_free(interface->sockets[i]);
	free(TAKE(interface->sockets));
	xdp_filter_close(&interface->filter);
}

/* ---- addresses ---- */

static int list_xdp_destinations(const struct xdp_netdev *attached, const struct addr *listen,
				 size_t n, struct xdp_destinations *set)
{
	struct xdp_netdev netdev;
	struct ifaddrs *host;
	int r = xdp_netdev_read(attached->name, &netdev);

	if (r < 0)
		return err_pass(r);
	if (netdev.index != attached->index)
		return err_new(-ENODEV);
	if (netdev.mtu < MIN_MTU)
		return err_new(-EMSGSIZE);
	if (getifaddrs(&host) < 0)
		return err_new(-errno);
	for (size_t i = 0; i < n; i++)
		xdp_netdev_add_destinations(&netdev, host, &listen[i], set);
	freeifaddrs(host);
	return set->n ? 0 : err_new(-EADDRNOTAVAIL);
}

bool xdp_interface_redirect(struct xdp_interface *interface, const struct addr *listen, size_t n)
{
	struct xdp_destinations wanted = { 0 };

	if (!interface->sockets)
		return true;
	int listed = n ? list_xdp_destinations(&interface->netdev, listen, n, &wanted) : 0;
	int r = xdp_filter_set(&interface->filter, &wanted);
	if (r == 0)
		r = listed;
	if (r < 0) {
		log_xdp_fallback(interface, XDP_STEP_REDIRECT, r);
	} else {
		interface->problem = NULL;
		log_if_xdp_serves(interface);
	}
	return r == 0 || r == -ENODEV || r == -EMSGSIZE || r == -EADDRNOTAVAIL;
}

/* ---- metrics ---- */

enum { UP, ADDRESSES, DROPPED };
/* clang-format off */
static const struct metric_def defs[] = {
	[UP]        = { "meridian_gtm_xdp_up",            METRIC_GAUGE,   "Is 1 while AF_XDP serves all queues of the interface, and 0 while UDP sockets serve any of them." },
	[ADDRESSES] = { "meridian_gtm_xdp_addresses",     METRIC_GAUGE,   "Reports the number of address and port pairs whose queries the interface redirects to AF_XDP." },
	[DROPPED]   = { "meridian_gtm_xdp_dropped_total", METRIC_COUNTER, "Counts queries that the kernel dropped because an AF_XDP receive ring of the interface was full." },
};
/* clang-format on */

void xdp_interface_write_metrics(const struct xdp_interface *interface, struct metric_scrape *sheet)
{
	const char *const *labels = METRIC_LABELS("interface", interface->netdev.name);
	const size_t n_addresses = interface->filter.destinations.n;
	uint64_t n_enabled = 0, n_dropped = 0;

	for (unsigned i = 0; i < interface->n_bound; i++) {
		n_enabled += xdp_socket_is_enabled(interface->sockets[i]);
		n_dropped += xdp_socket_n_dropped(interface->sockets[i]);
	}
	metric_emit(sheet, &defs[UP], labels, n_addresses && n_enabled == interface->n_queues);
	metric_emit(sheet, &defs[ADDRESSES], labels, (double)n_addresses);
	metric_emit(sheet, &defs[DROPPED], labels, (double)n_dropped);
}
