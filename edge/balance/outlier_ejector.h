/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_ejector: looks several times a second at what all workers have seen of the origins, lets
 * outlier_detection.h judge, and says in the log, in metrics and in each origin's record who is
 * out. One an edge, on the control thread; workers hear of it by the next origin view.
 */
#pragma once

#include "core/event/loop.h"
#include "edge/balance/outlier_detection.h"
#include "edge/origin/origin_view.h"

struct ejector;

struct ejector_setup {
	struct loop *loop;
	/* Somebody is out, or back: take a new view and hand it to ejector_set(). */
	void (*on_change)(void *arg);
	/* When did the last check of that origin begin that passed? Zero: there was none. */
	mono_t (*passed_at)(uint64_t id, void *arg);
	void *arg;
};

int ejector_new(const struct ejector_setup *setup, struct ejector **ret_ejector);
void ejector_free(struct ejector *ejector); /* NULL is fine */
/* These are the pools from now on, and their origins, in the same order. The pools are borrowed
 * until the next call, the view is referenced. What is known of an origin stays for as long as its
 * pool ejects. Errors: -ENOMEM: who is new is not judged until the next call. */
int ejector_set(struct ejector *ejector, const struct pool_conf *pools, struct origin_view *view);
/* What is known of that origin, until the next turn; NULL: its pool ejects nobody. */
const struct outlier *ejector_find(const struct ejector *ejector, uint64_t id);
