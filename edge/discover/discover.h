/* SPDX-License-Identifier: Apache-2.0
 *
 * discover: who the servers of a pool are, when its configuration does not say it all. There is a
 * source of each kind; all tell the whole list, each time that it changes, and one that fails
 * leaves the last. The control thread's. A new kind: discover_source.h.
 */
#pragma once

#include "core/net/http_client.h"
#include "core/net/resolver.h"
#include "edge/discover/discover_conf.h"

struct discover;

enum { DISCOVER_MAX_SERVERS = 4096 };

/* All that is pointed to is borrowed for the discover's life, but for what is copied. */
struct discover_setup {
	struct loop *loop;
	struct fetcher *fetcher;
	struct resolver *resolver;
	int64_t max_ttl_ms;       /* of what DNS says */
	const char *pool;         /* its name */
	const char *state_folder; /* where the last list outlasts the process; NULL: nowhere */
	struct errands *readers;  /* parse files and large answers; NULL: the loop does */
	const struct discover_conf *conf;
	const struct origin_conf *known; /* the list before a reload; copied. NULL: none */
	size_t n_known;
	bool is_upgrade; /* the old process has kept the saved list up to date */
	/* The first answer or failure has come, or the list has changed. In a later turn. */
	void (*on_change)(void *arg);
	void *arg;
};

/* Errors: -ENOMEM. What is wrong with the source itself is no error here: it is tried again. */
int discover_start(const struct discover_setup *setup, struct discover **ret_discover);
void discover_stop(struct discover *discover); /* NULL is fine; frees */
/* In the source's order. An address may come twice: the first counts. Borrowed until this turn
 * ends. */
const struct origin_conf *discover_servers(const struct discover *discover, size_t *ret_n);
/* Once at least, be it with a failure? */
bool discover_answered(const struct discover *discover);

/* For --check: the first error in a server-list file, or in a directory of them. "": none. */
enum { DISCOVER_FILE_ERROR_BYTES = 700 };
void discover_file_check(const char *path, char *ret_error);

/* How long servers that are no longer listed stay in use when no listed server works yet. */
enum discover_overlap {
	DISCOVER_OVERLAP_NONE,     /* the source has reported their deletion */
	DISCOVER_OVERLAP_RESOLVED, /* while the new names are being resolved */
	DISCOVER_OVERLAP_HEALTHY,  /* until a new server passes its health check */
};
enum discover_overlap discover_overlap(const struct discover *discover);

struct discover_report {
	const char *source; /* "file" */
	const char
		*trouble; /* why the list may be old or wrong; "": no error. Until this turn ends */
};
struct discover_report discover_report(const struct discover *discover);
