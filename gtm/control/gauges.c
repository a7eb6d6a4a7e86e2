/* SPDX-License-Identifier: Apache-2.0
 *
 * gauges: the GTM's per-site and per-zone gauges, computed when /metrics is scraped.
 */
#include "gtm/control/control_priv.h"
#include "gtm/control/gtm_problems.h"

enum { UP, DRAINED, EDGES, EDGES_UP, ADMITTED, LOAD, SHED, ZONE_UP, SERIAL, EXPIRY, VALIDITY };
/* clang-format off */
static const struct metric_def defs[] = {
	[UP]       = { "meridian_gtm_site_up",             METRIC_GAUGE, "Is 1 while the region receives clients of the service, and 0 while it is down or drained. A site is one service in one region." },
	[DRAINED]  = { "meridian_gtm_site_drained",        METRIC_GAUGE, "Is 1 while an operator has drained the service in the region, or all its edges there are draining, otherwise 0." },
	[EDGES]    = { "meridian_gtm_site_edges",          METRIC_GAUGE, "Reports the number of live edges in the region that have the service configured." },
	[EDGES_UP] = { "meridian_gtm_site_edges_up",       METRIC_GAUGE, "Reports the number of edges in the region on which the service is healthy." },
	[ADMITTED] = { "meridian_gtm_site_admitted_ratio", METRIC_GAUGE, "Reports the share of the region's own clients that DNS still sends to it for the service, from 0 to 1. Own clients are those for which it is the nearest region. To lower overall latency, the GTM may swap some of these clients for an equal load from other regions." },
	[LOAD]     = { "meridian_gtm_site_load_ratio",     METRIC_GAUGE, "Reports utilization (load divided by capacity) of the service in the region, or of the whole region if that is higher. It is absent if no capacity is configured." },
	[SHED]     = { "meridian_gtm_site_error_shed_ratio", METRIC_GAUGE, "Reports the share of the region's clients that error steering has moved away because requests fail there, from 0 to 1." },
	[ZONE_UP]  = { "meridian_gtm_zone_up",             METRIC_GAUGE, "Is 0 if a secondary zone has not been transferred from its primaries or has expired, otherwise 1." },
	[SERIAL]   = { "meridian_gtm_zone_serial",         METRIC_GAUGE, "Reports the zone's SOA serial number." },
	[EXPIRY]   = { "meridian_gtm_zone_signature_expiry_timestamp_seconds", METRIC_GAUGE, "Reports the Unix time at which the earliest DNSSEC signature that this GTM made for the zone expires." },
	[VALIDITY] = { "meridian_gtm_zone_signature_validity_seconds",         METRIC_GAUGE, "Reports the validity period of a new DNSSEC signature, in seconds. Signatures are renewed after half of that period." },
};
/* clang-format on */

static void write_site_gauges(struct metric_scrape *sheet, const struct site_status *site,
			      const char *const *labels)
{
	metric_emit(sheet, &defs[UP], labels, site->is_up);
	metric_emit(sheet, &defs[DRAINED], labels, site->is_out || finding_is_drain(site->finding));
	metric_emit(sheet, &defs[EDGES], labels, site->n_live);
	metric_emit(sheet, &defs[EDGES_UP], labels, site->n_works);
	metric_emit(sheet, &defs[ADMITTED], labels, site->admits.own_permille / 1000.0);
	metric_emit(sheet, &defs[SHED], labels, site->errors.shed_permille / 1000.0);
	if (site->has_capacity)
		metric_emit(sheet, &defs[LOAD], labels, site->full_pct / 100.0);
}

/* A region that has never had the service is not down. */
static void write_service_gauges(struct metric_scrape *sheet, const struct decision *decision,
				 size_t service)
{
	const struct steer_conf *conf = decision->conf;
	const struct site_status *states = decision_sites(decision, service);

	for (size_t i = 0; i < conf->n_regions; i++) {
		if ((conf->services[service].regions & region_bit(i)) &&
		    states[i].finding != FINDING_UNKNOWN)
			write_site_gauges(sheet, &states[i],
					  METRIC_LABELS("service", conf->services[service].name,
							"region", conf->regions[i].name));
	}
}

static void write_zone_gauges(struct metric_scrape *sheet, const struct gtm_control *control,
			      size_t i)
{
	const struct gtm_config *config = control->config;
	const struct zone *zone = zone_set_at(config->zones, i);
	const struct gtm_signing *signing = gtm_signing_of(zone);
	int64_t until_s = gtm_problems_signed_until(control, i);
	char name[ZONE_MAX_NAME * 4];
	const char *const *labels =
		METRIC_LABELS("zone", zone_name_to_text(zone_name(zone), name, sizeof(name)));

	metric_emit(sheet, &defs[ZONE_UP], labels, !zone_is_unavailable(zone));
	if (!zone_is_absent(zone))
		metric_emit(sheet, &defs[SERIAL], labels, zone_serial(zone));
	if (!signing || until_s == INT64_MAX)
		return;
	metric_emit(sheet, &defs[EXPIRY], labels, (double)until_s);
	metric_emit(sheet, &defs[VALIDITY], labels, (double)signing->signer.validity_s);
}

void gtm_write_gauges(struct metric_scrape *sheet, void *arg)
{
	const struct gtm_control *control = OBJ_CAST(struct gtm_control, arg, CONTROL_KIND);
	const struct decision *decision = planner_decision(control->planner);

	for (size_t i = 0; i < decision->conf->n_services; i++)
		write_service_gauges(sheet, decision, i);
	for (size_t i = 0; i < zone_set_n_zones(control->config->zones); i++)
		write_zone_gauges(sheet, control, i);
	replica_set_write_gauges(control->replicas, sheet);
	gtm_targets_write_metrics(control->targets, sheet);
}
