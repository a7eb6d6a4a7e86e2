/* SPDX-License-Identifier: Apache-2.0
 *
 * synthetic_result: the JSON form is [age_ms, took_us, client, outcome, ip, error].
 */
#include "daemon/drill/synthetic_result.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"

static const struct {
	const char *name, *text;
} outcome_names[] = {
#define OUTCOME(name, word, text) { word, text },
#include "daemon/drill/request_outcomes.def"
#undef OUTCOME
};

const char *outcome_name(enum request_outcome outcome)
{
	MUST(outcome < N_OUTCOMES);
	return outcome_names[outcome].name;
}

const char *outcome_text(enum request_outcome outcome)
{
	MUST(outcome < N_OUTCOMES);
	return outcome_names[outcome].text;
}

static bool body_contains(struct span body, struct span text)
{
	return text.len == 0 || (body.len > 0 && memmem(body.at, body.len, text.at, text.len));
}

enum request_outcome outcome_of_response(const struct script *script,
					 const struct http_call_response *response)
{
	uint64_t age_s;

	if (response->r < 0)
		return response->r == -ETIMEDOUT ? OUTCOME_TIMEOUT : OUTCOME_CONNECT;
	if (response->status >= 500)
		return OUTCOME_SERVER_ERROR;
	if (response->status >= 400 || !body_contains(response->body, span_str(script->expect)))
		return OUTCOME_CONTENT;
	if (script->max_age_ms > 0 &&
	    span_to_u64(span_str(response->headers[0]), UINT32_MAX, &age_s) &&
	    (int64_t)age_s * MS_PER_S > script->max_age_ms)
		return OUTCOME_STALE;
	return OUTCOME_SERVED;
}

void synthetic_set_error(struct synthetic_request *req, const char *error)
{
	snprintf(req->error, sizeof(req->error), "%s", error);
	for (char *at = req->error; *at; at++) {
		if (!isprint((unsigned char)*at))
			*at = '?';
	}
}

json_t *synthetic_to_json(const struct synthetic_request *req, mono_t now)
{
	return json_pack("[I, I, i, s, s, s]", (json_int_t)mono_diff_ms(now, req->at),
			 (json_int_t)req->took_us, req->client, outcome_name(req->outcome), req->ip,
			 req->error);
}

bool synthetic_from_json(json_t *json, mono_t now, struct synthetic_request *ret_req)
{
	json_int_t age_ms, took_us, client;
	const char *name, *ip, *error;
	enum request_outcome outcome = 0;

	if (json_unpack(json, "[I, I, I, s, s, s]", &age_ms, &took_us, &client, &name, &ip,
			&error) < 0)
		return false;
	while (outcome < N_OUTCOMES && strcmp(name, outcome_names[outcome].name) != 0)
		outcome++;
	if (outcome == N_OUTCOMES || age_ms < 0 || age_ms > INT32_MAX || took_us < 0 ||
	    took_us > UINT32_MAX || client < 0 || client >= SCRIPT_MAX_CLIENTS)
		return false;
	*ret_req = (struct synthetic_request){ .at = mono_add_ms(now, -age_ms),
					       .took_us = (uint32_t)took_us,
					       .client = (uint8_t)client,
					       .outcome = outcome };
	snprintf(ret_req->ip, sizeof(ret_req->ip), "%s", ip);
	synthetic_set_error(ret_req, error);
	return true;
}
