/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_drill: a simulated origin for the drill faults `origin-errors` and `origin-hang`. The
 * worker's thread.
 */
#pragma once

#include <stdint.h>

struct fetch;
struct fetch_try;

/* Sets try->requester to one that answers 500, or stays silent until the pool's first-byte timeout.
 * The real origin receives nothing. Errors: -ENOBUFS. */
int fetch_drill_begin(struct fetch_try *try);

/* A drill's synthetic clients share one source address, but stand for clients in many networks.
 * Returns a number that tells them apart. It is 0 unless a drill fault is active at the origin that
 * was tried last, so a client cannot claim another network at any other time. */
uint64_t fetch_drill_client(const struct fetch *fetch);
