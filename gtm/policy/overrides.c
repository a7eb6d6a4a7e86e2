/* SPDX-License-Identifier: Apache-2.0
 *
 * overrides: an expired override stays as a tombstone until its slot is needed, so that a GTM that
 * was away cannot bring an older one back.
 */
#include "gtm/policy/overrides.h"

#include "core/base/error.h"
#include "gtm/policy/region_health.h"
#include "proto/steering.pb-c.h"

enum { RAMP_STEPS = 20 };

const char *order_kind_name(enum order_kind kind)
{
	static const char *const names[N_ORDER_KINDS] = { "clear", "up", "down", "drain" };

	return names[kind];
}

/* ---- one override over time ---- */

/* The age stops growing once nothing depends on it. */
static uint32_t age_s(const struct order *order, mono_t now)
{
	int64_t age = MAX(mono_diff_ms(now, order->given_at), 0) / MS_PER_S;

	return (uint32_t)MIN(age, (int64_t)order->lasts_s + order->ramp_s);
}

static bool is_in_force(const struct order *order, mono_t now)
{
	return order->kind != ORDER_CLEAR &&
	       (!order->lasts_s || age_s(order, now) < order->lasts_s);
}

static uint32_t on_ramp(uint32_t from, uint32_t to, uint32_t since_s, uint32_t ramp_s)
{
	uint32_t step = since_s >= ramp_s ? RAMP_STEPS : since_s * RAMP_STEPS / ramp_s;

	return (from * (RAMP_STEPS - step) + to * step) / RAMP_STEPS;
}

static uint32_t permille_of(const struct order *order, mono_t now)
{
	uint32_t age = age_s(order, now), there_s = order->lasts_s ? MIN(age, order->lasts_s) : age;
	uint32_t there = on_ramp(order->from_permille, order->to_permille, there_s, order->ramp_s);

	if (!order->lasts_s || age < order->lasts_s)
		return there;
	return on_ramp(there, ALL_PERMILLE, age - order->lasts_s, order->ramp_s);
}

static bool is_over(const struct order *order, mono_t now)
{
	return !is_in_force(order, now) && permille_of(order, now) == ALL_PERMILLE;
}

struct ordered orders_for(const struct orders *orders, const char *service, const char *region,
			  mono_t now)
{
	struct ordered ordered = { .permille = ALL_PERMILLE };

	for (const struct order *order = orders->all; order < orders->all + orders->n; order++) {
		if (strcmp(order->region, region) != 0 ||
		    (order->service[0] && strcmp(order->service, service) != 0))
			continue;
		ordered.permille = (uint16_t)MIN(ordered.permille, permille_of(order, now));
		ordered.is_forced_up |= order->kind == ORDER_UP && is_in_force(order, now);
	}
	return ordered;
}

/* ---- the set ---- */

/* The slot with the same region and service, a free one, or the oldest expired one; else NULL. */
static struct order *place_for(struct orders *orders, const struct order *order, mono_t now)
{
	struct order *oldest = NULL;

	for (struct order *old = orders->all; old < orders->all + orders->n; old++) {
		if (strcmp(old->region, order->region) == 0 &&
		    strcmp(old->service, order->service) == 0)
			return old;
		if (is_over(old, now) && (!oldest || old->number < oldest->number))
			oldest = old;
	}
	if (orders->n == MAX_ORDERS)
		return oldest;
	orders->all[orders->n] = (struct order){ .to_permille = ALL_PERMILLE };
	return &orders->all[orders->n++];
}

/* The wall clock only orders concurrent overrides from different GTMs. */
static void replace(struct order *old, struct order order, struct moment moment)
{
	order.number = MAX(old->number + 1, (uint64_t)MAX(moment.wall_ms, 0));
	order.from_permille = order.kind == ORDER_DOWN ? 0 : permille_of(old, moment.now);
	order.given_at = moment.now;
	*old = order;
}

int orders_give(struct orders *orders, const struct order *order, struct moment moment)
{
	bool clears_all = order->kind == ORDER_CLEAR && !order->service[0];

	orders->revision++;
	for (struct order *old = orders->all; clears_all && old < orders->all + orders->n; old++) {
		struct order its = *order;

		memcpy(its.service, old->service, sizeof(its.service));
		if (strcmp(old->region, order->region) == 0)
			replace(old, its, moment);
	}
	struct order *place = place_for(orders, order, moment.now);
	if (place)
		replace(place, *order, moment);
	return place || order->kind == ORDER_CLEAR ? 0 : err_new(-ENOBUFS);
}

