/* SPDX-License-Identifier: Apache-2.0
 *
 * gtms: each GTM is the shipped pilot and table, from a configuration that a user could write. The
 * cluster is not simulated (the other simulator does that): its views are made here, as late and as
 * wrong as it would have them.
 */
#include "traffic.h"

#include <math.h>

#include "cluster/records/region_rtt_record.h"

enum { DEAF_S = 2, BURIAL_S = 2 /* who is cut off finds one dead after the other */, N_EYES = 5 };
#define EPOCH_MS INT64_C(1798761600000)

static struct steer_time moment_of(const struct world_traffic *traffic, const struct gtm *gtm)
{
	return (struct steer_time){ traffic_now(traffic),
				    EPOCH_MS + traffic->now_s * MS_PER_S + gtm->clock_ms };
}

static void write_conf(const struct world_traffic *traffic, const char *rules, const char *database,
		       struct buf *out)
{
	buf_printf(out,
		   "node: {name: gtm, region: control}\ngeography: {database: %s}\nsteering: "
		   "%s\nregions:\n",
		   database, rules);
	for (size_t i = 0; i < N_PLACES; i++)
		buf_printf(out,
			   "- {name: %s, location: {latitude: %g, longitude: %g}, addresses: "
			   "[10.0.0.%zu/32]}\n",
			   places[i].name, places[i].where.latitude, places[i].where.longitude, i);
	buf_printf(out,
		   "dns: {listen: ['127.0.0.1:53'], zones: [{name: test, file: zone, steer: "
		   "[{name: www.test, service: web, ttl: %ds",
		   TTL_S);
	if (traffic->method >= METHOD_ROUND_ROBIN) {
		buf_add_str(out, ", policy: weighted, weights: {");
		for (size_t i = 0; i < N_PLACES; i++)
			buf_printf(out, "%s: %.0f, ", places[i].name,
				   traffic->method == METHOD_WEIGHTED ? traffic->regions[i].said_rps
								      : 1);
		buf_add_str(out, "}");
	}
	buf_add_str(out, "}]}]}\n");
}

void gtms_start(struct world_traffic *traffic, const char *rules)
{
	FILE *database = tmpfile();
	CLEANUP(buf_fini) struct buf text;
	char path[64];
	void *root;

	buf_init(&text, 65536);
	MUST(database);
	people_write_places(traffic, database);
	MUST(fflush(database) == 0);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fileno(database));
	write_conf(traffic, rules, path, &text);
	MUST(conf_read_text(buf_span(&text), "gtm.yaml", &gtm_section, &traffic->conf, &root) == 0);
	if (conf_n_errors(traffic->conf)) {
		fprintf(stderr, "the rules are wrong: %s\n", conf_error_at(traffic->conf, 0)->text);
		exit(64);
	}
	MUST(gtm_steering_read(traffic->conf, root, &traffic->steering) == 0 &&
	     traffic->steering.geo);
	fclose(database);
	for (size_t i = 0; i < N_GTMS; i++)
		gtms_restart(traffic, &traffic->gtms[i], false);
}

void gtms_restart(struct world_traffic *traffic, struct gtm *gtm, bool has_disk)
{
	struct planner *before = gtm->pilot;

	MUST(planner_new(&traffic->steering.conf, NULL, moment_of(traffic, gtm), &gtm->pilot) == 0);
	for (enum saved_part part = 0; has_disk && part < N_SAVED_PARTS; part++) {
		CLEANUP(buf_fini) struct buf file;

		buf_init(&file, SAVED_MAX_BYTES);
		MUST(planner_save(before, part, moment_of(traffic, gtm), &file) == 0);
		MUST(planner_load(gtm->pilot, buf_span(&file), moment_of(traffic, gtm)));
	}
	gtm->remembers = has_disk;
	moves_free(gtm->moves);
	gtm->moves = moves_new(traffic_now(traffic));
	MUST(gtm->moves);
	gtm->is_new = true;
	planner_free(before);
}

void gtms_stop(struct world_traffic *traffic)
{
	for (size_t i = 0; i < N_GTMS; i++) {
		snapshot_unref(steer_table_snapshot(traffic->gtms[i].table));
		planner_free(traffic->gtms[i].pilot);
		moves_free(traffic->gtms[i].moves);
	}
	gtm_steering_fini(&traffic->steering);
	conf_free(traffic->conf);
}

