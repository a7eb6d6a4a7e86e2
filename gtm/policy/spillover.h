/* SPDX-License-Identifier: Apache-2.0
 *
 * spillover: the law by which a region that fills hands clients of a service over, and takes them
 * back. docs/internals/steering.md has it in words. Pure. One thread at a time.
 *
 * Each region has one *gate*: it closes to guests first, then to its own clients. Decisions rest on
 * the *expected* load: what is measured, and what is in flight because answers have changed and
 * resolvers have not asked yet.
 */
#pragma once

#include "gtm/policy/flow_model.h"
#include "gtm/policy/region_health.h"

enum { GATE_TO_GUESTS = ALL_PERMILLE, GATE_SHUT = 2 * ALL_PERMILLE, ROOM_PAST = 16 };

struct room_site { /* begins as zeros */
	/* What the caller says. */
	struct usage usage;
	uint16_t ceiling_permille; /* of health and operators; 0: it is down */
	bool is_measured;          /* `usage` is of now */

	uint16_t closed;   /* the gate: 0 to GATE_SHUT */
	uint8_t n_regrets; /* openings in a row that had to be taken back */
	mono_t opened_at, opens_at;
	mono_t others_until;   /* another GTM has closed it, and sees that through */
	double demand_rps;     /* of the clients whose home it is, wherever they are */
	double unmodelled_rps; /* what is measured, less what the model has there */
	double expected_rps;
	struct admits past[ROOM_PAST];
};

struct room {                    /* of one service; begins as zeros, and `sites` */
	struct room_site *sites; /* one a region */
	size_t n_sites;
	uint64_t round; /* one more whenever some GTM has moved a gate */
	struct room_epoch {
		mono_t at;
		uint32_t ttl_s;
	} epochs[ROOM_PAST]; /* since when, and with what TTL, each of `past` was answered */
	size_t n_past;
};

/* One region, for all services. */
struct room_whole {
	double capacity_rps, expected_rps;
	double movable_rps; /* of that, by services whose gates have not had their turn */
};

struct admits room_admits(const struct room_site *site);
/* Notes what is answered from now on. True: that is not as before. */
bool room_record(struct room *room, uint32_t ttl_s, mono_t now);
void room_move_gate(struct room_site *site, const struct room_conf *conf, uint16_t closed,
		    mono_t now);

/* First for each service: works out what is in flight, and adds it to the wholes. */
void room_expect(struct room *room, const struct room_conf *conf, const struct flow *flow,
		 struct room_whole *wholes, mono_t now);
/* Then for each: moves gates. What it gives away is gone from the wholes for the next. */
void room_settle(struct room *room, const struct room_conf *conf, const struct flow *flow,
		 struct room_whole *wholes, mono_t now);
