/* SPDX-License-Identifier: Apache-2.0
 *
 * registry: wall clocks only order updates, and each update is stamped later than
 * its predecessor. Leases use the monotonic clock of their holder.
 */
#include "gtm/drill/registry.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/rng.h"
#include "core/log/log.h"

#define KV_DRILL(drill)                                                                            \
	kv_str("id", (drill)->texts[DRILL_ID]), kv_str("name", (drill)->texts[DRILL_NAME])

static bool drill_is_running(const struct drill_lease *drill, mono_t now)
{
	return !drill->ended_at_ms && mono_before(now, drill->leased_until);
}

struct drill_lease *drills_find(struct drill_registry *registry, const char *id)
{
	for (size_t i = 0; id && i < registry->n_drills; i++) {
		if (strcmp(registry->drills[i].texts[DRILL_ID], id) == 0)
			return &registry->drills[i];
	}
	return NULL;
}

struct drill_lease *drills_running(struct drill_registry *registry, mono_t now)
{
	for (size_t i = 0; i < registry->n_drills; i++) {
		if (drill_is_running(&registry->drills[i], now))
			return &registry->drills[i];
	}
	return NULL;
}

/* Inserts in order. A full registry drops the oldest drill, which may be this one. */
static void insert_drill(struct drill_registry *registry, const struct drill_lease *drill)
{
	size_t at = 0;

	while (at < registry->n_drills && registry->drills[at].began_at_ms >= drill->began_at_ms)
		at++;
	if (at == REGISTRY_DRILLS)
		return;
	registry->n_drills += registry->n_drills < REGISTRY_DRILLS;
	memmove(registry->drills + at + 1, registry->drills + at,
		(registry->n_drills - at - 1) * sizeof(*drill));
	registry->drills[at] = *drill;
	if (!drill->ended_at_ms)
		LOG_INFO("drill.began", KV_DRILL(drill), kv_str("owner", drill->texts[DRILL_OWNER]),
			 kv_str("target", drill->texts[DRILL_TARGET]),
			 kv_str("fault", drill->texts[DRILL_FAULT]),
			 kv_str("gtm", drill->texts[DRILL_GTM]));
}

static void extend_drill_lease(struct drill_lease *drill, const char *phase, mono_t now)
{
	drill->leased_until = mono_min(mono_add_ms(now, DRILL_LEASE_MS), drill->ends_at);
	if (!phase || strcmp(phase, drill->texts[DRILL_PHASE]) == 0)
		return;
	drill_text_set(drill->texts[DRILL_PHASE], phase);
	LOG_INFO("drill.phase", KV_DRILL(drill), kv_str("phase", drill->texts[DRILL_PHASE]));
}

bool drills_take_lease(struct drill_registry *registry, const struct drill_lease *drill,
		       int64_t for_ms, struct steer_time moment)
{
	struct drill_lease local = { .began_at_ms = MAX(moment.wall_ms,
							registry->drills[0].began_at_ms + 1),
				     .is_local = true,
				     .ends_at = mono_add_ms(moment.now, for_ms) };

	if (registry->incident.is_open || drills_running(registry, moment.now))
		return false;
	memcpy(local.texts, drill->texts, sizeof(local.texts));
	extend_drill_lease(&local, NULL, moment.now);
	insert_drill(registry, &local);
	return true;
}

bool drill_renew(struct drill_lease *drill, const char *phase, mono_t now)
{
	if (!drill->is_local || !drill_is_running(drill, now))
		return false;
	extend_drill_lease(drill, phase, now);
	return true;
}

static void set_drill_end(struct drill_lease *drill, const char *outcome, const char *reason,
			  int64_t at_ms)
{
	drill_text_set(drill->texts[DRILL_OUTCOME], outcome);
	drill_text_set(drill->texts[DRILL_REASON], reason);
	if (!drill->ended_at_ms)
		LOG_INFO("drill.ended", KV_DRILL(drill), kv_str("outcome", outcome),
			 kv_str("reason", drill->texts[DRILL_REASON]));
	drill->ended_at_ms = at_ms;
}

