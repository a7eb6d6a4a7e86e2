/* SPDX-License-Identifier: Apache-2.0
 *
 * coordinator: what the parts of a running drill share: its record, its clock, and its talks with
 * members. Each talk goes on by itself, so that a member who hangs holds up nobody, least of all
 * the lease.
 */
#pragma once

#include "ctl/drill/record.h"

struct conductor {
	const struct ask_door *door;
	struct loop *loop;
	struct fetcher *fetcher;
	const char *id; /* of the lease */
	mono_t began;
	struct record record;
	size_t n_out; /* requests under way */
};
int64_t conductor_now_ms(const struct conductor *conductor);
/* The drill is to be broken off. The first reason stays. */
__attribute__((format(printf, 2, 3))) void conductor_abort(struct conductor *conductor,
							   const char *fmt, ...);

struct talk;
typedef void (*talk_fn)(struct talk *talk, const struct ask_answer *answer);

/* With one member, one request at a time. */
struct talk {
	struct conductor *conductor;
	struct ask ask;
	struct buf path, body; /* may be added to until the next turn */
	bool can_wait;         /* it is one of many, and an admin port has few connections */
	bool is_busy;          /* a request is due or under way */
	talk_fn fn;
	struct loop_timer timer;
	struct asking *asking;
};
void talk_init(struct talk *talk, struct conductor *conductor,
	       const char *member); /* NULL: our GTM */
void talk_fini(struct talk *talk);  /* a zeroed one is fine */
/* In the next turn, instead of what was under way. fn may be NULL. */
__attribute__((format(printf, 4, 5))) void talk_ask(struct talk *talk, talk_fn fn,
						    const char *method, const char *path_fmt, ...);
/* What was last asked for goes out after so long: again, or instead of at once. */
void talk_later(struct talk *talk, int64_t pause_ms);
