/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/codec/summary_codec.h"

#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

struct packed_row {
	Meridian__RosterRow row;
	uint8_t addr[PB_ADDR_BYTES];
};

static Meridian__RosterRow *encode_summary_row(const struct summary_row *row, size_t n_services,
					       struct packed_row *storage)
{
	Meridian__RosterRow *to = &storage->row;

	meridian__roster_row__init(to);
	to->id = pb_borrow_id(&row->id);
	to->name = pb_borrow(span_str(row->name));
	to->state = row->state;
	to->has_incarnation = row->incarnation != 0;
	to->incarnation = row->incarnation;
	to->has_forgotten = to->forgotten = row->is_forgotten;
	to->draining = row->draining;
	to->has_staleness = row->staleness != REPORT_FRESH;
	to->staleness = row->staleness;
	to->addr = pb_borrow_addr(&row->gossip_addr, storage->addr);
	to->node = pb_borrow(row->node);
	to->has_config = row->config.len > 0;
	to->config = pb_borrow(row->config);
	to->has_rollout = row->rollout.len > 0;
	to->rollout = pb_borrow(row->rollout);
	to->health = pb_borrow(span_of(row->health, n_services));
	to->capacities_rps = row->capacities_rps;
	to->n_capacities_rps = row->capacities_rps ? n_services : 0;
	to->secrets = pb_borrow(span_of(row->secrets.fingerprints,
					row->secrets.n * sizeof(row->secrets.fingerprints[0])));
	return to;
}

/* Returns NULL if the decoder's memory is used up. */
static ProtobufCBinaryData *encode_service_names(struct pb_decoder *decoder,
						 const char *const *names, size_t n)
{
	ProtobufCBinaryData *to = pb_alloc(decoder, n, sizeof(*to));

	for (size_t i = 0; to && i < n; i++)
		to[i] = pb_borrow(span_str(names[i]));
	return to;
}

static bool encode_summary_slice(struct pb_decoder *decoder, const struct summary_slice *slice,
				 Meridian__RosterSlice *to)
{
	Meridian__RosterGroup *groups = pb_alloc(decoder, slice->n_groups, sizeof(*groups));

	to->groups = pb_alloc(decoder, slice->n_groups, sizeof(Meridian__RosterGroup *));
	to->services = encode_service_names(decoder, slice->services, slice->n_services);
	to->n_services = slice->n_services;
	if (!groups || !to->groups || !to->services)
		return false;
	for (size_t i = 0; i < slice->n_groups; i++) {
		const struct summary_group *group = &slice->groups[i];

		meridian__roster_group__init(&groups[i]);
		groups[i].ids = pb_borrow(span_of(group->ids, group->n_ids * sizeof(*group->ids)));
		groups[i].health = pb_borrow(span_of(group->health, slice->n_services));
		groups[i].capacities_rps = group->capacities_rps;
		groups[i].n_capacities_rps = group->capacities_rps ? slice->n_services : 0;
		to->groups[to->n_groups++] = &groups[i];
	}
	return true;
}

size_t summary_pack(struct pb_decoder *decoder, const struct summary_fact *page, uint8_t *at,
		    size_t max)
{
	Meridian__RosterFact to = MERIDIAN__ROSTER_FACT__INIT;
	Meridian__RosterSlice slice = MERIDIAN__ROSTER_SLICE__INIT;

	if (page->n_rows > SUMMARY_MAX_ROWS || page->n_services > FACT_MAX_SERVICES)
		return 0;
	pb_reset(decoder);
	struct packed_row *storage = pb_alloc(decoder, page->n_rows, sizeof(*storage));
	to.rows = pb_alloc(decoder, page->n_rows, sizeof(Meridian__RosterRow *));
	to.services = encode_service_names(decoder, page->services, page->n_services);
	to.n_services = page->n_services;
	to.slice = page->slice ? &slice : NULL;
	if (!storage || !to.rows || !to.services ||
	    (page->slice && !encode_summary_slice(decoder, page->slice, &slice)))
		return 0;
	for (size_t i = 0; i < page->n_rows; i++)
		to.rows[to.n_rows++] =
			encode_summary_row(&page->rows[i], page->n_services, &storage[i]);
	to.has_next_key = page->next_key != 0;
	to.next_key = page->next_key;
	return pb_pack(&to.base, at, max);
}

static bool summary_health_ok(struct span health, size_t n_services)
{
	for (size_t i = 0; i < health.len; i++) {
		if (health.at[i] > HEALTH_DOWN && health.at[i] != SUMMARY_NO_SERVICE)
			return false;
	}
	return health.len == n_services;
}

static bool decode_capacities(const uint32_t *from, size_t n, size_t n_services,
			      struct arena *arena, uint32_t **ret_capacities_rps)
{
	if (n == 0)
		return true;
	*ret_capacities_rps = arena_take(arena, n * sizeof(uint32_t));
	if (!*ret_capacities_rps || n != n_services)
		return false;
	memcpy(*ret_capacities_rps, from, n * sizeof(uint32_t));
	return true;
}

