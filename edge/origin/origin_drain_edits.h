/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_drain_edits: origins that an operator has added, removed, changed or drained at run time.
 * Edits override configured and discovered lists. Control thread only.
 *
 * An edit or a drain names a pool, but follows its address to another pool if the named one is
 * gone, or if both are formed by routes. It does not follow to the pools in its `shared_with`.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/json.h"
#include "edge/origin/pool_conf.h"

enum origin_setting {
	ORIGIN_WEIGHT,
	ORIGIN_MAX_CONNECTIONS,
	ORIGIN_BACKUP,
	ORIGIN_ZONE,
	ORIGIN_N_SETTINGS
};

struct origin_edit {
	const char *pool;
	const char *address; /* host:port */
	/* The other pools that had the address; see origin_shared_add(). NULL: it never follows. */
	const char *shared_with;
	uint32_t weight, max_connections;
	bool backup;
	const char *zone;
	bool has[ORIGIN_N_SETTINGS]; /* which of the settings above apply */
	bool added;                  /* in the pool even if no list has it */
	bool removed;                /* out of the pool even if a list has it */
};

/* One address in one of a configuration's pools. */
struct origin_place {
	const struct pool_conf *pools, *pool;
	size_t n_pools;
	const char *address;
};

void origin_shared_add(struct buf *shared_with, const char *pool);
/* `drain` is as in cluster/records/origin_drain_record.h. */
bool origin_drain_applies(const json_t *drain, const struct origin_place *place);

struct origin_edits;
int origin_edits_new(struct origin_edits **ret_edits); /* Errors: -ENOMEM */
void origin_edits_free(struct origin_edits *edits);    /* accepts NULL */

/* NULL: the server has no edit. Borrowed until the next change. */
const struct origin_edit *origin_edits_find(const struct origin_edits *edits, const char *pool,
					    const char *address);
/* As origin_edits_find(), or else an edit that has followed the address. */
const struct origin_edit *origin_edits_for(const struct origin_edits *edits,
					   const struct origin_place *place);
size_t origin_edits_count(const struct origin_edits *edits);
/* In the order of creation; NULL past the end. */
const struct origin_edit *origin_edits_at(const struct origin_edits *edits, size_t i);
/* Replaces the server's edit with a copy of `edit`; an empty edit deletes it. Errors: -ENOMEM,
 * -E2BIG (10,000 servers); nothing has changed then. */
int origin_edits_put(struct origin_edits *edits, const struct origin_edit *edit);

/* Takes a reference to the array of drains in force. False: it equals the previous one. */
bool origin_edits_set_drains(struct origin_edits *edits, json_t *drains);
bool origin_edits_drain(const struct origin_edits *edits, const struct origin_place *place);

void origin_edit_apply(const struct origin_edit *edit, struct origin_conf *conf);
/* Returns `edit`, overridden by the settings that `more` has. */
struct origin_edit origin_edit_merge(const struct origin_edit *edit,
				     const struct origin_edit *more);

/* Parses {"pool": …, "address": …, settings} in YAML or JSON. The strings belong to *ret_conf,
 * which the caller checks with conf_n_errors() and always frees. Errors: -ENOMEM. */
int origin_edit_read(struct span text, struct conf **ret_conf, struct origin_edit *ret_edit);

/* The saved form, which leaves out the drains. NULL: out of memory. */
json_t *origin_edits_to_json(const struct origin_edits *edits);
/* Adds the saved edits. Invalid text is logged with `path`, and ignored entirely. Errors: -ENOMEM.
 */
int origin_edits_parse(struct origin_edits *edits, struct span text, const char *path);
