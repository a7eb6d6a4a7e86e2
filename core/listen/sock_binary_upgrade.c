/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_binary_upgrade: hands the listening sockets from the old process to the new one in a binary
 * upgrade, and encodes the messages between them.
 *
 * One successor is served at a time. It requests batches of at most 200 descriptors until the last
 * one, and sends READY when it is serving. Until then both processes hold all sockets, so either
 * can die while the other serves. Every batch answers a request, so none waits in a socket buffer.
 *
 * The new upgrade socket is renamed over the old one, so the path always exists.
 */
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock.h"
#include "core/listen/sock_priv.h"
#include "core/listen/sock_state_channel.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

/* ---- message encoding ---- */

/* The two processes may be different releases, so each message starts with a magic number and a
 * version. All input is validated. */

enum {
	WIRE_MAGIC = 0x4d53434b, /* "MSCK" */
	WIRE_VERSION = 1,
	WIRE_V4 = 4,
	WIRE_V6 = 6,
	WIRE_UNIX = 1,
};

static void u16_write(struct buf *out, unsigned value)
{
	buf_add_byte(out, (uint8_t)(value >> 8));
	buf_add_byte(out, (uint8_t)value);
}

static void u32_write(struct buf *out, uint32_t value)
{
	u16_write(out, value >> 16);
	u16_write(out, value & 0xffff);
}

/* A length byte and the bytes. */
static void short_bytes_write(struct buf *out, struct span bytes)
{
	MUST(bytes.len <= UINT8_MAX);
	buf_add_byte(out, (uint8_t)bytes.len);
	buf_add(out, bytes);
}

bool sock_message_read(struct cursor *c, enum sock_message *ret_type)
{
	uint32_t magic = cursor_u32(c);
	uint8_t version = cursor_u8(c);
	uint8_t type = cursor_u8(c);

	if (c->failed || magic != WIRE_MAGIC || version != WIRE_VERSION ||
	    type < SOCK_MESSAGE_REQUEST || type > SOCK_MESSAGE_READY)
		return false;
	*ret_type = (enum sock_message)type;
	return true;
}

static void sock_message_write(struct buf *out, enum sock_message type)
{
	u32_write(out, WIRE_MAGIC);
	buf_add_byte(out, WIRE_VERSION);
	buf_add_byte(out, (uint8_t)type);
}

void sock_batch_write(struct buf *out, struct sock_batch batch)
{
	MUST(batch.n <= SOCK_BATCH_MAX);
	sock_message_write(out, SOCK_MESSAGE_BATCH);
	u16_write(out, batch.n);
	buf_add_byte(out, batch.more);
}

static void sock_addr_encode(struct buf *out, const struct addr *addr)
{
	MUST(addr->len);
	switch (addr->any.sa_family) {
	case AF_INET:
		buf_add_byte(out, WIRE_V4);
		buf_add(out, span_of(&addr->v4.sin_addr, 4));
		break;
	case AF_INET6:
		buf_add_byte(out, WIRE_V6);
		buf_add(out, span_of(&addr->v6.sin6_addr, 16));
		u32_write(out, addr->v6.sin6_scope_id);
		break;
	default:
		buf_add_byte(out, WIRE_UNIX);
		short_bytes_write(out, span_str(addr->un.sun_path));
	}
	u16_write(out, addr_port(addr));
}

static bool sock_path_decode(struct cursor *c, struct addr *ret_addr)
{
	struct addr addr = { .len = sizeof(addr.un), .un.sun_family = AF_UNIX };
	uint8_t len = cursor_u8(c);
	struct span path = cursor_bytes(c, len);

	if (c->failed || path.len == 0 || path.len >= sizeof(addr.un.sun_path) ||
	    span_find(path, 0) < path.len)
		return false;
	memcpy(addr.un.sun_path, path.at, path.len);
	*ret_addr = addr;
	return true;
}

