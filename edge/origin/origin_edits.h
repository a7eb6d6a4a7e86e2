/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_edits: what an operator has said of servers while we run: that one more is there, that one
 * is to go, that one weighs less. It holds over every list, be it configured or discovered, and
 * over reloads; over a restart if it was saved. The control thread's.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/discover/discover_conf.h"

/* The words of a server that may be said by hand. */
enum origin_word {
	ORIGIN_WEIGHT,
	ORIGIN_MAX_CONNECTIONS,
	ORIGIN_BACKUP,
	ORIGIN_ZONE,
	ORIGIN_DRAINING,
	ORIGIN_N_WORDS
};

struct origin_edit {
	const char *pool;
	const char *address; /* host:port */
	uint32_t weight, max_connections;
	bool backup;
	const char *zone;
	bool draining;             /* no new client gets it, whatever its weight */
	bool says[ORIGIN_N_WORDS]; /* which of these count */
	bool added;                /* it is a server, whoever else lists it */
	bool removed;              /* it is none, whoever lists it */
};

struct origin_edits;
int origin_edits_new(struct origin_edits **ret_edits); /* Errors: -ENOMEM */
void origin_edits_free(struct origin_edits *edits);    /* NULL is fine */

/* What was said of a server; NULL: nothing. Borrowed until the next change. */
const struct origin_edit *origin_edits_find(const struct origin_edits *edits, const char *pool,
					    const char *address);
size_t origin_edits_count(const struct origin_edits *edits);
/* The i-th of all, in the order in which they were first said; NULL past the end. */
const struct origin_edit *origin_edits_at(const struct origin_edits *edits, size_t i);
/* In place of what was said of that server before; copied. One that says nothing is forgotten.
 * Errors: -ENOMEM, -E2BIG (10,000 servers). Nothing has changed then. */
int origin_edits_put(struct origin_edits *edits, const struct origin_edit *edit);

/* What a server is, once this was said of it. */
void origin_edit_apply(const struct origin_edit *edit, struct origin_conf *conf);
/* `edit` with all that `more` says. */
struct origin_edit origin_edit_merge(const struct origin_edit *edit,
				     const struct origin_edit *more);

/* Reads one: {"pool": …, "address": …} and what is said, in YAML or JSON; the strings are of
 * *ret_conf, which the caller frees, also when something is wrong: look at conf_n_errors(). Errors:
 * -ENOMEM. */
int origin_edit_read(struct span text, struct conf **ret_conf, struct origin_edit *ret_edit);

/* All, to a file: the old one stays until the new one is whole. Blocks. Errors: -errno. */
int origin_edits_save(const struct origin_edits *edits, const char *path);
/* Takes what such a file says. One that is not there says nothing; what is wrong with one is
 * logged, and nothing of it is taken. Errors: -ENOMEM. */
int origin_edits_load(struct origin_edits *edits, const char *path);
