/* SPDX-License-Identifier: Apache-2.0
 *
 * primary_report: geofences are read from the same record as on the edges, which enforce them.
 */
#include "gtm/forecast/primary_report.h"

#include "cluster/records/geofence_record.h"
#include "cluster/records/primary_record.h"
#include "gtm/forecast/readiness_priv.h"

enum { REGIONS_TEXT_MAX = STEER_MAX_REGIONS * (VIEW_NAME_MAX + 2) };

struct primary_report {
	const struct decision *decision;
	struct span table; /* the unread rows of `resolved` */
	struct buf resolved, geofences, text;
};

static void primary_report_init(struct primary_report *report, const struct planner *planner,
				const struct view *view)
{
	report->decision = planner_decision(planner);
	buf_init(&report->resolved, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&report->geofences, GEOFENCES_BUF_BYTES);
	buf_init(&report->text, REGIONS_TEXT_MAX);
	if (view)
		(void)primary_record_resolve(view, &report->resolved);
	report->table = buf_span(&report->resolved);
	if (report->table.len)
		geofences_from_view(view, SPAN_NONE, &report->geofences);
}

static void primary_report_fini(struct primary_report *report)
{
	buf_fini(&report->resolved);
	buf_fini(&report->geofences);
	buf_fini(&report->text);
}

/* The edges report unknown geofences as a problem. */
static bool write_is_fenced(const struct primary_report *report, const char *service,
			    const char *from, const char *primary)
{
	struct span geofences = buf_span(&report->geofences);

	return geofences_are_known(geofences) && !geofences_keep(geofences, service, from, primary);
}

/* The regions whose edges have the service; none if it is not steered, and so has no geofence. */
static region_set regions_with_service(const struct primary_report *report, const char *service)
{
	const struct steer_conf *conf = report->decision->conf;
	size_t index = steer_conf_service(conf, service);
	region_set regions = 0;

	EACH_REGION (i, index < conf->n_services ? conf->services[index].regions : 0) {
		enum finding finding = decision_sites(report->decision, index)[i].finding;

		if (finding != FINDING_UNKNOWN && finding != FINDING_STATIC &&
		    finding != FINDING_ENDPOINTS)
			regions |= region_bit(i);
	}
	return regions;
}

/* Names those of the `regions` whose writes may not go to `primary`; NULL: none. */
static const char *fenced_regions_text(struct primary_report *report, const char *service,
				       region_set regions, const char *primary)
{
	buf_reset(&report->text);
	EACH_REGION (i, regions) {
		const char *name = report->decision->conf->regions[i].name;

		if (write_is_fenced(report, service, name, primary))
			buf_printf(&report->text, "%s%s", report->text.len ? ", " : "", name);
	}
	return report->text.len ? buf_text(&report->text) : NULL;
}

static json_t *unknown_primary_text(const struct primary_row *row)
{
	if (row->state == PRIMARY_CONFLICT)
		return json_sprintf("Both %s and %s claim to be the primary of service %s, so "
				    "writes wait, and then get 503",
				    row->region, row->other, row->service);
	if (row->state == PRIMARY_PENDING)
		return json_sprintf("Region %s does not check for the primary of service %s yet, "
				    "so each region serves its own writes",
				    row->other, row->service);
	return json_sprintf(
		"No region is the primary of service %s, so writes wait, and then get 503",
		row->service);
}

static json_t *client_writes_text(const struct primary_report *report,
				  const struct primary_row *row, const char *region)
{
	if (row->state != PRIMARY_KNOWN)
		return unknown_primary_text(row);
	if (!region || strcmp(region, row->region) == 0)
		return json_sprintf("%s is the primary of service %s, and serves its writes",
				    row->region, row->service);
	size_t at = steer_conf_region(report->decision->conf, region);
	if (strcmp(region, row->other) == 0 || at >= report->decision->conf->n_regions ||
	    !(regions_with_service(report, row->service) & region_bit(at)))
		return json_sprintf("%s is the primary of service %s, but %s has no edge that "
				    "forwards writes there",
				    row->region, row->service, region);
	if (write_is_fenced(report, row->service, region, row->region))
		return json_sprintf("%s serves reads, and refuses writes with 403: a geofence "
				    "keeps them from %s, the primary of service %s",
				    region, row->region, row->service);
	return json_sprintf("%s serves reads, and forwards writes to %s, the primary of service %s",
			    region, row->region, row->service);
}

void primary_report_explain(const struct planner *planner, const struct view *view,
			    json_t *explanation)
{
	CLEANUP(primary_report_fini) struct primary_report report;
	const json_t *path = json_object_get(explanation, "path"),
		     *leaf = json_array_get(path, json_array_size(path) - 1);
	const json_t *region =
		json_object_get(leaf ?: json_object_get(explanation, "answer"), "region");
	struct primary_row row;

	primary_report_init(&report, planner, view);
	const struct steer_conf *conf = report.decision->conf;
	size_t name = steer_conf_name(conf, string_at(leaf ?: explanation, "name"));

	if (name < conf->n_names &&
	    primary_record_find(report.table, conf->names[name].service, &row))
		json_array_append_new(
			json_object_get(explanation, "steps"),
			json_pack("{s:s, s:o}", "step", "primary", "text",
				  client_writes_text(&report, &row, json_string_value(region))));
}

void primary_report_notes(const struct planner *planner, const struct view *view, json_t *notes)
{
	CLEANUP(primary_report_fini) struct primary_report report;
	struct primary_row row;

	primary_report_init(&report, planner, view);
	while (primary_record_next(&report.table, &row)) {
		const char *fenced =
			fenced_regions_text(&report, row.service,
					    regions_with_service(&report, row.service), row.region);

		if (row.state != PRIMARY_KNOWN)
			json_array_append_new(notes, unknown_primary_text(&row));
		else if (fenced)
			json_array_append_new(
				notes, json_sprintf("The primary of service %s is %s, so a "
						    "geofence refuses the writes that arrive in %s",
						    row.service, row.region, fenced));
	}
}

static void report_writes_fenced(struct primary_report *report, const char *service,
				 region_set regions, const char *primary, json_t *entry)
{
	const char *fenced = fenced_regions_text(report, service, regions, primary);

	if (fenced)
		readiness_add(entry, READINESS_WARNS, "writes_geofence",
			      "With the primary of service %s in %s, a geofence would refuse the "
			      "writes that arrive in %s",
			      service, primary, fenced);
}

void primary_report_loss(const struct planner *planner, const struct view *view, size_t lost,
			 region_set targets, json_t *entry)
{
	CLEANUP(primary_report_fini) struct primary_report report;
	struct primary_row row;

	primary_report_init(&report, planner, view);
	const struct steer_region_conf *regions = report.decision->conf->regions;

	while (primary_record_next(&report.table, &row)) {
		region_set left = regions_with_service(&report, row.service) & ~region_bit(lost);

		if (row.state != PRIMARY_KNOWN)
			continue;
		if (strcmp(row.region, regions[lost].name) != 0) {
			report_writes_fenced(&report, row.service, left & targets, row.region,
					     entry);
			continue;
		}
		readiness_add(entry, READINESS_WARNS, "writes",
			      "The region is the primary of service %s: writes would stop until "
			      "the database is promoted in another region, while reads go on",
			      row.service);
		EACH_REGION (i, left)
			report_writes_fenced(&report, row.service, left, regions[i].name, entry);
	}
}
