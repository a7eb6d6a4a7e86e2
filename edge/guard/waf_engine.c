/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_engine: runs one libmodsecurity transaction per request. The library's own logs stay off;
 * matches are returned in the result.
 */
#include "edge/guard/waf_engine.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/waf_lib.h"
#include "edge/guard/waf_match.h"
#include "edge/guard/waf_ruleset.h"
#include "edge/log/redact.h"

#define WAF_ENGINE_KIND OBJ_KIND('w', 'a', 'f', 'r')

struct waf_engine {
	uint32_t kind;
	const struct waf_lib *lib;
	RulesSet *set;
	char **masked; /* owned, including the strings */
	size_t n_masked;
};

/* Matched data that contains one of these keywords is redacted. */
static const char *const always_masked[] = { "authorization", "cookie",  "pass",    "pwd",
					     "secret",        "token",   "session", "api_key",
					     "apikey",        "api-key", "card" };

static bool words_copy(struct waf_engine *engine, const char *const *words, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		char *copy = strdup(words[i]);
		if (!copy)
			return false;
		engine->masked[engine->n_masked++] = copy;
	}
	return true;
}

static int masked_copy(struct waf_engine *engine, const struct waf_conf *conf)
{
	size_t n = ARRAY_LEN(always_masked) + conf->n_masked + conf->n_token_headers;

	engine->masked = calloc(n, sizeof(char *));
	return engine->masked && words_copy(engine, always_masked, ARRAY_LEN(always_masked)) &&
			       words_copy(engine, conf->masked, conf->n_masked) &&
			       words_copy(engine, conf->token_headers, conf->n_token_headers)
		       ? 0
		       : err_new(-ENOMEM);
}

/* ---- inspection ---- */

struct hearing {
	const struct waf_engine *engine;
	struct arena *arena;
	json_t *matches; /* NULL: none yet */
};

static struct span shown(const struct hearing *hearing, struct span data)
{
	const char *const *masked = (const char *const *)hearing->engine->masked;
	const struct scrub_conf usual = { 0 };
	const struct scrub scrub = scrub_of(&usual);

	if (waf_match_has(data, masked, hearing->engine->n_masked))
		return SCRUB_MASK;
	return scrub_text(&scrub, data, hearing->arena);
}

static void match_add(struct hearing *hearing, struct span text)
{
	struct waf_match match;

	if (!hearing->matches)
		hearing->matches = json_array();
	if (json_array_size(hearing->matches) >= WAF_MAX_MATCHES)
		return;
	json_t *object = json_object();
	if (!waf_match_read(text, &match)) {
		json_object_set_new(object, "rule", json_integer(0));
		json_object_set_new(object, "message",
				    json_string("the match cannot be parsed, because the request "
						"contains text in ModSecurity's log format"));
	} else {
		json_object_set_new(object, "rule", json_integer((json_int_t)match.rule));
		json_set_span(object, "message", match.message);
		json_set_span(object, "severity", match.severity);
		json_set_span(object, "in", waf_match_place(match.data));
		json_set_span(object, "found", shown(hearing, match.data));
	}
	json_array_append_new(hearing->matches, object);
}

static void on_match(void *arg, const void *text)
{
	match_add(arg, span_str(text));
}

static int set_header(const struct waf_lib *lib, Transaction *asked, struct span name,
		      struct span value)
{
	return lib->msc_add_n_request_header(asked, name.at, name.len,
					     value.len ? value.at : (const uint8_t *)"", value.len);
}

static void set_framing(const struct waf_lib *lib, Transaction *asked,
			const struct waf_question *question)
{
	const struct http_head *request = question->request;
	char text[24];

	if (request->body == HTTP_BODY_NONE)
		return;
	if (!question->has_body && !request->has_length) {
		if (request->version_major == 1)
			set_header(lib, asked, SPAN_LIT("Transfer-Encoding"), SPAN_LIT("chunked"));
		return;
	}
	snprintf(text, sizeof(text), "%llu",
		 (unsigned long long)(question->has_body ? question->body.len
							 : request->body_length));
	set_header(lib, asked, SPAN_LIT("Content-Length"), span_str(text));
}