void drill_end(struct drill_lease *drill, const char *outcome, const char *reason,
	       struct steer_time moment)
{
	if (!drill->ended_at_ms)
		set_drill_end(drill, outcome, reason, MAX(moment.wall_ms, drill->began_at_ms));
}

int64_t drill_fault_lease_ms(const struct drill_lease *drill, mono_t now)
{
	if (!drill || !drill->is_local || !drill_is_running(drill, now) ||
	    name_list_contains("restore,verify,report", span_str(drill->texts[DRILL_PHASE])))
		return 0;
	return mono_diff_ms(drill->leased_until, now);
}

/* Of two drills that start at once, one or both end: no GTM waits for the other to yield. */
static const char *why_abort(const struct drill_registry *registry, const struct drill_lease *local,
			     mono_t now)
{
	if (!drill_is_running(local, now))
		return mono_before(now, local->ends_at) ? "its lease was not renewed"
							: "its maximum duration has ended";
	for (size_t i = 0; i < registry->n_drills; i++) {
		if (&registry->drills[i] != local && drill_is_running(&registry->drills[i], now))
			return "another drill started at the same time";
	}
	return registry->incident.is_open ? "an incident was opened" : NULL;
}

void drills_abort_due(struct drill_registry *registry, struct steer_time moment)
{
	for (struct drill_lease *drill = registry->drills;
	     drill < registry->drills + registry->n_drills; drill++) {
		const char *why = drill->is_local ? why_abort(registry, drill, moment.now) : NULL;

		if (why)
			drill_end(drill, "aborted", why, moment);
	}
}

/* `sender` is NULL unless it is another live GTM. Of two reported ends, the earlier wins. */
static void drills_merge_drill(struct drill_registry *registry, const struct drill_lease *report,
			       const char *sender, mono_t now)
{
	struct drill_lease *known = drills_find(registry, report->texts[DRILL_ID]), added = *report;

	if (!report->ended_at_ms && (!sender || strcmp(sender, report->texts[DRILL_GTM]) != 0))
		return;
	if (!known) {
		added.ends_at = MONO_NEVER;
		extend_drill_lease(&added, NULL, now);
		insert_drill(registry, &added);
	} else if (!report->ended_at_ms) {
		if (!known->ended_at_ms && !known->is_local)
			extend_drill_lease(known, report->texts[DRILL_PHASE], now);
	} else if (!known->ended_at_ms || report->ended_at_ms < known->ended_at_ms) {
		drill_text_set(known->texts[DRILL_PHASE], report->texts[DRILL_PHASE]);
		set_drill_end(known, report->texts[DRILL_OUTCOME], report->texts[DRILL_REASON],
			      report->ended_at_ms);
	}
}

static void drills_merge_incident(struct drill_registry *registry, const struct incident *report)
{
	const struct incident *known = &registry->incident;

	if (report->at_ms < known->at_ms ||
	    (report->at_ms == known->at_ms && report->is_open <= known->is_open))
		return;
	if (report->is_open)
		LOG_WARN("drill.incident_opened", kv_str("reason", report->reason),
			 kv_str("by", report->by));
	else if (known->is_open)
		LOG_INFO("drill.incident_closed", kv_str("by", report->by));
	registry->incident = *report;
}

void drills_set_incident(struct drill_registry *registry, struct incident incident,
			 struct steer_time moment)
{
	incident.at_ms = MAX(moment.wall_ms, registry->incident.at_ms + 1);
	drills_merge_incident(registry, &incident);
}

void drills_note_pass(struct drill_registry *registry, struct span region, int64_t at_ms)
{
	struct region_pass pass = { .at_ms = at_ms }, *slot = registry->passes;
	char name[VIEW_NAME_MAX + 1];

	snprintf(name, sizeof(name), "%.*s", SPAN_FMT(region));
	drill_text_set(pass.region, name);
	for (size_t i = 1; i < REGISTRY_REGIONS && strcmp(slot->region, pass.region) != 0; i++) {
		struct region_pass *other = &registry->passes[i];

		if (other->at_ms < slot->at_ms || strcmp(other->region, pass.region) == 0)
			slot = other;
	}
	if (pass.region[0] && at_ms > slot->at_ms)
		*slot = pass;
}

