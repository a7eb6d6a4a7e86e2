/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_url_keys: turns an operator's purge into purge records in the cache stores. A URL or prefix
 * becomes the cache keys of its routes; a tag, or everything, goes to every store. Control thread
 * only.
 *
 * A numbered purge may be repeated (edge/cache/purge_sequence_numbers.h). A store keeps each
 * source's last number for as long as it keeps its contents.
 */
#pragma once

#include "edge/conf/compiled.h"

enum { EDGE_PURGE_ERROR_MAX = 256 };

struct edge_purge {
	enum purge_kind kind;
	enum purge_mode how;
	struct span text; /* a tag, or "https://www.example.com/a?b", or "//…" for both schemes */
	struct span scopes; /* it spares the services outside these (core/admin/scopes.h) */
	struct span source; /* the sender that numbers it; empty: none */
	uint64_t number;    /* from 1 */
	uint64_t after;     /* the source's previous number, usually number - 1 */
};

enum edge_purge_outcome {
	EDGE_PURGE_DONE = 0,
	EDGE_PURGE_KNOWN = 1, /* it was applied before */
	/* A store lacks an earlier purge, as `reterr` says, and nothing was done. Send the missing
	 * one first, or purge everything, which closes any gap. */
	EDGE_PURGE_GAP = 2,
};

/* Corrects what an operator typed, before it is applied or sent to other edges: a trailing `*`
 * makes a prefix purge, and a fragment is dropped. Errors: -EINVAL with `reterr`, for a text that
 * would match nothing. */
int edge_purge_normalize(struct edge_purge *purge, char *reterr);
/* The purge is in effect on return. *ret_n counts the records made; 0: no matching route caches.
 * Errors: -EINVAL with `reterr` (EDGE_PURGE_ERROR_MAX), -ENOMEM, -EMSGSIZE, -ENOBUFS (too many
 * sources). */
int edge_purge(const struct edge_config *config, const struct edge_purge *purge, unsigned *ret_n,
	       char *reterr);
/* Checks the syntax, and that a service has the host. Errors: -EINVAL with `reterr`, -ENOMEM;
 * -EACCES if the URL reaches a service outside the scopes, whose name is then in `reterr`. */
int edge_purge_check(const struct edge_config *config, const struct edge_purge *purge,
		     char *reterr);
/* Records a numbered purge that does not apply here as done. Errors: as edge_purge(). */
int edge_purge_skip(const struct edge_config *config, const struct edge_purge *purge);
