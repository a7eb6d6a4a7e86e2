/* SPDX-License-Identifier: Apache-2.0
 *
 * sock: binds, finds and closes the listening sockets. The binary upgrade is in
 * sock_binary_upgrade.c.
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
	TAILQ_INIT(&registry->removed);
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
	if (!registry->handed_over && entry->desc.bound.any.sa_family == AF_UNIX &&
	    !sock_activated_find(registry, entry->desc.type, &entry->desc.bound))
		unlink(entry->desc.bound.un.sun_path);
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
	sock_entries_close(&registry->removed);
	OBJ_FREE(registry);
}

/* Compares everything except the slot. */
static bool is_same_sock_group(const struct sock_desc *a, const struct sock_desc *b)
{
	return a->type == b->type && strcmp(a->purpose, b->purpose) == 0 &&
	       addr_eq(&a->requested, &b->requested);
}

struct sock_entry *sock_find(const struct sock_entries *entries, const struct sock_desc *key)
{
	struct sock_entry *entry;

	TAILQ_FOREACH (entry, entries, link)
		if (entry->desc.slot == key->slot && is_same_sock_group(&entry->desc, key))
			return entry;
	return NULL;
}

/* ---- binding ---- */

static int sock_option_enable(int fd, int level, int name)
{
	const int on = 1;

	return setsockopt(fd, level, name, &on, sizeof(on)) == 0 ? 0 : err_new(-errno);
}

static int sock_create(const struct sock_desc *desc, int *ret_fd)
{
	int type = desc->type == SOCK_TYPE_STREAM ? SOCK_STREAM : SOCK_DGRAM;
	int family = desc->requested.any.sa_family;
	const int v6_only = !addr_is_dual_stack(&desc->requested);
	CLEANUP(fd_drop) int fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int r = 0;

	if (fd < 0)
		return err_new(-errno);
	if (family == AF_INET6 &&
	    setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &v6_only, sizeof(v6_only)) < 0)
		r = err_new(-errno);
	/* Allows binding despite TIME_WAIT. On UDP it would let other processes share the port. */
	if (r == 0 && family != AF_UNIX && desc->type == SOCK_TYPE_STREAM)
		r = sock_option_enable(fd, SOL_SOCKET, SO_REUSEADDR);
	if (r < 0)
		return err_pass(r);
	*ret_fd = TAKE_FD(fd);
	return 0;
}

static int sock_bind_addr(int fd, struct addr addr)
{
	if (addr_is_dual_stack(&addr))
		addr = addr_any(AF_INET6, addr_port(&addr));
	return bind(fd, &addr.any, addr.len) == 0 ? 0 : err_new(-errno);
}

static bool entries_have_port(const struct sock_entries *entries, enum sock_type type,
			      const struct addr *addr)
{
	const struct sock_entry *entry;

	TAILQ_FOREACH (entry, entries, link)
		if (entry->desc.type == type && addr_port(&entry->desc.bound) == addr_port(addr))
			return true;
	return false;
}

/* SO_REUSEPORT would otherwise send some of a listener's clients to the admin port. */
static bool serves_another_purpose(const struct sock_entry *entry, const struct sock_desc *desc)
{
	return entry->claimed && entry->desc.type == desc->type && addr_port(&desc->requested) &&
	       addr_shares_socket(&entry->desc.bound, &desc->requested) &&
	       strcmp(entry->desc.purpose, desc->purpose) != 0;
}

/* SO_REUSEPORT would share the port with a second instance that was started by mistake, so the
 * first slot tries a bind without it. The test is skipped if this process already has a socket on
 * the port, at any address. */
static int port_check_unused(const struct sock_registry *registry, const struct sock_desc *desc,
			     const struct addr *addr)
{
	CLEANUP(fd_drop) int fd = -1;

	if (entries_have_port(&registry->entries, desc->type, addr) ||
	    entries_have_port(&registry->removed, desc->type, addr))
		return 0;
	int r = sock_create(desc, &fd);
	if (r < 0)
		return err_pass(r);
	return err_pass(sock_bind_addr(fd, *addr));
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

static int socket_tune(int fd, const struct sock_request *request)
{
	bool is_inet = request->addr.any.sa_family != AF_UNIX;
	/* Accepted connections inherit it, which saves each a system call. */
	int r = is_inet && request->type == SOCK_TYPE_STREAM
			? sock_option_enable(fd, IPPROTO_TCP, TCP_NODELAY)
			: 0;

	if (r < 0)
		return err_pass(r);
	/* Without privileges the size is capped at net.core.rmem_max, which is not fatal. */
	if (request->receive_bytes &&
	    setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &request->receive_bytes,
		       sizeof(request->receive_bytes)) != 0)
		setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &request->receive_bytes,
			   sizeof(request->receive_bytes));
	if (request->send_bytes && setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &request->send_bytes,
					      sizeof(request->send_bytes)) != 0)
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &request->send_bytes,
			   sizeof(request->send_bytes));
	return 0;
}

