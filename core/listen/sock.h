/* SPDX-License-Identifier: Apache-2.0
 *
 * sock: the registry of all listening sockets (HTTP, DNS over UDP and TCP, gossip, admin).
 *
 * A socket is identified by purpose, address and slot. Slot i belongs to worker i, and the slots of
 * an address share it through SO_REUSEPORT. Slots own the sockets, not threads, because closing one
 * socket of a group loses the kernel's queue on it. In a binary upgrade the new process receives
 * the whole registry over a Unix socket (SCM_RIGHTS), so no connection is lost. Only the main
 * thread uses the registry; any thread may use its descriptors.
 */
#pragma once

#include "core/base/addr.h"
#include "core/event/mailbox.h"

enum sock_type { SOCK_TYPE_STREAM, SOCK_TYPE_DATAGRAM };

struct sock_registry;

int sock_registry_new(struct sock_registry **ret_registry);
/* Sets the user that the process will run as; the default is the current one. That user owns the
 * Unix socket files, and only that user or root may be either side of an upgrade. */
void sock_set_owner(struct sock_registry *registry, uid_t owner);
/* Closes all its sockets. NULL is fine. */
void sock_registry_free(struct sock_registry *registry);

struct sock_request {
	const char *purpose; /* "http", "dns", "gossip", "admin": copied */
	enum sock_type type;
	struct addr addr; /* port 0: the kernel chooses one, the same for all slots */
	unsigned slot;
	int receive_bytes; /* SO_RCVBUF; 0: the kernel's default */
	int send_bytes;
	/* TCP_NOTSENT_LOWAT of accepted connections, which bounds the kernel memory that a slow
	 * reader costs. 0: the kernel's default, which is megabytes. */
	int unsent_bytes;
};

/* Returns the socket for a purpose, address and slot. It is inherited from the old process, or else
 * bound and listening now: non-blocking, close-on-exec, SO_REUSEPORT, and V6ONLY for IPv6. A stale
 * Unix socket file is replaced. The registry owns the descriptor: never close it. *ret_addr has the
 * bound port. Log errors (-EADDRINUSE, -EACCES, -EADDRNOTAVAIL, …) with sock_error_log(). */
int sock_get(struct sock_registry *registry, const struct sock_request *request, int *ret_fd,
	     struct addr *ret_addr);
/* Logs the address, the cause and the remedy. For EADDRINUSE it also names the process that holds
 * the address, if /proc shows it. */
void sock_error_log(const struct sock_request *request, int r);
/* Closes the inherited sockets that the new configuration did not request. */
void sock_drop_unclaimed(struct sock_registry *registry);

/* Closes a socket that is no longer needed, and removes its file. */
void sock_close(struct sock_registry *registry, int fd);
/* The largest number of slots of any address with this purpose; 0 if there is none. */
size_t sock_n_slots(const struct sock_registry *registry, const char *purpose);

/* A reload calls sock_get() for every socket that it needs for the purpose, between these calls.
 * With `commit`, the other sockets are no longer found or handed over, and stay open until
 * sock_release(). Without it, the previous state is restored. */
void sock_reload_begin(struct sock_registry *registry, const char *purpose);
void sock_reload_end(struct sock_registry *registry, bool commit);
/* Releases a socket that a reload removed. Any thread. A mail to the main thread's `mailbox` closes
 * it; if memory is short, it stays open until the process exits. */
void sock_release(struct sock_registry *registry, struct mailbox *mailbox, int fd);

/* Socket activation: adopts the sockets in LISTEN_FDS. sock_get() finds them by address, and all
 * slots share one. Errors, already logged: -EINVAL (an unusable socket), -ENOMEM. */
int sock_activation_adopt(struct sock_registry *registry);
/* A socket of the supervisor outlives this process, and must not be shut down or filtered. */
bool sock_is_activated(const struct sock_registry *registry, int fd);

/* Reads the bound address of any socket. Any thread. Errors: those of getsockname(2). */
int sock_bound_read(int fd, struct addr *ret_addr);

/* Makes the kernel drop new SYNs on a listening socket that is about to close. Handshakes in
 * progress still complete, so no connected client is reset between the last accept() and the close.
 * Does nothing if the filter cannot be attached. */
void sock_drop_new_syns(int fd);

/* Binary upgrade. The old process offers its registry on a Unix socket (mode 0600; same user or
 * root). The new process connects, receives all descriptors, and reports when it is serving. The
 * old process then drains. The registry must outlive the offer. */
struct sock_offer;
int sock_offer_open(struct sock_registry *registry, struct loop *loop, const char *path,
		    void (*on_upgraded)(void *arg), void *arg, struct sock_offer **ret_offer);
/* The callback runs with the same `arg` when a new process connects, before it gets any socket. */
void sock_offer_on_successor(struct sock_offer *offer, void (*on_successor)(void *arg));
/* True while a new process is connected but not serving yet. It may already have read state that
 * this process changes now. NULL is fine. */
bool sock_offer_has_successor(const struct sock_offer *offer);
/* If an upgrade is in progress or complete, the path and the socket files stay. NULL is fine. */
void sock_offer_close(struct sock_offer *offer);

enum sock_inherit_outcome { SOCK_INHERITED = 0, SOCK_NO_OLD_PROCESS = 1 };
struct sock_successor; /* the connection to the old process */
/* Blocks for at most 5 s. Returns SOCK_NO_OLD_PROCESS if nothing listens at `path`. */
int sock_inherit(struct sock_registry *registry, const char *path,
		 struct sock_successor **ret_successor);
/* Reports to the old process that this one is serving. It then waits up to `wait_ms` for that
 * process to close the connection, which follows its last save. Frees `successor`. NULL is fine. */
void sock_successor_ready(struct sock_successor *successor, int64_t wait_ms);
/* For a new process that exits before serving: the old process continues, and the Unix socket files
 * stay. Frees `successor`. NULL is fine. */
void sock_successor_abort(struct sock_successor *successor, struct sock_registry *registry);

/* Sends one packet with up to 200 descriptors, without blocking. Returns false if it fails. */
bool sock_send_fds(int fd, struct iovec bytes, const int *fds, unsigned n_fds);
/* Returns the packet's length, without blocking. *n_fds is the capacity of `fds`, then the count
 * received, which the caller owns even on failure. Errors: -EAGAIN, -EPROTO (too long), -EMFILE. */
int sock_receive_fds(int fd, struct iovec buffer, int *fds, unsigned *n_fds);
