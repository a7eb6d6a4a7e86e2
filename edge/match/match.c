/* SPDX-License-Identifier: Apache-2.0
 *
 * match: tests the cheapest conditions first: method, client, headers, query, cookies, then
 * variables.
 */
#include "edge/match/match.h"

#include <inttypes.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/http/query_cookies.h"
#include "edge/http/uri_escape.h"
#include "edge/log/variables.h"

struct match {
	const struct match_conf *conf; /* borrowed */
	uint32_t methods;              /* bits: 1 << enum http_method */
	uint32_t n_groups;
	size_t n_conditions;
	struct match_condition conditions[];
};

/* ---- compilation ---- */

static size_t match_conf_n_values(const struct match_conf *conf)
{
	return conf->n_headers + conf->n_query + conf->n_cookies + conf->n_variables;
}

static size_t match_conf_n_conditions(const struct match_conf *conf)
{
	return match_conf_n_values(conf) + (conf->n_methods > 0) + (conf->scheme != SCHEME_ANY) +
	       (conf->n_clients > 0) + (conf->n_except_clients > 0);
}

bool match_conf_is_empty(const struct match_conf *conf)
{
	return match_conf_n_conditions(conf) == 0;
}

uint16_t match_name_id(enum match_source source, struct span name)
{
	enum http_name id = source == MATCH_HEADER ? http_name_lookup(name) : HTTP_NAME_OTHER;
	uint32_t hash = 2166136261u + ((uint32_t)source << 8); /* FNV-1a */
	uint8_t fold_case = source == MATCH_HEADER ? 0x20 : 0;

	if (id != HTTP_NAME_OTHER)
		return (uint16_t)id;
	for (size_t i = 0; i < name.len; i++)
		hash = (hash ^ (name.at[i] | fold_case)) * 16777619u;
	return (uint16_t)(HTTP_N_NAMES + hash % (UINT16_MAX - HTTP_N_NAMES));
}

const struct match_condition *match_condition_at(const struct match *match, size_t i)
{
	return match && i < match->n_conditions ? &match->conditions[i] : NULL;
}

static int compile_condition(struct match *match, const struct match_value_conf *conf,
			     enum match_source source, char *reterr)
{
	struct match_condition *c = &match->conditions[match->n_conditions++];

	*c = (struct match_condition){ .conf = conf,
				       .source = source,
				       .name = span_str(conf->name) };
	if (source == MATCH_HEADER)
		c->id = http_name_lookup(c->name);
	if (source == MATCH_VARIABLE) {
		c->test = MATCH_TRUE;
		int r = var_compile(edge_vars, c->name, &c->template, reterr);
		if (r < 0)
			return err_pass(r);
	}
	if (conf->value) {
		c->test = MATCH_EQUAL;
		c->text = span_str(conf->value);
	} else if (conf->prefix) {
		c->test = MATCH_PREFIX;
		c->text = span_str(conf->prefix);
	} else if (conf->regex) {
		c->test = MATCH_REGEX;
		c->text = span_str(conf->regex);
		int r = regex_new(c->text, &c->regex, reterr);
		if (r < 0)
			return err_pass(r);
		/* An inverted condition captures nothing. */
		c->first_group = match->n_groups;
		match->n_groups += conf->invert ? 0 : regex_n_groups(c->regex) + 1;
	}
	c->name_id = match_name_id(source, c->name);
	c->test_id =
		(uint32_t)hash_fixed(c->text, (uint64_t)c->name_id << 32 | (uint64_t)c->test << 48);
	c->is_last = match->n_conditions == match_conf_n_values(match->conf);
	return 0;
}

static int compile_conditions(struct match *match, const struct match_value_conf *confs, size_t n,
			      enum match_source source, const void **ret_place, char *reterr)
{
	for (size_t i = 0; i < n; i++) {
		int r = compile_condition(match, &confs[i], source, reterr);
		if (r < 0) {
			*ret_place = confs[i].regex ? &confs[i].regex : &confs[i].name;
			return err_pass(r);
		}
	}
	return 0;
}