int sock_option_get(int fd, int level, int name)
{
	int value = 0;
	socklen_t len = sizeof(value);

	return getsockopt(fd, level, name, &value, &len) == 0 ? value : 0;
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
		struct sockaddr_storage storage;
	} sa;
	socklen_t len = sizeof(sa);

	if (getsockname(fd, &sa.any, &len) != 0)
		return err_new(-errno);
	*ret_addr = addr_from_sockaddr(&sa.any, len);
	if (ret_addr->any.sa_family == AF_INET6 && addr_is_any(ret_addr) && !is_v6_only(fd))
		*ret_addr = addr_all_interfaces(addr_port(ret_addr));
	return 0;
}

/* Another slot of the same address, or NULL. */
static struct sock_entry *group_sibling(const struct sock_registry *registry,
					const struct sock_desc *desc)
{
	struct sock_entry *entry = TAILQ_FIRST(&registry->entries);

	while (entry && !is_same_sock_group(&entry->desc, desc))
		entry = TAILQ_NEXT(entry, link);
	return entry;
}

static int socket_bind(const struct sock_registry *registry, const struct sock_request *request,
		       struct sock_desc *desc, int *ret_fd)
{
	const struct sock_entry *sibling = group_sibling(registry, desc);
	struct addr addr = sibling ? sibling->desc.bound : desc->requested;
	bool is_unix = addr.any.sa_family == AF_UNIX;
	CLEANUP(fd_drop) int fd = -1;
	int r = 0;

	if (is_unix)
		r = stale_file_remove(&addr);
	else if (addr_port(&addr))
		r = port_check_unused(registry, desc, &addr);
	if (r == 0)
		r = sock_create(desc, &fd);
	if (r == 0 && !is_unix)
		r = sock_option_enable(fd, SOL_SOCKET, SO_REUSEPORT);
	if (r == 0)
		r = socket_tune(fd, request);
	if (r == 0)
		r = sock_bind_addr(fd, addr);
	if (r < 0)
		return err_pass(r);
	if (is_unix && registry->owner != geteuid() &&
	    lchown(addr.un.sun_path, registry->owner, (gid_t)-1) != 0)
		return err_new(-errno);
	if (desc->type == SOCK_TYPE_STREAM && listen(fd, SOCK_BACKLOG) != 0)
		return err_new(-errno);
	r = sock_bound_read(fd, &desc->bound);
	if (r < 0)
		return err_pass(r);
	*ret_fd = TAKE_FD(fd);
	return 0;
}

/* Duplicates the supervisor's socket if there is one, and otherwise binds a new one. SO_REUSEPORT
 * does not apply to a Unix socket, so its slots share one too. */
static int socket_open(const struct sock_registry *registry, const struct sock_request *request,
		       struct sock_desc *desc, int *ret_fd)
{
	struct sock_entry *shared = sock_activated_find(registry, request->type, &request->addr),
			  *entry;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (entry != shared && serves_another_purpose(entry, desc))
			return err_new(-EADDRINUSE);
	if (!shared && request->addr.any.sa_family == AF_UNIX)
		shared = group_sibling(registry, desc);
	if (!shared)
		return err_pass(socket_bind(registry, request, desc, ret_fd));
	int r = socket_tune(shared->fd, request);
	if (r < 0)
		return err_pass(r);
	desc->bound = shared->desc.bound;
	*ret_fd = fcntl(shared->fd, F_DUPFD_CLOEXEC, 0);
	return *ret_fd < 0 ? err_new(-errno) : 0;
}

int sock_get(struct sock_registry *registry, const struct sock_request *request, int *ret_fd,
	     struct addr *ret_addr)
{
	struct sock_desc desc = { .type = request->type,
				  .slot = request->slot,
				  .requested = request->addr };
	size_t purpose_len = strlen(request->purpose);

	MUST(registry->kind == REGISTRY_KIND && request->addr.len);
	MUST(purpose_len > 0 && purpose_len <= SOCK_PURPOSE_MAX);
	memcpy(desc.purpose, request->purpose, purpose_len);
	struct sock_entry *entry = sock_find(&registry->entries, &desc);
	bool is_inherited = entry || sock_activated_find(registry, request->type, &request->addr);

