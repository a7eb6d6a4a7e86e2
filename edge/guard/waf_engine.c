/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_engine: runs one libmodsecurity transaction per request. The library's own logs stay off;
 * matches are returned in the result.
 */
#include "edge/guard/waf_engine.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/block_cache.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/waf_dlopen.h"
#include "edge/guard/waf_match_log_parse.h"
#include "edge/guard/waf_regex.h"
#include "edge/guard/waf_rule_files.h"
#include "edge/guard/waf_upload.h"

#define WAF_ENGINE_KIND OBJ_KIND('w', 'a', 'f', 'r')

enum { MAX_NAMES_BYTES = 16 << 20 };

struct waf_engine {
	uint32_t kind;
	const struct waf_lib *lib;
	RulesSet *set;
	bool has_invalid_rule; /* only in a stored revision; every request is refused */
	struct redact redact;
	struct arena names; /* of `redact`, because an engine may outlive its configuration */
};

/* False: out of memory. */
static bool waf_copy_names(struct arena *arena, const char ***names, size_t n)
{
	const char **copy = arena_take(arena, (n + 1) * sizeof(*copy));

	for (size_t i = 0; copy && i < n; i++) {
		copy[i] = arena_copy_str(arena, span_str((*names)[i]));
		if (!copy[i])
			return false;
	}
	*names = copy;
	return copy != NULL;
}

static int waf_init_redaction(struct waf_engine *engine, const struct waf_conf *conf)
{
	struct secret_names *names = &engine->redact.names;

	engine->redact = redact_of(&conf->redact);
	return waf_copy_names(&engine->names, &names->words, names->n_words) &&
			       waf_copy_names(&engine->names, &names->parts, names->n_parts)
		       ? 0
		       : err_new(-ENOMEM);
}

const struct redact *waf_engine_redact(const struct waf_engine *engine)
{
	return &engine->redact;
}

/* ---- inspection ---- */

struct waf_matches {
	const struct waf_engine *engine;
	const struct waf_input *input;
	bool is_request_searched, request_has_secret;
	struct waf_regex_watch watch;
	json_t *matches; /* NULL: none yet */
};

/* Rules log in any format, so a name counts wherever it stands. */
static bool waf_names_secret(const struct waf_engine *engine, struct span text)
{
	return secret_names_occur_in(&engine->redact.names, text);
}

static bool waf_request_has_secret(struct waf_matches *found)
{
	const struct waf_input *input = found->input;

	if (!found->is_request_searched)
		found->request_has_secret =
			waf_names_secret(found->engine, input->request->target) ||
			(input->has_body && waf_names_secret(found->engine, input->body));
	found->is_request_searched = true;
	return found->request_has_secret;
}

static bool waf_is_secret(struct waf_matches *found, const struct waf_match *match)
{
	enum waf_source source = waf_match_source(match);

	return source == WAF_SOURCE_UNKNOWN || waf_names_secret(found->engine, match->target) ||
	       waf_names_secret(found->engine, match->data) ||
	       (source == WAF_SOURCE_REQUEST && waf_request_has_secret(found));
}

/* A name can contain values, as when JSON is sent as a form, or a separator is not escaped. */
static struct span waf_plain_name(struct span name)
{
	const struct span signs = SPAN_LIT(":_-.[]/*");
	struct span collection = span_first(name, span_find(name, ':'));
	size_t len = 0;

	if (span_ends(collection, SPAN_LIT("_NAMES")))
		return collection;
	while (len < name.len &&
	       (isalnum(name.at[len]) || span_find(signs, name.at[len]) < signs.len))
		len++;
	return span_first(name, len);
}

static void waf_set_data(struct waf_matches *found, const struct waf_match *match, json_t *object)
{
	const struct redact *redact = &found->engine->redact;
	struct span variable = redact_text(redact, waf_match_variable(match), found->input->arena);
	struct span data = redact_header(redact, match->data, found->input->arena);

	if (waf_is_secret(found, match)) {
		variable = waf_plain_name(variable);
		data = data.len ? REDACT_MASK : data;
	}
	json_set_span(object, "in", variable);
	json_set_span(object, "found", data);
}

static void waf_add_match(struct waf_matches *found, struct span text)
{
	struct waf_match match;

	if (found->watch.has_failed) /* negated rules then match anything */
		return;
	if (!found->matches)
		found->matches = json_array();
	if (json_array_size(found->matches) >= WAF_MAX_MATCHES)
		return;
	json_t *object = json_object();
	if (!waf_match_read(text, &match)) {
		json_object_set_new(object, "rule", json_integer(0));
		json_object_set_new(object, "message",
				    json_string("the match cannot be parsed, because the request "
						"contains text in ModSecurity's log format"));
	} else {
		json_object_set_new(object, "rule", json_integer((json_int_t)match.rule));
		json_set_span(
			object, "message",
			redact_header(&found->engine->redact, match.message, found->input->arena));
		json_set_span(object, "severity", match.severity);
		waf_set_data(found, &match, object);
	}
	json_array_append_new(found->matches, object);
}

static void on_waf_match(void *arg, const void *text)
{
	waf_add_match(arg, span_str(text));
}

static int waf_add_header(const struct waf_lib *lib, Transaction *tx, struct span name,
			  struct span value)
{
	return lib->msc_add_n_request_header(tx, name.at, name.len,
					     value.len ? value.at : (const uint8_t *)"", value.len);
}

static void waf_add_framing(const struct waf_lib *lib, Transaction *tx,
			    const struct waf_input *input)
{
	const struct http_head *request = input->request;
	char text[24];

	if (request->body == HTTP_BODY_NONE)
		return;
	if (!input->has_body && !request->has_length) {
		if (request->version_major == 1)
			waf_add_header(lib, tx, SPAN_LIT("Transfer-Encoding"), SPAN_LIT("chunked"));
		return;
	}
	snprintf(text, sizeof(text), "%llu",
		 (unsigned long long)(input->has_body ? input->body_length : request->body_length));
	waf_add_header(lib, tx, SPAN_LIT("Content-Length"), span_str(text));
}