static bool sock_addr_decode(struct cursor *c, struct addr *ret_addr)
{
	uint8_t family = cursor_u8(c);
	struct addr addr;

	switch (family) {
	case WIRE_V4:
		addr = addr_from_ip(cursor_bytes(c, 4), 0);
		break;
	case WIRE_V6:
		addr = addr_from_ip(cursor_bytes(c, 16), 0);
		if (addr.len)
			addr.v6.sin6_scope_id = cursor_u32(c);
		break;
	case WIRE_UNIX:
		if (!sock_path_decode(c, &addr))
			return false;
		break;
	default:
		return false;
	}
	uint16_t port = cursor_u16(c);
	addr_set_port(&addr, port);
	*ret_addr = addr;
	return !c->failed && addr_port(&addr) == port; /* a path has no port */
}

void sock_desc_write(struct buf *out, const struct sock_desc *desc)
{
	short_bytes_write(out, span_str(desc->purpose));
	buf_add_byte(out, (uint8_t)desc->type);
	u32_write(out, desc->slot);
	sock_addr_encode(out, &desc->requested);
	sock_addr_encode(out, &desc->bound);
}

static bool sock_desc_read(struct cursor *c, struct sock_desc *ret_desc)
{
	struct sock_desc desc = { .purpose = "" };
	uint8_t len = cursor_u8(c);
	struct span purpose = cursor_bytes(c, len);
	uint8_t type = cursor_u8(c);

	if (c->failed || len == 0 || len > SOCK_PURPOSE_MAX || span_find(purpose, 0) < len ||
	    type > SOCK_TYPE_DATAGRAM)
		return false;
	memcpy(desc.purpose, purpose.at, purpose.len);
	desc.type = (enum sock_type)type;
	desc.slot = cursor_u32(c);
	if (!sock_addr_decode(c, &desc.requested) || !sock_addr_decode(c, &desc.bound))
		return false;
	*ret_desc = desc;
	return true;
}

bool sock_batch_read(struct span message, struct sock_batch *ret_batch, struct sock_desc *descs)
{
	struct cursor c = cursor_over(message);
	enum sock_message type;

	if (!sock_message_read(&c, &type) || type != SOCK_MESSAGE_BATCH)
		return false;
	uint16_t n = cursor_u16(&c);
	uint8_t more = cursor_u8(&c);
	/* An empty batch with `more` set would cause an endless loop of requests. */
	if (c.failed || n > SOCK_BATCH_MAX || more > 1 || (n == 0 && more))
		return false;
	for (unsigned i = 0; i < n; i++)
		if (!sock_desc_read(&c, &descs[i]))
			return false;
	if (c.rest.len)
		return false;
	*ret_batch = (struct sock_batch){ .n = n, .more = more };
	return true;
}

/* ---- shared by both processes ---- */

#define OFFER_KIND     OBJ_KIND('s', 'o', 'f', 'r')
#define SUCCESSOR_KIND OBJ_KIND('h', 'e', 'i', 'r')

/* Between the last batch and READY, the successor loads its configuration and zones. */
enum { READY_MS = 60 * 1000, SMALL_MESSAGE_MAX = 64 };

struct sock_offer {
	uint32_t kind;
	struct sock_registry *registry; /* borrowed */
	struct loop *loop;
	void (*on_upgraded)(void *arg), (*on_successor)(void *arg);
	void *arg;
	struct sockaddr_un path;
	ino_t inode; /* of the socket file that this process created */
	int fd;
	struct loop_io io;
	struct loop_timer retry; /* while the disk of the path is full or read-only */
	/* The connected successor. */
	int successor_fd, channel_fd; /* -1: none */
	struct loop_io successor_io;
	struct loop_timer successor_deadline;
	size_t n_sent;
	uint64_t n_changes; /* of the registry, when the successor connected */
	bool all_sent;
};

struct sock_successor {
	uint32_t kind;
	int fd, channel_fd;
};

/* Space for the descriptors of one message. */
union fd_control {
	struct cmsghdr header;
	char storage[CMSG_SPACE(SOCK_BATCH_MAX * sizeof(int))];
};

