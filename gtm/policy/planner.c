/* SPDX-License-Identifier: Apache-2.0
 *
 * planner: one steering step. planner_step(), at the end, calls its stages in order.
 */
#include "gtm/policy/planner_priv.h"

#include "core/base/hash.h"
#include "core/log/log.h"

enum { CLIENTELE_MS = 5 * 60 * 1000 };

/* ---- life cycle ---- */

static int make_services(struct pilot *pilot)
{
	size_t n = pilot->conf->n_regions;

	pilot->services = calloc(pilot->conf->n_services + 1, sizeof(*pilot->services));
	if (!pilot->services)
		return err_new(-ENOMEM);
	EACH_SERVICE (pilot, service) {
		service->conf = &pilot->conf->services[service - pilot->services];
		service->sites = calloc(n + 1, sizeof(*service->sites));
		service->room = (struct room){ .sites = calloc(n + 1, sizeof(struct room_site)),
					       .n_sites = n };
		if (!service->sites || !service->room.sites)
			return err_new(-ENOMEM);
	}
	return 0;
}

/* `was` has each region's previous index. */
static void inherit_service(struct pilot_service *service, const struct pilot_service *before,
			    const uint8_t *was)
{
	struct room room = before->room;

	room.sites = service->room.sites;
	room.n_sites = service->room.n_sites;
	service->room = room;
	memcpy(service->kept_rounds, before->kept_rounds, sizeof(service->kept_rounds));
	for (size_t i = 0; i < room.n_sites; i++) {
		if (was[i] == NO_REGION)
			continue;
		service->sites[i] = before->sites[was[i]];
		room.sites[i] = before->room.sites[was[i]];
	}
}

static void inherit(struct pilot *pilot, const struct pilot *before)
{
	uint8_t was[STEER_MAX_REGIONS] = { 0 };

	pilot->orders = before->orders;
	pilot_set_unreachable(pilot, before->unreachable);
	pilot->kept_at = before->kept_at;
	pilot->started_at = before->started_at;
	pilot->errors_at = before->errors_at;
	pilot->contact.is_cut_off = before->contact.is_cut_off;
	pilot->contact.cut_off_at = before->contact.cut_off_at;
	for (size_t i = 0; i < pilot->conf->n_regions; i++) {
		was[i] =
			ground_region(before->conf->ground, span_str(pilot->conf->regions[i].name));
		if (was[i] == NO_REGION)
			continue;
		pilot->contact.regions[i] = before->contact.regions[was[i]];
		crew_ref(pilot->contact.regions[i].now);
		crew_ref(pilot->contact.regions[i].whole);
	}
	EACH_SERVICE (pilot, service) {
		size_t its = steer_conf_service(before->conf, service->conf->name);

		if (its < before->conf->n_services)
			inherit_service(service, &before->services[its], was);
	}
}

/* If the baseline has changed, the measurements are saved and loaded again, as in a restart. */
static int open_survey(struct pilot *pilot, const struct pilot *before, struct moment moment)
{
	CLEANUP(buf_fini) struct buf logbook;

	buf_init(&logbook, LOGBOOK_MAX_BYTES);
	if (before && before->conf->ground->stamp == pilot->conf->ground->stamp) {
		pilot->survey = survey_ref(before->survey);
		return 0;
	}
	int r = survey_new(pilot->conf->ground, &pilot->survey);
	if (r == 0 && before)
		r = pilot_write(before, LOGBOOK_LATENCY, moment, &logbook);
	if (r == 0 && before && !pilot_recall(pilot, buf_span(&logbook), moment))
		r = err_new(-ENOMEM);
	return err_pass(r);
}

int pilot_new(const struct steer_conf *conf, const struct pilot *before, struct moment moment,
	      struct pilot **ret_pilot)
{
	struct pilot *pilot = calloc(1, sizeof(*pilot));

