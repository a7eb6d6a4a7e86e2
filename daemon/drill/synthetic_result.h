/* SPDX-License-Identifier: Apache-2.0
 *
 * synthetic_result: the result of one synthetic request. Its time is sent as an age, so that
 * clocks need not agree. Pure.
 */
#pragma once

#include "core/net/http_client.h"
#include "daemon/drill/synthetic_settings.h"

enum request_outcome {
#define OUTCOME(name, word, text) OUTCOME_##name,
#include "daemon/drill/request_outcomes.def"
#undef OUTCOME
	N_OUTCOMES
};
const char *outcome_name(enum request_outcome outcome);
const char *outcome_text(enum request_outcome outcome);
/* The response's first captured header must be Age. */
enum request_outcome outcome_of_response(const struct script *script,
					 const struct http_call_response *response);

struct synthetic_request {
	mono_t at; /* when it was due */
	uint32_t took_us;
	uint8_t client;
	enum request_outcome outcome;
	char ip[IP_TEXT_MAX]; /* the server's address, or "" */
	char error[128];      /* printable; "" if the outcome suffices */
};
void synthetic_set_error(struct synthetic_request *req, const char *error);

json_t *synthetic_to_json(const struct synthetic_request *req, mono_t now);
bool synthetic_from_json(json_t *json, mono_t now,
			 struct synthetic_request *ret_req); /* false: malformed */
