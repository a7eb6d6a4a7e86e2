/* SPDX-License-Identifier: Apache-2.0
 *
 * region_health: is a region up for a service? A *finding* is what the signs say at one moment; the
 * verdict follows it down at once, and up slowly. Pure. One thread at a time.
 */
#pragma once

#include "gtm/policy/health_signals.h"

enum finding {
#define FINDING(name, works, text) FINDING_##name,
#include "gtm/policy/health_findings.def"
#undef FINDING
};
bool finding_works(enum finding finding);
const char *finding_text(enum finding finding);

struct signs {
	const struct contact_with *contact;
	struct inside inside; /* as last heard, if it is not now */
	struct outside outside;
	bool has_static;
};

enum { ALL_PERMILLE = 1000 };

struct verdict { /* begins as zeros */
	enum finding finding;
	bool is_up, was_ever_up, is_flapping;
	uint16_t permille; /* of its clients that it may be given */
	mono_t known_since, works_since, starts_until, sound_at;
	double penalty; /* 1 for each fall, as it was at penalty_at */
	mono_t penalty_at;
	bool fell_by_silence;
};

enum finding verdict_find(struct verdict *verdict, const struct verdict_conf *conf,
			  const struct signs *signs, mono_t now);
/* `is_needed`: most regions are down, so it cannot be done without. */
void verdict_follow(struct verdict *verdict, const struct verdict_conf *conf, enum finding finding,
		    bool is_needed, mono_t now);