	if (!pilot)
		return err_new(-ENOMEM);
	pilot->conf = conf;
	pilot->started_at = pilot->errors_at = moment.now;
	for (size_t i = 0; i < N_NOTES; i++)
		buf_init(&pilot->notes[i], NOTE_MAX_BYTES);
	int r = make_services(pilot);
	if (r == 0)
		r = open_survey(pilot, before, moment);
	if (r < 0) {
		pilot_free(pilot);
		return err_pass(r);
	}
	if (before)
		inherit(pilot, before);
	*ret_pilot = pilot;
	return 0;
}

void pilot_free(struct pilot *pilot)
{
	if (!pilot)
		return;
	for (size_t i = 0; pilot->services && i < pilot->conf->n_services; i++) {
		free(pilot->services[i].sites);
		free(pilot->services[i].room.sites);
	}
	free(pilot->services);
	for (size_t i = 0; i < N_NOTES; i++)
		buf_fini(&pilot->notes[i]);
	if (pilot->course)
		snapshot_unref(&pilot->course->snapshot);
	contact_fini(&pilot->contact);
	unreachable_unref(pilot->unreachable);
	survey_unref(pilot->survey);
	free(pilot);
}

struct orders *pilot_orders(struct pilot *pilot)
{
	return &pilot->orders;
}

void pilot_set_unreachable(struct pilot *pilot, struct unreachable *unreachable)
{
	unreachable_ref(unreachable);
	unreachable_unref(pilot->unreachable);
	pilot->unreachable = unreachable;
}

const struct survey *pilot_survey(const struct pilot *pilot)
{
	return pilot->survey;
}

struct course *pilot_course(const struct pilot *pilot)
{
	return pilot->course;
}

struct span pilot_note(const struct pilot *pilot, enum note note)
{
	return buf_span(&pilot->notes[note]);
}

/* ---- input from other members ---- */

size_t pilot_hear(struct pilot *pilot, const char *region, const struct member_id *from,
		  const struct digest_row *rows, size_t n, mono_t now)
{
	const struct survey_news news = {
		.region = ground_region(pilot->conf->ground, span_str(region)),
		.teller = (uint16_t)(1 + hash_fixed(span_of(from->bytes, MEMBER_ID_BYTES), 0) %
						 UINT16_MAX),
		.rows = rows,
		.n_rows = n,
	};

	return news.region == NO_REGION
		       ? 0
		       : survey_hear(pilot->survey, pilot->conf->ground, &news, now);
}

static void listen_to_peers(struct pilot *pilot, const struct view *view, mono_t now)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *peer = &view->members[i];

		if (!(peer->roles & ROLE_GTM) || !member_is_known_live(peer) ||
		    member_id_equal(&peer->id, &view->self))
			continue;
		orders_merge(&pilot->orders, peer->notes[NOTE_ORDERS], now);
		if (!pilot->contact.is_cut_off)
			pilot_merge_gates(pilot, peer->notes[NOTE_GATES], now);
	}
}

/* ---- health --------------------------------------------------------------------------------- */

static const struct crew *last_heard(const struct contact_with *contact)
{
	return contact->hearing != HEARING_WELL && contact->whole ? contact->whole : contact->now;
}

static void find(struct pilot *pilot, struct pilot_service *service, const struct outside *outsides,
		 mono_t now)
{
	for (size_t i = 0; i < pilot->conf->n_regions; i++) {
		const struct steer_region_conf *region = &pilot->conf->regions[i];
		struct pilot_site *site = &service->sites[i];

		site->signs = (struct signs){
			.contact = &pilot->contact.regions[i],
			.inside = signs_inside(last_heard(&pilot->contact.regions[i]),
					       service->conf->name, region, pilot->unreachable),
			.outside = outsides[i],
		};
		site->signs.has_static = site->signs.inside.n_static > 0;
		site->finding = verdict_find(&site->verdict, &pilot->conf->rules->health,
					     &site->signs, now);
		site->ordered = orders_for(&pilot->orders, service->conf->name, region->name, now);
	}
}

static bool works(const struct pilot_site *site)
{
	return site->ordered.permille &&
	       (finding_works(site->finding) || site->ordered.is_forced_up);
}

static struct pilot_site *sites_of(const struct pilot *pilot, const char *service)
{
	return pilot->services[steer_conf_service(pilot->conf, service)].sites;
}

