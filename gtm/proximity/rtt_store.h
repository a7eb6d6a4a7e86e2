/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_store: all networks that edges have measured, and the map that comes of them. It outlives
 * configurations whose grounds have one stamp; each call is given the present one. Pure. One thread
 * at a time.
 */
#pragma once

#include "gtm/proximity/rtt_network.h"

struct survey;

/* Errors: -ENOMEM. */
int survey_new(const struct ground *ground, struct survey **ret_survey);
struct survey *survey_ref(struct survey *survey);
void survey_unref(struct survey *survey); /* NULL is fine */

/* Rows of one region's digest. */
struct survey_news {
	uint8_t region;
	uint16_t teller;
	const struct digest_row *rows;
	size_t n_rows;
};
/* Returns how many there was no room for. */
size_t survey_hear(struct survey *survey, const struct ground *ground,
		   const struct survey_news *news, mono_t now);

/* Reviews the networks that are due, and makes the next map if it differs. `open`: where trials may
 * go. Errors: those of near_draft_end(); the last map stays, and the next call tries again. */
int survey_review(struct survey *survey, const struct ground *ground, struct moment moment,
		  region_set open);
/* Borrowed until the next review. */
struct near_map *survey_map(const struct survey *survey);

/* The network whose ranking the map has for this address; NULL: none. Borrowed likewise. */
const struct network *survey_find(const struct survey *survey, const struct ground *ground,
				  struct span ip);
void survey_each(const struct survey *survey, void (*fn)(const struct network *network, void *arg),
		 void *arg);

struct survey_counts {
	size_t n_networks, n_trials;
};
struct survey_counts survey_counts(const struct survey *survey);
