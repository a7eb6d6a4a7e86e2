/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_boolean_logic: conditions in disjunctive normal form. The reasoning only removes routes
 * and conditions that make no difference, so it may give up on a large input.
 */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "core/base/addr.h"
#include "ctl/import/haproxy.h"

enum {
	MAX_COMPARED_PAIRS = 1024, /* of two tests' patterns */
	MAX_COMPARED_EXCLUSIONS = 100,
	MAX_TRIED_PATTERNS = 8, /* against a regular expression */
	MAX_REGEX_STEPS = 1000,
	STEPS_PER_REGEX = 20,
	STEPS_PER_NETWORK = 40,  /* that is written to a route */
	MAX_MERGED_BYTES = 1500, /* of patterns; escaped, they fit into one regular expression */
};

const struct hap_literal *hap_literal_new(struct import *import, const struct hap_test *test,
					  bool is_negated, const struct hap_literal *next)
{
	struct hap_literal *literal =
		import_step(import, 1) ? import_alloc(import, sizeof(*literal)) : NULL;

	if (literal)
		*literal = (struct hap_literal){ test, is_negated, next };
	return literal;
}

const struct hap_term *hap_term_new(struct import *import, const struct hap_literal *literals,
				    const struct hap_term *next)
{
	struct hap_term *term = import_step(import, 1) ? import_alloc(import, sizeof(*term)) : NULL;

	if (term)
		*term = (struct hap_term){ literals, next };
	return term;
}

/* 1 or 0, or -1 if it cannot tell. With `is_start`, 0 means that no continuation of the text
 * matches. */
