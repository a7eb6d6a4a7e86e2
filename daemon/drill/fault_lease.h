/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_lease: a drill fault's parameters, its effect over time, and the lease that acts as
 * a dead man's switch (docs/internals/drills.md). Pure; any thread.
 */
#pragma once

#include "cluster/model/partition.h"
#include "core/base/clock.h"
#include "core/listen/sock_drill_fault.h"

enum {
	DRILL_ID_BYTES = 17,   /* with its NUL */
	DRILL_LEASE_MS = 8000, /* from a renewal; no fault outlives it */
	DRILL_MAX_MS = 24 * 3600 * 1000,
	FAULT_STOP_GRACE_MS = 2000, /* for open connections during a stop */
	FAULT_SERVICE_BYTES = 129,
};

enum fault_kind {
	FAULT_DRAIN,
	FAULT_STOP,
	FAULT_KILL,
	FAULT_BLACKHOLE,
	FAULT_PARTITION,
	FAULT_BROWNOUT,
	FAULT_ORIGINS,
	FAULT_PORT_BLACKHOLE,
	FAULT_ORIGIN_ERRORS,
	FAULT_ORIGIN_HANG,
	N_FAULT_KINDS
};
static inline bool fault_kind_hits_origins(enum fault_kind kind)
{
	return kind == FAULT_ORIGINS || kind == FAULT_ORIGIN_ERRORS || kind == FAULT_ORIGIN_HANG;
}
/* Returns true if a `struct fault_level` describes the fault. */
static inline bool fault_kind_has_level(enum fault_kind kind)
{
	return kind == FAULT_BROWNOUT || fault_kind_hits_origins(kind);
}
const char *fault_kind_name(enum fault_kind kind);

/* The parameters that a ramp scales. */
struct fault_level {
	uint32_t latency_ms, error_pct, capacity_cut_pct, origins_pct;
	enum fault_kind origins_fault;     /* how that share of the origins fails */
	char service[FAULT_SERVICE_BYTES]; /* "": all */
};
bool fault_level_is_for(const struct fault_level *level, const char *service);
static inline size_t fault_level_n_failing(const struct fault_level *level, size_t n_origins)
{
	return (n_origins * level->origins_pct + 99) / 100;
}
/* Returns the remaining capacity. 0 means unlimited, and stays 0. */
uint32_t fault_level_capacity_rps(const struct fault_level *level, uint32_t rps);

struct fault_spec {
	enum fault_kind kind;
	uint32_t for_ms, ramp_ms;
	int64_t notice_ms; /* the drain time before a stop; set by the member */
	bool is_real;      /* for a kill: send SIGKILL */
	struct fault_level level;
	struct cluster_partition cut;
	struct addr rescue_addr; /* set by the member: a port black hole spares this listener */
};

/* Returns a parameter's value, or NULL if it is missing. */
typedef const char *(*fault_param_fn)(const void *arg, const char *key);
/* Returns an error message, or NULL. A missing `for_ms` is 0. */
const char *fault_spec_parse(fault_param_fn param, const void *arg, struct fault_spec *ret_spec);

struct fault {
	struct fault_spec spec;
	mono_t accepted_at, leased_until;
	bool is_confirmed; /* the fault has no effect until the GTM confirms it */
};

struct fault fault_init(const struct fault_spec *spec, mono_t now);
/* Extends the lease to `lease_ms` after the poll was sent. A fault that has ended stays ended. */
void fault_renew(struct fault *fault, mono_t polled_at, int64_t lease_ms, mono_t now);
/* Returns NULL while the fault is valid. */
const char *fault_why_over(const struct fault *fault, mono_t now);

/* All zeros means no fault. */
struct fault_effect {
	uint32_t strength_pct;
	bool drains, dies;
	enum sock_fault sock_fault;
	struct cluster_partition cut;
	struct fault_level level;
};
struct fault_effect fault_effect(const struct fault *fault, mono_t now);
