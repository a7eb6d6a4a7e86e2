/* SPDX-License-Identifier: Apache-2.0
 *
 * coalesce: a client that waits for each response before it sends again would be slowed down. The
 * sleeps therefore stop for a while if the query rate falls after they began.
 */
#include "gtm/transport/coalesce.h"

#include <time.h>

enum {
	/* The shortest loop iteration. The kernel's timer slack adds up to 50 us to a sleep. */
	ITERATION_US = 100,
	MIN_PER_S = 12000, /* at lower rates, a sleep costs more than it saves */
	WINDOW_US = 10000,
	SLOWED_PERCENT = 75,
	OFF_MS = 250,
};

bool coalesce_count(struct coalesce *coalesce, mono_t now, unsigned n_queries)
{
	int64_t elapsed_us = mono_diff_us(now, coalesce->window_start);

	coalesce->n_queries += n_queries;
	if (elapsed_us < WINDOW_US)
		return coalesce->base_per_s > 0;
	int64_t per_s = coalesce->n_queries * 1000000 / elapsed_us;
	bool was_idle = elapsed_us / WINDOW_US > 1;
	if (!was_idle && per_s * 100 < coalesce->base_per_s * SLOWED_PERCENT)
		coalesce->off_until = mono_add_ms(now, OFF_MS);
	if (per_s < MIN_PER_S || mono_before(now, coalesce->off_until))
		coalesce->base_per_s = 0;
	else if (!coalesce->base_per_s)
		coalesce->base_per_s = per_s;
	coalesce->window_start = now;
	coalesce->n_queries = 0;
	return coalesce->base_per_s > 0;
}

/* The loop's timers have a resolution of a millisecond. */
static void coalesce_on_iteration_end(void *loop)
{
	int64_t left_us = ITERATION_US - mono_diff_us(mono_read(), loop_now(loop));

	if (left_us > 0)
		nanosleep(&(struct timespec){ .tv_nsec = left_us * NS_PER_US }, NULL);
}

void coalesce_sleep(struct coalesce *coalesce, struct loop *loop)
{
	coalesce->sleep.fn = coalesce_on_iteration_end;
	coalesce->sleep.arg = loop;
	loop_defer(loop, &coalesce->sleep);
}

void coalesce_fini(struct coalesce *coalesce, struct loop *loop)
{
	loop_undefer(loop, &coalesce->sleep);
}