static int upgrade_path_addr(const char *path, struct sockaddr_un *ret_addr)
{
	size_t len = strlen(path);
	struct sockaddr_un addr = { .sun_family = AF_UNIX };

	if (len == 0)
		return err_new(-EINVAL);
	if (len >= sizeof(addr.sun_path))
		return err_new(-ENAMETOOLONG);
	memcpy(addr.sun_path, path, len);
	*ret_addr = addr;
	return 0;
}

/* ---- the old process ---- */

static void successor_disconnect(struct sock_offer *offer, const char *why)
{
	if (offer->successor_fd < 0)
		return;
	loop_io_stop(&offer->successor_io);
	loop_timer_stop(&offer->successor_deadline);
	fd_drop(&offer->channel_fd);
	state_dir_set(offer->registry->handed_over ? STATE_DIR_RELEASED : STATE_DIR_OWNED);
	close(offer->successor_fd);
	offer->successor_fd = -1;
	loop_io_want(&offer->io, true, false);
	if (why)
		LOG_WARN("takeover.dropped", kv_str("reason", why));
}

static void on_successor_deadline(void *arg)
{
	successor_disconnect(OBJ_CAST(struct sock_offer, arg, OFFER_KIND), "stalled");
}

bool sock_send_fds(int fd, struct iovec bytes, const int *fds, unsigned n_fds)
{
	size_t fds_bytes = n_fds * sizeof(int);
	union fd_control control = { .header = { .cmsg_len = CMSG_LEN(fds_bytes),
						 .cmsg_level = SOL_SOCKET,
						 .cmsg_type = SCM_RIGHTS } };
	const struct msghdr message = { .msg_iov = &bytes,
					.msg_iovlen = 1,
					.msg_control = &control,
					.msg_controllen = n_fds ? CMSG_SPACE(fds_bytes) : 0 };

	MUST(n_fds <= SOCK_BATCH_MAX);
	memcpy(control.storage + CMSG_LEN(0), fds, fds_bytes);
	return sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT) == (ssize_t)bytes.iov_len;
}

static struct sock_entry *sock_entry_at(const struct sock_registry *registry, size_t at)
{
	struct sock_entry *entry = TAILQ_FIRST(&registry->entries);

	while (entry && at--)
		entry = TAILQ_NEXT(entry, link);
	return entry;
}

static void next_batch_send(struct sock_offer *offer)
{
	size_t n_left = offer->registry->n_entries - offer->n_sent;
	struct sock_batch batch = { .n = (unsigned)MIN(n_left, SOCK_BATCH_MAX),
				    .more = n_left > SOCK_BATCH_MAX };
	struct sock_entry *entry = sock_entry_at(offer->registry, offer->n_sent);
	int fds[SOCK_BATCH_MAX];
	struct buf text;

	if (offer->n_sent == 0 && offer->on_successor)
		offer->on_successor(offer->arg);
	buf_init(&text, SOCK_MESSAGE_MAX);
	sock_batch_write(&text, batch);
	for (unsigned i = 0; i < batch.n; i++, entry = TAILQ_NEXT(entry, link)) {
		MUST(entry);
		fds[i] = entry->fd;
		sock_desc_write(&text, &entry->desc);
	}
	bool sent =
		!text.failed && sock_send_fds(offer->successor_fd,
					      (struct iovec){ text.at, text.len }, fds, batch.n);
	buf_fini(&text);
	if (!sent) {
		successor_disconnect(offer, "cannot send");
		return;
	}
	offer->n_sent += batch.n;
	offer->all_sent = !batch.more;
	loop_timer_set(&offer->successor_deadline,
		       mono_add_ms(loop_now(offer->loop),
				   batch.more ? SOCK_UPGRADE_TIMEOUT_MS : READY_MS));
}

static void upgrade_complete(struct sock_offer *offer)
{
	offer->registry->handed_over = true;
	int channel_fd = TAKE_FD(offer->channel_fd);
	successor_disconnect(offer, NULL);
	offer->channel_fd = channel_fd;
	loop_io_stop(&offer->io);
	LOG_INFO("takeover.given", kv_uint("sockets", offer->registry->n_entries));
	offer->on_upgraded(offer->arg);
}

