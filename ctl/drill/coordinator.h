/* SPDX-License-Identifier: Apache-2.0
 *
 * coordinator: the record, clock and admin requests of a running drill. The requests are
 * independent, so a member that hangs delays neither other members nor the lease renewal.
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
	size_t n_out; /* requests in flight */
};
int64_t conductor_now_ms(const struct conductor *conductor);
/* Aborts the drill. The first reason is kept. */
__attribute__((format(printf, 2, 3))) void conductor_abort(struct conductor *conductor,
							   const char *fmt, ...);

struct talk;
typedef void (*talk_fn)(struct talk *talk, const struct ask_answer *answer);

/* Admin requests to one member, one at a time. */
struct talk {
	struct conductor *conductor;
	struct ask ask;
	struct buf path, body; /* may be extended until the next loop iteration */
	bool can_wait;         /* may be queued: an admin port accepts few connections */
	bool is_busy;          /* a request is scheduled or in flight */
	talk_fn fn;
	struct loop_timer timer;
	struct asking *asking;
};
void talk_init(struct talk *talk, struct conductor *conductor,
	       const char *member); /* A NULL member is the coordinating GTM. */
void talk_fini(struct talk *talk);  /* accepts a zeroed call */
/* Cancels the current request, and sends this one in the next loop iteration. fn may be NULL. */
__attribute__((format(printf, 4, 5))) void talk_ask(struct talk *talk, talk_fn fn,
						    const char *method, const char *path_fmt, ...);
/* Sends the last request after `pause_ms`, which either repeats or delays it. */
void talk_later(struct talk *talk, int64_t pause_ms);
