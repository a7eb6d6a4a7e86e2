/* SPDX-License-Identifier: Apache-2.0
 *
 * primary_effects: which requests would begin or cease to go to a service's primary. The sample
 * does not link a client's requests, so the reads that follow a write are not counted.
 */
#include "cluster/records/geofence_record.h"
#include "cluster/records/primary_record.h"
#include "edge/predict/predict_priv.h"

static bool replay_has_primary(const struct replay *replay)
{
	return replay->service && replay->service->conf->primary.set;
}

/* Returns ROUTE_PRIMARY_READ, _WRITE or _IGNORE. */
static int replay_primary_use(const struct replay *replay, enum http_method method)
{
	if (!replay_has_primary(replay) || !replay->route || !replay_n_pools(replay))
		return ROUTE_PRIMARY_IGNORE;
	if (replay->route->conf->primary != ROUTE_PRIMARY_BY_METHOD)
		return replay->route->conf->primary;
	return http_method_is_safe(method) ? ROUTE_PRIMARY_READ : ROUTE_PRIMARY_WRITE;
}

/* NULL: not known. */
static const char *known_primary_region(const struct predictor *p, const char *service)
{
	struct primary_row row;
	bool is_found = primary_record_find(p->primaries, service, &row);

	return is_found && row.state == PRIMARY_KNOWN ? row.region : NULL;
}

static void primary_method_effects(struct predictor *p, enum http_method method,
				   const struct replay *was, const struct replay *will)
{
	int from = replay_primary_use(was, method), to = replay_primary_use(will, method);

	if (from == to)
		return;
	bool had = replay_has_primary(was), has = replay_has_primary(will);
	const char *service = (has ? will : was)->service->conf->name;
	const char *region = known_primary_region(p, service);
	const char *subject = had && has ? route_effects_subject(p, will)
					 : arena_printf(&p->arena, "service %s", service);
	const char *home = p->after.config->edge->node.region;

	if (region && strcmp(region, home) == 0)
		return;
	/* No geofence has the region "". */
	bool is_fenced = to == ROUTE_PRIMARY_WRITE && geofences_are_known(p->geofences) &&
			 !geofences_keep(p->geofences, service, home, region ?: "");
	if (is_fenced && region)
		prediction_add(&p->report, EFFECT_LOSS, subject,
			       "would get 403, because a geofence excludes the primary in %s",
			       region);
	else if (is_fenced)
		prediction_add(
			&p->report, EFFECT_WARNING, subject,
			"are writes, which get 403 unless the primary is inside the geofence");
	else if (to == ROUTE_PRIMARY_WRITE && region)
		prediction_add(&p->report, EFFECT_CHANGE, subject,
			       "would be forwarded to the primary in %s", region);
	else if (to == ROUTE_PRIMARY_WRITE)
		prediction_add(&p->report, EFFECT_CHANGE, subject,
			       "are writes, which every region but the primary's would forward");
	else if (from == ROUTE_PRIMARY_WRITE)
		prediction_add(&p->report, has ? EFFECT_CHANGE : EFFECT_WARNING, subject,
			       "would no longer be forwarded to the primary");
	else if (had && has && will->service->conf->primary.read_your_writes_ms)
		prediction_add(&p->report, EFFECT_CHANGE, subject,
			       "would %s after their client's write",
			       to == ROUTE_PRIMARY_READ ? "go to the primary" : "stay local");
}

void primary_effects(struct predictor *p, enum http_method method, const struct replay *was,
		     const struct replay *will)
{
	if (!will->route || will->failure || !replay_n_pools(will))
		return;
	primary_method_effects(p, method, was, will);
	/* A synthetic request is a GET, unless its route names a method. */
	if (p->report.weight <= 0 && !will->route->conf->match.n_methods)
		primary_method_effects(p, HTTP_METHOD_POST, was, will);
}

static bool primary_conf_equal(const struct primary_conf *a, const struct primary_conf *b)
{
	return strcmp(a->pool, b->pool) == 0 && strcmp(a->path, b->path) == 0 &&
	       a->interval_ms == b->interval_ms && a->hold_ms == b->hold_ms &&
	       a->read_your_writes_ms == b->read_your_writes_ms &&
	       a->hold_memory_bytes == b->hold_memory_bytes;
}

void primary_settings_predict(const struct predictor *p, json_t *report)
{
	const struct edge_conf *before = p->before.config->edge, *after = p->after.config->edge;
	const char *first = NULL;

	for (size_t i = 0; i < after->n_services; i++) {
		const struct service_conf *will = &after->services[i];

		if (!will->primary.set)
			continue;
		first = first ?: will->name;
		for (size_t k = 0; k < before->n_services; k++) {
			const struct service_conf *was = &before->services[k];

			if (was->primary.set && strcmp(was->name, will->name) == 0 &&
			    !primary_conf_equal(&was->primary, &will->primary))
				prediction_append(report, EFFECT_UNKNOWN,
						  "could not evaluate the new settings in "
						  "services[%s].primary",
						  will->name);
		}
	}
	if (first)
		prediction_require(
			report, "listeners[].rescue",
			json_sprintf("the rescue listener needs a restart before `primary` of the "
				     "service %s can use it; add the listener alone or move it "
				     "with --force, and run `meridianctl restart`",
				     first));
}
