/* SPDX-License-Identifier: Apache-2.0
 *
 * sock: binds, finds and closes the listening sockets. The binary upgrade is in sock_upgrade.c.
 */
#include "core/listen/sock.h"

#include <fcntl.h>
#include <linux/filter.h>
#include <netinet/tcp.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock_priv.h"
#include "core/log/log.h"

#define REGISTRY_KIND OBJ_KIND('s', 'o', 'c', 'r')

struct sock_registry *sock_registry_check(struct sock_registry *registry)
{
	return OBJ_CAST(struct sock_registry, registry, REGISTRY_KIND);
}

int sock_registry_new(struct sock_registry **ret_registry)
{
	struct sock_registry *registry = OBJ_NEW(struct sock_registry, REGISTRY_KIND);

	if (!registry)
		return err_new(-ENOMEM);
	registry->owner = geteuid();
	TAILQ_INIT(&registry->entries);
	TAILQ_INIT(&registry->leaving);
	*ret_registry = registry;
	return 0;
}

void sock_set_owner(struct sock_registry *registry, uid_t owner)
{
	sock_registry_check(registry)->owner = owner;
}

void sock_entries_close(struct sock_entries *entries)
{
	struct sock_entry *entry, *next;

	TAILQ_FOREACH_SAFE (entry, entries, link, next) {
		TAILQ_REMOVE(entries, entry, link);
		close(entry->fd);
		free(entry);
	}
}

static void entry_unlink_file(const struct sock_registry *registry, const struct sock_entry *entry)
{
	if (!registry->given && entry->fact.bound.any.sa_family == AF_UNIX &&
	    !sock_lent_find(registry, entry->fact.type, &entry->fact.bound))
		unlink(entry->fact.bound.un.sun_path);
}

void sock_registry_free(struct sock_registry *registry)
{
	struct sock_entry *entry;

	if (!registry)
		return;
	MUST(registry->kind == REGISTRY_KIND);
	TAILQ_FOREACH (entry, &registry->entries, link)
		entry_unlink_file(registry, entry);
	sock_entries_close(&registry->entries);
	sock_entries_close(&registry->leaving);
	OBJ_FREE(registry);
}

/* Compares everything except the slot. */
static bool same_group(const struct sock_fact *a, const struct sock_fact *b)
{
	return a->type == b->type && strcmp(a->purpose, b->purpose) == 0 &&
	       addr_eq(&a->asked, &b->asked);
}

struct sock_entry *sock_find(const struct sock_entries *entries, const struct sock_fact *key)
{
	struct sock_entry *entry;

	TAILQ_FOREACH (entry, entries, link)
		if (entry->fact.slot == key->slot && same_group(&entry->fact, key))
			return entry;
	return NULL;
}

/* ---- binding ----------------------------------------------------------------------------------
 */

static int option_on(int fd, int level, int name)
{
	const int on = 1;

	return setsockopt(fd, level, name, &on, sizeof(on)) == 0 ? 0 : err_new(-errno);
}

static int socket_new(const struct sock_fact *fact, int *ret_fd)
{
	int type = fact->type == SOCK_TYPE_STREAM ? SOCK_STREAM : SOCK_DGRAM;
	int family = fact->asked.any.sa_family;
	const int v6_only = !addr_is_dual_stack(&fact->asked);
	CLEANUP(fd_drop) int fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int r = 0;

	if (fd < 0)
		return err_new(-errno);
	if (family == AF_INET6 &&
	    setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &v6_only, sizeof(v6_only)) < 0)
		r = err_new(-errno);
	/* Allows binding despite TIME_WAIT. On UDP it would let other processes share the port. */
	if (r == 0 && family != AF_UNIX && fact->type == SOCK_TYPE_STREAM)
		r = option_on(fd, SOL_SOCKET, SO_REUSEADDR);
	if (r < 0)
		return err_pass(r);
	*ret_fd = TAKE_FD(fd);
	return 0;
}

static int bind_to(int fd, struct addr addr)
{
	if (addr_is_dual_stack(&addr))
		addr = addr_any(AF_INET6, addr_port(&addr));
	return bind(fd, &addr.any, addr.len) == 0 ? 0 : err_new(-errno);
}

static bool has_port(const struct sock_entries *entries, enum sock_type type,
		     const struct addr *addr)
{
	const struct sock_entry *entry;

	TAILQ_FOREACH (entry, entries, link)
		if (entry->fact.type == type && addr_port(&entry->fact.bound) == addr_port(addr))
			return true;
	return false;
}

