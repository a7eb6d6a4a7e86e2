/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_drill: a simulated origin for the drill faults `origin-errors` and `origin-hang`. The
 * worker's thread.
 */
#pragma once

struct fetch_try;

/* Sets try->requester to one that answers 500, or stays silent until the pool's first-byte timeout.
 * The real origin receives nothing. Errors: -ENOBUFS. */
int fetch_drill_begin(struct fetch_try *try);
