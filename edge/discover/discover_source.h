/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_source: what a kind of source is to discover.c, and what it may say there. A kind keeps
 * no list: it hears, tells all of it, and forgets.
 */
#pragma once

#include "edge/discover/discover.h"

struct discover_kind {
	const char *name; /* as its key in the configuration */
	enum discover_overlap overlap;
	/* The saved list is not used while the source's first answer is pending. */
	bool distrusts_saved;
	bool (*is_set)(const struct discover_conf *conf);
	/* `setup` is the discover's own, for its life. May tell at once. Errors: -ENOMEM; whatever
	 * else goes wrong is told and tried again. */
	int (*start)(struct discover *discover, const struct discover_setup *setup,
		     void **ret_source);
	void (*stop)(void *source); /* frees; nothing is told any more */
};
extern const struct discover_kind discover_file, discover_srv, discover_etcd, discover_kubernetes;

/* The source has answered: these are all servers. Copied. The order counts for the pool
 * (`balance: first_available`), so a source that has none sorts them. */
void discover_tell(struct discover *discover, const struct origin_conf *servers, size_t n);
/* The same with details. */
struct discover_answer {
	const struct origin_conf *servers;
	size_t n;
	/* Servers that exist but are not ready; NULL: the source does not track them. Below
	 * min_servers, only those of them that are in use stay: never one that was deleted. */
	const struct origin_conf *unready;
	size_t n_unready;
	const char *error; /* reported, although the list is applied; "": none */
};
void discover_tell_answer(struct discover *discover, const struct discover_answer *answer);
/* It could not be asked, or understood: the last list stays. Logged once for each reason. */
__attribute__((format(printf, 2, 3))) void discover_fail(struct discover *discover, const char *fmt,
							 ...);