int match_new(const struct match_conf *conf, struct match **ret_match, const void **ret_place,
	      char *reterr)
{
	size_t n = match_conf_n_values(conf);
	struct match *match = calloc(1, sizeof(*match) + n * sizeof(match->conditions[0]));

	if (!match)
		return err_new(-ENOMEM);
	match->conf = conf;
	for (size_t i = 0; i < conf->n_methods; i++)
		match->methods |= 1u << http_method_lookup(span_str(conf->methods[i]));
	int r = compile_conditions(match, conf->headers, conf->n_headers, MATCH_HEADER, ret_place,
				   reterr);
	if (r == 0)
		r = compile_conditions(match, conf->query, conf->n_query, MATCH_QUERY, ret_place,
				       reterr);
	if (r == 0)
		r = compile_conditions(match, conf->cookies, conf->n_cookies, MATCH_COOKIE,
				       ret_place, reterr);
	if (r == 0)
		r = compile_conditions(match, conf->variables, conf->n_variables, MATCH_VARIABLE,
				       ret_place, reterr);
	if (r < 0) {
		match_free(match);
		return err_pass(r);
	}
	*ret_match = match;
	return 0;
}

void match_free(struct match *match)
{
	if (!match)
		return;
	for (size_t i = 0; i < match->n_conditions; i++) {
		regex_free(match->conditions[i].regex);
		var_free(match->conditions[i].template);
	}
	free(match);
}

uint32_t match_n_conditions(const struct match *match)
{
	return match ? (uint32_t)match_conf_n_conditions(match->conf) : 0;
}

uint32_t match_groups(const struct match *match, struct span *ret_names)
{
	for (size_t i = 0; ret_names && match && i < match->n_conditions; i++) {
		const struct match_condition *c = &match->conditions[i];
		if (!c->regex || c->conf->invert)
			continue;
		for (uint32_t group = 0; group <= regex_n_groups(c->regex); group++)
			ret_names[c->first_group + group] = regex_group_name(c->regex, group);
	}
	return match ? match->n_groups : 0;
}

void match_vary_key(const struct match *match, struct buf *out)
{
	enum { MAX_BYTES = 1 << 20 };
	char prefix[PREFIX_TEXT_MAX];
	struct buf text;

	if (!match || match_n_conditions(match) == (match->conf->n_methods > 0))
		return;
	buf_init(&text, MAX_BYTES);
	buf_printf(&text, "%d\n", match->conf->scheme);
	for (size_t i = 0; i < match->conf->n_clients; i++)
		buf_printf(&text, "%s\n", prefix_text(&match->conf->clients[i], prefix));
	for (size_t i = 0; i < match->conf->n_except_clients; i++)
		buf_printf(&text, "!%s\n", prefix_text(&match->conf->except_clients[i], prefix));
	for (size_t i = 0; i < match->n_conditions; i++) {
		const struct match_condition *c = &match->conditions[i];
		buf_printf(&text, "%d %d %d %zu %.*s%.*s\n", (int)c->source, (int)c->test,
			   c->conf->invert, c->name.len, SPAN_FMT(c->name), SPAN_FMT(c->text));
	}
	buf_printf(out, "\nr%016" PRIx64, hash_fixed(buf_span(&text), 0));
	out->failed |= text.failed;
	buf_fini(&text);
}

/* ---- evaluation ---- */

static bool match_method(const struct match *match, const struct http_head *head)
{
	const struct match_conf *conf = match->conf;

	if (!conf->n_methods)
		return true;
	if (!(match->methods & 1u << head->method))
		return false;
	if (head->method != HTTP_METHOD_OTHER)
		return true;
	return span_in(head->method_text, conf->methods, conf->n_methods);
}

static bool match_client_scheme(const struct match_conf *conf, bool secure)
{
	return conf->scheme == SCHEME_ANY || (conf->scheme == SCHEME_HTTPS) == secure;
}

static bool match_client(const struct match_conf *conf, const struct addr *client)
{
	if (conf->n_except_clients &&
	    prefixes_have(conf->except_clients, conf->n_except_clients, client))
		return false;
	return conf->n_clients == 0 || prefixes_have(conf->clients, conf->n_clients, client);
}

static bool match_value(const struct match_condition *c, struct span value,
			struct match_request *request, struct span *groups)
{
	enum regex_outcome outcome;

	switch (c->test) {
	case MATCH_PRESENT:
		return true;
	case MATCH_TRUE:
		return value.len && !span_eq(value, SPAN_LIT("0"));
	case MATCH_EQUAL:
		return span_eq(value, c->text);
	case MATCH_PREFIX:
		return span_starts(value, c->text);
	case MATCH_REGEX:
		outcome = regex_match(c->regex, request->scratch, value,
				      c->conf->invert ? NULL : groups + c->first_group);
		request->n_limits += outcome == REGEX_LIMIT;
		return outcome == REGEX_MATCH;
	}
	UNREACHABLE();
}