static void on_successor_readable(void *arg)
{
	struct sock_offer *offer = OBJ_CAST(struct sock_offer, arg, OFFER_KIND);
	uint8_t bytes[SMALL_MESSAGE_MAX];
	enum sock_message type;

	/* Peeking keeps the message even if no descriptor is free for the channel. */
	ssize_t n = recv(offer->successor_fd, bytes, sizeof(bytes), MSG_DONTWAIT | MSG_PEEK);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		successor_disconnect(offer, "the new process has exited");
		return;
	}
	unsigned n_fds = offer->channel_fd < 0;
	(void)sock_receive_fds(offer->successor_fd, (struct iovec){ bytes, sizeof(bytes) },
			       &offer->channel_fd, &n_fds);
	struct cursor c = cursor_over(span_of(bytes, (size_t)n));
	if (!sock_message_read(&c, &type) || c.rest.len)
		successor_disconnect(offer, "the peer does not use the upgrade protocol");
	else if (offer->registry->n_changes != offer->n_changes)
		successor_disconnect(offer, "the listening sockets changed during the upgrade");
	else if (type == SOCK_MESSAGE_REQUEST && !offer->all_sent)
		next_batch_send(offer);
	else if (type == SOCK_MESSAGE_READY && offer->all_sent)
		upgrade_complete(offer);
	else
		successor_disconnect(offer, "the new process sent an unexpected message");
}

static bool peer_uid_is_trusted(const struct sock_registry *registry, int fd)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 &&
	       (peer.uid == registry->owner || peer.uid == 0);
}

