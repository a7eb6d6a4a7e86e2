/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_drill_fault: shutdown() makes a listening socket refuse connections while it keeps its port,
 * and a BPF filter makes any socket drop packets. connect() would make a UDP socket refuse too, but
 * removes it from its SO_REUSEPORT group permanently.
 */
#include "core/listen/sock_drill_fault.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock_priv.h"

static int loss_filter_set(int fd, uint32_t pct)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_RANDOM)),
		BPF_STMT(BPF_ALU | BPF_MOD | BPF_K, 100),
		BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, pct, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	const struct sock_fprog program = { ARRAY_LEN(code), code };
	int r = setsockopt(fd, SOL_SOCKET, pct ? SO_ATTACH_FILTER : SO_DETACH_FILTER, &program,
			   sizeof(program));

	return r == 0 || errno == ENOENT ? 0 : err_new(-errno);
}

/* ---- listening sockets ---- */

/* A supervisor's socket gets its fault through its duplicates, which have the real purpose. */
static bool is_fault_exempt(const struct sock_desc *desc)
{
	return desc->bound.any.sa_family == AF_UNIX || strcmp(desc->purpose, "admin") == 0 ||
	       strcmp(desc->purpose, SOCK_ACTIVATED) == 0;
}

/* Returns the fault that applies to one socket and its connections. */
static enum sock_fault fault_for_socket(const struct sock_desc *desc, enum sock_fault fault,
					const struct addr *exempt)
{
	if (fault != SOCK_FAULT_BLACKHOLE_CLIENTS)
		return fault;
	return strcmp(desc->purpose, "gossip") == 0 || addr_eq(&desc->requested, exempt)
		       ? SOCK_FAULT_NONE
		       : SOCK_FAULT_BLACKHOLE;
}

int sock_fault_clear(const struct sock_entry *entry)
{
	if (is_fault_exempt(&entry->desc))
		return 0;
	if (entry->desc.type == SOCK_TYPE_STREAM &&
	    !sock_option_get(entry->fd, SOL_SOCKET, SO_ACCEPTCONN) &&
	    listen(entry->fd, SOCK_BACKLOG) != 0)
		return err_new(-errno);
	return err_pass(loss_filter_set(entry->fd, 0));
}

static int fault_apply_listener(const struct sock_registry *registry,
				const struct sock_entry *entry, enum sock_fault fault)
{
	/* shutdown() would release a port that the kernel chose. It would also leave a supervisor's
	 * socket broken if this process died during the fault. */
	bool can_refuse = entry->desc.type == SOCK_TYPE_STREAM &&
			  addr_port(&entry->desc.requested) &&
			  !sock_is_activated(registry, entry->fd);

	if (fault == SOCK_FAULT_NONE)
		return err_pass(sock_fault_clear(entry));
	if (fault == SOCK_FAULT_BLACKHOLE || !can_refuse)
		return err_pass(loss_filter_set(entry->fd, 100));
	/* A second shutdown() would persist, and connections accepted later would read EOF. */
	if (!sock_option_get(entry->fd, SOL_SOCKET, SO_ACCEPTCONN))
		return 0;
	return shutdown(entry->fd, SHUT_RD) == 0 ? 0 : err_new(-errno);
}

/* ---- accepted connections ---- */

static bool accepts_at(const struct sock_desc *desc, const struct addr *local)
{
	const struct addr any = addr_any(local->any.sa_family, addr_port(local));

	return desc->type == SOCK_TYPE_STREAM &&
	       (addr_eq(&desc->bound, local) || addr_shares_socket(&desc->bound, &any));
}

/* The listener that accepted a client connection, or NULL. Gossip connections do not count: they
 * carry the order that ends the fault. */
static const struct sock_desc *listener_of_fd(const struct sock_registry *registry, int fd)
{
	const struct sock_entry *entry;
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	struct addr local;

	if (sock_option_get(fd, SOL_SOCKET, SO_PROTOCOL) != IPPROTO_TCP ||
	    getpeername(fd, (struct sockaddr *)&peer, &len) != 0 || sock_bound_read(fd, &local) < 0)
		return NULL;
	TAILQ_FOREACH (entry, &registry->entries, link) {
		if (!is_fault_exempt(&entry->desc) && accepts_at(&entry->desc, &local))
			return strcmp(entry->desc.purpose, "gossip") != 0 ? &entry->desc : NULL;
	}
	return NULL;
}

/* The owning thread may close and reuse the descriptor at any time, so this works on a duplicate. A
 * connection whose filter cannot be set or removed is shut down. */
static void fault_apply_conn(const struct sock_registry *registry, int number,
			     enum sock_fault fault, const struct addr *exempt)
{
	CLEANUP(fd_drop) int fd = fcntl(number, F_DUPFD_CLOEXEC, 0);
	const struct sock_desc *listener = fd >= 0 ? listener_of_fd(registry, fd) : NULL;

	if (!listener)
		return;
	fault = fault_for_socket(listener, fault, exempt);
	if (fault == SOCK_FAULT_DOWN ||
	    loss_filter_set(fd, fault == SOCK_FAULT_BLACKHOLE ? 100 : 0) < 0)
		shutdown(fd, SHUT_RDWR);
}

static int fault_apply_conns(const struct sock_registry *registry, enum sock_fault fault,
			     const struct addr *exempt)
{
	DIR *dir = opendir("/proc/self/fd");
	const struct dirent *file;
	uint64_t number;

	if (!dir)
		return err_new(-errno);
	while ((file = readdir(dir))) {
		if (span_to_u64(span_str(file->d_name), INT_MAX, &number))
			fault_apply_conn(registry, (int)number, fault, exempt);
	}
	closedir(dir);
	return 0;
}

int sock_fault_set(struct sock_registry *registry, enum sock_fault fault, const struct addr *exempt)
{
	const bool drops = fault == SOCK_FAULT_BLACKHOLE || fault == SOCK_FAULT_BLACKHOLE_CLIENTS;
	const struct sock_entry *entry;
	int last = 0, r = 0;

	TAILQ_FOREACH (entry, &sock_registry_check(registry)->entries, link) {
		r = is_fault_exempt(&entry->desc)
			    ? 0
			    : fault_apply_listener(registry, entry,
						   fault_for_socket(&entry->desc, fault, exempt));
		last = r < 0 ? r : last;
	}
	if (fault == SOCK_FAULT_DOWN || drops || registry->has_blackholed_clients) {
		r = fault_apply_conns(registry, fault, exempt);
		if (r == 0)
			registry->has_blackholed_clients = drops;
	}
	return err_pass(r < 0 ? r : last);
}

int sock_fault_set_loss(struct sock_registry *registry, const char *purpose, uint32_t pct)
{
	const struct sock_entry *entry;
	int r = 0;

	TAILQ_FOREACH (entry, &sock_registry_check(registry)->entries, link) {
		if (r == 0 && entry->desc.type == SOCK_TYPE_DATAGRAM &&
		    strcmp(entry->desc.purpose, purpose) == 0)
			r = loss_filter_set(entry->fd, pct);
	}
	return err_pass(r);
}
