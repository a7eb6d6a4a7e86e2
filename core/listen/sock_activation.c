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

static struct sock_entry *sock_find_by_addr(const struct sock_registry *registry,
					    enum sock_type type, const struct addr *addr,
					    bool is_original)
{
	struct sock_entry *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if ((strcmp(entry->desc.purpose, SOCK_ACTIVATED) == 0) == is_original &&
		    entry->desc.type == type && addr_eq(&entry->desc.bound, addr))
			return entry;
	return NULL;
}

struct sock_entry *sock_activated_find(const struct sock_registry *registry, enum sock_type type,
				       const struct addr *addr)
{
	return sock_find_by_addr(registry, type, addr, true);
}

bool sock_is_activated(const struct sock_registry *registry, int fd)
{
	const struct sock_entry *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (entry->fd == fd)
			return sock_activated_find(registry, entry->desc.type, &entry->desc.bound);
	return false;
}

void sock_activated_warn_unused(const struct sock_registry *registry)
{
	const struct sock_entry *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (!entry->claimed &&
		    !sock_find_by_addr(registry, entry->desc.type, &entry->desc.bound, false))
			LOG_WARN("listen.unused", kv_addr("address", &entry->desc.bound),
				 kv_str("advice", "use the same address in the socket unit and in "
						  "the configuration"));
}

/* Returns NULL, or advice if the socket is unusable. */
static const char *activated_desc_read(int fd, struct sock_desc *desc)
{
	int type = sock_option_get(fd, SOL_SOCKET, SO_TYPE);

	if ((type != SOCK_STREAM && type != SOCK_DGRAM) || sock_bound_read(fd, &desc->bound) < 0 ||
	    !desc->bound.len)
		return "use ListenStream= or ListenDatagram=, with an address or a path";
	if (type == SOCK_STREAM && !sock_option_get(fd, SOL_SOCKET, SO_ACCEPTCONN))
		return "the socket is not a listening socket: set Accept=no";
	if (desc->bound.any.sa_family == AF_INET6 &&
	    !sock_option_get(fd, IPPROTO_IPV6, IPV6_V6ONLY))
		return "set BindIPv6Only=ipv6-only, and give IPv4 a line of its own";
	desc->type = type == SOCK_STREAM ? SOCK_TYPE_STREAM : SOCK_TYPE_DATAGRAM;
	desc->requested = desc->bound;
	return NULL;
}

static int activated_adopt(struct sock_registry *registry, int fd)
{
	struct sock_desc desc = { .purpose = SOCK_ACTIVATED };
	const char *advice = activated_desc_read(fd, &desc);

	if (advice) {
		LOG_ERROR("listen.lent", kv_int("descriptor", fd), kv_str("advice", advice));
		return err_new(-EINVAL);
	}
	if (sock_find(&registry->entries, &desc)) { /* already inherited in an upgrade */
		close(fd);
		return 0;
	}
	if (fcntl(fd, F_SETFL, O_NONBLOCK) < 0 || fcntl(fd, F_SETFD, FD_CLOEXEC) < 0)
		return err_new(-errno);
	struct sock_entry *entry = malloc(sizeof(*entry));
	if (!entry)
		return err_new(-ENOMEM);
	*entry = (struct sock_entry){ .desc = desc, .fd = fd };
	TAILQ_INSERT_TAIL(&registry->entries, entry, link);
	registry->n_entries++;
	return 0;
}

int sock_activation_adopt(struct sock_registry *registry)
{
	uint64_t n = MIN(env_number("LISTEN_FDS"), (uint64_t)SOCK_SOCKETS_MAX);
	int r = 0;

	if (env_number("LISTEN_PID") != (uint64_t)getpid())
		return 0;
	for (int i = 0; r == 0 && i < (int)n; i++)
		r = activated_adopt(sock_registry_check(registry), FIRST_FD + i);
	return err_pass(r);
}
