/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_priv: the registry entries and upgrade messages that the files of sock share.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/cursor.h"
#include "core/listen/sock.h"

enum {
	SOCK_PURPOSE_MAX = 31,
	SOCK_BATCH_MAX = 200, /* descriptors in a message: the kernel's limit is 253 */
	SOCK_SOCKETS_MAX = 4096,
	SOCK_MESSAGE_MAX = 128 * 1024,
	SOCK_UPGRADE_TIMEOUT_MS = 5000,
	SOCK_BACKLOG = 65535, /* the kernel cuts it to net.core.somaxconn */
};

/* Describes a socket. An upgrade sends this with each descriptor. */
struct sock_desc {
	char purpose[SOCK_PURPOSE_MAX + 1];
	enum sock_type type;
	unsigned slot;
	struct addr requested; /* the key; its port may be 0 */
	struct addr bound;
};

struct sock_entry {
	TAILQ_ENTRY(sock_entry) link;
	struct sock_desc desc;
	int fd; /* owned */
	bool claimed;
	bool was_claimed; /* before the reload in progress */
};
TAILQ_HEAD(sock_entries, sock_entry);

struct sock_registry {
	uint32_t kind;
	uid_t owner; /* owns the Unix socket files; may upgrade, as may root */
	struct sock_entries entries;
	struct sock_entries removed; /* removed by a reload, not released yet */
	size_t n_entries;
	uint64_t n_changes;          /* lets an offer detect that its list position is stale */
	bool has_blackholed_clients; /* set by sock_fault_set() */
	bool handed_over;            /* the Unix socket files belong to another process */
};

struct sock_registry *sock_registry_check(struct sock_registry *registry);
struct sock_entry *sock_find(const struct sock_entries *entries, const struct sock_desc *key);
void sock_entries_close(struct sock_entries *entries);
int sock_option_get(int fd, int level, int name); /* 0 after an error */

/* ---- sock_activation.c ---- */

#define SOCK_ACTIVATED "lent" /* the purpose of the supervisor's own entries */

/* Returns the supervisor's original socket with this type and bound address, or NULL. */
struct sock_entry *sock_activated_find(const struct sock_registry *registry, enum sock_type type,
				       const struct addr *addr);
void sock_activated_warn_unused(const struct sock_registry *registry);

/* ---- sock_binary_upgrade.c: a message is one packet of a SOCK_SEQPACKET socket ---- */

enum sock_message {
	SOCK_MESSAGE_REQUEST = 1, /* new process: requests the next batch */
	SOCK_MESSAGE_BATCH = 2,   /* old process: descriptions and their descriptors */
	SOCK_MESSAGE_READY = 3,   /* new process: it is serving */
};
/* Reads the message header. Returns false for another protocol or version. */
bool sock_message_read(struct cursor *c, enum sock_message *ret_type);

struct sock_batch {
	unsigned n; /* <= SOCK_BATCH_MAX */
	bool more;  /* another batch follows */
};
void sock_batch_write(struct buf *out, struct sock_batch batch);
void sock_desc_write(struct buf *out, const struct sock_desc *desc);
/* Parses a whole message; `descs` holds SOCK_BATCH_MAX entries. Returns false if it is invalid. */
bool sock_batch_read(struct span message, struct sock_batch *ret_batch, struct sock_desc *descs);

/* ---- sock_drill_fault.c ---- */

/* Errors: as sock_fault_set(). */
int sock_fault_clear(const struct sock_entry *entry);

/* ---- bind_errors.c ---- */

struct port_owner {
	int pid;
	char name[32];
};
/* Finds the process that is bound to the port or path of `addr`, if /proc shows it. */
bool port_owner_find(const struct addr *addr, enum sock_type type, struct port_owner *ret_owner);
