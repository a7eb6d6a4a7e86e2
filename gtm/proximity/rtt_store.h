/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_store: all client networks whose latency the edges have measured, and the resulting proximity
 * map. It survives reloads that keep the baseline's fingerprint; each call takes the current
 * baseline. Pure. One thread at a time.
 */
#pragma once

#include "gtm/proximity/rtt_network.h"

struct survey;

/* Errors: -ENOMEM. */
int survey_new(const struct ground *ground, struct survey **ret_survey);
struct survey *survey_ref(struct survey *survey);
void survey_unref(struct survey *survey); /* accepts NULL */

/* Rows of one region's digest. */
struct survey_news {
	uint8_t region;
	uint16_t teller;
	const struct digest_row *rows;
	size_t n_rows;
};
/* Returns the number of rows dropped for lack of space. */
size_t survey_hear(struct survey *survey, const struct ground *ground,
		   const struct survey_news *news, mono_t now);

/* Reviews the networks that are due, and rebuilds the map if needed. `open` has the regions that
 * may be explored. Errors: as prox_draft_end(); the last map stays, and the next call retries. */
int survey_review(struct survey *survey, const struct ground *ground, struct moment moment,
		  region_set open);
/* Borrowed until the next review. */
struct near_map *survey_map(const struct survey *survey);

/* The network whose ranking the map uses for this address, or NULL. Valid until the next review. */
const struct network *survey_find(const struct survey *survey, const struct ground *ground,
				  struct span ip);
void survey_each(const struct survey *survey, void (*fn)(const struct network *network, void *arg),
		 void *arg);

struct survey_counts {
	size_t n_networks, n_trials;
};
struct survey_counts survey_counts(const struct survey *survey);