/* SO_REUSEPORT would otherwise send some of a listener's clients to the admin port. */
static bool serves_another_purpose(const struct sock_entry *entry, const struct sock_fact *fact)
{
	return entry->claimed && entry->fact.type == fact->type && addr_port(&fact->asked) &&
	       addr_shares_socket(&entry->fact.bound, &fact->asked) &&
	       strcmp(entry->fact.purpose, fact->purpose) != 0;
}

/* SO_REUSEPORT would share the port with a second instance that was started by mistake, so the
 * first slot tries a bind without it. The test is skipped if this process already has a socket on
 * the port, at any address. */
static int stranger_check(const struct sock_registry *registry, const struct sock_fact *fact,
			  const struct addr *addr)
{
	CLEANUP(fd_drop) int fd = -1;

	if (has_port(&registry->entries, fact->type, addr) ||
	    has_port(&registry->leaving, fact->type, addr))
		return 0;
	int r = socket_new(fact, &fd);
	if (r < 0)
		return err_pass(r);
	return err_pass(bind_to(fd, *addr));
}

/* Removes a Unix socket file on which no process listens. */
static int stale_file_remove(const struct addr *addr)
{
	struct stat st;
	CLEANUP(fd_drop)
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return err_new(-errno);
	if (lstat(addr->un.sun_path, &st) != 0)
		return errno == ENOENT ? 0 : err_new(-errno);
	if (!S_ISSOCK(st.st_mode) || connect(fd, &addr->any, addr->len) == 0 ||
	    errno != ECONNREFUSED)
		return err_new(-EADDRINUSE);
	return unlink(addr->un.sun_path) == 0 ? 0 : err_new(-errno);
}

static int socket_tune(int fd, const struct sock_wish *wish)
{
	bool is_inet = wish->addr.any.sa_family != AF_UNIX;
	/* Accepted connections inherit it, which saves each a system call. */
	int r = is_inet && wish->type == SOCK_TYPE_STREAM ? option_on(fd, IPPROTO_TCP, TCP_NODELAY)
							  : 0;

	if (r < 0)
		return err_pass(r);
	/* Without privileges the size is capped at net.core.rmem_max, which is not fatal. */
	if (wish->receive_bytes && setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &wish->receive_bytes,
					      sizeof(wish->receive_bytes)) != 0)
		setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &wish->receive_bytes,
			   sizeof(wish->receive_bytes));
	if (wish->send_bytes && setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &wish->send_bytes,
					   sizeof(wish->send_bytes)) != 0)
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &wish->send_bytes, sizeof(wish->send_bytes));
	return 0;
}

static bool is_v6_only(int fd)
{
	int value = 1;
	socklen_t len = sizeof(value);

	return getsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &value, &len) < 0 || value;
}

int sock_bound_read(int fd, struct addr *ret_addr)
{
	union {
		struct sockaddr any;
		struct sockaddr_storage room;
	} sa;
	socklen_t len = sizeof(sa);

	if (getsockname(fd, &sa.any, &len) != 0)
		return err_new(-errno);
	*ret_addr = addr_from_sockaddr(&sa.any, len);
	if (ret_addr->any.sa_family == AF_INET6 && addr_is_any(ret_addr) && !is_v6_only(fd))
		*ret_addr = addr_all_interfaces(addr_port(ret_addr));
	return 0;
}

/* A slot binds to the address of its group, if another slot is already bound. */
static struct addr group_addr(const struct sock_registry *registry, const struct sock_fact *fact)
{
	struct sock_entry *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (same_group(&entry->fact, fact))
			return entry->fact.bound;
	return fact->asked;
}

static int socket_bind(const struct sock_registry *registry, const struct sock_wish *wish,
		       struct sock_fact *fact, int *ret_fd)
{
	struct addr addr = group_addr(registry, fact);
	bool is_unix = addr.any.sa_family == AF_UNIX;
	CLEANUP(fd_drop) int fd = -1;
	int r = 0;

