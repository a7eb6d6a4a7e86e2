/* SPDX-License-Identifier: Apache-2.0
 *
 * sock: the registry of all listening sockets (HTTP, DNS over UDP and TCP, gossip, admin).
 *
 * A socket is known by purpose, address and slot: slot i belongs to worker i, all slots of an
 * address share it by SO_REUSEPORT. Slots, not threads, own sockets, for closing one of a group
 * loses what the kernel had queued on it. A new process takes the whole registry from the old one
 * over a unix socket (SCM_RIGHTS), so that a restart or an upgrade loses nothing. The registry is
 * the main thread's; the descriptors in it may be used by any.
 */
#pragma once

#include "core/base/addr.h"
#include "core/event/mailbox.h"

enum sock_type { SOCK_TYPE_STREAM, SOCK_TYPE_DATAGRAM };

struct sock_registry;

int sock_registry_new(struct sock_registry **ret_registry);
/* The user that we shall be when we serve; else it is who we are now. Files of unix sockets will be
 * his, and a take-over is between him or root and him or root. */
void sock_set_owner(struct sock_registry *registry, uid_t owner);
/* Closes all that is in it. NULL is fine. */
void sock_registry_free(struct sock_registry *registry);

struct sock_wish {
	const char *purpose; /* "http", "dns", "gossip", "admin": copied */
	enum sock_type type;
	struct addr addr; /* port 0: the kernel chooses one, the same for all slots */
	unsigned slot;
	int receive_bytes; /* SO_RCVBUF; 0: the kernel's default */
	int send_bytes;
	/* TCP: how much may wait in the kernel, unsent, for each connection that is accepted: a
	 * client that reads slowly costs no more than that. 0: the kernel's default, which is
	 * megabytes. */
	int unsent_bytes;
};

/* The descriptor for a purpose, address and slot: inherited if the old process had it, else bound
 * (and listening) now: non-blocking, close-on-exec, SO_REUSEPORT, for IPv6 V6ONLY. It stays the
 * registry's: never close it. An unix address replaces a stale socket file. *ret_addr is the
 * address with the port it got. Errors: -EADDRINUSE, -EACCES, -EADDRNOTAVAIL, …; log them with
 * sock_error_log(). */
int sock_get(struct sock_registry *registry, const struct sock_wish *wish, int *ret_fd,
	     struct addr *ret_addr);
/* One line at level error: which address, why, who holds it (for EADDRINUSE: the process, from
 * /proc, where it can be read), and what to do. */
void sock_error_log(const struct sock_wish *wish, int r);
/* Drops inherited sockets that nobody asked for: the new configuration no longer has them. */
void sock_drop_unclaimed(struct sock_registry *registry);

/* The socket is not wanted after all: closed, its file removed. */
void sock_give_up(struct sock_registry *registry, int fd);
/* The most slots that an address of this purpose has; 0: there is none. */
size_t sock_n_slots(const struct sock_registry *registry, const char *purpose);

/* A reload: between these two, sock_get() is asked for all sockets of the purpose that are wanted.
 * `is_taken`: the others are not found or handed over any more, and stay open until they are given
 * back. Else all is as it was before. */
void sock_review_begin(struct sock_registry *registry, const char *purpose);
void sock_review_end(struct sock_registry *registry, bool is_taken);
/* Who has used a socket that a review left out is done with it. Any thread: it is closed by a mail
 * to the main thread's `mailbox`; without memory, when the process ends. */
void sock_give_back(struct sock_registry *registry, struct mailbox *mailbox, int fd);

/* Socket activation: takes the sockets that LISTEN_FDS tells of; sock_get() finds them by their
 * address, and all slots share one. Errors, logged: -EINVAL (none that we can use), -ENOMEM. */
int sock_borrow(struct sock_registry *registry);
/* Is it the supervisor's? Then it outlives us, and must not be shut down or filtered. */
bool sock_is_lent(const struct sock_registry *registry, int fd);

/* Where any socket is bound. Any thread. Errors: those of getsockname(2). */
int sock_bound_read(int fd, struct addr *ret_addr);

/* A listening socket that will be closed takes no more connections: the kernel drops who knocks
 * from now on, and who is in the middle of it still comes through. So between the last accept() and
 * the close nobody is reset who believes to be connected. Where it cannot be done nothing changes.
 */
void sock_take_no_more(int fd);

/* Take-over. The old process offers its registry on a unix socket (mode 0600, same user, or root);
 * a new process asks there, gets all descriptors, and says when it serves; then the old one drains.
 * The registry must outlive the offer. */
struct sock_offer;
int sock_offer_open(struct sock_registry *registry, struct loop *loop, const char *path,
		    void (*on_taken)(void *arg), void *arg, struct sock_offer **ret_offer);
/* `on_heir` runs, with the same `arg`, when one has come and before it gets a socket. */
void sock_offer_on_heir(struct sock_offer *offer, void (*on_heir)(void *arg));
/* Has a new process come that does not serve yet? It may have read what we change now. NULL is
 * fine. */
bool sock_offer_has_heir(const struct sock_offer *offer);
/* Leaves the path, and the registry its files, when it was or is being taken over. NULL is fine. */
void sock_offer_close(struct sock_offer *offer);

enum sock_take_outcome { SOCK_TAKEN = 0, SOCK_NOBODY = 1 };
struct sock_heir; /* the open line to the old process */
/* Blocks for at most 5 s. SOCK_NOBODY: no old process there. */
int sock_take_over(struct sock_registry *registry, const char *path, struct sock_heir **ret_heir);
/* Tells the old process that we serve. Frees heir. NULL is fine. */
void sock_heir_ready(struct sock_heir *heir);
/* We end without ever having served: the old process goes on, and the files of unix sockets stay.
 * Frees heir. NULL is fine. */
void sock_heir_give_up(struct sock_heir *heir, struct sock_registry *registry);

/* One packet of a unix socket, with up to 200 descriptors. Neither waits. False: it has not left.
 */
bool sock_send_fds(int fd, struct iovec bytes, const int *fds, unsigned n_fds);
/* Its length. *n_fds: how many have room; then how many have come, which are the caller's also on
 * failure. Errors: -EAGAIN, -EPROTO (too long), -EMFILE (too many, for `fds` or for our limit). */
int sock_receive_fds(int fd, struct iovec room, int *fds, unsigned *n_fds);