static void on_offer_readable(void *arg)
{
	struct sock_offer *offer = OBJ_CAST(struct sock_offer, arg, OFFER_KIND);
	CLEANUP(fd_drop) int fd = accept4(offer->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

	if (fd < 0)
		return;
	if (!peer_uid_is_trusted(offer->registry, fd)) {
		LOG_WARN("takeover.refused", kv_str("reason", "another user"));
		return;
	}
	loop_io_init(&offer->successor_io, offer->loop, fd, on_successor_readable, NULL, offer);
	if (loop_io_want(&offer->successor_io, true, false) < 0) {
		loop_io_stop(&offer->successor_io);
		return;
	}
	offer->successor_fd = TAKE_FD(fd);
	state_dir_set(STATE_DIR_OFFERED);
	offer->n_sent = 0;
	offer->all_sent = false;
	offer->n_changes = offer->registry->n_changes;
	loop_timer_set(&offer->successor_deadline,
		       mono_add_ms(loop_now(offer->loop), SOCK_UPGRADE_TIMEOUT_MS));
	loop_io_want(&offer->io, false, false); /* other successors wait */
}

/* A file that is not a socket must not be replaced. */
static bool path_is_replaceable(const char *path)
{
	struct stat st;

	return lstat(path, &st) != 0 || S_ISSOCK(st.st_mode);
}

/* Listens at `path`, replacing any socket there. */
static int upgrade_path_listen(const struct sockaddr_un *path, int *ret_fd, ino_t *ret_inode)
{
	struct sockaddr_un temp = { .sun_family = AF_UNIX };
	struct stat st;
	CLEANUP(fd_drop)
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return err_new(-errno);
	int len = snprintf(temp.sun_path, sizeof(temp.sun_path), "%s.new", path->sun_path);
	if (len < 0 || (size_t)len >= sizeof(temp.sun_path))
		return err_new(-ENAMETOOLONG);
	if (!path_is_replaceable(path->sun_path) || !path_is_replaceable(temp.sun_path))
		return err_new(-EEXIST);
	if (unlink(temp.sun_path) != 0 && errno != ENOENT)
		return err_new(-errno);
	if (bind(fd, (const struct sockaddr *)&temp, sizeof(temp)) != 0)
		return err_new(-errno);
	/* No client can connect before listen(), so the mode is set in time. */
	if (chmod(temp.sun_path, S_IRUSR | S_IWUSR) != 0 || listen(fd, 4) != 0 ||
	    stat(temp.sun_path, &st) != 0 || rename(temp.sun_path, path->sun_path) != 0) {
		int e = errno;
		unlink(temp.sun_path);
		return err_new(-e);
	}
	*ret_fd = TAKE_FD(fd);
	*ret_inode = st.st_ino;
	return 0;
}

/* On a full or read-only disk the process serves without the socket, and tries again. */
static int offer_listen(struct sock_offer *offer)
{
	int r = upgrade_path_listen(&offer->path, &offer->fd, &offer->inode);

	/* The previous process's socket may hold the last inode. */
	if (storage_is_unwritable(r) && unlink(offer->path.sun_path) == 0)
		r = upgrade_path_listen(&offer->path, &offer->fd, &offer->inode);
	if (r == 0) {
		loop_io_init(&offer->io, offer->loop, offer->fd, on_offer_readable, NULL, offer);
		r = loop_io_want(&offer->io, true, false);
	}
	if (r < 0)
		LOG_ERROR("takeover.closed", kv_str("path", offer->path.sun_path), kv_err(r),
			  kv_str("advice", "its directory must be writable for process.user"));
	if (!storage_is_unwritable(r))
		return err_pass(r);
	loop_timer_set(&offer->retry, mono_add_ms(loop_now(offer->loop), STORAGE_RETRY_MS));
	return 0;
}

static void on_offer_retry(void *arg)
{
	(void)offer_listen(OBJ_CAST(struct sock_offer, arg, OFFER_KIND)); /* it logs its errors */
}

int sock_offer_open(struct sock_registry *registry, struct loop *loop, const char *path,
		    void (*on_upgraded)(void *arg), void *arg, struct sock_offer **ret_offer)
{
	struct sock_offer *offer = OBJ_NEW(struct sock_offer, OFFER_KIND);

	if (!offer)
		return err_new(-ENOMEM);
	offer->registry = sock_registry_check(registry);
	offer->loop = loop;
	offer->on_upgraded = on_upgraded;
	offer->arg = arg;
	offer->successor_fd = -1;
	offer->channel_fd = -1;
	offer->fd = -1;
	loop_timer_init(&offer->successor_deadline, loop, on_successor_deadline, offer);
	loop_timer_init(&offer->retry, loop, on_offer_retry, offer);
	int r = upgrade_path_addr(path, &offer->path);
	if (r == 0)
		r = offer_listen(offer);
	if (r < 0) {
		sock_offer_close(offer);
		return err_pass(r);
	}
	*ret_offer = offer;
	return 0;
}

void sock_offer_on_successor(struct sock_offer *offer, void (*on_successor)(void *arg))
{
	offer->on_successor = on_successor;
}

int sock_offer_channel(const struct sock_offer *offer)
{
	return offer->channel_fd;
}

bool sock_offer_has_successor(const struct sock_offer *offer)
{
	return offer && offer->successor_fd >= 0;
}

void sock_offer_close(struct sock_offer *offer)
{
	struct stat st;

	if (!offer)
		return;
	MUST(offer->kind == OFFER_KIND);
	offer->registry->handed_over |= sock_offer_has_successor(offer); /* it continues alone */
	successor_disconnect(offer, NULL);
	loop_io_stop(&offer->io);
	loop_timer_stop(&offer->successor_deadline);
	loop_timer_stop(&offer->retry);
	fd_drop(&offer->fd);
	fd_drop(&offer->channel_fd);
	if (!offer->registry->handed_over && stat(offer->path.sun_path, &st) == 0 &&
	    st.st_ino == offer->inode)
		unlink(offer->path.sun_path);
	OBJ_FREE(offer);
}

/* ---- the new process ---- */

struct batch_in {
	struct sock_batch batch;
	struct sock_desc *descs; /* SOCK_BATCH_MAX */
	uint8_t *bytes;          /* SOCK_MESSAGE_MAX */
	int fds[SOCK_BATCH_MAX];
	unsigned n_fds;
};

static void batch_in_drop(struct batch_in *in)
{
	for (unsigned i = 0; i < in->n_fds; i++)
		fd_drop(&in->fds[i]);
	free(in->descs);
	free(in->bytes);
}

/* Attaches `channel_fd`, if possible and unless it is -1. */
static int upgrade_message_send(int fd, enum sock_message type, int channel_fd)
{
	struct buf text;

	buf_init(&text, SMALL_MESSAGE_MAX);
	sock_message_write(&text, type);
	int r = text.failed ? -ENOMEM : 0;
	bool is_sent = r == 0 && channel_fd >= 0 &&
		       sock_send_fds(fd, (struct iovec){ text.at, text.len }, &channel_fd, 1);
	if (r == 0 && !is_sent && send(fd, text.at, text.len, MSG_NOSIGNAL) != (ssize_t)text.len)
		r = -errno;
	buf_fini(&text);
	return r < 0 ? err_new(r) : 0;
}

static int readable_wait(int fd, mono_t until)
{
	struct pollfd poll_fd = { .fd = fd, .events = POLLIN };
	int64_t left_ms = mono_diff_ms(until, mono_read());

	int n = poll(&poll_fd, 1, left_ms > 0 ? (int)left_ms : 0);
	if (n < 0)
		return err_new(-errno);
	return n == 0 ? err_new(-ETIMEDOUT) : 0;
}

int sock_receive_fds(int fd, struct iovec buffer, int *fds, unsigned *n_fds)
{
	union fd_control control = { 0 };
	struct msghdr message = { .msg_iov = &buffer,
				  .msg_iovlen = 1,
				  .msg_control = &control,
				  .msg_controllen = CMSG_LEN(*n_fds * sizeof(int)) };

	MUST(*n_fds <= SOCK_BATCH_MAX);
	*n_fds = 0;
	ssize_t n = recvmsg(fd, &message, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
	if (n < 0)
		return err_new(-errno);
	/* No other control message is enabled, and the kernel merges all descriptors into one. */
	if (control.header.cmsg_level == SOL_SOCKET && control.header.cmsg_type == SCM_RIGHTS)
		*n_fds = (unsigned)((control.header.cmsg_len - CMSG_LEN(0)) / sizeof(int));
	memcpy(fds, control.storage + CMSG_LEN(0), *n_fds * sizeof(int));
	if (message.msg_flags & MSG_CTRUNC)
		return err_new(-EMFILE);
	return message.msg_flags & MSG_TRUNC ? err_new(-EPROTO) : (int)n;
}

static int sock_batch_receive(int fd, mono_t until, struct batch_in *in)
{
	int r = readable_wait(fd, until);

	if (r < 0)
		return err_pass(r);
	in->n_fds = SOCK_BATCH_MAX;
	r = sock_receive_fds(fd, (struct iovec){ in->bytes, SOCK_MESSAGE_MAX }, in->fds,
			     &in->n_fds);
	if (r < 0)
		return err_pass(r);
	if (!sock_batch_read(span_of(in->bytes, (size_t)r), &in->batch, in->descs) ||
	    in->batch.n != in->n_fds)
		return err_new(-EPROTO);
	return 0;
}

/* Checks a description against what the kernel reports for the descriptor. */
static bool sock_desc_matches(int fd, const struct sock_desc *desc)
{
	struct addr bound;
	int type = 0;
	socklen_t len = sizeof(type);

	if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) != 0 ||
	    type != (desc->type == SOCK_TYPE_STREAM ? SOCK_STREAM : SOCK_DGRAM) ||
	    sock_bound_read(fd, &bound) < 0)
		return false;
	return addr_eq(&bound, &desc->bound) && addr_ip_eq(&bound, &desc->requested) &&
	       (addr_port(&desc->requested) == 0 ||
		addr_port(&desc->requested) == addr_port(&bound));
}