	if (is_unix)
		r = stale_file_remove(&addr);
	else if (addr_port(&addr))
		r = stranger_check(registry, fact, &addr);
	if (r == 0)
		r = socket_new(fact, &fd);
	if (r == 0 && !is_unix)
		r = option_on(fd, SOL_SOCKET, SO_REUSEPORT);
	if (r == 0)
		r = socket_tune(fd, wish);
	if (r == 0)
		r = bind_to(fd, addr);
	if (r < 0)
		return err_pass(r);
	if (is_unix && registry->owner != geteuid() &&
	    lchown(addr.un.sun_path, registry->owner, (gid_t)-1) != 0)
		return err_new(-errno);
	if (fact->type == SOCK_TYPE_STREAM && listen(fd, SOCK_BACKLOG) != 0)
		return err_new(-errno);
	r = sock_bound_read(fd, &fact->bound);
	if (r < 0)
		return err_pass(r);
	*ret_fd = TAKE_FD(fd);
	return 0;
}

/* Duplicates the supervisor's socket if there is one, and otherwise binds a new one. */
static int socket_open(const struct sock_registry *registry, const struct sock_wish *wish,
		       struct sock_fact *fact, int *ret_fd)
{
	struct sock_entry *lent = sock_lent_find(registry, wish->type, &wish->addr), *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (entry != lent && serves_another_purpose(entry, fact))
			return err_new(-EADDRINUSE);
	if (!lent)
		return err_pass(socket_bind(registry, wish, fact, ret_fd));
	int r = socket_tune(lent->fd, wish);
	if (r < 0)
		return err_pass(r);
	fact->bound = lent->fact.bound;
	*ret_fd = fcntl(lent->fd, F_DUPFD_CLOEXEC, 0);
	return *ret_fd < 0 ? err_new(-errno) : 0;
}

int sock_get(struct sock_registry *registry, const struct sock_wish *wish, int *ret_fd,
	     struct addr *ret_addr)
{
	struct sock_fact fact = { .type = wish->type, .slot = wish->slot, .asked = wish->addr };
	size_t purpose_len = strlen(wish->purpose);

	MUST(registry->kind == REGISTRY_KIND && wish->addr.len);
	MUST(purpose_len > 0 && purpose_len <= SOCK_PURPOSE_MAX);
	memcpy(fact.purpose, wish->purpose, purpose_len);
	struct sock_entry *entry = sock_find(&registry->entries, &fact);
	bool is_inherited = entry || sock_lent_find(registry, wish->type, &wish->addr);

	if (!entry) {
		if (registry->n_entries >= SOCK_SOCKETS_MAX)
			return err_new(-EMFILE);
		entry = calloc(1, sizeof(*entry));
		if (!entry)
			return err_new(-ENOMEM);
		int r = socket_open(registry, wish, &fact, &entry->fd);
		if (r < 0) {
			free(entry);
			return err_pass(r);
		}
		entry->fact = fact;
		TAILQ_INSERT_TAIL(&registry->entries, entry, link);
		registry->n_entries++;
		registry->n_changes++;
	}
	/* This applies to inherited sockets too. Accepted connections inherit the option. */
	if (wish->unsent_bytes)
		setsockopt(entry->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &wish->unsent_bytes,
			   sizeof(wish->unsent_bytes));
	/* The previous process may have left an injected fault on the socket. */
	int woken = !is_inherited || entry->claimed || entry->was_claimed ? 0 : sock_unpark(entry);
	if (woken < 0)
		return err_pass(woken);
	entry->claimed = true;
	*ret_fd = entry->fd;
	*ret_addr = entry->fact.bound;
	return 0;
}

size_t sock_n_slots(const struct sock_registry *registry, const char *purpose)
{
	const struct sock_entry *entry;
	size_t n = 0;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (strcmp(entry->fact.purpose, purpose) == 0)
			n = MAX(n, (size_t)entry->fact.slot + 1);
	return n;
}

/* ---- removing sockets ---- */

static struct sock_entry *entry_of(const struct sock_entries *entries, int fd)
{
	struct sock_entry *entry = TAILQ_FIRST(entries);

	while (entry && entry->fd != fd)
		entry = TAILQ_NEXT(entry, link);
	return entry;
}

static void entry_move(struct sock_registry *registry, struct sock_entry *entry,
		       struct sock_entries *to)
{
	entry_unlink_file(registry, entry);
	TAILQ_REMOVE(&registry->entries, entry, link);
	TAILQ_INSERT_TAIL(to, entry, link);
	registry->n_entries--;
	registry->n_changes++;
}

void sock_give_up(struct sock_registry *registry, int fd)
{
	struct sock_entries dropped = TAILQ_HEAD_INITIALIZER(dropped);
	struct sock_entry *entry = entry_of(&sock_registry_check(registry)->entries, fd);

	if (entry)
		entry_move(registry, entry, &dropped);
	sock_entries_close(&dropped);
}