static struct span copy_summary_record(ProtobufCBinaryData from, struct arena *arena)
{
	struct span copy = from.len > 0 && from.len <= SUMMARY_RECORD_MAX_BYTES
				   ? arena_copy(arena, pb_span(&from))
				   : SPAN_NONE;

	return copy.at ? copy : SPAN_NONE;
}

static bool decode_summary_row(const Meridian__RosterRow *from, size_t n_services,
			       struct arena *arena, struct summary_row *row)
{
	if (from->state > MEMBER_LEFT || from->node.len > SUMMARY_MAX_NODE_BYTES ||
	    from->secrets.len > sizeof(row->secrets.fingerprints) ||
	    !summary_health_ok(pb_span(&from->health), n_services))
		return false;
	*row = (struct summary_row){
		.state = (enum member_state)from->state,
		.incarnation = from->incarnation,
		.is_forgotten = from->forgotten,
		.draining = from->draining && from->staleness != FACT_STALE_NOT_DRAINING,
		.staleness = MIN(from->staleness, (uint32_t)REPORT_STALE),
		.node = arena_copy(arena, pb_span(&from->node)),
		.config = copy_summary_record(from->config, arena),
		.rollout = copy_summary_record(from->rollout, arena),
		.health = arena_copy(arena, pb_span(&from->health)).at,
		.secrets.n = from->secrets.len / sizeof(row->secrets.fingerprints[0]),
	};
	if (from->secrets.len > 0)
		memcpy(row->secrets.fingerprints, from->secrets.data, from->secrets.len);
	return row->node.at && row->health &&
	       decode_capacities(from->capacities_rps, from->n_capacities_rps, n_services, arena,
				 &row->capacities_rps) &&
	       pb_read_id(from->id, &row->id) &&
	       pb_read_text(from->name, row->name, sizeof(row->name)) &&
	       pb_read_addr(from->addr, &row->gossip_addr);
}

/* Returns NULL if the names are invalid or not ascending, or the arena is full. */
static const char **decode_service_names(const ProtobufCBinaryData *from, size_t n,
					 struct arena *arena)
{
	const char **names = arena_take(arena, (n + 1) * sizeof(*names));
	char name[FACT_NAME_MAX + 1];

	for (size_t i = 0; names && i < n; i++) {
		if (!pb_read_text(from[i], name, sizeof(name)) ||
		    strcmp(i > 0 ? names[i - 1] : "", name) >= 0)
			return NULL;
		names[i] = arena_copy_str(arena, span_str(name));
		if (!names[i])
			return NULL;
	}
	return names;
}

static bool decode_summary_group(const Meridian__RosterGroup *from, size_t n_services,
				 struct arena *arena, struct summary_group *group)
{
	*group = (struct summary_group){
		.ids = arena_take(arena, from->ids.len + 1),
		.n_ids = from->ids.len / MEMBER_ID_BYTES,
		.health = arena_copy(arena, pb_span(&from->health)).at,
	};
	if (!group->ids || !group->health || group->n_ids == 0 ||
	    from->ids.len % MEMBER_ID_BYTES != 0)
		return false;
	memcpy(group->ids, from->ids.data, from->ids.len);
	return summary_health_ok(pb_span(&from->health), n_services) &&
	       decode_capacities(from->capacities_rps, from->n_capacities_rps, n_services, arena,
				 &group->capacities_rps);
}

static const struct summary_slice *decode_summary_slice(const Meridian__RosterSlice *from,
							struct arena *arena)
{
	struct summary_slice *slice = ARENA_NEW(arena, struct summary_slice);

	if (!slice)
		return NULL;
	*slice = (struct summary_slice){
		.services = decode_service_names(from->services, from->n_services, arena),
		.n_services = from->n_services,
		.groups = arena_take(arena, (from->n_groups + 1) * sizeof(*slice->groups)),
		.n_groups = from->n_groups,
	};
	if (!slice->services || !slice->groups)
		return NULL;
	for (size_t i = 0; i < slice->n_groups; i++) {
		if (!decode_summary_group(from->groups[i], slice->n_services, arena,
					  &slice->groups[i]))
			return NULL;
	}
	return slice;
}

bool summary_unpack(struct pb_decoder *decoder, struct span bytes, struct arena *arena,
		    struct summary_fact *ret_page)
{
	const Meridian__RosterFact *from =
		(void *)pb_unpack(decoder, &meridian__roster_fact__descriptor, bytes);

	if (!from || from->n_rows > SUMMARY_MAX_ROWS || from->n_services > FACT_MAX_SERVICES)
		return false;
	const struct summary_fact page = {
		.services = decode_service_names(from->services, from->n_services, arena),
		.n_services = from->n_services,
		.rows = arena_take(arena, (from->n_rows + 1) * sizeof(struct summary_row)),
		.n_rows = from->n_rows,
		.next_key = from->next_key,
		.slice = from->slice ? decode_summary_slice(from->slice, arena) : NULL,
	};
	if (!page.services || !page.rows || (from->slice && !page.slice))
		return false;
	for (size_t i = 0; i < page.n_rows; i++) {
		if (!decode_summary_row(from->rows[i], page.n_services, arena, &page.rows[i]))
			return false;
	}
	*ret_page = page;
	return true;
}
