/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_conf: `guards[].limits[]`: rate, concurrency and bandwidth limits.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A limit applies to each edge, or to all edges of a region together. */
enum limit_scope { LIMIT_SCOPE_EDGE, LIMIT_SCOPE_REGION };
enum limit_announce { LIMIT_ANNOUNCE_REFUSED, LIMIT_ANNOUNCE_ALWAYS, LIMIT_ANNOUNCE_NEVER };

/* Exactly one of rate_per_s, concurrent and bandwidth_bytes is not 0. */
struct limit_conf {
	const char *name;
	const char *key; /* a template of edge_vars; NULL: none */
	double rate_per_s;
	uint32_t burst, delay_after;
	bool delays; /* delay_after is set */
	uint32_t concurrent;
	uint64_t bandwidth_bytes; /* per second */
	uint64_t after_bytes;
	uint32_t status, max_keys;
	int announce; /* enum limit_announce */
	int scope;    /* enum limit_scope */
	bool dry_run;
};

/* The longest time that a bucket may need to refill. */
enum { LIMIT_MAX_WINDOW_S = 31 * 86400 };
