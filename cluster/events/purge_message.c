/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_message: validates event messages, and serializes an event for signing.
 */
#include "cluster/events/purge_message.h"

#include "core/base/must.h"

static bool event_is_valid(const struct signed_event *event)
{
	return event->number && event->number <= INT64_MAX && event->previous < event->number &&
	       event->bytes.len <= EVENT_MAX_BYTES &&
	       event->certificate.len <= EVENT_MAX_CERTIFICATE_BYTES;
}

static bool ack_report_is_valid(const struct view_ack_report *report)
{
	return report && report->n_lagging <= report->n_edges &&
	       report->n_laggards <= report->n_lagging && report->n_laggards <= VIEW_MAX_LAGGARDS;
}

bool events_message_ok(const struct events_message *message)
{
	bool is_horizon = message->kind == EVENTS_HORIZON;

	if (message->n_rows > (is_horizon ? EVENTS_MAX_ISSUERS : EVENTS_MAX_ROWS) ||
	    message->n_events > EVENTS_MAX_BATCH ||
	    (message->n_events && message->kind != EVENTS_PUSH))
		return false;
	if (message->kind == EVENTS_REPORT
		    ? !ack_report_is_valid(message->report)
		    : message->kind >= EVENTS_POLL && !is_horizon && message->n_rows == 0)
		return false;
	for (size_t i = 0; i < message->n_rows; i++) {
		if (message->rows[i].number > INT64_MAX)
			return false;
	}
	for (size_t i = 0; i < message->n_events; i++) {
		if (!event_is_valid(&message->events[i]))
			return false;
	}
	return true;
}

static uint8_t *put_big_endian(uint8_t *at, uint64_t value, size_t n_bytes)
{
	for (size_t i = n_bytes; i-- > 0;)
		*at++ = (uint8_t)(value >> (8 * i));
	return at;
}

size_t event_signed_bytes(const struct signed_event *event, uint8_t at[EVENT_SIGNED_MAX])
{
	static const char domain[] = "meridian event 1";
	uint8_t *end = at + sizeof(domain) - 1;

	MUST(event->bytes.len <= EVENT_MAX_BYTES);
	memcpy(at, domain, sizeof(domain) - 1);
	memcpy(end, event->issuer.bytes, MEMBER_ID_BYTES);
	end = put_big_endian(end + MEMBER_ID_BYTES, event->number, 8);
	end = put_big_endian(end, event->previous, 8);
	end = put_big_endian(end, event->kind, 4);
	if (event->bytes.len)
		memcpy(end, event->bytes.at, event->bytes.len);
	return (size_t)(end - at) + event->bytes.len;
}
