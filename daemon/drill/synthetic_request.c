/* SPDX-License-Identifier: Apache-2.0
 *
 * synthetic_request: the JSON form is [age_ms, took_us, client, outcome, ip, error].
 */
#include "daemon/drill/synthetic_request.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"

static const struct {
	const char *word, *text;
} fates[] = {
#define OUTCOME(name, word, text) { word, text },
#include "daemon/drill/request_outcomes.def"
#undef OUTCOME
};

const char *fate_word(enum fate fate)
{
	MUST(fate < N_OUTCOMES);
	return fates[fate].word;
}

const char *fate_text(enum fate fate)
{
	MUST(fate < N_OUTCOMES);
	return fates[fate].text;
}

static bool holds(struct span body, struct span text)
{
	return text.len == 0 || (body.len > 0 && memmem(body.at, body.len, text.at, text.len));
}

enum fate fate_of(const struct script *script, const struct fetch_response *response)
{
	uint64_t age_s;

	if (response->r < 0)
		return response->r == -ETIMEDOUT ? OUTCOME_TIMEOUT : OUTCOME_CONNECT;
	if (response->status >= 500)
		return OUTCOME_SERVER_ERROR;
	if (response->status >= 400 || !holds(response->body, span_str(script->expect)))
		return OUTCOME_CONTENT;
	if (script->max_age_ms > 0 &&
	    span_to_u64(span_str(response->fields[0]), UINT32_MAX, &age_s) &&
	    (int64_t)age_s * MS_PER_S > script->max_age_ms)
		return OUTCOME_STALE;
	return OUTCOME_SERVED;
}

void visit_set_error(struct visit *visit, const char *error)
{
	snprintf(visit->error, sizeof(visit->error), "%s", error);
	for (char *at = visit->error; *at; at++) {
		if (!isprint((unsigned char)*at))
			*at = '?';
	}
}

json_t *visit_to_json(const struct visit *visit, mono_t now)
{
	return json_pack("[I, I, i, s, s, s]", (json_int_t)mono_diff_ms(now, visit->at),
			 (json_int_t)visit->took_us, visit->client, fate_word(visit->fate),
			 visit->ip, visit->error);
}

bool visit_from_json(json_t *json, mono_t now, struct visit *ret_visit)
{
	json_int_t age_ms, took_us, client;
	const char *word, *ip, *error;
	enum fate fate = 0;

	if (json_unpack(json, "[I, I, I, s, s, s]", &age_ms, &took_us, &client, &word, &ip,
			&error) < 0)
		return false;
	while (fate < N_OUTCOMES && strcmp(word, fates[fate].word) != 0)
		fate++;
	if (fate == N_OUTCOMES || age_ms < 0 || age_ms > INT32_MAX || took_us < 0 ||
	    took_us > UINT32_MAX || client < 0 || client >= SCRIPT_MAX_CLIENTS)
		return false;
	*ret_visit = (struct visit){ .at = mono_add_ms(now, -age_ms),
				     .took_us = (uint32_t)took_us,
				     .client = (uint8_t)client,
				     .fate = fate };
	snprintf(ret_visit->ip, sizeof(ret_visit->ip), "%s", ip);
	visit_set_error(ret_visit, error);
	return true;
}
