/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_injection: injects a drill's fault on this member. It serves /drill/fault, polls the lease,
 * and disrupts sockets and gossip; hooks do the rest. The injector is for the control thread only.
 */
#pragma once

#include "cluster/conf/node_cluster_conf.h"
#include "cluster/model/partition.h"
#include "cluster/rpc/rpc_client.h"
#include "core/admin/admin.h"
#include "core/base/clock.h"
#include "core/listen/sock_drill_fault.h"

/* ---- parameters, lease and effect ---- */

/* The lease acts as a dead man's switch (docs/internals/drills.md). Pure; any thread. */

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
	FAULT_ORIGIN_SLOW,
	N_FAULT_KINDS
};
static inline bool fault_kind_hits_origins(enum fault_kind kind)
{
	return kind == FAULT_ORIGINS || kind == FAULT_ORIGIN_ERRORS || kind == FAULT_ORIGIN_HANG ||
	       kind == FAULT_ORIGIN_SLOW;
}
/* Returns true if a `struct fault_level` describes the fault. */
static inline bool fault_kind_has_level(enum fault_kind kind)
{
	return kind == FAULT_BROWNOUT || fault_kind_hits_origins(kind);
}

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
	int64_t notice_ms;    /* the drain time before a stop; set by the member */
	bool is_real;         /* for a kill: send SIGKILL */
	bool has_bad_content; /* for a drain: serve no cache hits */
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
	bool drains, dies, has_bad_content;
	enum sock_fault sock_fault;
	struct cluster_partition cut;
	struct fault_level level;
};
struct fault_effect fault_effect(const struct fault *fault, mono_t now);

/* ---- the injector ---- */

struct fault_injector;

/* Supplied by the edge or the GTM, and borrowed until fault_injector_free(). */
struct fault_hooks {
	struct rpc *calls; /* also gives the loop, admin port and cluster */
	struct sock_registry *socks;
	/* Returns the current configuration. */
	const struct drills_conf *(*conf)(void *arg);
	/* Returns why the fault does not apply to this member, or NULL. It may set `notice_ms`. */
	const char *(*validate)(struct fault_spec *spec, void *arg);
	/* Applies `drains` and `level` every 100 ms, and zeros at the end. Errors are retried. */
	int (*apply)(const struct fault_effect *effect, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int fault_injector_new(const struct fault_hooks *hooks, struct fault_injector **ret_inj);
/* On a stop or an upgrade, closing ends the fault and refuses new ones. Call it before freeing
 * anything that the hooks use. Both functions accept NULL. */
void fault_injector_close(struct fault_injector *inj);
void fault_injector_free(struct fault_injector *inj);

/* Ends the fault if it belongs to the drill `id`. */
void fault_injector_end(struct fault_injector *inj, const char *id, const char *why);
/* Returns the fault, or JSON null. Owned by the caller. */
json_t *fault_injector_to_json(const struct fault_injector *inj);

/* Parses the request's query. Returns false after answering with the error. */
bool fault_spec_from_query(struct admin_request *request, struct fault_spec *ret_spec);