static int sock_batch_adopt(struct batch_in *in, const struct sock_registry *registry,
			    struct sock_entries *received, size_t *n_received)
{
	for (unsigned i = 0; i < in->batch.n; i++) {
		const struct sock_desc *desc = &in->descs[i];
		if (*n_received >= SOCK_SOCKETS_MAX || !sock_desc_matches(in->fds[i], desc) ||
		    sock_find(received, desc) || sock_find(&registry->entries, desc))
			return err_new(-EPROTO);
		struct sock_entry *entry = calloc(1, sizeof(*entry));
		if (!entry)
			return err_new(-ENOMEM);
		entry->desc = *desc;
		entry->fd = TAKE_FD(in->fds[i]);
		TAILQ_INSERT_TAIL(received, entry, link);
		(*n_received)++;
	}
	return 0;
}

/* Requests and receives one batch. Returns 1 if another follows. */
static int sock_batch_request(int fd, int channel_fd, mono_t until,
			      const struct sock_registry *registry, struct sock_entries *received,
			      size_t *n_received)
{
	struct batch_in in = { .descs = calloc(SOCK_BATCH_MAX, sizeof(struct sock_desc)),
			       .bytes = malloc(SOCK_MESSAGE_MAX) };

	if (!in.descs || !in.bytes) {
		batch_in_drop(&in);
		return err_new(-ENOMEM);
	}
	int r = upgrade_message_send(fd, SOCK_MESSAGE_REQUEST, *n_received ? -1 : channel_fd);
	if (r == 0)
		r = sock_batch_receive(fd, until, &in);
	if (r == 0)
		r = sock_batch_adopt(&in, registry, received, n_received);
	if (r == 0)
		r = in.batch.more;
	batch_in_drop(&in);
	return r < 0 ? err_pass(r) : r;
}

