/* SPDX-License-Identifier: Apache-2.0
 *
 * suspects: finds the client networks that may cause their own failures, such as a crawler's. A
 * network is suspect because of its earlier requests, so the other networks' requests remain a fair
 * sample: a real fault fails them at the same rate. Pure; one thread at a time.
 */
#pragma once

#include "cluster/model/error_report.h"

enum { SUSPECTS_SETS = 64, SUSPECTS_WAYS = 4 };

/* The latest client networks of one service. Starts zeroed. */
struct suspects {
	struct client_record {
		uint32_t network;
		uint32_t known_until, suspect_until; /* seconds */
	} sets[SUSPECTS_SETS][SUSPECTS_WAYS];
	uint32_t excuses_full_at; /* a second */
};

/* Counts a request, and returns whether it is suspect. `url_has_worked`: for any client. */
bool suspects_add(struct suspects *suspects, const struct error_sample *request,
		  bool url_has_worked, uint32_t second);
/* True if the failing networks are few, beside others that are being served. */
bool suspects_are_few(const struct suspects *suspects, uint32_t second);