static bool match_header_name(const struct match_condition *c, const struct http_header *header)
{
	return c->id != HTTP_NAME_OTHER ? header->id == c->id : span_ieq(header->name, c->name);
}

static bool match_any_header(const struct match_condition *c, struct match_request *request,
			     struct span *groups)
{
	const struct http_head *head = request->head;

	/* These two are not in the header list. */
	if (c->id == HTTP_NAME_HOST)
		return head->authority.len && match_value(c, head->authority, request, groups);
	if (c->id == HTTP_NAME_UPGRADE)
		return head->upgrade.len && match_value(c, head->upgrade, request, groups);
	for (uint16_t i = 0; i < head->n_headers; i++) {
		if (match_header_name(c, &head->headers[i]) &&
		    match_value(c, head->headers[i].value, request, groups))
			return true;
	}
	return false;
}

static bool match_any_cookie(const struct match_condition *c, struct match_request *request,
			     struct span *groups)
{
	struct http_pairs pairs = http_cookie_pairs(request->head);
	struct http_pair pair;

	while (http_pairs_next(&pairs, &pair)) {
		if (span_eq(pair.name, c->name) && match_value(c, pair.value, request, groups))
			return true;
	}
	return false;
}

static uint8_t query_decode_byte(struct span text, size_t *at)
{
	bool is_plus = text.at[*at] == '+';
	uint8_t byte = uri_decode_byte(text, at);

	return is_plus ? ' ' : byte;
}

/* Compares two parts of a query as origins do, after decoding both. */
static bool query_text_matches(struct span text, struct span wanted, bool is_prefix)
{
	size_t i = 0, k = 0;

	while (i < text.len && k < wanted.len) {
		if (query_decode_byte(text, &i) != query_decode_byte(wanted, &k))
			return false;
	}
	return k == wanted.len && (is_prefix || i == text.len);
}

static bool match_any_parameter(const struct match_condition *c, struct match_request *request,
				struct span *groups)
{
	struct http_pairs pairs = http_query_pairs(request->head->query);
	bool is_text = c->test == MATCH_EQUAL || c->test == MATCH_PREFIX;
	struct http_pair pair;

	while (http_pairs_next(&pairs, &pair)) {
		if (!query_text_matches(pair.name, c->name, false))
			continue;
		if (is_text ? query_text_matches(pair.value, c->text, c->test == MATCH_PREFIX)
			    : match_value(c, pair.value, request, groups))
			return true;
	}
	return false;
}

bool captures_encode(struct request_captures *captures, struct arena *arena)
{
	if (captures->n_numbered == 0)
		return true;
	struct span *values = arena_take(arena, captures->n * sizeof(*values));
	for (uint32_t i = 0; values && i < captures->n; i++) {
		values[i] = captures->values[i];
		if (i >= captures->n_numbered || values[i].len == 0)
			continue;
		values[i] = uri_encode(values[i], URI_DECODED_PATH, arena);
		if (!values[i].at)
			return false;
	}
	captures->values = values;
	return values != NULL;
}

/* A failed expansion counts as a limit, so that it cannot satisfy an inverted condition. */
static bool match_variable(const struct match_condition *c, struct match_request *request,
			   struct span *groups)
{
	struct request_captures captures = request->captures;
	struct span value = SPAN_NONE;
	struct request_info info;

	request->describe(request->subject, &info);
	info.request = request->head;
	if (captures.n)
		info.captures = &captures;
	if (!request->is_decoded || captures_encode(&captures, request->arena))
		value = var_expand(c->template, &info, request->arena);
	request->n_limits += !value.at;
	return value.at && match_value(c, value, request, groups);
}

bool match_one_condition(const struct match_condition *c, struct match_request *request,
			 struct span *groups)
{
	switch (c->source) {
	case MATCH_HEADER:
		return match_any_header(c, request, groups);
	case MATCH_QUERY:
		return match_any_parameter(c, request, groups);
	case MATCH_COOKIE:
		return match_any_cookie(c, request, groups);
	case MATCH_VARIABLE:
		return match_variable(c, request, groups);
	}
	UNREACHABLE();
}

bool match_evaluate(const struct match *match, struct match_request *request, struct span *groups)
{
	if (!match)
		return true;
	if (!match_method(match, request->head) ||
	    !match_client_scheme(match->conf, request->secure) ||
	    !match_client(match->conf, request->client))
		return false;
	for (size_t i = 0; i < match->n_conditions; i++) {
		const struct match_condition *c = &match->conditions[i];
		uint32_t limits_before = request->n_limits;
		bool matches = request->hook
				       ? request->hook->test(request->hook, c, request, groups)
				       : match_one_condition(c, request, groups);
		/* A regular expression that hits its limit fails even an inverted condition. */
		if (matches == c->conf->invert || (!matches && request->n_limits > limits_before))
			return false;
	}
	return true;
}

