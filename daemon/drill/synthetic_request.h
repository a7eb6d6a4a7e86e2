/* SPDX-License-Identifier: Apache-2.0
 *
 * synthetic_request: the result of one synthetic request. Its time is sent as an age, so that
 * clocks need not agree. Pure.
 */
#pragma once

#include "core/net/http_client.h"
#include "daemon/drill/client_script.h"

enum fate {
#define OUTCOME(name, word, text) OUTCOME_##name,
#include "daemon/drill/request_outcomes.def"
#undef OUTCOME
	N_OUTCOMES
};
const char *fate_word(enum fate fate);
const char *fate_text(enum fate fate);
/* The response's first captured header must be Age. */
enum fate fate_of(const struct script *script, const struct fetch_response *response);

struct visit {
	mono_t at; /* when it was due */
	uint32_t took_us;
	uint8_t client;
	enum fate fate;
	char ip[IP_TEXT_MAX]; /* the server's address, or "" */
	char error[128];      /* printable; "" if the outcome suffices */
};
void visit_set_error(struct visit *visit, const char *error);

json_t *visit_to_json(const struct visit *visit, mono_t now);
bool visit_from_json(json_t *json, mono_t now, struct visit *ret_visit); /* false: malformed */
