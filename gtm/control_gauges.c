/* SPDX-License-Identifier: Apache-2.0
 *
 * control_gauges: what is decided of each service in each region, and how the zones are, for a
 * monitor that asks.
 */
#include "gtm/control_priv.h"

enum { UP, DRAINED, EDGES, EDGES_UP, ADMITTED, LOAD, SHED, ZONE_UP, SERIAL, EXPIRY, VALIDITY };
/* clang-format off */
static const struct metric_def defs[] = {
	[UP]       = { "meridian_gtm_site_up",             METRIC_GAUGE, "1: the region is given clients of the service; 0: it is down, or drained" },
	[DRAINED]  = { "meridian_gtm_site_drained",        METRIC_GAUGE, "1: an operator has taken the service out of the region, or all its edges there drain" },
	[EDGES]    = { "meridian_gtm_site_edges",          METRIC_GAUGE, "live edges of the region that have the service" },
	[EDGES_UP] = { "meridian_gtm_site_edges_up",       METRIC_GAUGE, "edges of the region at which the service works" },
	[ADMITTED] = { "meridian_gtm_site_admitted_ratio", METRIC_GAUGE, "the share of its nearest clients that the region is given" },
	[LOAD]     = { "meridian_gtm_site_load_ratio",     METRIC_GAUGE, "load by capacity, the service's or the region's, whichever is fuller; absent without a capacity" },
	[SHED]     = { "meridian_gtm_site_error_shed_ratio", METRIC_GAUGE, "the share of its clients that is moved away from the region because its requests fail" },
	[ZONE_UP]  = { "meridian_gtm_zone_up",             METRIC_GAUGE, "0: a zone has not come from its primaries, or has expired" },
	[SERIAL]   = { "meridian_gtm_zone_serial",         METRIC_GAUGE, "the serial of a zone's SOA" },
	[EXPIRY]   = { "meridian_gtm_zone_signature_expiry_timestamp_seconds", METRIC_GAUGE, "when the first of our signatures in a zone ends" },
	[VALIDITY] = { "meridian_gtm_zone_signature_validity_seconds",         METRIC_GAUGE, "how long a new signature holds; it is made anew after half of that" },
};
/* clang-format on */

static void say_site(struct metric_sheet *sheet, const struct standing *standing,
		     const char *const *labels)
{
	metric_say(sheet, &defs[UP], labels, standing->is_up);
	metric_say(sheet, &defs[DRAINED], labels,
		   standing->is_out || standing->finding == FINDING_RESTING);
	metric_say(sheet, &defs[EDGES], labels, standing->n_live);
	metric_say(sheet, &defs[EDGES_UP], labels, standing->n_works);
	metric_say(sheet, &defs[ADMITTED], labels, standing->admits.own_permille / 1000.0);
	metric_say(sheet, &defs[SHED], labels, standing->errors.shed_permille / 1000.0);
	if (standing->has_capacity)
		metric_say(sheet, &defs[LOAD], labels, standing->full_pct / 100.0);
}

/* A region that has never had the service is not down. */
static void say_service(struct metric_sheet *sheet, const struct course *course, size_t service)
{
	const struct steer_conf *conf = course->conf;
	const struct standing *standings = course_standings(course, service);

	for (size_t i = 0; i < conf->n_regions; i++) {
		if ((conf->services[service].regions & region_bit(i)) &&
		    standings[i].finding != FINDING_UNKNOWN)
			say_site(sheet, &standings[i],
				 METRIC_LABELS("service", conf->services[service].name, "region",
					       conf->regions[i].name));
	}
}

static void say_zone(struct metric_sheet *sheet, const struct control *control, size_t i)
{
	const struct gtm_plan *plan = control->plan;
	const struct zone *zone = zone_set_at(plan->zones, i);
	const struct gtm_signing *signing = gtm_signing_of(zone);
	int64_t until_s = refresher_signed_until(control->refresher, i);
	char name[ZONE_MAX_NAME * 4];
	const char *const *labels =
		METRIC_LABELS("zone", zone_name_to_text(zone_name(zone), name, sizeof(name)));

	metric_say(sheet, &defs[ZONE_UP], labels, !zone_is_absent(zone));
	if (!zone_is_absent(zone))
		metric_say(sheet, &defs[SERIAL], labels, zone_serial(zone));
	if (!signing || until_s == INT64_MAX)
		return;
	int64_t validity_s = signing->signer.validity_s;
	if (plan->book && plan->gtm->dns.zones[i].n_steer) /* some end an eighth earlier */
		until_s = MIN(until_s, sign_book_began_s(plan->book) + validity_s - validity_s / 8);
	metric_say(sheet, &defs[EXPIRY], labels, (double)until_s);
	metric_say(sheet, &defs[VALIDITY], labels, (double)validity_s);
}

static void on_asked(struct metric_sheet *sheet, void *arg)
{
	const struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct course *course = pilot_course(control->pilot);

	for (size_t i = 0; i < course->conf->n_services; i++)
		say_service(sheet, course, i);
	for (size_t i = 0; i < zone_set_n_zones(control->plan->zones); i++)
		say_zone(sheet, control, i);
}

void control_gauges_start(struct control *control)
{
	control->gauges = (struct metric_source){ .fn = on_asked, .arg = control };
	metric_source_add(&control->gauges);
}
