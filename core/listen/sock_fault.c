/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_fault: shutdown() makes a listening socket refuse connections while it keeps its port, and a
 * BPF filter makes any socket drop packets. connect() would make a UDP socket refuse too, but
 * removes it from its SO_REUSEPORT group permanently.
 */
#include "core/listen/sock_fault.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock_priv.h"

static int lose(int fd, uint32_t pct)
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

static int option_of(int fd, int name)
{
	int value = 0;
	socklen_t len = sizeof(value);

	return getsockopt(fd, SOL_SOCKET, name, &value, &len) == 0 ? value : 0;
}

/* ---- listening sockets ---- */

/* A supervisor's socket gets its fault through its duplicates, which have the real purpose. */
static bool is_spared(const struct sock_fact *fact)
{
	return fact->bound.any.sa_family == AF_UNIX || strcmp(fact->purpose, "admin") == 0 ||
	       strcmp(fact->purpose, SOCK_LENT) == 0;
}

/* Returns the fault that applies to one socket and its connections. */
static enum sock_parking parking_for(const struct sock_fact *fact, enum sock_parking parking,
				     const struct addr *spared)
{
	if (parking != SOCK_BLACKHOLES_CLIENTS)
		return parking;
	return strcmp(fact->purpose, "gossip") == 0 || addr_eq(&fact->asked, spared) ? SOCK_SERVES
										     : SOCK_IS_DEAF;
}

int sock_unpark(const struct sock_entry *entry)
{
	if (is_spared(&entry->fact))
		return 0;
	if (entry->fact.type == SOCK_TYPE_STREAM && !option_of(entry->fd, SO_ACCEPTCONN) &&
	    listen(entry->fd, SOCK_BACKLOG) != 0)
		return err_new(-errno);
	return err_pass(lose(entry->fd, 0));
}

static int park_entry(const struct sock_registry *registry, const struct sock_entry *entry,
		      enum sock_parking parking)
{
	/* shutdown() would release a port that the kernel chose. It would also leave a supervisor's
	 * socket broken if this process died during the fault. */
	bool can_refuse = entry->fact.type == SOCK_TYPE_STREAM && addr_port(&entry->fact.asked) &&
			  !sock_is_lent(registry, entry->fd);

	if (parking == SOCK_SERVES)
		return err_pass(sock_unpark(entry));
	if (parking == SOCK_IS_DEAF || !can_refuse)
		return err_pass(lose(entry->fd, 100));
	/* A second shutdown() would persist, and connections accepted later would read EOF. */
	if (!option_of(entry->fd, SO_ACCEPTCONN))
		return 0;
	return shutdown(entry->fd, SHUT_RD) == 0 ? 0 : err_new(-errno);
}

/* ---- accepted connections ---- */

static bool accepts_at(const struct sock_fact *fact, const struct addr *local)
{
	const struct addr any = addr_any(local->any.sa_family, addr_port(local));

	return fact->type == SOCK_TYPE_STREAM &&
	       (addr_eq(&fact->bound, local) || addr_shares_socket(&fact->bound, &any));
}

/* The listener that accepted a client connection, or NULL. Gossip connections do not count: they
 * carry the order that ends the fault. */
static const struct sock_fact *listener_of(const struct sock_registry *registry, int fd)
{
	const struct sock_entry *entry;
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	struct addr local;

	if (option_of(fd, SO_PROTOCOL) != IPPROTO_TCP ||
	    getpeername(fd, (struct sockaddr *)&peer, &len) != 0 || sock_bound_read(fd, &local) < 0)
		return NULL;
	TAILQ_FOREACH (entry, &registry->entries, link) {
		if (!is_spared(&entry->fact) && accepts_at(&entry->fact, &local))
			return strcmp(entry->fact.purpose, "gossip") != 0 ? &entry->fact : NULL;
	}
	return NULL;
}

/* The owning thread may close and reuse the descriptor at any time, so this works on a duplicate. A
 * connection whose filter cannot be set or removed is shut down. */
static void park_connection(const struct sock_registry *registry, int number,
			    enum sock_parking parking, const struct addr *spared)
{
	CLEANUP(fd_drop) int fd = fcntl(number, F_DUPFD_CLOEXEC, 0);
	const struct sock_fact *listener = fd >= 0 ? listener_of(registry, fd) : NULL;

	if (!listener)
		return;
	parking = parking_for(listener, parking, spared);
	if (parking == SOCK_IS_DEAD || lose(fd, parking == SOCK_IS_DEAF ? 100 : 0) < 0)
		shutdown(fd, SHUT_RDWR);
}

static int park_connections(const struct sock_registry *registry, enum sock_parking parking,
			    const struct addr *spared)
{
	DIR *dir = opendir("/proc/self/fd");
	const struct dirent *file;
	uint64_t number;

	if (!dir)
		return err_new(-errno);
	while ((file = readdir(dir))) {
		if (span_to_u64(span_str(file->d_name), INT_MAX, &number))
			park_connection(registry, (int)number, parking, spared);
	}
	closedir(dir);
	return 0;
}

int sock_park(struct sock_registry *registry, enum sock_parking parking, const struct addr *spared)
{
	const bool drops = parking == SOCK_IS_DEAF || parking == SOCK_BLACKHOLES_CLIENTS;
	const struct sock_entry *entry;
	int last = 0, r = 0;

	TAILQ_FOREACH (entry, &sock_registry_check(registry)->entries, link) {
		r = is_spared(&entry->fact)
			    ? 0
			    : park_entry(registry, entry,
					 parking_for(&entry->fact, parking, spared));
		last = r < 0 ? r : last;
	}
	if (parking == SOCK_IS_DEAD || drops || registry->has_deaf_clients) {
		r = park_connections(registry, parking, spared);
		if (r == 0)
			registry->has_deaf_clients = drops;
	}
	return err_pass(r < 0 ? r : last);
}

int sock_lose(struct sock_registry *registry, const char *purpose, uint32_t pct)
{
	const struct sock_entry *entry;
	int r = 0;

	TAILQ_FOREACH (entry, &sock_registry_check(registry)->entries, link) {
		if (r == 0 && entry->fact.type == SOCK_TYPE_DATAGRAM &&
		    strcmp(entry->fact.purpose, purpose) == 0)
			r = lose(entry->fd, pct);
	}
	return err_pass(r);
}