struct steer_answer gtms_ask(const struct steer_table *table, uint32_t ip, bool has_ecs)
{
	uint32_t bytes = htonl(ip);
	const struct addr resolver = addr_from_ip(span_of(&bytes, 4), 0);
	const struct client_net client =
		has_ecs ? client_net_of_ecs(1, 24, span_of(&bytes, 3), NULL)
			: client_net_of_addr(&resolver);
	struct steer_answer answer;

	if (steer_choose(table, 0, DNS_TYPE_A, &client, &answer) != STEER_CHOSEN)
		answer.region = -1;
	return answer;
}

/* ---- what they hear ------------------------------------------------------------------------- */

static bool is_seen_dark(const struct world_traffic *traffic, size_t region)
{
	return traffic->regions[region].is_dark &&
	       traffic->now_s >= traffic->regions[region].dark_s + DETECTION_S;
}

static void tell_probe_votes(const struct world_traffic *traffic, struct gtm *gtm)
{
	struct site_votes sites[N_PLACES];
	struct unreachable *set;

	for (size_t i = 0; i < N_PLACES; i++) {
		uint16_t n_failed = is_seen_dark(traffic, i) ? N_EYES : 0;

		sites[i] = (struct site_votes){ site_votes_key("web", places[i].name),
						N_EYES - n_failed, n_failed, .has_votes = true };
	}
	MUST(unreachable_new(NULL, 0, &(struct reach_request){ 0 }, &set) == 0);
	MUST(unreachable_set_sites(set, sites, N_PLACES) == 0);
	planner_set_unreachable(gtm->pilot, set);
	unreachable_unref(set);
}

static struct span region_rtt_record(const struct region *region, struct view *view)
{
	struct region_rtts rtts = { .n = N_PLACES };
	CLEANUP(buf_fini) struct buf record;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	for (size_t i = 0; i < N_PLACES; i++)
		rtts.rows[i] = (struct region_rtt_row){ span_str(places[i].name),
							region->gossip_rtt_ms[i] };
	region_rtts_pack(&rtts, &record);
	return view_bytes(view, buf_span(&record));
}

static void tell_load(const struct world_traffic *traffic, const struct gtm *gtm,
		      const struct region *region, struct view *view, struct view_member *edge)
{
	size_t at = (size_t)MAX(traffic->now_s - gtm->stale_s, 0) % ARRAY_LEN(region->told_rps);
	double rps = region->told_rps[at];
	struct error_report errors = { .is_present = true };

	edge->load_rps = edge->services->load_rps = (uint32_t)rps;
	if (region->told_errors[at].service)
		error_report_add_row(&errors, &region->told_errors[at]);
	edge->errors = view_errors(view, &errors);
	if (traffic->scenario->hides_capacity)
		return;
	edge->capacity_rps = (uint32_t)region->said_rps;
	if (region->said_rps >
	    region->capacity_rps) /* its processors know better, up to all they have */
		edge->busy_permille = (uint32_t)(1000 * fmin(1, rps / region->capacity_rps));
}

static void tell_edge(const struct world_traffic *traffic, const struct gtm *gtm, size_t number,
		      struct view *view)
{
	const struct region *region = &traffic->regions[number];
	struct view_member *edge = &view->members[number];
	bool is_unheard = gtm->unheard & region_bit(number);
	int n_before = __builtin_popcountll(gtm->unheard & (region_bit(number) - 1));

	edge->name = edge->region = places[number].name;
	edge->roles = ROLE_EDGE;
	edge->addresses[edge->n_addresses++] =
		addr_from_ip(span_of((uint8_t[]){ 10, 0, 0, (uint8_t)number }, 4), 0);
	edge->services = view_services(view, 1);
	MUST(edge->services);
	edge->services[edge->n_services++] = (struct view_service){
		.name = "web", .health = HEALTH_UP, .share_pct = (uint16_t)region->works_pct
	};
	if (traffic->method == METHOD_GEO)
		return;
	if (region->works_pct < 100)
		edge->services->health = region->works_pct ? HEALTH_DEGRADED : HEALTH_DOWN;
	edge->is_cached = is_unheard && gtm->remembers;
	if (is_unheard ? !gtm->remembers && traffic->now_s >= gtm->unheard_s + DETECTION_S +
								      n_before * BURIAL_S
		       : is_seen_dark(traffic, number))
		edge->state = MEMBER_DEAD;
	if (traffic->method != METHOD_MERIDIAN)
		return;
	tell_load(traffic, gtm, region, view, edge);
	edge->records[RECORD_REGION_RTTS] = region_rtt_record(region, view);
}

