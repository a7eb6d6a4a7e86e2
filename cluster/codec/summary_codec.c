/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/codec/summary_codec.h"

#include "core/base/obj.h"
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

/* Returns NULL if the decoder's memory is used up. */
static ProtobufCBinaryData *put_names(struct door *door, const char *const *names, size_t n)
{
	ProtobufCBinaryData *to = door_take(door, n, sizeof(*to));

	for (size_t i = 0; to && i < n; i++)
		to[i] = door_lend(span_str(names[i]));
	return to;
}

static bool put_slice(struct door *door, const struct roster_slice *slice,
		      Meridian__RosterSlice *to)
{
	Meridian__RosterGroup *groups = door_take(door, slice->n_groups, sizeof(*groups));

	to->groups = door_take(door, slice->n_groups, sizeof(Meridian__RosterGroup *));
	to->services = put_names(door, slice->services, slice->n_services);
	to->n_services = slice->n_services;
	if (!groups || !to->groups || !to->services)
		return false;
	for (size_t i = 0; i < slice->n_groups; i++) {
		const struct roster_group *group = &slice->groups[i];

		meridian__roster_group__init(&groups[i]);
		groups[i].ids = door_lend(span_of(group->ids, group->n_ids * sizeof(*group->ids)));
		groups[i].health = door_lend(span_of(group->health, slice->n_services));
		groups[i].capacities_rps = group->capacities_rps;
		groups[i].n_capacities_rps = group->capacities_rps ? slice->n_services : 0;
		to->groups[to->n_groups++] = &groups[i];
	}
	return true;
}

size_t roster_pack(struct door *door, const struct roster *roster, uint8_t *at, size_t max)
{
	Meridian__RosterFact to = MERIDIAN__ROSTER_FACT__INIT;
	Meridian__RosterSlice slice = MERIDIAN__ROSTER_SLICE__INIT;

	if (roster->n_rows > ROSTER_MAX_ROWS || roster->n_services > CONTENT_MAX_SERVICES)
		return 0;
	door_empty(door);
	struct packed_row *rooms = door_take(door, roster->n_rows, sizeof(*rooms));
	to.rows = door_take(door, roster->n_rows, sizeof(Meridian__RosterRow *));
	to.services = put_names(door, roster->services, roster->n_services);
	to.n_services = roster->n_services;
	to.slice = roster->slice ? &slice : NULL;
	if (!rooms || !to.rows || !to.services ||
	    (roster->slice && !put_slice(door, roster->slice, &slice)))
		return 0;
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

static bool get_capacities(const uint32_t *from, size_t n, size_t n_services, struct arena *arena,
			   uint32_t **ret_capacities_rps)
{
	if (n == 0)
		return true;
	*ret_capacities_rps = arena_take(arena, n * sizeof(uint32_t));
	if (!*ret_capacities_rps || n != n_services)
		return false;
	memcpy(*ret_capacities_rps, from, n * sizeof(uint32_t));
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
	return row->node.at && row->health &&
	       get_capacities(from->capacities_rps, from->n_capacities_rps, n_services, arena,
			      &row->capacities_rps) &&
	       door_read_id(from->id, &row->id) &&
	       door_read_text(from->name, row->name, sizeof(row->name)) &&
	       door_read_addr(from->addr, &row->gossip_addr);
}

/* Returns NULL if the names are invalid or not ascending, or the arena is full. */
static const char **get_names(const ProtobufCBinaryData *from, size_t n, struct arena *arena)
{
	const char **names = arena_take(arena, (n + 1) * sizeof(*names));
	char name[CONTENT_NAME_MAX + 1];

	for (size_t i = 0; names && i < n; i++) {
		if (!door_read_text(from[i], name, sizeof(name)) ||
		    strcmp(i > 0 ? names[i - 1] : "", name) >= 0)
			return NULL;
		names[i] = arena_copy_str(arena, span_str(name));
		if (!names[i])
			return NULL;
	}
	return names;
}

static bool get_group(const Meridian__RosterGroup *from, size_t n_services, struct arena *arena,
		      struct roster_group *group)
{
	*group = (struct roster_group){
		.ids = arena_take(arena, from->ids.len + 1),
		.n_ids = from->ids.len / MEMBER_ID_BYTES,
		.health = arena_copy(arena, door_bytes(&from->health)).at,
	};
	if (!group->ids || !group->health || group->n_ids == 0 ||
	    from->ids.len % MEMBER_ID_BYTES != 0)
		return false;
	memcpy(group->ids, from->ids.data, from->ids.len);
	return health_ok(door_bytes(&from->health), n_services) &&
	       get_capacities(from->capacities_rps, from->n_capacities_rps, n_services, arena,
			      &group->capacities_rps);
}

static const struct roster_slice *get_slice(const Meridian__RosterSlice *from, struct arena *arena)
{
	struct roster_slice *slice = ARENA_NEW(arena, struct roster_slice);

	if (!slice)
		return NULL;
	*slice = (struct roster_slice){
		.services = get_names(from->services, from->n_services, arena),
		.n_services = from->n_services,
		.groups = arena_take(arena, (from->n_groups + 1) * sizeof(*slice->groups)),
		.n_groups = from->n_groups,
	};
	if (!slice->services || !slice->groups)
		return NULL;
	for (size_t i = 0; i < slice->n_groups; i++) {
		if (!get_group(from->groups[i], slice->n_services, arena, &slice->groups[i]))
			return NULL;
	}
	return slice;
}

bool roster_unpack(struct door *door, struct span bytes, struct arena *arena,
		   struct roster *ret_roster)
{
	const Meridian__RosterFact *from =
		(void *)door_unpack(door, &meridian__roster_fact__descriptor, bytes);

	if (!from || from->n_rows > ROSTER_MAX_ROWS || from->n_services > CONTENT_MAX_SERVICES)
		return false;
	const struct roster roster = {
		.services = get_names(from->services, from->n_services, arena),
		.n_services = from->n_services,
		.rows = arena_take(arena, (from->n_rows + 1) * sizeof(struct roster_row)),
		.n_rows = from->n_rows,
		.next_key = from->next_key,
		.slice = from->slice ? get_slice(from->slice, arena) : NULL,
	};
	if (!roster.services || !roster.rows || (from->slice && !roster.slice))
		return false;
	for (size_t i = 0; i < roster.n_rows; i++) {
		if (!get_row(from->rows[i], roster.n_services, arena, &roster.rows[i]))
			return false;
	}
	*ret_roster = roster;
	return true;
}