bool orders_name(const struct orders *orders, const struct order *like)
{
	for (const struct order *order = orders->all; order < orders->all + orders->n; order++) {
		if (strcmp(order->region, like->region) == 0 &&
		    (!like->service[0] || strcmp(order->service, like->service) == 0))
			return true;
	}
	return false;
}

json_t *orders_to_json(const struct orders *orders, mono_t now)
{
	json_t *list = json_array();

	for (const struct order *order = orders->all; order < orders->all + orders->n; order++) {
		bool holds = is_in_force(order, now);

		if (is_over(order, now))
			continue;
		json_t *one = json_pack("{s:s, s:s?, s:s, s:i, s:i, s:s}", "region", order->region,
					"service", order->service[0] ? order->service : NULL,
					"kind", order_kind_name(holds ? order->kind : ORDER_CLEAR),
					"keeps_pct", (int)permille_of(order, now) / 10,
					"will_keep_pct", holds ? (int)order->to_permille / 10 : 100,
					"reason", order->reason);
		if (holds && order->lasts_s)
			json_object_set_new(one, "left_s",
					    json_integer(order->lasts_s - age_s(order, now)));
		json_array_append_new(list, one);
	}
	return list;
}

/* ---- the gossiped record ---- */

int orders_pack(const struct orders *orders, mono_t now, struct buf *out)
{
	Meridian__OrdersNote note = MERIDIAN__ORDERS_NOTE__INIT;
	Meridian__Order rows[MAX_ORDERS], *pointers[MAX_ORDERS];

	for (size_t i = 0; i < orders->n; i++) {
		const struct order *order = &orders->all[i];

		meridian__order__init(&rows[i]);
		rows[i].region = door_lend(span_of(order->region, strlen(order->region)));
		rows[i].service = door_lend(span_of(order->service, strlen(order->service)));
		rows[i].reason = door_lend(span_of(order->reason, strlen(order->reason)));
		rows[i].number = order->number;
		rows[i].kind = order->kind;
		rows[i].from_permille = order->from_permille;
		rows[i].to_permille = order->to_permille;
		rows[i].age_s = age_s(order, now);
		rows[i].lasts_s = order->lasts_s;
		rows[i].ramp_s = order->ramp_s;
		pointers[i] = &rows[i];
	}
	note.orders = pointers;
	note.n_orders = orders->n;
	return err_pass(door_pack_note(&note.base, out));
}

static bool read_order(const Meridian__Order *row, mono_t packed_at, struct order *ret_order)
{
	if (row->kind >= N_ORDER_KINDS ||
	    MAX(row->from_permille, row->to_permille) > ALL_PERMILLE ||
	    MAX(row->lasts_s, row->ramp_s) > ORDER_MAX_S || row->age_s > 2 * ORDER_MAX_S ||
	    row->number == 0 || row->number > INT64_MAX)
		return false;
	*ret_order = (struct order){
		.kind = (enum order_kind)row->kind,
		.to_permille = row->to_permille,
		.lasts_s = row->lasts_s,
		.ramp_s = row->ramp_s,
		.number = row->number,
		.from_permille = row->from_permille,
		.given_at = mono_add_ms(packed_at, -MS_PER_S * row->age_s),
	};
	return door_read_text(row->region, ret_order->region, sizeof(ret_order->region)) &&
	       door_read_text(row->service, ret_order->service, sizeof(ret_order->service)) &&
	       door_read_text(row->reason, ret_order->reason, sizeof(ret_order->reason));
}

/* Equal numbers can arise on two sides of a partition; all GTMs break the tie alike. */
static bool is_newer(const struct order *a, const struct order *b)
{
	const uint64_t of_a[] = { a->number, a->kind, a->to_permille, a->lasts_s };
	const uint64_t of_b[] = { b->number, b->kind, b->to_permille, b->lasts_s };
	size_t at = 0;

	while (at + 1 < ARRAY_LEN(of_a) && of_a[at] == of_b[at])
		at++;
	return of_a[at] > of_b[at];
}

void orders_merge(struct orders *orders, struct span note, mono_t packed_at)
{
	CLEANUP(door_fini) struct door door;
	struct order order;

	door_init(&door, NOTE_MAX_BYTES);
	const Meridian__OrdersNote *from =
		note.len ? (void *)door_unpack(&door, &meridian__orders_note__descriptor, note)
			 : NULL;
	for (size_t i = 0; from && i < from->n_orders; i++) {
		struct order *place = read_order(from->orders[i], packed_at, &order)
					      ? place_for(orders, &order, packed_at)
					      : NULL;

		if (place && is_newer(&order, place)) {
			*place = order;
			orders->revision++;
		} else if (place &&
			   !is_newer(place, &order)) { /* transit time only makes it seem younger */
			place->given_at = mono_min(place->given_at, order.given_at);
		}
	}
}
