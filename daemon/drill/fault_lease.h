/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_lease: what a drill does to one member, and when: the order, and the dead man's handle
 * (docs/internals/drills.md). Pure; any thread.
 */
#pragma once

#include "cluster/model/partition.h"
#include "core/base/clock.h"
#include "core/listen/sock_fault.h"

enum {
	DRILL_ID_BYTES = 17,   /* with its NUL */
	DRILL_LEASE_MS = 8000, /* from a renewal; no fault outlives it */
	DRILL_MAX_MS = 24 * 3600 * 1000,
	FAULT_LAST_WORDS_MS = 2000, /* that open connections have in a stop */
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
/* It is described by a `struct fault_dose`. */
static inline bool fault_kind_has_dose(enum fault_kind kind)
{
	return kind == FAULT_BROWNOUT || fault_kind_hits_origins(kind);
}
const char *fault_kind_name(enum fault_kind kind);

/* What a ramp raises. */
struct fault_dose {
	uint32_t latency_ms, error_pct, capacity_cut_pct, origins_pct;
	enum fault_kind origins_fault;     /* how that share of the origins fails */
	char service[FAULT_SERVICE_BYTES]; /* "": all */
};
bool fault_dose_is_for(const struct fault_dose *dose, const char *service);
static inline size_t fault_dose_n_failing(const struct fault_dose *dose, size_t n_origins)
{
	return (n_origins * dose->origins_pct + 99) / 100;
}
/* What is left of a capacity; 0 is no limit, and stays so. */
uint32_t fault_dose_capacity_rps(const struct fault_dose *dose, uint32_t rps);

struct fault_order {
	enum fault_kind kind;
	uint32_t for_ms, ramp_ms;
	int64_t notice_ms; /* for which it drains before it stops: the member's to say */
	bool is_real;      /* a kill */
	struct fault_dose dose;
	struct cluster_cut cut;
	struct addr rescue_addr; /* set by the member: a port black hole spares this listener */
};

/* A parameter; NULL: it is not there. */
typedef const char *(*fault_word_fn)(const void *arg, const char *key);
/* Returns what is wrong, or NULL. `for_ms` may be missing, and is 0 then. */
const char *fault_order_read(fault_word_fn word, const void *arg, struct fault_order *ret_order);

struct fault {
	struct fault_order order;
	mono_t ordered_at, leased_until;
	bool is_confirmed; /* by the GTM: it does nothing before */
};

struct fault fault_of(const struct fault_order *order, mono_t now);
/* The GTM, asked then, says that faults hold for so much longer. What has ended stays so. */
void fault_renew(struct fault *fault, mono_t asked_at, int64_t lease_ms, mono_t now);
/* NULL: it holds. */
const char *fault_why_over(const struct fault *fault, mono_t now);

/* All zeros: the member is well. */
struct fault_effect {
	uint32_t strength_pct;
	bool drains, dies;
	enum sock_parking parking;
	struct cluster_cut cut;
	struct fault_dose dose;
};
struct fault_effect fault_effect(const struct fault *fault, mono_t now);
