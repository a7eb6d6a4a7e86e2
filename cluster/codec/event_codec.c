/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/codec/event_codec.h"

#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

/* ---- encoding ---- */

static void put_event(const struct signed_event *event, Meridian__Event *to)
{
	meridian__event__init(to);
	to->owner = door_lend_id(&event->owner);
	to->number = event->number;
	to->has_after = event->after != 0;
	to->after = event->after;
	to->kind = event->kind;
	to->bytes = door_lend(event->bytes);
	to->signature = door_lend(span_of(event->signature, EVENT_SIGNATURE_BYTES));
	to->has_certificate = event->certificate.len > 0;
	to->certificate = door_lend(event->certificate);
}

struct packed_report {
	Meridian__Report report;
	Meridian__Laggard laggards[VIEW_MAX_LAGGARDS], *pointers[VIEW_MAX_LAGGARDS];
};

static Meridian__Report *put_report(const struct view_report *report, struct packed_report *room)
{
	Meridian__Report *to = &room->report;

	meridian__report__init(to);
	to->number = report->number;
	to->n_edges = report->n_edges;
	to->n_lagging = report->n_lagging;
	to->laggards = room->pointers;
	to->n_laggards = report->n_laggards;
	for (size_t i = 0; i < report->n_laggards; i++) {
		to->laggards[i] = &room->laggards[i];
		meridian__laggard__init(to->laggards[i]);
		to->laggards[i]->name = door_lend(span_str(report->laggards[i].name));
		to->laggards[i]->region = door_lend(span_str(report->laggards[i].region));
		to->laggards[i]->is_live = report->laggards[i].is_live;
	}
	return to;
}

size_t events_encode(struct door *door, const struct events_message *message, uint8_t *at,
		     size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	size_t n_events = message->n_events, n_rows = message->n_rows;
	struct packed_report report;

	door_empty(door);
	Meridian__Event *events = door_take(door, n_events, sizeof(*events));
	Meridian__Position *rows = door_take(door, n_rows, sizeof(*rows));
	to.events = door_take(door, n_events, sizeof(Meridian__Event *));
	to.positions = door_take(door, n_rows, sizeof(Meridian__Position *));
	if (!events || !rows || !to.events || !to.positions)
		return 0;
	to.kind = message->kind;
	to.has_reply_wanted = to.reply_wanted = message->reply_wanted;
	to.has_far_silence_ms = message->far_silence_ms != 0;
	to.far_silence_ms = message->far_silence_ms;
	to.report = message->report ? put_report(message->report, &report) : NULL;
	for (size_t i = 0; i < n_events; i++) {
		put_event(&message->events[i], &events[i]);
		to.events[i] = &events[i];
	}
	for (size_t i = 0; i < n_rows; i++) {
		meridian__position__init(&rows[i]);
		rows[i].owner = door_lend_id(&message->rows[i].owner);
		rows[i].number = message->rows[i].number;
		to.positions[i] = &rows[i];
	}
	to.n_events = n_events;
	to.n_positions = n_rows;
	return door_pack(&to.base, at, max);
}

/* ---- decoding ---- */

static bool get_event(const Meridian__Event *from, struct signed_event *event)
{
	if (!door_read_id(from->owner, &event->owner) ||
	    from->signature.len != EVENT_SIGNATURE_BYTES)
		return false;
	event->number = from->number;
	event->after = from->has_after ? from->after : 0;
	event->kind = from->kind;
	event->bytes = door_bytes(&from->bytes);
	event->certificate = door_bytes(&from->certificate);
	memcpy(event->signature, from->signature.data, EVENT_SIGNATURE_BYTES);
	return true;
}

/* Returns NULL if the report is missing or invalid. */
static const struct view_report *get_report(struct door *door, const Meridian__Report *from)
{
	struct view_report *report = door_take(door, 1, sizeof(*report));

	if (!report || !from || from->n_laggards > VIEW_MAX_LAGGARDS)
		return NULL;
	*report = (struct view_report){ .number = from->number,
					.n_edges = from->n_edges,
					.n_lagging = from->n_lagging,
					.n_laggards = from->n_laggards };
	for (size_t i = 0; i < from->n_laggards; i++) {
		struct view_laggard *laggard = &report->laggards[i];

		laggard->is_live = from->laggards[i]->is_live;
		if (!door_read_text(from->laggards[i]->name, laggard->name, VIEW_NAME_MAX) ||
		    !door_read_text(from->laggards[i]->region, laggard->region, VIEW_NAME_MAX))
			return NULL;
	}
	return report;
}

static bool get_all(struct door *door, const Meridian__Message *from,
		    struct events_message *message)
{
	if (from->n_events > EVENTS_MAX_CARRIED || from->n_positions > EVENTS_MAX_ROWS)
		return false;
	struct signed_event *events = door_take(door, from->n_events, sizeof(*events));
	struct events_row *rows = door_take(door, from->n_positions, sizeof(*rows));
	bool ok = events && rows;

	for (size_t i = 0; ok && i < from->n_events; i++)
		ok = get_event(from->events[i], &events[i]);
	for (size_t i = 0; ok && i < from->n_positions; i++) {
		ok = door_read_id(from->positions[i]->owner, &rows[i].owner);
		rows[i].number = from->positions[i]->number;
	}
	message->events = events;
	message->n_events = from->n_events;
	message->rows = rows;
	message->n_rows = from->n_positions;
	return ok;
}

int events_decode(struct door *door, struct span bytes, struct events_message *ret_message)
{
	struct events_message message = { .n_rows = 0 };

	if (bytes.len == 0 || bytes.len > SWIM_MAX_STREAM_BYTES)
		return WIRE_MALFORMED;
	const Meridian__Message *from =
		(void *)door_unpack(door, &meridian__message__descriptor, bytes);
	if (!from)
		return WIRE_MALFORMED;
	if (from->kind < EVENTS_PUSH || from->kind > EVENTS_REPORT)
		return WIRE_UNKNOWN;
	message.kind = (enum events_message_kind)from->kind;
	message.reply_wanted = from->has_reply_wanted && from->reply_wanted;
	message.far_silence_ms = from->far_silence_ms;
	if (message.kind == EVENTS_REPORT)
		message.report = get_report(door, from->report);
	if (!get_all(door, from, &message) || !events_message_ok(&message))
		return WIRE_MALFORMED;
	*ret_message = message;
	return WIRE_OK;
}