#define LATEST_MS (INT64_C(1) << 52)

const char *const drill_text_keys[N_DRILL_TEXTS] = { "id",    "name", "owner",   "target", "fault",
						     "phase", "gtm",  "outcome", "reason" };

_Static_assert((REGISTRY_DRILLS + 1) * (N_DRILL_TEXTS + 2) * (DRILL_TEXT_BYTES + 16) +
			       REGISTRY_REGIONS * (VIEW_NAME_MAX + 24) <
		       GOSSIP_RECORD_MAX_BYTES,
	       "a board fits a note, since no text has anything that JSON would escape");

void drill_text_set(char *ret_text, const char *text)
{
	size_t len = text ? strnlen(text, DRILL_TEXT_BYTES - 1) : 0;

	while (len > 0 && ((uint8_t)text[len] & 0xc0) == 0x80) /* inside a UTF-8 sequence */
		len--;
	CLEANUP(json_drop) json_t *utf8 = json_stringn(text, len);
	for (size_t i = 0; i < len; i++) {
		uint8_t byte = text[i] == '"' ? '\'' : (uint8_t)text[i];
		bool is_shown =
			byte >= ' ' && byte != '\\' && byte != 0x7f && (utf8 || byte < 0x80);

		ret_text[i] = (char)(is_shown ? byte : '?');
	}
	ret_text[len] = '\0';
}

static json_t *drill_to_json(const struct drill_lease *drill)
{
	json_t *json = json_object();

	for (size_t i = 0; i < (drill->ended_at_ms ? N_DRILL_TEXTS : DRILL_OUTCOME); i++)
		json_object_set_new(json, drill_text_keys[i], json_string(drill->texts[i]));
	json_object_set_new(json, "began_at_ms", json_integer(drill->began_at_ms));
	if (drill->ended_at_ms)
		json_object_set_new(json, "ended_at_ms", json_integer(drill->ended_at_ms));
	return json;
}

static json_t *incident_to_json(const struct incident *incident)
{
	return json_pack("{s:b, s:s, s:s, s:I}", "open", incident->is_open, "reason",
			 incident->reason, "by", incident->by, "at_ms",
			 (json_int_t)incident->at_ms);
}

static json_t *passes_to_json(const struct drill_registry *registry)
{
	json_t *json = json_object();

	for (size_t i = 0; i < REGISTRY_REGIONS && registry->passes[i].at_ms; i++)
		json_object_set_new(json, registry->passes[i].region,
				    json_integer(registry->passes[i].at_ms));
	return json;
}

void drills_pack(const struct drill_registry *registry, struct buf *out)
{
	if (!registry->n_drills && !registry->incident.at_ms)
		return;
	json_t *drills = json_array();
	for (size_t i = 0; i < registry->n_drills; i++) {
		if (registry->drills[i].is_local || registry->drills[i].ended_at_ms)
			json_array_append_new(drills, drill_to_json(&registry->drills[i]));
	}
	CLEANUP(json_drop)
	json_t *record = json_pack("{s:o, s:o, s:o}", "drills", drills, "incident",
				   incident_to_json(&registry->incident), "passed_at_ms",
				   passes_to_json(registry));
	json_into(out, record);
}

/* A drill that is no longer reported has not ended: this GTM may be the isolated one. */
static json_t *past_to_json(const struct drill_lease *drill)
{
	json_t *json = drill_to_json(drill);

	if (!drill->ended_at_ms)
		json_object_update_new(json,
				       json_pack("{s:s, s:s}", "outcome", "inconclusive", "reason",
						 "its coordinating GTM stopped reporting it"));
	return json;
}

json_t *drills_to_json(struct drill_registry *registry, mono_t now)
{
	const struct drill_lease *running = drills_running(registry, now);
	json_t *history = json_array(), *drill = running ? drill_to_json(running) : NULL;

	if (running && running->is_local)
		json_object_set_new(drill, "lease_ms",
				    json_integer(mono_diff_ms(running->leased_until, now)));
	for (size_t i = 0; i < registry->n_drills; i++) {
		if (&registry->drills[i] != running)
			json_array_append_new(history, past_to_json(&registry->drills[i]));
	}
	return json_pack("{s:o?, s:o?, s:o, s:o}", "drill", drill, "incident",
			 registry->incident.is_open ? incident_to_json(&registry->incident) : NULL,
			 "history", history, "passed_at_ms", passes_to_json(registry));
}

