/* SPDX-License-Identifier: Apache-2.0
 *
 * event: something that all members of a kind must do once, in the order of its owner (a purge),
 * and what members say to each other about events. Plain structs: cluster/codec turns them into
 * bytes.
 *
 * An event names the one before it, so that whoever has that one needs no other proof that nothing
 * is missing between them. Numbers only grow, over all lives of their owner; they may jump.
 */
#pragma once

#include "cluster/model/view.h"

enum {
	EVENT_SIGNATURE_BYTES = 64,
	EVENT_MAX_BYTES = 4224, /* of what it says */
	EVENT_MAX_CERTIFICATE_BYTES = 320,
	EVENT_SIGNED_MAX = 64 + EVENT_MAX_BYTES,

	EVENTS_MAX_ROWS = 44,    /* they fit a datagram */
	EVENTS_MAX_CARRIED = 32, /* 32 signatures are checked in 3 ms */

	/* No encoding is longer: the core decides by these what fits a datagram. */
	EVENTS_HEAD_BYTES = 16,
	EVENTS_ROW_BYTES = 26,
	EVENT_HEAD_BYTES = 136, /* and what it says, and its certificate */
	EVENTS_MAX_DATAGRAM_BYTES = 1188,
};

struct signed_event {
	struct member_id owner;
	uint64_t number; /* from 1 to INT64_MAX */
	uint64_t after;  /* the owner's one before it; 0: there was none, or it is forgotten */
	uint32_t kind;   /* what must be done; opaque here, as the bytes */
	struct span bytes;
	uint8_t signature[EVENT_SIGNATURE_BYTES]; /* the owner's, over event_signed_bytes() */
	struct span certificate; /* the owner's, for who is in no group with him; opaque here */
};

enum events_message_kind {
	EVENTS_PUSH = 32,      /* events; rows: "before this one I have nothing of his" */
	EVENTS_POSITIONS = 33, /* rows: up to where I have done what each owner said */
	EVENTS_WANT = 34,      /* rows: send me what comes behind; answered with PUSH */
	/* Between those who are in no group with each other. The first row is an owner's event. */
	EVENTS_POLL = 35,   /* how far are you with his? */
	EVENTS_TALLY = 36,  /* further rows: these members are so far */
	EVENTS_REPORT = 37, /* to a ward, in the place of a tally of the whole world; no rows */
};

struct events_row {
	struct member_id owner;
	uint64_t number;
};

struct events_message {
	enum events_message_kind kind;
	bool reply_wanted; /* POSITIONS: say yours, too; POLL: and those whom you speak for */
	const struct events_row *rows; /* borrowed */
	size_t n_rows;
	const struct signed_event *events; /* borrowed; PUSH alone */
	size_t n_events;
	/* POSITIONS: 1 + how long I have heard nothing from other regions; 0: I know of none. */
	uint32_t far_silence_ms;
	const struct view_report *report; /* borrowed; REPORT alone */
};

/* Is each field within the limits above? For the door, before the core sees it. */
bool events_message_ok(const struct events_message *message);

/* The bytes that are signed: the same on every machine, for ever. Their length; the event is within
 * its limits. */
size_t event_signed_bytes(const struct signed_event *event, uint8_t at[EVENT_SIGNED_MAX]);