/* ---- comparison ---- */

static bool same_match_subject(const struct match_condition *a, const struct match_condition *b)
{
	if (a->source != b->source)
		return false;
	return a->source == MATCH_HEADER ? span_ieq(a->name, b->name) : span_eq(a->name, b->name);
}

/* Returns true if every value that matches `narrow` matches `wide`, ignoring `invert`. */
static bool test_covers(const struct match_condition *wide, const struct match_condition *narrow)
{
	if (wide->test == MATCH_PRESENT)
		return true;
	if (wide->test == MATCH_PREFIX &&
	    (narrow->test == MATCH_PREFIX || narrow->test == MATCH_EQUAL))
		return span_starts(narrow->text, wide->text);
	return wide->test == narrow->test && span_eq(wide->text, narrow->text);
}

static bool condition_covers(const struct match_condition *wide,
			     const struct match_condition *narrow)
{
	if (!same_match_subject(wide, narrow) || wide->conf->invert != narrow->conf->invert)
		return false;
	return wide->conf->invert ? test_covers(narrow, wide) : test_covers(wide, narrow);
}

static bool methods_cover(const struct match *wide, const struct match *narrow)
{
	if (!wide->conf->n_methods)
		return true;
	for (size_t i = 0; narrow && i < narrow->conf->n_methods; i++) {
		struct span method = span_str(narrow->conf->methods[i]);
		bool has = false;
		for (size_t j = 0; j < wide->conf->n_methods; j++)
			has |= span_eq(span_str(wide->conf->methods[j]), method);
		if (!has)
			return false;
	}
	return narrow && narrow->conf->n_methods > 0;
}

static bool scheme_covers(const struct match_conf *wide, const struct match_conf *narrow)
{
	return wide->scheme == SCHEME_ANY || (narrow && narrow->scheme == wide->scheme);
}

static bool prefix_lists_cover(const struct prefix *wide, size_t n_wide,
			       const struct prefix *narrow, size_t n_narrow)
{
	for (size_t i = 0; i < n_narrow; i++) {
		bool has = false;
		for (size_t j = 0; j < n_wide; j++)
			has |= prefix_covers(&wide[j], &narrow[i]);
		if (!has)
			return false;
	}
	return true;
}

static bool clients_cover(const struct match_conf *wide, const struct match_conf *narrow)
{
	if (!narrow)
		return !wide->n_clients && !wide->n_except_clients;
	if (!prefix_lists_cover(narrow->except_clients, narrow->n_except_clients,
				wide->except_clients, wide->n_except_clients))
		return false;
	return !wide->n_clients ||
	       (narrow->n_clients && prefix_lists_cover(wide->clients, wide->n_clients,
							narrow->clients, narrow->n_clients));
}

bool match_covers(const struct match *wide, const struct match *narrow)
{
	if (!wide)
		return true;
	if (!methods_cover(wide, narrow) ||
	    !scheme_covers(wide->conf, narrow ? narrow->conf : NULL) ||
	    !clients_cover(wide->conf, narrow ? narrow->conf : NULL))
		return false;
	for (size_t i = 0; i < wide->n_conditions; i++) {
		bool covered = false;
		for (size_t j = 0; narrow && j < narrow->n_conditions && !covered; j++)
			covered = condition_covers(&wide->conditions[i], &narrow->conditions[j]);
		if (!covered)
			return false;
	}
	return true;
}

bool match_is_contradictory(const struct match *match, const void **ret_place)
{
	const struct match_conf *conf = match ? match->conf : NULL;

	if (conf && conf->n_clients &&
	    prefix_lists_cover(conf->except_clients, conf->n_except_clients, conf->clients,
			       conf->n_clients)) {
		*ret_place = &conf->except_clients;
		return true;
	}
	for (size_t i = 0; match && i < match->n_conditions; i++) {
		for (size_t j = 0; j < match->n_conditions; j++) {
			const struct match_condition *a = &match->conditions[i];
			const struct match_condition *b = &match->conditions[j];
			/* `a` requires a value that `b` forbids. */
			if (same_match_subject(a, b) && !a->conf->invert && b->conf->invert &&
			    test_covers(b, a)) {
				*ret_place = a > b ? a->conf : b->conf;
				return true;
			}
		}
	}
	return false;
}
