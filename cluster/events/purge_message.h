/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_message: a signed operation, such as a purge, that every edge applies once and in its
 * issuer's order, and the messages that replicate events. cluster/codec encodes these structs.
 *
 * Each event carries the number of the previous one, which proves that none is missing between
 * them. Numbers only increase, even across restarts of the issuer, and may jump.
 */
#pragma once

#include "cluster/model/view.h"

enum {
	EVENT_SIGNATURE_BYTES = 64,
	EVENT_MAX_BYTES = 4224, /* of the payload */
	EVENT_MAX_CERTIFICATE_BYTES = 320,
	EVENT_SIGNED_MAX = 64 + EVENT_MAX_BYTES,

	EVENTS_MAX_ISSUERS = 1024,
	EVENTS_MAX_ROWS = 44,  /* fits one datagram */
	EVENTS_MAX_BATCH = 32, /* 32 signatures take 3 ms to verify */

	/* Upper bounds on encoded sizes, which decide what fits a datagram. */
	EVENTS_HEAD_BYTES = 16,
	EVENTS_ROW_BYTES = 26,
	EVENT_HEAD_BYTES = 136, /* plus payload and certificate */
	EVENTS_MAX_DATAGRAM_BYTES = 1188,
};

#define EVENTS_MAX_AGE_MS (UINT64_C(1) << 41) /* 70 years; it stands for any greater age */

struct signed_event {
	struct member_id issuer;
	uint64_t number;   /* from 1 to INT64_MAX */
	uint64_t previous; /* the issuer's previous number; 0: none, or its log was lost */
	uint32_t kind;     /* the operation; opaque here, like the bytes */
	struct span bytes;
	uint8_t signature[EVENT_SIGNATURE_BYTES]; /* the issuer's, over event_signed_bytes() */
	struct span certificate; /* the issuer's, for members outside its groups; opaque here */
};

enum events_message_kind {
	EVENTS_PUSH = 32,      /* events; a row means that the sender has none up to that number */
	EVENTS_POSITIONS = 33, /* rows: the last event applied from each issuer */
	EVENTS_FETCH = 34,     /* rows: requests the events after these; answered with PUSH */
	/* Acknowledgements across groups. The first row identifies the event. */
	EVENTS_POLL = 35,    /* requests the recipient's position for that issuer */
	EVENTS_ACKS = 36,    /* further rows: the position of each member */
	EVENTS_REPORT = 37,  /* a summary of other regions' acks, for a local member; no rows */
	EVENTS_HORIZON = 38, /* rows: all positions; sent only on request */
};

struct events_row {
	struct member_id issuer;
	uint64_t number;
};

struct events_message {
	enum events_message_kind kind;
	bool reply_wanted; /* POSITIONS: send yours too; POLL: also poll the other group */
	const struct events_row *rows; /* borrowed */
	size_t n_rows;
	const struct signed_event *events; /* borrowed; PUSH only */
	size_t n_events;
	/* POSITIONS: 1 + the time since contact with another region; 0: none is known. */
	uint32_t remote_silence_ms;
	const struct view_ack_report *report; /* borrowed; REPORT only */
	/* HORIZON: the age of the sender's horizon. POSITIONS: unless 0, requests the recipient's
	 * horizon if it is at least this old. */
	uint64_t horizon_ms;
	const uint64_t *ages_ms; /* borrowed; HORIZON only: the minimum age of each row's event */
};

/* Checks the limits above. The decoder calls this before the state machine sees a message. */
bool events_message_ok(const struct events_message *message);

/* Writes the bytes that are signed and returns their length. The format is the same on every
 * machine and never changes. The event must be within its limits. */
size_t event_signed_bytes(const struct signed_event *event, uint8_t at[EVENT_SIGNED_MAX]);
