/* SPDX-License-Identifier: Apache-2.0
 *
 * snapshot: a reference-counted immutable object that many threads read, such as a configuration, a
 * view of the cluster or a steering table. One thread builds and publishes it, and the last
 * reference frees it. Embed it as the first member. Any thread may ref and unref.
 */
#pragma once

#include <stdatomic.h>

#include "core/event/mailbox.h"

struct snapshot {
	_Atomic uint32_t n_refs;
	void (*free)(struct snapshot *snapshot);
};

/* The caller gets the first reference. */
void snapshot_init(struct snapshot *snapshot, void (*free)(struct snapshot *snapshot));
struct snapshot *snapshot_ref(struct snapshot *snapshot);
void snapshot_unref(struct snapshot *snapshot); /* NULL is fine */

/* Moves a reference to another thread, where fn(snapshot, arg) runs between two callbacks and owns
 * it. Errors: -ENOMEM (the reference is dropped). */
int snapshot_post(struct mailbox *mailbox, struct snapshot *snapshot,
		  void (*fn)(struct snapshot *snapshot, void *arg), void *arg);
