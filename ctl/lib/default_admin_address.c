/* SPDX-License-Identifier: Apache-2.0
 *
 * default_admin_address: probes with connect(), because a daemon that was killed leaves its socket
 * behind.
 */
#include "ctl/lib/default_admin_address.h"

#include <errno.h>
#include <stdio.h>

#include "core/base/addr.h"
#include "core/base/obj.h"

static const char edge_socket[] = "unix:" LOCAL_ADMIN_EDGE_SOCKET;
static const char gtm_socket[] = "unix:" LOCAL_ADMIN_GTM_SOCKET;

/* 0, or an errno. A daemon refuses all users but root and its own, whatever the socket's mode. */
static int probe_admin_socket(const char *address)
{
	CLEANUP(fd_drop) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct ucred daemon = { .uid = 0 };
	socklen_t len = sizeof(daemon);
	struct addr addr;

	if (fd < 0 || !addr_parse(span_str(address), &addr))
		return EINVAL;
	if (connect(fd, &addr.any, addr.len) < 0 && errno != EAGAIN) /* EAGAIN: a full backlog */
		return errno;
	(void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &daemon, &len);
	return geteuid() == 0 || geteuid() == daemon.uid ? 0 : EACCES;
}

static bool is_port_open(void)
{
	static const struct timeval timeout = { .tv_sec = 1 };
	CLEANUP(fd_drop) int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct addr addr;

	return fd >= 0 && addr_parse(SPAN_LIT(LOCAL_ADMIN_PORT), &addr) &&
	       setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
	       connect(fd, &addr.any, addr.len) == 0;
}

static bool may_be_running(int error)
{
	return error == 0 || error == EACCES;
}

/* NULL: the default port. */
static const char *choose_admin_socket(enum local_choice choice, int edge_error, int gtm_error)
{
	bool use_edge = may_be_running(edge_error);

	if (use_edge && may_be_running(gtm_error)) {
		if (choice == LOCAL_NO_GUESS || (choice == LOCAL_EITHER && is_port_open()))
			return NULL;
		use_edge = choice == LOCAL_EDGE || (choice == LOCAL_EITHER && gtm_error != 0);
	}
	if (use_edge)
		return edge_error == 0 ? edge_socket : NULL;
	return gtm_error == 0 ? gtm_socket : NULL;
}

const char *local_admin_cause(int error)
{
	switch (error) {
	case 0:
		return "available with --admin";
	case ENOENT:
		return "the socket does not exist";
	case EACCES:
		return "permission denied";
	default:
		return "nothing listens on this socket";
	}
}

const char *local_admin_address(struct local_admin *local)
{
	if (local->address)
		return local->address;
	int edge_error = probe_admin_socket(edge_socket),
	    gtm_error = probe_admin_socket(gtm_socket);

	local->address = choose_admin_socket(local->choice, edge_error, gtm_error);
	if (local->address)
		return local->address;
	if (edge_error == 0 && gtm_error == 0)
		snprintf(local->hint, sizeof(local->hint),
			 "This host runs an edge and a GTM: choose --admin %s or --admin %s",
			 edge_socket, gtm_socket);
	else
		snprintf(local->hint, sizeof(local->hint), "Also tried %s (%s) and %s (%s)",
			 edge_socket, local_admin_cause(edge_error), gtm_socket,
			 local_admin_cause(gtm_error));
	local->address = LOCAL_ADMIN_PORT;
	return local->address;
}