static int test_on_text(struct import *import, const struct hap_test *test, const char *text,
			bool is_start)
{
	const char *regex = hap_test_regex(import, test);
	uint32_t options = 0;
	size_t offset;
	int r;

	if (!import_step(import, STEPS_PER_REGEX + strlen(regex) / 4))
		return -1;
	pcre2_code *code = pcre2_compile(
		(PCRE2_SPTR)import_printf(import, "(*LIMIT_MATCH=%d)%s", MAX_REGEX_STEPS, regex),
		PCRE2_ZERO_TERMINATED, 0, &r, &offset, NULL);
	pcre2_match_data *data = pcre2_match_data_create(1, NULL);
	r = PCRE2_ERROR_NULL;
	if (code && data && !pcre2_pattern_info(code, PCRE2_INFO_ALLOPTIONS, &options) &&
	    (!is_start || (options & PCRE2_ANCHORED && text[0])))
		r = pcre2_match(code, (PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED, 0,
				is_start ? PCRE2_PARTIAL_HARD : 0, data, NULL);
	pcre2_match_data_free(data);
	pcre2_code_free(code);
	return r >= 0 ? 1 : r == PCRE2_ERROR_NOMATCH ? 0 : -1;
}

const struct hap_term *hap_text_is(struct import *import, struct hap_sample sample,
				   enum hap_method method, const char *pattern)
{
	const char **patterns = import_alloc(import, sizeof(*patterns));
	struct hap_test *test = import_alloc(import, sizeof(*test));

	if (!test || !patterns)
		return NULL;
	/* A rewritten path is often a constant and then the client's path. */
	while (sample.subject == HAP_TEXT && method <= HAP_BEG && !sample.ignores_case &&
	       sample.text[0] && sample.text[0] != '$') {
		if (sample.text[0] != pattern[0])
			return !pattern[0] && method == HAP_BEG ? hap_term_new(import, NULL, NULL)
								: NULL;
		sample.text++;
		pattern++;
	}
	patterns[0] = pattern;
	*test = (struct hap_test){ sample, method, patterns, 1 };
	bool is_constant = sample.subject == HAP_TEXT && !strchr(sample.text, '$');
	int known = is_constant ? test_on_text(import, test, sample.text, false) : -1;
	if (method == HAP_BEG && hap_is(sample.text, "$path") &&
	    (hap_is(pattern, "/") || !pattern[0]))
		known = 1;
	if (known >= 0)
		return known ? hap_term_new(import, NULL, NULL) : NULL;
	return hap_term_new(import, hap_literal_new(import, test, false, NULL), NULL);
}

/* ---- combining ---- */

static bool same_subject(const struct hap_sample *a, const struct hap_sample *b)
{
	return a->subject == b->subject && a->subject < HAP_AUTH && a->is_list == b->is_list &&
	       hap_is(a->text, b->text) &&
	       (a->subject == HAP_HEADER || hap_is(a->name, b->name) || (!a->name && !b->name));
}

static const struct hap_test *only_test(const struct hap_term *term)
{
	const struct hap_literal *literal = term ? term->literals : NULL;

	return literal && !literal->next && !literal->is_negated ? literal->test : NULL;
}

/* One test for `a` or `b`, or NULL. */
static const struct hap_test *merge_tests(struct import *import, const struct hap_test *a,
					  const struct hap_test *b)
{
	if (!a || !b || !same_subject(&a->sample, &b->sample) || a->method != b->method ||
	    a->method >= HAP_REG || a->sample.ignores_case != b->sample.ignores_case)
		return NULL;
	size_t n = a->n_patterns + b->n_patterns, n_bytes = n;
	for (size_t i = 0; i < n && n_bytes <= MAX_MERGED_BYTES; i++)
		n_bytes +=
			strlen(i < a->n_patterns ? a->patterns[i] : b->patterns[i - a->n_patterns]);
	if (n_bytes > MAX_MERGED_BYTES)
		return NULL;
	const char **patterns = import_alloc(import, n * sizeof(*patterns));
	struct hap_test *test = import_alloc(import, sizeof(*test));
	if (!test || !patterns)
		return NULL;
	memcpy(patterns, a->patterns, a->n_patterns * sizeof(*patterns));
	memcpy(patterns + a->n_patterns, b->patterns, b->n_patterns * sizeof(*patterns));
	*test = (struct hap_test){ a->sample, a->method, patterns, n };
	return test;
}

const struct hap_term *hap_or(struct import *import, const struct hap_term *a,
			      const struct hap_term *b)
{
	for (; b; b = b->next) {
		const struct hap_test *merged = merge_tests(import, only_test(a), only_test(b));
		a = merged ? hap_term_new(import, hap_literal_new(import, merged, false, NULL),
					  a->next)
			   : hap_term_new(import, b->literals, a);
	}
	return a;
}

const struct hap_term *hap_and(struct import *import, const struct hap_term *a,
			       const struct hap_term *b)
{
	const struct hap_term *product = NULL;

	for (; a; a = a->next) {
		for (const struct hap_term *term = b; term && import_step(import, 1);
		     term = term->next) {
			const struct hap_literal *all = a->literals;
			for (const struct hap_literal *one = term->literals; one; one = one->next)
				all = hap_literal_new(import, one->test, one->is_negated, all);
			product = hap_term_new(import, all, product);
		}
	}
	return product;
}

const struct hap_term *hap_not(struct import *import, const struct hap_term *a)
{
	const struct hap_term *product = hap_term_new(import, NULL, NULL);

	for (; a; a = a->next) {
		const struct hap_term *any = NULL;
		for (const struct hap_literal *one = a->literals; one; one = one->next)
			any = hap_term_new(
				import, hap_literal_new(import, one->test, !one->is_negated, NULL),
				any);
		product = hap_and(import, product, any);
	}
	return product;
}

/* ---- reasoning ---- */

static bool pattern_matches(enum hap_method method, bool ignores_case, const char *pattern,
			    const char *text)
{
	size_t len = strlen(pattern), text_len = strlen(text);

	if (method == HAP_SUB)
		return (ignores_case ? strcasestr(text, pattern) : strstr(text, pattern)) != NULL;
	if (text_len < len || (method == HAP_STR && text_len != len))
		return false;
	text += method == HAP_END ? text_len - len : 0;
	return (ignores_case ? strncasecmp(text, pattern, len) : strncmp(text, pattern, len)) == 0;
}

static bool network_covers(const char *wide, const char *narrow)
{
	struct prefix a, b;

	return prefix_parse(span_str(wide), &a) && prefix_parse(span_str(narrow), &b) &&
	       prefix_covers(&a, &b);
}

/* Whether all that matches the pattern `x` of `a` also matches the pattern `y` of `b`. */
static bool pattern_implies(const struct hap_test *a, const char *x, const struct hap_test *b,
			    const char *y)
{
	if (a->sample.subject == HAP_CLIENT)
		return network_covers(y, x);
	if (a->sample.ignores_case && !b->sample.ignores_case)
		return false;
	if (b->method > HAP_SUB || (a->method != b->method && a->method != HAP_STR))
		return a->method == b->method && hap_is(x, y);
	return pattern_matches(b->method, b->sample.ignores_case, y, x);
}

static bool patterns_overlap(const struct hap_test *a, const char *x, const struct hap_test *b,
			     const char *y)
{
	bool ignores_case = a->sample.ignores_case || b->sample.ignores_case;

	if (a->sample.subject == HAP_CLIENT)
		return network_covers(x, y) || network_covers(y, x);
	if (a->method > HAP_END || b->method > HAP_END ||
	    (a->method != b->method && a->method != HAP_STR && b->method != HAP_STR))
		return true;
	return pattern_matches(a->method, ignores_case, x, y) ||
	       pattern_matches(b->method, ignores_case, y, x);
}

/* Whether `b` has this result for all that `a` matches, if only its regular expression can tell. */
static bool regex_decides(struct import *import, const struct hap_test *a, const struct hap_test *b,
			  bool result)
{
	if (a->method > (result ? HAP_STR : HAP_BEG) || b->method < HAP_SUB || a->sample.is_list ||
	    (a->sample.ignores_case && !b->sample.ignores_case) ||
	    a->n_patterns > MAX_TRIED_PATTERNS)
		return false;
	for (size_t i = 0; i < a->n_patterns; i++) {
		if (test_on_text(import, b, a->patterns[i], a->method == HAP_BEG) != result)
			return false;
	}
	return true;
}

static bool test_implies(struct import *import, const struct hap_test *a, const struct hap_test *b)
{
	bool is_large = a->n_patterns * b->n_patterns > MAX_COMPARED_PAIRS;

	for (size_t i = 0; i < a->n_patterns; i++) {
		size_t k = is_large ? i : 0,
		       end = is_large ? MIN(i + 1, b->n_patterns) : b->n_patterns;
		while (k < end && !pattern_implies(a, a->patterns[i], b, b->patterns[k]))
			k++;
		if (k >= end)
			return regex_decides(import, a, b, true);
	}
	return true;
}

/* A header, parameter or cookie can be repeated, and then has several values at once. */
static bool tests_are_disjoint(struct import *import, const struct hap_test *a,
			       const struct hap_test *b)
{
	if ((a->sample.subject != HAP_TEXT && a->sample.subject != HAP_CLIENT) ||
	    a->n_patterns * b->n_patterns > MAX_COMPARED_PAIRS)
		return false;
	for (size_t i = 0; i < a->n_patterns * b->n_patterns; i++) {
		if (patterns_overlap(a, a->patterns[i / b->n_patterns], b,
				     b->patterns[i % b->n_patterns]))
			return regex_decides(import, a, b, false) ||
			       regex_decides(import, b, a, false);
	}
	return true;
}

static bool facts_entail(struct import *import, const struct hap_literal *facts,
			 const struct hap_test *test, bool is_negated)
{
	for (; facts && import_step(import, 1); facts = facts->next) {
		const struct hap_test *known = facts->test;
		if (!same_subject(&known->sample, &test->sample) ||
		    (facts->is_negated && !is_negated))
			continue;
		(void)import_step(
			import,
			MIN(known->n_patterns * test->n_patterns, (size_t)MAX_COMPARED_PAIRS) / 16);
		if (facts->is_negated ? test_implies(import, test, known)
		    : is_negated      ? tests_are_disjoint(import, known, test)
				      : test_implies(import, known, test))
			return true;
	}
	return false;
}

bool hap_implies(struct import *import, const struct hap_literal *facts,
		 const struct hap_literal *all)
{
	while (all && facts_entail(import, facts, all->test, all->is_negated))
		all = all->next;
	return !all;
}

bool hap_contradicts(struct import *import, const struct hap_literal *a,
		     const struct hap_literal *b)
{
	while (b && !facts_entail(import, a, b->test, !b->is_negated))
		b = b->next;
	return b != NULL;
}

bool hap_is_possible(const struct hap_flow *flow, const struct hap_test *test, bool is_negated)
{
	struct import *import = flow->hap->import;
	const struct hap_literal facts = { test, is_negated, flow->facts };
	const struct hap_term *excluded = flow->excluded;

	if (facts_entail(import, flow->facts, test, !is_negated))
		return false;
	for (size_t i = 0; excluded && i < MAX_COMPARED_EXCLUSIONS;
	     i++, excluded = excluded->next) {
		if (hap_implies(import, &facts, excluded->literals))
			return false;
	}
	return true;
}

/* ---- a route's conditions ---- */

static const char *patterns_regex(struct import *import, const struct hap_test *test)
{
	const char *body = "";

	for (size_t i = 0; test->method != HAP_FOUND && i < test->n_patterns; i++) {
		const char *pattern = test->patterns[i];
		body = import_printf(import, "%s%s%s", body, i ? "|" : "",
				     test->method == HAP_REG
					     ? pattern
					     : import_value_regex_literal(import, pattern));
	}
	return body;
}

const char *hap_test_regex(struct import *import, const struct hap_test *test)
{
	static const char *const before[HAP_FOUND + 1] = { "^",        "^",          "", "",
							   "(^|[/?])", "(^|[/?.:])", "", "" };
	static const char *const after[HAP_FOUND + 1] = { "$",        "",           "$", "",
							  "([/?]|$)", "([/?.:]|$)", "",  "." };
	const char *start = before[test->method], *end = after[test->method];
	const char *body = patterns_regex(import, test);

	if (test->sample.is_list && hap_is(start, "^"))
		start = "(^|,)\\s*";
	if (test->sample.is_list && hap_is(end, "$"))
		end = "\\s*(,|$)";
	bool is_grouped = test->n_patterns > 1 && test->method != HAP_SUB;
	return import_printf(import, "%s%s%s%s%s%s", test->sample.ignores_case ? "(?i)" : "", start,
			     is_grouped ? "(" : "", body, is_grouped ? ")" : "", end);
}

/* Matches a Cookie line. Unlike `match.cookies`, HAProxy also ends a cookie at a comma. */
static const char *cookie_line_regex(struct import *import, const struct hap_test *test)
{
#define COOKIE_QUOTED "\"([^\"\\\\]|\\\\.)*"
#define COOKIE_ANY    "([^;,\"]|" COOKIE_QUOTED "+\")*(" COOKIE_QUOTED "\\\\?)?"
#define COOKIE_END    "\\s*+([;,]|$)"
	static const char *const before[HAP_FOUND + 1] = {
		[HAP_END] = COOKIE_ANY,
		[HAP_SUB] = COOKIE_ANY,
		[HAP_DIR] = "(" COOKIE_ANY "[/?])?",
		[HAP_DOM] = "(" COOKIE_ANY "[/?.:])?",
	};
	static const char *const after[HAP_FOUND + 1] = { [HAP_STR] = COOKIE_END,
							  [HAP_END] = COOKIE_END,
							  [HAP_DIR] = "([/?]|" COOKIE_END ")",
							  [HAP_DOM] = "([/?.:]|" COOKIE_END ")" };

	return import_printf(import, "(^|[;,])\\s*+%s\\s*+=\\s*+%s(%s%s)%s",
			     import_value_regex_literal(import, test->sample.name),
			     before[test->method] ?: "", test->sample.ignores_case ? "?i:" : "",
			     patterns_regex(import, test), after[test->method] ?: "");
}

static bool is_plain_test(const struct hap_test *test)
{
	return test->n_patterns == 1 && test->method <= HAP_BEG && !test->sample.ignores_case &&
	       !test->sample.is_list && !strchr(test->patterns[0], '*');
}

/* A route's `path` sees the normalized path, and refuses what looks like a mistake. Such a test
 * becomes a condition on `$path`, which is the client's spelling, as in HAProxy. */
static bool fits_route_path(const struct hap_test *test)
{
	static const char *const raw[] = { "%", "//", "/./", "\\.\\.", "/\\./", "\\?" };

	for (size_t i = 0; i < test->n_patterns; i++) {
		const char *pattern = test->patterns[i];
		if (test->method <= HAP_BEG && pattern[0] != '/')
			return false;
		if (test->method != HAP_REG &&
		    (strpbrk(pattern, "?\\{([$") || strstr(pattern, "..") ||
		     span_ends(span_str(pattern), SPAN_LIT("/.")) || strstr(pattern, "/:")))
			return false;
		for (size_t k = 0; k < ARRAY_LEN(raw); k++) {
			if (strstr(pattern, raw[k]))
				return false;
		}
	}
	return true;
}

static void write_path(struct import *import, const struct hap_test *test, json_t *route)
{
	const char *pattern = test->patterns[0];

	if (is_plain_test(test) && !strpbrk(pattern, "# "))
		tree_set_text(route, test->method == HAP_STR ? "path.exact" : "path.prefix",
			      pattern);
	else
		tree_set_text(route, "path.regex", hap_test_regex(import, test));
}

/* Two lists of networks become their intersection, because a route has only one. */
static void write_clients(struct import *import, const struct hap_literal *fact, json_t *route)
{
	const char *key = fact->is_negated ? "match.except_clients" : "match.clients";
	CLEANUP(json_drop)
	json_t *earlier = fact->is_negated ? NULL : json_incref(tree_get(route, key));

	if (earlier)
		tree_set(route, key, json_array());
	for (size_t i = 0; i < fact->test->n_patterns; i++) {
		const char *network = fact->test->patterns[i];
		if (!import_step(import, STEPS_PER_NETWORK + json_array_size(earlier)))
			return;
		if (!earlier)
			tree_append_text(route, key, network);
		JSON_EACH (item, earlier) {
			const char *other = json_string_value(item);
			if (network_covers(other, network) || network_covers(network, other))
				tree_append_text(route, key,
						 network_covers(other, network) ? network : other);
		}
	}
	/* An empty list would match every client. */
	if (!json_array_size(tree_get(route, key))) {
		tree_append_text(route, key, "0.0.0.0/0");
		tree_append_text(route, "match.except_clients", "0.0.0.0/0");
	}
}

static void write_value_condition(struct import *import, const struct hap_literal *fact,
				  json_t *route)
{
	static const char *const lists[] = { "match.variables", "match.headers", "match.query",
					     "match.cookies" };
	const struct hap_test *test = fact->test;
	bool is_cookie_line = test->sample.subject == HAP_COOKIE && test->method != HAP_REG;
	const char *header = is_cookie_line                            ? "Cookie"
			     : hap_is(test->sample.text, "$authority") ? "Host"
								       : NULL;
	bool is_text = test->sample.subject == HAP_TEXT;
	const char *name = is_text ? test->sample.text : test->sample.name;
	json_t *condition = tree_append(route, lists[header ? HAP_HEADER : test->sample.subject],
					TREE_OF("name", header ?: name));

	if (is_cookie_line)
		tree_set_text(condition, "regex", cookie_line_regex(import, test));
	else if (is_plain_test(test))
		tree_set_text(condition, test->method == HAP_STR ? "value" : "prefix",
			      test->patterns[0]);
	else if (test->method != HAP_FOUND || is_text)
		tree_set_text(condition, "regex", hap_test_regex(import, test));
	tree_set_text(condition, "not", fact->is_negated ? "true" : NULL);
}

void hap_write_match(struct import *import, const struct hap_literal *facts, json_t *route)
{
	for (const struct hap_literal *fact = facts, *written = NULL; fact; fact = fact->next) {
		const struct hap_test *test = fact->test;
		const char *text = test->sample.text;
		if (facts_entail(import, written, test, fact->is_negated))
			continue;
		written = hap_literal_new(import, test, fact->is_negated, written);
		if (test->sample.subject == HAP_CLIENT) {
			write_clients(import, fact, route);
		} else if (hap_is(text, "$scheme") && is_plain_test(test) &&
			   hap_is(test->patterns[0], "https")) {
			tree_set_text(route, "match.scheme", fact->is_negated ? "http" : "https");
		} else if (hap_is(text, "$path") && !fact->is_negated && !tree_get(route, "path") &&
			   fits_route_path(test)) {
			write_path(import, test, route);
		} else if (hap_is(text, "$method") && !fact->is_negated &&
			   test->method == HAP_STR && !tree_get(route, "match.methods")) {
			for (size_t i = 0; i < test->n_patterns; i++)
				tree_append_text(route, "match.methods", test->patterns[i]);
		} else {
			write_value_condition(import, fact, route);
		}
	}
}
