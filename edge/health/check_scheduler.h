/* SPDX-License-Identifier: Apache-2.0
 *
 * check_scheduler: asks one origin for its health, again and again. One set of probes an edge, on
 * the control thread.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/health/check.h"
#include "edge/health/rise_fall.h"

struct origin_probe;

struct origin_probe_setup {
	struct check_target target; /* its strings are borrowed for the probe's life, as is all that
				     * it points to; but the context of TLS is referenced, and the
				     * server's name is copied. `expect` is the probe's to fill in.
				     */
	struct span server_name;
	const char *pool;     /* its name */
	struct rng *rng;      /* for jitter */
	struct health health; /* as it was known before */
	/* The state has changed. Not called from inside origin_probe_start(). */
	void (*on_change)(void *arg);
	/* A check has ended. NULL: nobody counts. */
	void (*on_checked)(bool passed, void *arg);
	/* While it says so of `id`, checks fail: for a drill. NULL: never. */
	bool (*plays_dead)(uint64_t id, void *arg);
	uint64_t id;
	void *arg;
};

/* The first check comes within a tenth of the interval, or a second. Errors: -ENOMEM. */
int origin_probe_start(const struct origin_probe_setup *setup, struct origin_probe **ret_probe);
void origin_probe_stop(struct origin_probe *probe); /* NULL is fine; frees */

struct origin_probe_report {
	struct health health;
	int64_t checked_s; /* wall time of the last check's end; 0: none was made */
	int64_t took_us;
	bool passed;
	mono_t passed_at;   /* when the last check began that passed; zero: none has */
	const char *reason; /* why the last check failed; "" when it passed, or none was made */
	const char *down_reason;     /* why it is down: the last failure's; "" when it is not */
	int64_t certificate_until_s; /* of the origin; 0: none was seen */
};
/* Its strings are the probe's, until the next turn. */
struct origin_probe_report origin_probe_report(const struct origin_probe *probe);
