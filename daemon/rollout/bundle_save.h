/* SPDX-License-Identifier: Apache-2.0
 *
 * bundle_save: runs bundle_store_add() on a thread pool. Control thread only.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "daemon/rollout/bundle_store.h"

struct bundle_save;

/* `r` and `error` are those of bundle_store_add(); `error` is NULL on success. */
typedef void (*bundle_save_fn)(const struct bundle_id *id, int r, const char *error, void *arg);

/* Takes the contents of `bytes`, even if it fails. `state_dir` is borrowed until the pool is freed.
 * fn runs once, in a later loop iteration, unless the save is abandoned. NULL: no memory or thread.
 */
struct bundle_save *bundle_save_start(struct thread_pool *pool, const char *state_dir,
				      const struct bundle_id *id, struct buf *bytes,
				      bundle_save_fn fn, void *arg);
/* The bundle may still be saved. Call it before fn starts and the pool is freed. NULL is fine. */
void bundle_save_abandon(struct bundle_save *save);