/* Returns 0 for a missing or invalid time. */
static int64_t read_drill_time(const json_t *json, const char *key)
{
	int64_t at_ms = json_integer_value(json_object_get(json, key));

	return at_ms > 0 && at_ms < LATEST_MS ? at_ms : 0;
}

static void read_drill_text(const json_t *json, const char *key, char *ret_text)
{
	drill_text_set(ret_text, json_string_value(json_object_get(json, key)));
}

/* A non-zero `lost_at_ms` ends the unfinished drills at that time. */
static void merge_drills_record(struct drill_registry *registry, struct span record,
				const char *sender, mono_t now, int64_t lost_at_ms)
{
	char error[160];
	CLEANUP(json_drop)
	json_t *root = record.len ? json_from(record, GOSSIP_RECORD_MAX_BYTES, error, sizeof(error))
				  : NULL;
	const json_t *drills = json_object_get(root, "drills"),
		     *flag = json_object_get(root, "incident");
	struct incident incident = { .is_open = json_is_true(json_object_get(flag, "open")),
				     .at_ms = read_drill_time(flag, "at_ms") };
	json_t *passes = json_object_get(root, "passed_at_ms"), *value;
	const char *region;

	json_object_foreach (passes, region, value)
		drills_note_pass(registry, span_str(region), read_drill_time(passes, region));
	read_drill_text(flag, "reason", incident.reason);
	read_drill_text(flag, "by", incident.by);
	if (incident.at_ms)
		drills_merge_incident(registry, &incident);
	for (size_t i = 0; i < REGISTRY_DRILLS && i < json_array_size(drills); i++) {
		const json_t *json = json_array_get(drills, i);
		struct drill_lease drill = { .began_at_ms = read_drill_time(json, "began_at_ms"),
					     .ended_at_ms = read_drill_time(json, "ended_at_ms") };

		for (size_t k = 0; k < N_DRILL_TEXTS; k++)
			read_drill_text(json, drill_text_keys[k], drill.texts[k]);
		if (!drill.began_at_ms || !drill.texts[DRILL_ID][0])
			continue;
		if (lost_at_ms)
			drill_end(&drill, "aborted",
				  "its coordinating GTM was restarted or upgraded",
				  (struct steer_time){ now, lost_at_ms });
		drills_merge_drill(registry, &drill, sender, now);
	}
}

void drills_merge(struct drill_registry *registry, struct span record, const char *sender,
		  mono_t now)
{
	merge_drills_record(registry, record, sender, now, 0);
}

void drills_restore(struct drill_registry *registry, struct span record, struct steer_time moment)
{
	merge_drills_record(registry, record, NULL, moment.now, moment.wall_ms);
}

/* ---- POST /drill ---- */

/* Only taking a lease needs drills.allow, so that any GTM can stop a drill. */

static const char *drills_param(const struct drills_request *req, const char *key)
{
	return admin_query(req->request, key);
}

static void refuse_lease(const struct drills_request *req)
{
	const struct drill_lease *other = drills_running(req->registry, req->moment.now);

	if (other)
		admin_failf(
			req->request, 409,
			"another drill is running: %s (owner: %s, GTM: %s); wait for it or abort "
			"it",
			other->texts[DRILL_NAME], other->texts[DRILL_OWNER],
			other->texts[DRILL_GTM]);
	else
		admin_failf(req->request, 409, "an incident is open: %s",
			    req->registry->incident.reason);
}

