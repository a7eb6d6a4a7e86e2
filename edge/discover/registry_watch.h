/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_watch: list-and-watch of a service registry over HTTP and JSON. It lists all servers,
 * follows the changes, and lists again after a failure. Control thread only.
 *
 * A registry_kind (etcd.c, kubernetes.c) builds requests and parses responses. registry_watch.c
 * handles the connection, timers and failures.
 */
#pragma once

#include "core/base/json.h"
#include "edge/discover/discover_source.h"
#include "edge/discover/server_list.h"

/* ---- reported servers ---- */

/* The servers that a registry has reported, grouped by its keys. */

struct registry_entry;
struct registry_entries {
	struct registry_entry *table; /* hash table */
	size_t n_servers;
	/* Unready servers, which remove and clear affect too. Borrowed; NULL: not tracked. */
	struct registry_entries *unready;
};

/* Replaces the key's servers. Errors: -ENOMEM. */
int registry_entries_put(struct registry_entries *entries, struct span key,
			 const struct origin_conf *servers, size_t n);
void registry_entries_remove(struct registry_entries *entries, struct span key);
void registry_entries_clear(struct registry_entries *entries); /* accepts a zeroed struct */
/* For a new full list: mark each key that it has, then sweep, which removes all other keys. */
void registry_entries_mark(struct registry_entries *entries, struct span key);
void registry_entries_sweep(struct registry_entries *entries);
/* All servers, sorted by key. The caller frees the array; strings are borrowed. Errors: -ENOMEM. */
int registry_entries_read(const struct registry_entries *entries, struct origin_conf **ret_servers);

/* ---- the watch ---- */

struct registry_request {
	struct buf path;   /* appended to the server's URL */
	struct buf body;   /* empty: GET, else POST */
	struct buf header; /* one header; empty: none */
	bool streams;      /* the response is endless, with one line per change */
};

enum registry_outcome {
	REGISTRY_UNCHANGED = 0, /* continue */
	REGISTRY_CHANGED = 1,   /* continue; the entries have changed, and are complete */
	REGISTRY_RELIST = 2,    /* the watch has ended: list again; not an error */
	REGISTRY_ERROR = 3,     /* `reterr` has the reason; retry later */
};
enum { REGISTRY_TEXT = 400, REGISTRY_WATCH_S = 30 };

static inline enum registry_outcome registry_error(char *reterr, const char *reason)
{
	snprintf(reterr, REGISTRY_TEXT, "%s", reason);
	return REGISTRY_ERROR;
}

struct registry_kind {
	size_t state_bytes;
	/* `state` is zeroed. `conf` stays valid, but a reload replaces its strings with equal ones.
	 */
	void (*init)(void *state, const struct discover_conf *conf,
		     struct registry_entries *entries);
	void (*fini)(void *state); /* may be NULL */
	/* After a reload or an upgrade: one of the servers in use. May be NULL. */
	void (*resume)(void *state, const struct origin_conf *server);
	/* A watch starts after the last change that was parsed. */
	void (*build_request)(void *state, struct registry_request *request);
	/* After a failure or an early end of a watch: the next request lists everything. If the
	 * registry was restored from a backup, a watch from the old position would stay silent. */
	void (*relist)(void *state);
	/* Parses a complete response, or one line of a watch. */
	enum registry_outcome (*parse)(void *state, long status, struct span text, char *reterr);
	/* Like parse(), for a response with status 200 that is already decoded. */
	enum registry_outcome (*parse_json)(void *state, const json_t *response, char *reterr);
	/* Updates the entries after REGISTRY_CHANGED; NULL: parse() does. Writes `ret_error` if the
	 * configuration does not match the registry's data. Errors: -ENOMEM. */
	int (*fill)(void *state, char *ret_error);
	/* Appends the URL of the server with this number, without a final slash. */
	void (*server)(const struct discover_conf *conf, size_t number, struct buf *url);
	struct registry_tls_conf (*tls)(const struct discover_conf *conf);
	const char *header;  /* sent with every request; NULL: none */
	bool ends_watch;     /* the server does, after REGISTRY_WATCH_S */
	bool tracks_unready; /* it fills registry_entries.unready */
};

/* For discover_kind.start, .stop and .adopt. */
int registry_start(const struct registry_kind *kind, struct discover *discover,
		   const struct discover_setup *setup, void **ret_source);
void registry_stop(void *source);
void registry_adopt(void *source);