static struct view *view_of(const struct world_traffic *traffic, const struct gtm *gtm)
{
	struct view *view = view_new(N_PLACES + N_GTMS);

	MUST(view);
	for (size_t i = 0; i < view->n_members; i++)
		view->members[i].id.bytes[0] = (uint8_t)i;
	view->self.bytes[0] = (uint8_t)(N_PLACES + (gtm - traffic->gtms));
	view->is_isolated =
		gtm->unheard == ALL_REGIONS && traffic->now_s >= gtm->unheard_s + DEAF_S;
	for (size_t i = 0; i < N_PLACES; i++)
		tell_edge(traffic, gtm, i, view);
	for (size_t i = 0; i < N_GTMS; i++) {
		struct view_member *peer = &view->members[N_PLACES + i];

		peer->name = peer->region = "control";
		peer->roles = ROLE_GTM;
		peer->state = traffic->gtms[i].unheard == gtm->unheard ? MEMBER_ALIVE : MEMBER_DEAD;
		for (enum record_kind note = RECORD_ADMISSION; note <= RECORD_OVERRIDES; note++)
			peer->records[note] =
				view_bytes(view, planner_record(traffic->gtms[i].pilot, note));
	}
	return view;
}

static void tell_latency(struct world_traffic *traffic, size_t region)
{
	const struct member_id from = { { (uint8_t)region } };
	struct digest_row row;

	while (rtt_table_next_change(traffic->regions[region].rtts, traffic_now(traffic), &row)) {
		for (struct gtm *gtm = traffic->gtms; gtm < traffic->gtms + N_GTMS; gtm++) {
			if (!(gtm->unheard & region_bit(region)))
				MUST(planner_add_rtts(gtm->pilot, places[region].name, &from, &row,
						      1, traffic_now(traffic)) == 0);
		}
	}
}

void gtms_catch_up(struct world_traffic *traffic, struct gtm *gtm)
{
	struct digest_row rows[DIGEST_MAX_ROWS];

	for (size_t i = 0; i < N_PLACES; i++) {
		const struct member_id from = { { (uint8_t)i } };
		struct rtt_cursor mark = { 0 };

		for (bool more = gtm->unheard & region_bit(i); more; more = mark.slot) {
			size_t n = rtt_table_read(traffic->regions[i].rtts, &mark,
						  traffic_now(traffic), DIGEST_MAX_ROWS, rows);

			MUST(planner_add_rtts(gtm->pilot, places[i].name, &from, rows, n,
					      traffic_now(traffic)) == 0);
		}
	}
}

/* They decide at the same moment, so neither knows yet what the other does. */
void gtms_step(struct world_traffic *traffic)
{
	struct view *views[N_GTMS];

	for (size_t i = 0; i < N_PLACES; i++)
		tell_latency(traffic, i);
	for (size_t i = 0; i < N_GTMS; i++)
		views[i] = view_of(traffic, &traffic->gtms[i]);
	for (size_t i = 0; i < N_GTMS; i++) {
		struct gtm *gtm = &traffic->gtms[i];
		struct steer_table *before = gtm->table;

		if (traffic->scenario->has_probes)
			tell_probe_votes(traffic, gtm);
		MUST(planner_step(gtm->pilot, views[i], moment_of(traffic, gtm)) >= 0);
		MUST(steer_table_for_zones(planner_decision(gtm->pilot), NULL, before,
					   &gtm->table) == 0);
		int r = moves_update(gtm->moves, gtm->is_new ? NULL : before, gtm->table,
				     traffic_now(traffic));
		MUST(r >= 0);
		traffic->moves_serial += (uint64_t)r;
		if (r && i == 0 && before)
			connections_watch(traffic, before, gtm->table);
		gtm->is_new = false;
		if (before)
			snapshot_unref(steer_table_snapshot(before));
		view_unref(views[i]);
	}
}
