/* SPDX-License-Identifier: Apache-2.0
 *
 * roster: field by field, both ways.
 */
#include "cluster/wire/roster.h"

#include "core/obj.h"
#include "proto/cluster.pb-c.h"

struct packed_row {
	Meridian__RosterRow row;
	uint8_t addr[DOOR_ADDR_BYTES];
};

static Meridian__RosterRow *put_row(const struct roster_row *row, size_t n_services,
				    struct packed_row *room)
{
	Meridian__RosterRow *to = &room->row;

	meridian__roster_row__init(to);
	to->id = door_lend_id(&row->id);
	to->name = door_lend(span_str(row->name));
	to->state = row->state;
	to->draining = row->draining;
	to->has_staleness = row->staleness != REPORT_FRESH;
	to->staleness = row->staleness;
	to->addr = door_lend_addr(&row->gossip_addr, room->addr);
	to->node = door_lend(row->node);
	to->health = door_lend(span_of(row->health, n_services));
	to->capacities_rps = row->capacities_rps;
	to->n_capacities_rps = row->capacities_rps ? n_services : 0;
	to->secrets = door_lend(
		span_of(row->secrets.marks, row->secrets.n * sizeof(row->secrets.marks[0])));
	return to;
}

size_t roster_pack(struct door *door, const struct roster *roster, uint8_t *at, size_t max)
{
	Meridian__RosterFact to = MERIDIAN__ROSTER_FACT__INIT;

	if (roster->n_rows > ROSTER_MAX_ROWS || roster->n_services > CONTENT_MAX_SERVICES)
		return 0;
	door_empty(door);
	struct packed_row *rooms = door_take(door, roster->n_rows, sizeof(*rooms));
	to.rows = door_take(door, roster->n_rows, sizeof(Meridian__RosterRow *));
	to.services = door_take(door, roster->n_services, sizeof(*to.services));
	if (!rooms || !to.rows || !to.services)
		return 0;
	for (size_t i = 0; i < roster->n_services; i++)
		to.services[to.n_services++] = door_lend(span_str(roster->services[i]));
	for (size_t i = 0; i < roster->n_rows; i++)
		to.rows[to.n_rows++] = put_row(&roster->rows[i], roster->n_services, &rooms[i]);
	to.has_next_key = roster->next_key != 0;
	to.next_key = roster->next_key;
	return door_pack(&to.base, at, max);
}

static bool health_ok(struct span health, size_t n_services)
{
	for (size_t i = 0; i < health.len; i++) {
		if (health.at[i] > HEALTH_DOWN && health.at[i] != ROSTER_NO_SERVICE)
			return false;
	}
	return health.len == n_services;
}

static bool get_capacities(const Meridian__RosterRow *from, size_t n_services, struct arena *arena,
			   struct roster_row *row)
{
	if (from->n_capacities_rps == 0)
		return true;
	row->capacities_rps = arena_take(arena, from->n_capacities_rps * sizeof(uint32_t));
	if (!row->capacities_rps || from->n_capacities_rps != n_services)
		return false;
	memcpy(row->capacities_rps, from->capacities_rps, n_services * sizeof(uint32_t));
	return true;
}

static bool get_row(const Meridian__RosterRow *from, size_t n_services, struct arena *arena,
		    struct roster_row *row)
{
	if (from->state > MEMBER_LEFT || from->node.len > ROSTER_MAX_NODE_BYTES ||
	    from->secrets.len > sizeof(row->secrets.marks) ||
	    !health_ok(door_bytes(&from->health), n_services))
		return false;
	*row = (struct roster_row){
		.state = (enum member_state)from->state,
		.draining = from->draining,
		.staleness = from->staleness > REPORT_WITHDRAWN ? REPORT_STALE : from->staleness,
		.node = arena_copy(arena, door_bytes(&from->node)),
		.health = arena_copy(arena, door_bytes(&from->health)).at,
		.secrets.n = from->secrets.len / sizeof(row->secrets.marks[0]),
	};
	if (from->secrets.len > 0)
		memcpy(row->secrets.marks, from->secrets.data, from->secrets.len);
	return row->node.at && row->health && get_capacities(from, n_services, arena, row) &&
	       door_read_id(from->id, &row->id) &&
	       door_read_text(from->name, row->name, sizeof(row->name)) &&
	       door_read_addr(from->addr, &row->gossip_addr);
}

static bool get_services(const Meridian__RosterFact *from, struct arena *arena, const char **names)
{
	char name[CONTENT_NAME_MAX + 1];

	for (size_t i = 0; i < from->n_services; i++) {
		if (!door_read_text(from->services[i], name, sizeof(name)) ||
		    strcmp(i > 0 ? names[i - 1] : "", name) >= 0)
			return false;
		names[i] = arena_copy_str(arena, span_str(name));
		if (!names[i])
			return false;
	}
	return true;
}

bool roster_unpack(struct door *door, struct span bytes, struct arena *arena,
		   struct roster *ret_roster)
{
	const Meridian__RosterFact *from =
		(void *)door_unpack(door, &meridian__roster_fact__descriptor, bytes);

	if (!from || from->n_rows > ROSTER_MAX_ROWS || from->n_services > CONTENT_MAX_SERVICES)
		return false;
	const struct roster roster = {
		.services = arena_take(arena, (from->n_services + 1) * sizeof(const char *)),
		.n_services = from->n_services,
		.rows = arena_take(arena, (from->n_rows + 1) * sizeof(struct roster_row)),
		.n_rows = from->n_rows,
		.next_key = from->next_key,
	};
	if (!roster.services || !roster.rows || !get_services(from, arena, roster.services))
		return false;
	for (size_t i = 0; i < roster.n_rows; i++) {
		if (!get_row(from->rows[i], roster.n_services, arena, &roster.rows[i]))
			return false;
	}
	*ret_roster = roster;
	return true;
}