	if (!entry) {
		if (registry->n_entries >= SOCK_SOCKETS_MAX)
			return err_new(-EMFILE);
		entry = calloc(1, sizeof(*entry));
		if (!entry)
			return err_new(-ENOMEM);
		int r = socket_open(registry, request, &desc, &entry->fd);
		if (r < 0) {
			free(entry);
			return err_pass(r);
		}
		entry->desc = desc;
		TAILQ_INSERT_TAIL(&registry->entries, entry, link);
		registry->n_entries++;
		registry->n_changes++;
	}
	/* This applies to inherited sockets too. Accepted connections inherit the option. */
	if (request->unsent_bytes)
		setsockopt(entry->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &request->unsent_bytes,
			   sizeof(request->unsent_bytes));
	/* The previous process may have left an injected fault on the socket. */
	int cleared =
		!is_inherited || entry->claimed || entry->was_claimed ? 0 : sock_fault_clear(entry);
	if (cleared < 0)
		return err_pass(cleared);
	entry->claimed = true;
	*ret_fd = entry->fd;
	*ret_addr = entry->desc.bound;
	return 0;
}

size_t sock_n_slots(const struct sock_registry *registry, const char *purpose)
{
	const struct sock_entry *entry;
	size_t n = 0;

	TAILQ_FOREACH (entry, &registry->entries, link)
		if (strcmp(entry->desc.purpose, purpose) == 0)
			n = MAX(n, (size_t)entry->desc.slot + 1);
	return n;
}

/* ---- removing sockets ---- */

static struct sock_entry *sock_find_by_fd(const struct sock_entries *entries, int fd)
{
	struct sock_entry *entry = TAILQ_FIRST(entries);

	while (entry && entry->fd != fd)
		entry = TAILQ_NEXT(entry, link);
	return entry;
}

static void sock_entry_move(struct sock_registry *registry, struct sock_entry *entry,
			    struct sock_entries *to)
{
	entry_unlink_file(registry, entry);
	TAILQ_REMOVE(&registry->entries, entry, link);
	TAILQ_INSERT_TAIL(to, entry, link);
	registry->n_entries--;
	registry->n_changes++;
}

void sock_close(struct sock_registry *registry, int fd)
{
	struct sock_entries dropped = TAILQ_HEAD_INITIALIZER(dropped);
	struct sock_entry *entry = sock_find_by_fd(&sock_registry_check(registry)->entries, fd);

	if (entry)
		sock_entry_move(registry, entry, &dropped);
	sock_entries_close(&dropped);
}

static void unclaimed_move(struct sock_registry *registry, struct sock_entries *to)
{
	struct sock_entry *entry, *next;

	MUST(registry->kind == REGISTRY_KIND);
	TAILQ_FOREACH_SAFE (entry, &registry->entries, link, next) {
		if (entry->claimed ||
		    entry == sock_activated_find(registry, entry->desc.type, &entry->desc.bound))
			continue;
		sock_entry_move(registry, entry, to);
	}
}

void sock_drop_unclaimed(struct sock_registry *registry)
{
	struct sock_entries dropped = TAILQ_HEAD_INITIALIZER(dropped);

	unclaimed_move(registry, &dropped);
	sock_entries_close(&dropped);
	sock_activated_warn_unused(registry);
}

void sock_reload_begin(struct sock_registry *registry, const char *purpose)
{
	struct sock_entry *entry;

	TAILQ_FOREACH (entry, &sock_registry_check(registry)->entries, link) {
		entry->was_claimed = entry->claimed;
		if (strcmp(entry->desc.purpose, purpose) == 0)
			entry->claimed = false;
	}
}

void sock_reload_end(struct sock_registry *registry, bool commit)
{
	struct sock_entry *entry;

	if (commit) {
		unclaimed_move(registry, &registry->removed);
		sock_activated_warn_unused(registry);
		return;
	}
	TAILQ_FOREACH (entry, &registry->entries, link)
		entry->claimed = entry->was_claimed;
	sock_drop_unclaimed(registry);
}

void sock_drop_new_syns(int fd)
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

struct sock_release_mail {
	struct mail mail;
	struct sock_registry *registry;
	int fd;
};

static void on_sock_released(struct mail *mail, bool dropped)
{
	struct sock_release_mail *release = CONTAINER_OF(mail, struct sock_release_mail, mail);
	struct sock_entry *entry =
		dropped ? NULL : sock_find_by_fd(&release->registry->removed, release->fd);

	if (entry) {
		TAILQ_REMOVE(&release->registry->removed, entry, link);
		close(entry->fd);
		free(entry);
	}
	free(release);
}

void sock_release(struct sock_registry *registry, struct mailbox *mailbox, int fd)
{
	struct sock_release_mail *release = malloc(sizeof(*release));

	if (!release)
		return;
	*release = (struct sock_release_mail){ { .fn = on_sock_released }, registry, fd };
	mailbox_post(mailbox, &release->mail);
}