/* Applies `depends_on`. Returns true if another site went down for it. */
static bool pass_on_needs(struct pilot *pilot)
{
	const struct steer_conf *conf = pilot->conf;
	bool has_spread = false;

	for (const struct steer_name_conf *name = conf->names; name < conf->names + conf->n_names;
	     name++) {
		for (size_t i = 0; i < name->n_needs * conf->n_regions; i++) {
			size_t need = i / conf->n_regions, region = i % conf->n_regions;
			struct pilot_site *site = &sites_of(pilot, name->service)[region];

			if (finding_works(site->finding) && site->ordered.permille &&
			    !works(&sites_of(pilot, name->needs[need])[region])) {
				site->finding = FINDING_NEEDS;
				has_spread = true;
			}
		}
	}
	return has_spread;
}

/* A single-region name fails open anyway, and must not hasten failback for other names. */
static void find_needed(struct pilot *pilot)
{
	const struct steer_conf *conf = pilot->conf;

	EACH_SERVICE (pilot, service)
		service->known = service->needed = 0;
	for (const struct steer_name_conf *name = conf->names; name < conf->names + conf->n_names;
	     name++) {
		struct pilot_service *service =
			&pilot->services[steer_conf_service(conf, name->service)];
		region_set known = 0;
		int n_up = 0;

		for (size_t i = 0; i < name->n_regions; i++) {
			const struct pilot_site *site = &service->sites[name->regions[i]];

			known |=
				site->finding == FINDING_UNKNOWN ? 0 : region_bit(name->regions[i]);
			n_up += site->verdict.is_up && works(site);
		}
		service->known |= known;
		if (2 * n_up < __builtin_popcountll(known) &&
		    (name->n_regions > 1 || name == service->conf->leads[name->regions[0]]))
			service->needed |= known;
	}
}

static void judge(struct pilot *pilot, struct pilot_service *service, mono_t now)
{
	for (size_t i = 0; i < pilot->conf->n_regions; i++) {
		struct pilot_site *site = &service->sites[i];
		struct room_site *room = &service->room.sites[i];

		verdict_follow(&site->verdict, &pilot->conf->rules->health, site->finding,
			       service->needed & region_bit(i), now);
		if (!site->ordered.permille) /* failures during maintenance are expected */
			site->verdict.penalty = 0;
		uint16_t permille =
			site->ordered.is_forced_up ? ALL_PERMILLE : site->verdict.permille;
		room->ceiling_permille =
			service->known & region_bit(i) ? MIN(permille, site->ordered.permille) : 0;
		room->usage = site->signs.inside.usage;
		room->is_measured =
			site->signs.contact->hearing == HEARING_WELL || site->signs.has_static;
		if (site->signs.has_static)
			room->usage.capacity_rps = NO_LIMIT_RPS;
		else if (!site->signs.inside.n_works ||
			 site->finding ==
				 FINDING_STARTING) /* if it is up, all edges are answered */
			room->usage.capacity_rps = pilot->usages[i].capacity_rps;
	}
}

static int judge_all(struct pilot *pilot, const struct view *view, mono_t now)
{
	const struct steer_conf *conf = pilot->conf;
	CLEANUP(free_drop)
	struct outside *outsides =
		calloc(conf->n_services * conf->n_regions + 1, sizeof(*outsides));

	if (!outsides)
		return err_new(-ENOMEM);
	int r = signs_outside(conf, view, outsides);
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < conf->n_regions; i++) {
		pilot->usages[i] = signs_usage(last_heard(&pilot->contact.regions[i]),
					       &conf->regions[i], pilot->unreachable);
		if (conf->regions[i].n_static_addresses)
			pilot->usages[i].capacity_rps = NO_LIMIT_RPS;
	}
	for (size_t i = 0; i < conf->n_services; i++)
		find(pilot, &pilot->services[i], outsides + i * conf->n_regions, now);
	while (pass_on_needs(pilot))
		continue;
	find_needed(pilot);
	EACH_SERVICE (pilot, service)
		judge(pilot, service, now);
	return err_pass(pilot_limit_errors(pilot, view, now));
}

/* ---- spillover ---- */