static void unclaimed_move(struct sock_registry *registry, struct sock_entries *to)
{
	struct sock_entry *entry, *next;

	MUST(registry->kind == REGISTRY_KIND);
	TAILQ_FOREACH_SAFE (entry, &registry->entries, link, next) {
		if (entry->claimed ||
		    entry == sock_lent_find(registry, entry->fact.type, &entry->fact.bound))
			continue;
		entry_move(registry, entry, to);
	}
}

void sock_drop_unclaimed(struct sock_registry *registry)
{
	struct sock_entries dropped = TAILQ_HEAD_INITIALIZER(dropped);

	unclaimed_move(registry, &dropped);
	sock_entries_close(&dropped);
	sock_lent_warn_of_unused(registry);
}

void sock_review_begin(struct sock_registry *registry, const char *purpose)
{
	struct sock_entry *entry;

	TAILQ_FOREACH (entry, &sock_registry_check(registry)->entries, link) {
		entry->was_claimed = entry->claimed;
		if (strcmp(entry->fact.purpose, purpose) == 0)
			entry->claimed = false;
	}
}

void sock_review_end(struct sock_registry *registry, bool is_taken)
{
	struct sock_entry *entry;

	if (is_taken) {
		unclaimed_move(registry, &registry->leaving);
		sock_lent_warn_of_unused(registry);
		return;
	}
	TAILQ_FOREACH (entry, &registry->entries, link)
		entry->claimed = entry->was_claimed;
	sock_drop_unclaimed(registry);
}

void sock_take_no_more(int fd)
{
	/* Drops SYN without ACK and passes all else. The filter sees a segment from its TCP header
	 * on. */
	enum { FLAGS_AT = 13, FLAG_SYN = 0x02, FLAG_ACK = 0x10 };
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, FLAGS_AT),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, FLAG_SYN | FLAG_ACK),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, FLAG_SYN, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	const struct sock_fprog program = { ARRAY_LEN(code), code };

	setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

struct giving_back {
	struct mail mail;
	struct sock_registry *registry;
	int fd;
};

static void on_given_back(struct mail *mail, bool dropped)
{
	struct giving_back *giving = CONTAINER_OF(mail, struct giving_back, mail);
	struct sock_entry *entry =
		dropped ? NULL : entry_of(&giving->registry->leaving, giving->fd);

	if (entry) {
		TAILQ_REMOVE(&giving->registry->leaving, entry, link);
		close(entry->fd);
		free(entry);
	}
	free(giving);
}

void sock_give_back(struct sock_registry *registry, struct mailbox *mailbox, int fd)
{
	struct giving_back *giving = malloc(sizeof(*giving));

	if (!giving)
		return;
	*giving = (struct giving_back){ { .fn = on_given_back }, registry, fd };
	mailbox_post(mailbox, &giving->mail);
}

/* ---- logging bind errors ---- */

static const char *advice(int r)
{
	switch (-r) {
	case EADDRINUSE:
		return "stop the process that uses the address, or configure another address";
	case EACCES:
	case EPERM:
		return "a port below 1024 needs root or CAP_NET_BIND_SERVICE; a Unix socket needs "
		       "a writable directory";
	case EADDRNOTAVAIL:
		return "this host has no such address: check it, or wait for the network at start";
	case EMFILE:
	case ENFILE:
		return "raise the limit of open files";
	case EAFNOSUPPORT:
		return "this host has no IPv6: configure only IPv4 addresses";
	default:
		return "check the address or path";
	}
}

void sock_error_log(const struct sock_wish *wish, int r)
{
	struct sock_holder holder = { .pid = 0, .name = "unknown" };

	if (r == -EADDRINUSE && sock_holder_find(&wish->addr, wish->type, &holder))
		LOG_ERROR("listen.failed", kv_str("purpose", wish->purpose),
			  kv_str("type", wish->type == SOCK_TYPE_STREAM ? "stream" : "datagram"),
			  kv_addr("address", &wish->addr), kv_err(r), kv_str("holder", holder.name),
			  kv_int("holder_pid", holder.pid), kv_str("advice", advice(r)));
	else
		LOG_ERROR("listen.failed", kv_str("purpose", wish->purpose),
			  kv_str("type", wish->type == SOCK_TYPE_STREAM ? "stream" : "datagram"),
			  kv_addr("address", &wish->addr), kv_err(r), kv_str("advice", advice(r)));
}
