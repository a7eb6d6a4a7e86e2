/* SPDX-License-Identifier: Apache-2.0
 *
 * registry: a GTM's running drill, drill history and incident flag. Each GTM gossips
 * its registry and merges the others. Only a drill's own GTM can report it as running; any GTM can
 * report its end, which is final. Pure, except for logging and the handler of POST /drill. One
 * thread at a time.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/admin/admin.h"
#include "core/base/json.h"
#include "daemon/drill/fault_injection.h"
#include "gtm/proximity/rtt_store.h"

enum { REGISTRY_DRILLS = 16, REGISTRY_REGIONS = 64, DRILL_TEXT_BYTES = 121 };

enum drill_text {
	DRILL_ID,
	DRILL_NAME,
	DRILL_OWNER,
	DRILL_TARGET,
	DRILL_FAULT,
	DRILL_PHASE,
	DRILL_GTM,
	DRILL_OUTCOME,
	DRILL_REASON,
	N_DRILL_TEXTS
};
extern const char *const drill_text_keys[N_DRILL_TEXTS];
/* Copies `text`, truncated to DRILL_TEXT_BYTES, with '?' for unprintable bytes. NULL is "". */
void drill_text_set(char *ret_text, const char *text);

struct drill_lease {
	char texts[N_DRILL_TEXTS][DRILL_TEXT_BYTES];
	int64_t began_at_ms, ended_at_ms; /* ended_at_ms is 0 until the drill is ended */
	bool is_local;
	mono_t leased_until; /* for another GTM's drill: when its last report expires */
	mono_t ends_at;      /* for a local drill */
};

struct drill_registry {                             /* initially zeroed */
	struct drill_lease drills[REGISTRY_DRILLS]; /* newest first */
	size_t n_drills;
	struct incident {
		bool is_open;
		int64_t at_ms; /* the last writer wins */
		char reason[DRILL_TEXT_BYTES], by[DRILL_TEXT_BYTES];
	} incident;
	/* Each region's last passed drill, which outlasts the history. Unused slots come last. */
	struct region_pass {
		char region[DRILL_TEXT_BYTES];
		int64_t at_ms;
	} passes[REGISTRY_REGIONS];
};

/* Both return NULL if there is none. The result is valid until the registry changes. */
struct drill_lease *drills_find(struct drill_registry *registry, const char *id);
struct drill_lease *drills_running(struct drill_registry *registry, mono_t now);

/* Uses only the texts of `drill`. Returns false if another drill runs or an incident is open. */
bool drills_take_lease(struct drill_registry *registry, const struct drill_lease *drill,
		       int64_t for_ms, struct steer_time moment);
/* A NULL `phase` keeps the phase. Returns false unless the drill is local and running. */
bool drill_renew(struct drill_lease *drill, const char *phase, mono_t now);
/* Does nothing if the drill has already ended. */
void drill_end(struct drill_lease *drill, const char *outcome, const char *reason,
	       struct steer_time moment);
/* Returns the remaining lease of the drill's faults, or 0. Accepts NULL. */
int64_t drill_fault_lease_ms(const struct drill_lease *drill, mono_t now);

/* Records that a drill took the region out and passed. A full registry drops the oldest pass. */
void drills_note_pass(struct drill_registry *registry, struct span region, int64_t at_ms);

void drills_set_incident(struct drill_registry *registry, struct incident incident,
			 struct steer_time moment);
/* Aborts a local drill that must end. Call it periodically and after any change. */
void drills_abort_due(struct drill_registry *registry, struct steer_time moment);

/* Appends the registry to `out`. The result fits in a gossip record. */
void drills_pack(const struct drill_registry *registry, struct buf *out);
/* Merges the valid parts of a record. `sender` names another live GTM, or is NULL. */
void drills_merge(struct drill_registry *registry, struct span record, const char *sender,
		  mono_t now);
/* Merges the previous process's record. Leases end with their process, so drills are aborted. */
void drills_restore(struct drill_registry *registry, struct span record, struct steer_time moment);
/* {"drill":…, "incident":…, "history":[…], "passed_at_ms":{region:…}}. Owned by the caller. */
json_t *drills_to_json(struct drill_registry *registry, mono_t now);

/* ---- POST /drill: leases, aborts and incidents (docs/internals/drills.md) ---- */

struct drills_request {
	struct admin_request *request;
	struct drill_registry *registry;
	const char *gtm; /* this GTM's name */
	bool allows_drills;
	struct steer_time moment;
};

/* Answers the request only if it is refused. */
void drills_serve_post(const struct drills_request *req);