bool pilot_model(struct pilot *pilot, const struct pilot_service *service)
{
	if (service->conf->lead)
		flow_init(&pilot->flow, pilot->conf, service->conf, service->known,
			  &pilot->clientele);
	return service->conf->lead;
}

static bool has_gates(const struct pilot_service *service)
{
	return service->conf->lead && service->conf->lead->policy != STEER_ALL;
}

/* Returns true if the admitted shares of any service have changed. */
static bool record(struct pilot *pilot, mono_t now)
{
	bool has_changed = false;

	EACH_SERVICE (pilot, service) {
		bool any_down = false;

		for (size_t i = 0; i < pilot->conf->n_regions; i++)
			any_down |= (service->known & region_bit(i)) &&
				    !service->room.sites[i].ceiling_permille;
		if (service->conf->lead && service->known)
			has_changed |=
				room_record(&service->room,
					    steer_name_ttl_s(service->conf->lead, any_down), now);
	}
	return has_changed;
}

static void make_room(struct pilot *pilot, mono_t now)
{
	const struct room_conf *conf = &pilot->conf->rules->room;

	for (size_t i = 0; i < pilot->conf->n_regions; i++)
		pilot->wholes[i] = (struct room_whole){ pilot->usages[i].capacity_rps,
							pilot->usages[i].load_rps, 0 };
	EACH_SERVICE (pilot, service) {
		if (has_gates(service) && pilot_model(pilot, service))
			room_expect(&service->room, conf, &pilot->flow, pilot->wholes, now);
	}
	EACH_SERVICE (pilot, service) {
		if (has_gates(service) && pilot_model(pilot, service))
			room_settle(&service->room, conf, &pilot->flow, pilot->wholes, now);
	}
	(void)record(pilot, now);
}

static void keep_gates(struct pilot *pilot, enum kept as)
{
	EACH_SERVICE (pilot, service) {
		service->kept_rounds[as] = service->room.round;
		for (size_t i = 0; i < pilot->conf->n_regions; i++)
			service->sites[i].kept_closed[as] = service->room.sites[i].closed;
	}
}

static void age_gates(struct pilot *pilot)
{
	EACH_SERVICE (pilot, service) {
		service->kept_rounds[KEPT_CALM] = service->kept_rounds[KEPT_NEXT];
		for (struct pilot_site *site = service->sites;
		     site < service->sites + pilot->conf->n_regions; site++)
			site->kept_closed[KEPT_CALM] = site->kept_closed[KEPT_NEXT];
	}
}

static void go_back(struct pilot *pilot)
{
	EACH_SERVICE (pilot, service) {
		service->room.round = service->kept_rounds[KEPT_CALM];
		for (size_t i = 0; i < pilot->conf->n_regions; i++)
			service->room.sites[i].closed = service->sites[i].kept_closed[KEPT_CALM];
	}
}

/* Before it detects a partition, the GTM takes regions for failed and moves load for their clients,
 * so it then rolls admission back. A large cluster is never calm; there, a checkpoint older than
 * the loss window is used. */
static void mind_the_calm(struct pilot *pilot, bool was_cut_off, mono_t now)
{
	if (pilot->contact.is_cut_off && !was_cut_off)
		go_back(pilot);
	else if (contact_is_calm(&pilot->contact, pilot->conf->n_regions, now))
		keep_gates(pilot, KEPT_CALM);
	else if (mono_diff_ms(now, pilot->kept_at) > CONTACT_AT_ONCE_MS)
		age_gates(pilot);
	else
		return;
	keep_gates(pilot, KEPT_NEXT);
	pilot->kept_at = now;
}

/* ---- proximity ---- */

static region_set open_for_trials(const struct pilot *pilot)
{
	const struct steer_conf *conf = pilot->conf;
	region_set open = 0;

	for (size_t n = 0; pilot->course && !pilot->contact.is_cut_off && n < conf->n_names; n++) {
		const struct steer_name_conf *name = &conf->names[n];
		const struct standing *standings =
			course_standings(pilot->course, steer_conf_service(conf, name->service));

		for (size_t i = 0; name->explores && i < name->n_regions; i++)
			open |= standings[name->regions[i]].is_roomy ? region_bit(name->regions[i])
								     : 0;
	}
	return open;
}

