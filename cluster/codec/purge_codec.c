/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/codec/purge_codec.h"

#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

/* ---- encoding ---- */

static void encode_event(const struct signed_event *event, Meridian__Event *to)
{
	meridian__event__init(to);
	to->owner = pb_borrow_id(&event->issuer);
	to->number = event->number;
	to->has_after = event->previous != 0;
	to->after = event->previous;
	to->kind = event->kind;
	to->bytes = pb_borrow(event->bytes);
	to->signature = pb_borrow(span_of(event->signature, EVENT_SIGNATURE_BYTES));
	to->has_certificate = event->certificate.len > 0;
	to->certificate = pb_borrow(event->certificate);
}

struct packed_report {
	Meridian__Report report;
	Meridian__Laggard laggards[VIEW_MAX_LAGGARDS], *pointers[VIEW_MAX_LAGGARDS];
};

static Meridian__Report *encode_ack_report(const struct view_ack_report *report,
					   struct packed_report *storage)
{
	Meridian__Report *to = &storage->report;

	meridian__report__init(to);
	to->number = report->number;
	to->n_edges = report->n_edges;
	to->n_lagging = report->n_lagging;
	to->laggards = storage->pointers;
	to->n_laggards = report->n_laggards;
	for (size_t i = 0; i < report->n_laggards; i++) {
		to->laggards[i] = &storage->laggards[i];
		meridian__laggard__init(to->laggards[i]);
		to->laggards[i]->name = pb_borrow(span_str(report->laggards[i].name));
		to->laggards[i]->region = pb_borrow(span_str(report->laggards[i].region));
		to->laggards[i]->is_live = report->laggards[i].is_live;
	}
	return to;
}

size_t events_encode(struct pb_decoder *decoder, const struct events_message *message, uint8_t *at,
		     size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	size_t n_events = message->n_events, n_rows = message->n_rows;
	struct packed_report report;

	pb_reset(decoder);
	Meridian__Event *events = pb_alloc(decoder, n_events, sizeof(*events));
	Meridian__Position *rows = pb_alloc(decoder, n_rows, sizeof(*rows));
	to.events = pb_alloc(decoder, n_events, sizeof(Meridian__Event *));
	to.positions = pb_alloc(decoder, n_rows, sizeof(Meridian__Position *));
	if (!events || !rows || !to.events || !to.positions)
		return 0;
	to.kind = message->kind;
	to.has_reply_wanted = to.reply_wanted = message->reply_wanted;
	to.has_far_silence_ms = message->remote_silence_ms != 0;
	to.far_silence_ms = message->remote_silence_ms;
	to.has_horizon_ms = message->horizon_ms != 0;
	to.horizon_ms = message->horizon_ms;
	to.report = message->report ? encode_ack_report(message->report, &report) : NULL;
	for (size_t i = 0; i < n_events; i++) {
		encode_event(&message->events[i], &events[i]);
		to.events[i] = &events[i];
	}
	for (size_t i = 0; i < n_rows; i++) {
		meridian__position__init(&rows[i]);
		rows[i].owner = pb_borrow_id(&message->rows[i].issuer);
		rows[i].number = message->rows[i].number;
		rows[i].has_age_ms = message->kind == EVENTS_HORIZON;
		rows[i].age_ms = rows[i].has_age_ms ? message->ages_ms[i] : 0;
		to.positions[i] = &rows[i];
	}
	to.n_events = n_events;
	to.n_positions = n_rows;
	return pb_pack(&to.base, at, max);
}

/* ---- decoding ---- */

static bool decode_event(const Meridian__Event *from, struct signed_event *event)
{
	if (!pb_read_id(from->owner, &event->issuer) ||
	    !pb_read_fixed(from->signature, event->signature, EVENT_SIGNATURE_BYTES))
		return false;
	event->number = from->number;
	event->previous = from->has_after ? from->after : 0;
	event->kind = from->kind;
	event->bytes = pb_span(&from->bytes);
	event->certificate = pb_span(&from->certificate);
	return true;
}

/* Returns NULL if the report is missing or invalid. */
static const struct view_ack_report *decode_ack_report(struct pb_decoder *decoder,
						       const Meridian__Report *from)
{
	struct view_ack_report *report = pb_alloc(decoder, 1, sizeof(*report));

	if (!report || !from || from->n_laggards > VIEW_MAX_LAGGARDS)
		return NULL;
	*report = (struct view_ack_report){ .number = from->number,
					    .n_edges = from->n_edges,
					    .n_lagging = from->n_lagging,
					    .n_laggards = from->n_laggards };
	for (size_t i = 0; i < from->n_laggards; i++) {
		struct view_laggard *laggard = &report->laggards[i];

		laggard->is_live = from->laggards[i]->is_live;
		if (!pb_read_text(from->laggards[i]->name, laggard->name, VIEW_NAME_MAX) ||
		    !pb_read_text(from->laggards[i]->region, laggard->region, VIEW_NAME_MAX))
			return NULL;
	}
	return report;
}

static bool decode_events_body(struct pb_decoder *decoder, const Meridian__Message *from,
			       struct events_message *message)
{
	if (from->n_events > EVENTS_MAX_BATCH || from->n_positions > EVENTS_MAX_ISSUERS)
		return false;
	struct signed_event *events = pb_alloc(decoder, from->n_events, sizeof(*events));
	struct events_row *rows = pb_alloc(decoder, from->n_positions, sizeof(*rows));
	uint64_t *ages_ms = pb_alloc(decoder, from->n_positions, sizeof(*ages_ms));
	bool ok = events && rows && ages_ms;

	for (size_t i = 0; ok && i < from->n_events; i++)
		ok = decode_event(from->events[i], &events[i]);
	for (size_t i = 0; ok && i < from->n_positions; i++) {
		ok = pb_read_id(from->positions[i]->owner, &rows[i].issuer);
		rows[i].number = from->positions[i]->number;
		ages_ms[i] = from->positions[i]->age_ms;
	}
	message->events = events;
	message->n_events = from->n_events;
	message->rows = rows;
	message->ages_ms = ages_ms;
	message->n_rows = from->n_positions;
	return ok;
}

int events_decode(struct pb_decoder *decoder, struct span bytes, struct events_message *ret_message)
{
	struct events_message message = { .n_rows = 0 };

	if (bytes.len == 0 || bytes.len > SWIM_MAX_STREAM_BYTES)
		return CODEC_MALFORMED;
	const Meridian__Message *from =
		(void *)pb_unpack(decoder, &meridian__message__descriptor, bytes);
	if (!from)
		return CODEC_MALFORMED;
	if (from->kind < EVENTS_PUSH || from->kind > EVENTS_HORIZON)
		return CODEC_UNKNOWN;
	message.kind = (enum events_message_kind)from->kind;
	message.reply_wanted = from->has_reply_wanted && from->reply_wanted;
	message.remote_silence_ms = from->far_silence_ms;
	message.horizon_ms = from->horizon_ms;
	if (message.kind == EVENTS_REPORT)
		message.report = decode_ack_report(decoder, from->report);
	if (!decode_events_body(decoder, from, &message) || !events_message_ok(&message))
		return CODEC_MALFORMED;
	*ret_message = message;
	return CODEC_OK;
}
