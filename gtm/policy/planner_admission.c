/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_admission: makes all GTMs spill over the same clients, without a leader. Admission limits
 * depend on history, so equal loads alone would not make them equal. Each GTM gossips its limits
 * with a round number. The highest round wins, and within a round the stricter limit.
 */
#include "gtm/policy/planner_priv.h"

#include <math.h>

#include "proto/steering.pb-c.h"

enum { OTHERS_TTLS = 2 };

struct said {
	Meridian__ServiceGates row;
	uint32_t closed[STEER_MAX_REGIONS], shed[STEER_MAX_REGIONS];
	double load_rps;
};

/* Limits that were loaded from disk have no round. */
static bool is_worth_saying(const struct room *room)
{
	bool any_closed = false;

	for (size_t i = 0; i < room->n_sites; i++)
		any_closed |= room->sites[i].closed > 0;
	return room->round || any_closed;
}

/* Rows that tie keep their order. */
static int busiest_first(const void *left, const void *right)
{
	const struct said *a = *(const void *const *)left, *b = *(const void *const *)right;

	if (a->load_rps != b->load_rps)
		return a->load_rps > b->load_rps ? -1 : 1;
	return (a > b) - (a < b);
}

/* If not all rows fit, those of the busiest services are kept. */
static int pack_busiest(struct pilot *pilot, Meridian__GatesNote *note, struct buf *out)
{
	size_t n = note->n_services;
	int r = n ? door_pack_note(&note->base, out) : 0;

	if (r == -EMSGSIZE)
		qsort(note->services, n, sizeof(Meridian__ServiceGates *), busiest_first);
	while (r == -EMSGSIZE && note->n_services > 0) {
		note->n_services -= 1 + note->n_services / 8;
		r = door_pack_note(&note->base, out);
	}
	pilot_note_rows(pilot, NOTE_GATES, n - note->n_services,
			"too many services spill over to share them all with other GTMs; each GTM "
			"moves the clients of the least busy ones independently");
	return err_pass(r);
}

int pilot_pack_gates(struct pilot *pilot, struct buf *out)
{
	const struct steer_conf *conf = pilot->conf;
	Meridian__GatesNote note = MERIDIAN__GATES_NOTE__INIT;
	ProtobufCBinaryData regions[STEER_MAX_REGIONS];
	CLEANUP(free_drop) struct said *all = calloc(conf->n_services + 1, sizeof(*all));
	CLEANUP(free_drop)
	Meridian__ServiceGates **rows =
		calloc(conf->n_services + 1, sizeof(Meridian__ServiceGates *));

	if (!all || !rows)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_regions; i++)
		regions[i] = door_lend(span_str(conf->regions[i].name));
	note.regions = regions;
	note.n_regions = conf->n_regions;
	note.services = rows;
	EACH_SERVICE (pilot, service) {
		struct said *said = &all[note.n_services];

		bool any_shed = false;
		for (size_t i = 0; i < conf->n_regions; i++) {
			said->shed[i] = service->sites[i].errors.shed_permille;
			any_shed |= said->shed[i] > 0;
		}
		if (!any_shed && !is_worth_saying(&service->room))
			continue;
		meridian__service_gates__init(&said->row);
		said->row.service = door_lend(span_str(service->conf->name));
		said->row.round = service->room.round;
		said->row.closed = said->closed;
		said->row.n_closed = conf->n_regions;
		said->row.shed_for_errors = said->shed;
		said->row.n_shed_for_errors = any_shed ? conf->n_regions : 0;
		for (size_t i = 0; i < conf->n_regions; i++) {
			said->closed[i] = service->room.sites[i].closed;
			said->load_rps += fmax(service->room.sites[i].usage.load_rps,
					       service->sites[i].errors.usual_rps);
		}
		rows[note.n_services++] = &said->row;
	}
	return err_pass(pack_busiest(pilot, &note, out));
}

/* `regions` maps the record's region indexes to the local ones. */
static void merge(struct pilot *pilot, const Meridian__ServiceGates *row, const uint8_t *regions,
		  mono_t now)
{
	char name[CONTENT_NAME_MAX + 1];
	size_t index = door_read_text(row->service, name, sizeof(name))
			       ? steer_conf_service(pilot->conf, name)
			       : pilot->conf->n_services;

	if (index == pilot->conf->n_services || row->round > INT64_MAX)
		return;
	for (size_t i = 0; i < MIN(row->n_shed_for_errors, row->n_closed); i++) {
		if (regions[i] != NO_REGION)
			pilot_adopt_errors(pilot, &pilot->services[index].sites[regions[i]],
					   row->shed_for_errors[i], now);
	}
	struct room *room = &pilot->services[index].room;
	for (size_t i = 0; row->round >= room->round && i < row->n_closed; i++) {
		if (regions[i] == NO_REGION || row->closed[i] > GATE_SHUT)
			continue;
		struct room_site *site = &room->sites[regions[i]];
		/* The peer acted first; stale local loads would make its move seem too small. */
		if (row->round > room->round &&
		    row->closed[i] > MAX(site->closed, (uint32_t)GATE_TO_GUESTS) && room->n_past)
			site->others_until = mono_add_ms(
				now, OTHERS_TTLS * MS_PER_S * room->epochs[room->n_past - 1].ttl_s);
		if (row->round > room->round || row->closed[i] > site->closed)
			room_move_gate(site, &pilot->conf->rules->room, (uint16_t)row->closed[i],
				       now);
	}
	room->round = MAX(room->round, row->round);
}

void pilot_merge_gates(struct pilot *pilot, struct span note, mono_t now)
{
	CLEANUP(door_fini) struct door door;
	uint8_t regions[STEER_MAX_REGIONS] = { 0 };

	door_init(&door, NOTE_MAX_BYTES);
	const Meridian__GatesNote *from =
		note.len ? (void *)door_unpack(&door, &meridian__gates_note__descriptor, note)
			 : NULL;
	if (!from || from->n_regions > STEER_MAX_REGIONS)
		return;
	for (size_t i = 0; i < from->n_regions; i++)
		regions[i] = ground_region(pilot->conf->ground, door_bytes(&from->regions[i]));
	for (size_t i = 0; i < from->n_services; i++) {
		if (from->services[i]->n_closed == from->n_regions)
			merge(pilot, from->services[i], regions, now);
	}
}
