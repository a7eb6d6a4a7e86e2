/* SPDX-License-Identifier: Apache-2.0
 *
 * registry: how a registry that speaks HTTP and JSON is followed: all that there is, then every
 * change from there on, as it comes; and all of it again whenever that watch ends.
 *
 * What is asked and what an answer means is a kind's (etcd.c, kubernetes.c): pure functions over a
 * state of theirs. registry.c has the connection, the time and the failures. The control thread's.
 */
#pragma once

#include "core/base/json.h"
#include "edge/discover/discover_source.h"
#include "edge/discover/registry_entries.h"

/* What is asked next. Its text is in `path`, `body` and `header`. */
struct registry_ask {
	struct buf path;   /* behind the server's URL */
	struct buf body;   /* empty: GET, else POST */
	struct buf header; /* one field; empty: none */
	bool streams;      /* the answer is a line for each change, without an end */
};

enum registry_outcome {
	REGISTRY_HEARD = 0,   /* go on */
	REGISTRY_CHANGED = 1, /* go on; the book says something else now, all of it */
	REGISTRY_LOST = 2,    /* the thread is lost: ask from the start, which is no fault */
	REGISTRY_WRONG = 3,   /* `reterr` says why; ask again later */
};
enum { REGISTRY_TEXT = 400 };

struct registry_kind {
	size_t state_bytes;
	/* `state` is zeroed. */
	void (*init)(void *state, const struct discover_conf *conf, struct registry_book *book);
	void (*fini)(void *state); /* may be NULL */
	/* After a reload or an upgrade: one of the servers in use. May be NULL. */
	void (*resume)(void *state, const struct origin_conf *server);
	void (*ask)(void *state, struct registry_ask *ask);
	/* After a failure or the end of a watch: the next request lists everything. The registry
	 * may have been restored from a backup, and a watch from the old position would stay
	 * silent. */
	void (*relist)(void *state);
	/* A whole answer, or a line of a stream. */
	enum registry_outcome (*hear)(void *state, long status, struct span text, char *reterr);
	/* Like hear(), for an answer with status 200 that is already parsed. */
	enum registry_outcome (*hear_json)(void *state, const json_t *answer, char *reterr);
	/* Brings the book up to date after REGISTRY_CHANGED; NULL: hear() does. Writes `ret_error`
	 * if the configuration does not match the registry's data. Errors: -ENOMEM. */
	int (*fill)(void *state, char *ret_error);
	/* Where the server of that number is: an URL without a slash at its end. */
	void (*server)(const struct discover_conf *conf, size_t number, struct buf *url);
	struct registry_tls_conf (*tls)(const struct discover_conf *conf);
	const char *header; /* sent with every request; NULL: none */
	bool tells_unready; /* it fills registry_book.unready */
};

/* For discover_kind.start and .stop. */
int registry_start(const struct registry_kind *kind, struct discover *discover,
		   const struct discover_setup *setup, void **ret_source);
void registry_stop(void *source);
