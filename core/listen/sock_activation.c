/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_activation: systemd socket activation (sd_listen_fds(3)). Each of the supervisor's sockets
 * is an entry with a special purpose, which is never claimed or dropped. It therefore remains
 * available to a later reload, and an upgrade hands it over with the other sockets.
 */
#include <fcntl.h>

#include "core/base/env.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock_priv.h"
#include "core/log/log.h"

enum { FIRST_FD = 3 };

static struct sock_entry *find(const struct sock_registry *registry, enum sock_type type,
			       const struct addr *addr, bool is_original)
{
	struct sock_entry *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if ((strcmp(entry->fact.purpose, SOCK_LENT) == 0) == is_original &&
		    entry->fact.type == type && addr_eq(&entry->fact.bound, addr))
			return entry;
	return NULL;
}

struct sock_entry *sock_lent_find(const struct sock_registry *registry, enum sock_type type,
				  const struct addr *addr)
{
	return find(registry, type, addr, true);
}

bool sock_is_lent(const struct sock_registry *registry, int fd)
{
	const struct sock_entry *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (entry->fd == fd)
			return sock_lent_find(registry, entry->fact.type, &entry->fact.bound);
	return false;
}

void sock_lent_warn_of_unused(const struct sock_registry *registry)
{
	const struct sock_entry *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (!entry->claimed && !find(registry, entry->fact.type, &entry->fact.bound, false))
			LOG_WARN("listen.unused", kv_addr("address", &entry->fact.bound),
				 kv_str("advice", "use the same address in the socket unit and in "
						  "the configuration"));
}

static int option_of(int fd, int level, int name)
{
	int value = 0;
	socklen_t len = sizeof(value);

	return getsockopt(fd, level, name, &value, &len) == 0 ? value : 0;
}

/* Returns NULL, or advice if the socket is unusable. */
static const char *fact_read(int fd, struct sock_fact *fact)
{
	int type = option_of(fd, SOL_SOCKET, SO_TYPE);

	if ((type != SOCK_STREAM && type != SOCK_DGRAM) || sock_bound_read(fd, &fact->bound) < 0 ||
	    !fact->bound.len)
		return "use ListenStream= or ListenDatagram=, with an address or a path";
	if (type == SOCK_STREAM && !option_of(fd, SOL_SOCKET, SO_ACCEPTCONN))
		return "the socket is not a listening socket: set Accept=no";
	if (fact->bound.any.sa_family == AF_INET6 && !option_of(fd, IPPROTO_IPV6, IPV6_V6ONLY))
		return "set BindIPv6Only=ipv6-only, and give IPv4 a line of its own";
	fact->type = type == SOCK_STREAM ? SOCK_TYPE_STREAM : SOCK_TYPE_DATAGRAM;
	fact->asked = fact->bound;
	return NULL;
}

static int borrow(struct sock_registry *registry, int fd)
{
	struct sock_fact fact = { .purpose = SOCK_LENT };
	const char *advice = fact_read(fd, &fact);

	if (advice) {
		LOG_ERROR("listen.lent", kv_int("descriptor", fd), kv_str("advice", advice));
		return err_new(-EINVAL);
	}
	if (sock_find(&registry->entries, &fact)) { /* already inherited in an upgrade */
		close(fd);
		return 0;
	}
	if (fcntl(fd, F_SETFL, O_NONBLOCK) < 0 || fcntl(fd, F_SETFD, FD_CLOEXEC) < 0)
		return err_new(-errno);
	struct sock_entry *entry = malloc(sizeof(*entry));
	if (!entry)
		return err_new(-ENOMEM);
	*entry = (struct sock_entry){ .fact = fact, .fd = fd };
	TAILQ_INSERT_TAIL(&registry->entries, entry, link);
	registry->n_entries++;
	return 0;
}

int sock_borrow(struct sock_registry *registry)
{
	uint64_t n = MIN(env_number("LISTEN_FDS"), (uint64_t)SOCK_SOCKETS_MAX);
	int r = 0;

	if (env_number("LISTEN_PID") != (uint64_t)getpid())
		return 0;
	for (int i = 0; r == 0 && i < (int)n; i++)
		r = borrow(sock_registry_check(registry), FIRST_FD + i);
	return err_pass(r);
}