/* Passes the head as the client sent it, restoring the headers that the parser removed. */
static int head_say(const struct waf_lib *lib, Transaction *asked,
		    const struct waf_question *question)
{
	const struct http_head *request = question->request;
	char version[8];
	CLEANUP(free_drop)
	char *target = strndup((const char *)request->target.at, request->target.len);
	CLEANUP(free_drop)
	char *method = strndup((const char *)request->method_text.at, request->method_text.len);

	if (!target || !method)
		return err_new(-ENOMEM);
	snprintf(version, sizeof(version), "%u.%u", request->version_major,
		 request->version_major > 1 ? 0 : request->version_minor);
	lib->msc_process_uri(asked, target, method, version);
	if (request->authority.len)
		set_header(lib, asked, SPAN_LIT("Host"), request->authority);
	for (size_t i = 0; i < request->n_fields; i++)
		set_header(lib, asked, request->fields[i].name, request->fields[i].value);
	set_framing(lib, asked, question);
	lib->msc_process_request_headers(asked);
	return 0;
}

/* Returns true if a rule has ended the transaction with a disruptive action. */
static bool is_over(struct hearing *hearing, Transaction *asked, struct waf_answer *answer)
{
	ModSecurityIntervention end = { .status = 200 };

	if (!hearing->engine->lib->msc_intervention(asked, &end) || !end.disruptive) {
		free(end.log);
		free(end.url);
		return false;
	}
	if (end.log)
		match_add(hearing, span_str(end.log));
	free(end.log);
	answer->status = end.status >= 300 && end.status < 600 ? (unsigned)end.status : 403;
	answer->location = end.url;
	return true;
}

int waf_engine_ask(struct waf_engine *engine, const struct waf_question *question,
		   struct waf_answer *ret_answer)
{
	const struct waf_lib *lib = engine->lib;
	struct hearing hearing = { .engine = engine, .arena = question->arena };
	struct waf_answer answer = { 0 };
	char client[IP_TEXT_MAX], server[IP_TEXT_MAX];
	CLEANUP(free_drop) char *id = strdup(question->id);
	Transaction *asked =
		id ? lib->msc_new_transaction_with_id(lib->self, engine->set, id, &hearing) : NULL;

	if (!asked)
		return err_new(-ENOMEM);
	lib->msc_process_connection(
		asked, addr_ip_text(question->client, client), addr_port(question->client),
		addr_ip_text(question->server, server), addr_port(question->server));
	int r = head_say(lib, asked, question);
	if (r == 0 && !is_over(&hearing, asked, &answer)) {
		if (question->has_body && question->body.len)
			lib->msc_append_request_body(asked, question->body.at, question->body.len);
		lib->msc_process_request_body(asked);
		is_over(&hearing, asked, &answer);
	}
	lib->msc_transaction_cleanup(asked);
	answer.matches = hearing.matches;
	if (r < 0)
		waf_answer_fini(&answer);
	else
		*ret_answer = answer;
	return err_pass(r);
}

void waf_answer_fini(struct waf_answer *answer)
{
	free(answer->location);
	json_decref(answer->matches);
	*answer = (struct waf_answer){ 0 };
}

/* ---- life cycle ---- */

int waf_engine_new(const struct waf_conf *conf, struct waf_engine **ret_engine,
		   struct guard_warnings *warnings, const void **ret_place, char *reterr)
{
	struct waf_engine *engine = OBJ_NEW(struct waf_engine, WAF_ENGINE_KIND);

	if (!engine)
		return err_new(-ENOMEM);
	engine->lib = waf_lib_load(on_match, reterr);
	if (!engine->lib) {
		*ret_place = conf;
		waf_engine_free(engine);
		return err_new(-ENOTSUP);
	}
	engine->set = engine->lib->msc_create_rules_set();
	int r = engine->set ? masked_copy(engine, conf) : err_new(-ENOMEM);
	if (r == 0)
		r = waf_ruleset_fill(engine->lib, engine->set, conf, warnings, ret_place, reterr);
	if (r < 0)
		waf_engine_free(engine);
	else
		*ret_engine = engine;
	return err_pass(r);
}

void waf_engine_free(struct waf_engine *engine)
{
	if (!engine)
		return;
	if (engine->set)
		engine->lib->msc_rules_cleanup(engine->set);
	for (size_t i = 0; i < engine->n_masked; i++)
		free(engine->masked[i]);
	free(engine->masked);
	OBJ_FREE(engine);
}