int sock_inherit(struct sock_registry *registry, const char *path,
		 struct sock_successor **ret_successor)
{
	struct sock_entries received = TAILQ_HEAD_INITIALIZER(received);
	mono_t until = mono_add_ms(mono_read(), SOCK_UPGRADE_TIMEOUT_MS);
	struct sockaddr_un addr;
	size_t n_received = 0;
	CLEANUP(fd_drop) int fd = -1;

	sock_registry_check(registry);
	int r = upgrade_path_addr(path, &addr);
	if (r < 0)
		return err_pass(r);
	fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return err_new(-errno);
	if (connect(fd, (const struct sockaddr *)&addr, sizeof(addr)) != 0)
		return errno == ENOENT || errno == ECONNREFUSED ? (int)SOCK_NO_OLD_PROCESS
								: err_new(-errno);
	if (!peer_uid_is_trusted(registry, fd))
		return err_new(-EPERM);
	struct sock_successor *successor = OBJ_NEW(struct sock_successor, SUCCESSOR_KIND);
	if (!successor)
		return err_new(-ENOMEM);
	int channel[2];
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, channel) != 0)
		channel[0] = channel[1] = -1;
	do
		r = sock_batch_request(fd, channel[1], until, registry, &received, &n_received);
	while (r > 0);
	fd_drop(&channel[1]);
	if (r < 0) {
		fd_drop(&channel[0]);
		sock_entries_close(&received);
		OBJ_FREE(successor);
		return err_pass(r);
	}
	TAILQ_CONCAT(&registry->entries, &received, link);
	registry->n_entries += n_received;
	registry->n_changes++;
	successor->fd = TAKE_FD(fd);
	successor->channel_fd = channel[0];
	*ret_successor = successor;
	return SOCK_INHERITED;
}

int sock_successor_take_channel(struct sock_successor *successor)
{
	return successor ? TAKE_FD(successor->channel_fd) : -1;
}

void sock_successor_ready(struct sock_successor *successor, int64_t wait_ms)
{
	if (!successor)
		return;
	MUST(successor->kind == SUCCESSOR_KIND);
	int r = upgrade_message_send(successor->fd, SOCK_MESSAGE_READY, -1);
	if (r < 0)
		LOG_WARN("takeover.ready_unsaid", kv_err(r));
	(void)readable_wait(successor->fd, mono_add_ms(mono_read(), wait_ms));
	close(successor->fd);
	fd_drop(&successor->channel_fd);
	OBJ_FREE(successor);
}

void sock_successor_abort(struct sock_successor *successor, struct sock_registry *registry)
{
	if (!successor)
		return;
	MUST(successor->kind == SUCCESSOR_KIND);
	sock_registry_check(registry)->handed_over = true;
	close(successor->fd);
	fd_drop(&successor->channel_fd);
	OBJ_FREE(successor);
}