/* A failure to build the map must not prevent failover. */
static void review_distances(struct pilot *pilot, struct moment moment)
{
	int r = survey_review(pilot->survey, pilot->conf->ground, moment, open_for_trials(pilot));

	if (r < 0)
		LOG_ERROR("steer.map", kv_err(r),
			  kv_str("then", "the previous rankings stay in use"));
	if (mono_before(moment.now, pilot->clientele_at))
		return;
	pilot->clientele_at = mono_add_ms(moment.now, CLIENTELE_MS);
	clientele_count(&pilot->clientele, pilot->conf->ground, pilot->survey);
}

/* ---- a step --------------------------------------------------------------------------------- */

void pilot_note_rows(struct pilot *pilot, enum note note, size_t n_left_out, const char *msg)
{
	if (n_left_out > 0 && !pilot->is_note_full[note])
		LOG_WARN("steer.note_full", kv_str("msg", msg), kv_uint("left_out", n_left_out),
			 kv_uint("limit_bytes", NOTE_MAX_BYTES));
	pilot->is_note_full[note] = n_left_out > 0;
}

static void write_notes(struct pilot *pilot, mono_t now)
{
	for (size_t i = 0; i < N_NOTES; i++)
		buf_empty(&pilot->notes[i]);
	const int results[] = {
		orders_pack(&pilot->orders, now, &pilot->notes[NOTE_ORDERS]),
		pilot_pack_gates(pilot, &pilot->notes[NOTE_GATES]),
		pilot_pack_rescue(pilot, &pilot->notes[NOTE_RESCUE]),
	};
	static const char *const thens[] = { "other GTMs do not receive overrides",
					     "GTMs may move different clients",
					     "edges have no targets for rescue" };

	pilot->orders_said = pilot->orders.revision;
	pilot->has_new_forward = false;
	for (size_t i = 0; i < ARRAY_LEN(results); i++) {
		if (results[i] < 0)
			LOG_WARN("steer.unsaid", kv_err(results[i]), kv_str("then", thens[i]));
	}
}

int pilot_twin(const struct pilot *pilot, struct view *view, struct moment moment,
	       struct pilot **ret_twin)
{
	int r = pilot_new(pilot->conf, pilot, moment, ret_twin);
	struct pilot *twin = *ret_twin;

	if (r == 0)
		r = contact_look(&twin->contact, twin->conf, view, moment.now);
	if (r == 0)
		r = judge_all(twin, view, moment.now);
	if (r != 0)
		return err_pass(r);
	twin->clientele = pilot->clientele;
	(void)record(twin, moment.now);
	if (!twin->contact.is_cut_off)
		make_room(twin, moment.now);
	return 0;
}

int pilot_step(struct pilot *pilot, struct view *view, struct moment moment)
{
	const struct steer_rules *rules = pilot->conf->rules;
	bool was_cut_off = pilot->contact.is_cut_off,
	     is_period = !mono_before(moment.now, pilot->period_at);
	int64_t turn = moment.wall_ms / rules->latency.trial_ms;
	int r = contact_look(&pilot->contact, pilot->conf, view, moment.now);

	if (r < 0)
		return err_pass(r);
	mind_the_calm(pilot, was_cut_off, moment.now);
	listen_to_peers(pilot, view, moment.now);
	r = judge_all(pilot, view, moment.now);
	if (r < 0)
		return err_pass(r);

	if (is_period)
		pilot->period_at = mono_add_ms(moment.now, rules->room.period_ms);
	if (is_period || turn != pilot->turn)
		review_distances(pilot, moment);
	pilot->turn = turn;

	bool is_due = record(pilot, moment.now) || is_period ||
		      was_cut_off != pilot->contact.is_cut_off ||
		      pilot->orders_said != pilot->orders.revision;
	if (is_due && !pilot->contact.is_cut_off)
		make_room(pilot, moment.now);
	if (is_due || pilot->has_new_forward)
		write_notes(pilot, moment.now);
	return pilot_set_course(pilot);
}