static void serve_lease_take(const struct drills_request *req)
{
	struct drill_lease drill = { .texts[DRILL_PHASE] = "lease" };
	uint64_t for_ms = 0;
	struct rng rng;

	rng_seed_os(&rng);
	snprintf(drill.texts[DRILL_ID], DRILL_ID_BYTES, "%016" PRIx64, rng_u64(&rng));
	drill_text_set(drill.texts[DRILL_GTM], req->gtm);
	for (size_t i = DRILL_NAME; i <= DRILL_FAULT; i++)
		drill_text_set(drill.texts[i], drills_param(req, drill_text_keys[i]));
	if (!req->allows_drills)
		admin_fail(req->request, 403,
			   "this GTM does not allow drills; set drills.allow to true and reload");
	else if (!span_to_u64(span_str(drills_param(req, "for_ms")), DRILL_MAX_MS, &for_ms) ||
		 !for_ms || !drill.texts[DRILL_NAME][0])
		admin_fail(req->request, 400,
			   "expected the parameters name and for_ms (1 to 86400000)");
	else if (!drills_take_lease(req->registry, &drill, (int64_t)for_ms, req->moment))
		refuse_lease(req);
}

static void serve_lease_renew(const struct drills_request *req)
{
	struct drill_lease *drill = drills_find(req->registry, drills_param(req, "id"));

	req->request->skips_audit = true;
	if (drill && drill_renew(drill, drills_param(req, "phase"), req->moment.now))
		return;
	if (drill && drill->ended_at_ms)
		admin_failf(req->request, 409, "the drill has ended (%s): %s",
			    drill->texts[DRILL_OUTCOME], drill->texts[DRILL_REASON]);
	else
		admin_fail(req->request, 409,
			   "this GTM did not grant that lease, or has restarted since");
}

/* The first outcome is final, so a drill that was aborted meanwhile has not passed. */
static void release_drill(const struct drills_request *req, struct drill_lease *drill,
			  const char *outcome)
{
	struct span regions = span_str(drills_param(req, "regions")), region;

	drill_end(drill, outcome, drills_param(req, "reason"), req->moment);
	while (strcmp(drill->texts[DRILL_OUTCOME], "pass") == 0 && regions.len &&
	       span_cut(&regions, ',', &region))
		drills_note_pass(req->registry, region, drill->ended_at_ms);
}

static void serve_lease_release(const struct drills_request *req)
{
	struct drill_lease *drill = drills_find(req->registry, drills_param(req, "id"));
	const char *outcome = drills_param(req, "outcome");

	if (!drill)
		admin_fail(req->request, 404, "this GTM knows no drill with that id");
	else if (!name_list_contains("pass,fail,aborted,inconclusive", span_str(outcome)))
		admin_fail(req->request, 400,
			   "outcome: expected pass, fail, aborted or inconclusive");
	else
		release_drill(req, drill, outcome);
}

/* Also aborts the newest drill if its lease has lapsed here: it may have isolated this GTM. */
static void serve_drill_abort(const struct drills_request *req)
{
	struct drill_registry *registry = req->registry;
	struct drill_lease *drill = drills_running(registry, req->moment.now);
	const char *reason = drills_param(req, "reason");

	if (!drill && registry->n_drills && !registry->drills[0].ended_at_ms)
		drill = &registry->drills[0];
	if (drill)
		drill_end(drill, "aborted", reason ? reason : "an operator aborted it",
			  req->moment);
	else
		admin_fail(req->request, 409, "no drill is running");
}

static void serve_incident(const struct drills_request *req, bool is_open)
{
	struct incident incident = { .is_open = is_open };

	drill_text_set(incident.reason, drills_param(req, "reason"));
	drill_text_set(incident.by, req->request->caller.actor);
	drills_set_incident(req->registry, incident, req->moment);
}

void drills_serve_post(const struct drills_request *req)
{
	struct span verb = span_str(drills_param(req, "do"));

	if (span_eq(verb, SPAN_LIT("take")))
		serve_lease_take(req);
	else if (span_eq(verb, SPAN_LIT("renew")))
		serve_lease_renew(req);
	else if (span_eq(verb, SPAN_LIT("release")))
		serve_lease_release(req);
	else if (span_eq(verb, SPAN_LIT("abort")))
		serve_drill_abort(req);
	else if (span_eq(verb, SPAN_LIT("open-incident")))
		serve_incident(req, true);
	else if (span_eq(verb, SPAN_LIT("close-incident")))
		serve_incident(req, false);
	else
		admin_fail(req->request, 400,
			   "do: expected take, renew, release, abort, open-incident or "
			   "close-incident");
}