/* Passes the head as the client sent it, restoring the headers that the parser removed. */
static int waf_process_head(const struct waf_lib *lib, Transaction *tx,
			    const struct waf_input *input)
{
	const struct http_head *request = input->request;
	char version[8];
	CLEANUP(free_drop)
	char *target = strndup((const char *)request->target.at, request->target.len);
	CLEANUP(free_drop)
	char *method = strndup((const char *)request->method_text.at, request->method_text.len);

	if (!target || !method)
		return err_new(-ENOMEM);
	snprintf(version, sizeof(version), "%u.%u", request->version_major,
		 request->version_major > 1 ? 0 : request->version_minor);
	lib->msc_process_uri(tx, target, method, version);
	if (request->authority.len)
		waf_add_header(lib, tx, SPAN_LIT("Host"), request->authority);
	for (size_t i = 0; i < request->n_headers; i++) {
		const struct http_header *header = &request->headers[i];
		char type[UPLOAD_MAX_TYPE_BYTES];

		waf_add_header(lib, tx, header->name,
			       header->id == HTTP_NAME_CONTENT_TYPE
				       ? waf_upload_normalize_type(header->value, type)
				       : header->value);
	}
	waf_add_framing(lib, tx, input);
	lib->msc_process_request_headers(tx);
	return 0;
}

/* Returns true if a rule has ended the transaction with a disruptive action. */
static bool waf_intervened(struct waf_matches *found, Transaction *tx, struct waf_result *result)
{
	ModSecurityIntervention end = { .status = 200 };

	if (!found->engine->lib->msc_intervention(tx, &end) || !end.disruptive) {
		free(end.log);
		free(end.url);
		return false;
	}
	if (end.log)
		waf_add_match(found, span_str(end.log));
	free(end.log);
	result->status = end.status >= 300 && end.status < 600 ? (unsigned)end.status : 403;
	result->location = end.url;
	return true;
}

/* The rules could not judge the request. */
static void waf_fail_closed(struct waf_result *result, const char *cause)
{
	free(TAKE(result->location));
	result->status = 403;
	if (!result->matches)
		result->matches = json_array();
	json_array_append_new(result->matches,
			      json_pack("{s:i, s:s}", "rule", 0, "message", cause));
}

int waf_engine_inspect(struct waf_engine *engine, const struct waf_input *input,
		       struct waf_result *ret_result)
{
	const struct waf_lib *lib = engine->lib;
	struct waf_matches found = { .engine = engine, .input = input };
	struct waf_result result = { 0 };
	char client[IP_TEXT_MAX], server[IP_TEXT_MAX];
	CLEANUP(free_drop) char *id = strdup(input->id);

	block_cache_enable();
	Transaction *tx =
		id ? lib->msc_new_transaction_with_id(lib->self, engine->set, id, &found) : NULL;
	if (!tx)
		return err_new(-ENOMEM);
	lib->msc_process_connection(tx, addr_ip_text(input->client, client),
				    addr_port(input->client), addr_ip_text(input->server, server),
				    addr_port(input->server));
	int r = waf_regex_watch_begin(&found.watch);
	if (r == 0)
		r = waf_process_head(lib, tx, input);
	if (r == 0 && !waf_intervened(&found, tx, &result)) {
		if (input->has_body && input->body.len)
			lib->msc_append_request_body(tx, input->body.at, input->body.len);
		lib->msc_process_request_body(tx);
		waf_intervened(&found, tx, &result);
	}
	lib->msc_transaction_cleanup(tx);
	waf_regex_watch_end(&found.watch);
	result.matches = found.matches;
	if (engine->has_invalid_rule)
		waf_fail_closed(&result, "a rule is invalid; `meridianctl status` names it");
	else if (found.watch.has_failed)
		waf_fail_closed(
			&result,
			*found.watch.invalid
				? "a regular expression is invalid after its macros are expanded"
				: "a regular expression exceeded its limit");
	if (r < 0)
		waf_result_fini(&result);
	else
		*ret_result = result;
	return err_pass(r);
}

void waf_result_fini(struct waf_result *result)
{
	free(result->location);
	json_decref(result->matches);
	*result = (struct waf_result){ 0 };
}

/* ---- life cycle ---- */

int waf_engine_new(const struct waf_conf *conf, struct waf_engine **ret_engine,
		   struct guard_warnings *warnings, const void **ret_place, char *reterr)
{
	const struct waf_lib *lib = waf_lib_load(on_waf_match, reterr);

	if (!lib) {
		*ret_place = conf;
		return err_new(-ENOTSUP);
	}
	struct waf_engine *engine = OBJ_NEW(struct waf_engine, WAF_ENGINE_KIND);
	if (!engine)
		return err_new(-ENOMEM);
	engine->lib = lib;
	arena_init(&engine->names, MAX_NAMES_BYTES);
	int r = waf_init_redaction(engine, conf);
	if (r == 0)
		r = waf_ruleset_new(engine->lib, &engine->set, conf, warnings, ret_place, reterr);
	if (r < 0) {
		waf_engine_free(engine);
		return err_pass(r);
	}
	engine->has_invalid_rule = r == WAF_RULES_INVALID;
	*ret_engine = engine;
	return 0;
}

void waf_engine_free(struct waf_engine *engine)
{
	if (!engine)
		return;
	if (engine->set)
		engine->lib->msc_rules_cleanup(engine->set);
	arena_fini(&engine->names);
	OBJ_FREE(engine);
}
