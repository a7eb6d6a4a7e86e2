/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_conditions: decides a condition from what is known about a request, or else records it for
 * the route's `path` and `match`.
 */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "ctl/import/nginx.h"

enum { MAX_NUMBERED_GROUP = 9, MAX_MATCH_STEPS = 10000, STEPS_PER_REGEX = 8 };

#define PATH_SUBJECT "$normalized_path"

/* What is known about a condition's subject. */
struct known_text {
	const char *start;
	bool is_complete;
};

static struct known_text known_subject(struct nginx *nginx, const struct nginx_request *request,
				       const char *subject)
{
	const char *rest, *start = nginx_literal_start(nginx, subject, &rest);

	if (strcmp(subject, PATH_SUBJECT) == 0)
		return (struct known_text){ request->prefix, false };
	for (const struct nginx_condition *known = request->conditions; known;
	     known = known->previous) {
		if (!known->is_negated && known->op && strcmp(known->op, "value") == 0 &&
		    strcmp(known->subject, subject) == 0)
			return (struct known_text){ known->text, true };
	}
	return (struct known_text){ start, !rest[0] };
}

static enum nginx_truth compare_known_text(struct known_text known,
					   const struct nginx_condition *condition)
{
	struct span start = span_str(known.start), text = span_str(condition->text);

	if (!condition->op && !known.is_complete)
		return NGINX_MAYBE;
	if (!condition->op)
		return start.len && strcmp(known.start, "0") != 0 ? NGINX_ALWAYS : NGINX_NEVER;
	if (strcmp(condition->op, "prefix") == 0 ? span_starts(start, text)
						 : known.is_complete && span_eq(start, text))
		return NGINX_ALWAYS;
	return !known.is_complete && span_starts(text, start) ? NGINX_MAYBE : NGINX_NEVER;
}

/* ---- regular expressions ---- */

/* Recognises ^/known/(.*)$ and its shorter forms. */
static bool matches_any_ending(const char *regex, const char *start)
{
	regex += *regex == '^';
	while (*start && *regex == *start && !strchr("\\.[(|*+?{$", *regex)) {
		regex++;
		start++;
	}
	return !regex[0] || word_list_has(".* .*$ (.*) (.*)$ (.*)? (.*)?$ (.*?)$", regex);
}

/* The edge numbers only the groups of a route's path, so the others get names. */
static const char *name_groups(struct nginx *nginx, const char *regex, const char *prefix)
{
	CLEANUP(buf_fini) struct buf named;
	bool is_in_class = false;
	unsigned n = 0;

	buf_init(&named, IMPORT_MAX_MEMORY_BYTES);
	for (const char *at = regex; *at; at++) {
		buf_add_byte(&named, (uint8_t)*at);
		if (*at == '\\' && at[1])
			buf_add_byte(&named, (uint8_t) * ++at);
		else if (*at == '[' || *at == ']')
			is_in_class = *at == '[';
		else if (*at == '(' && !is_in_class && at[1] != '?' && at[1] != '*')
			buf_printf(&named, "?<%s%u>", prefix, ++n);
	}
	return import_copy(nginx->import, buf_span(&named));
}

struct regex_test {
	pcre2_code *code;
	pcre2_match_data *match; /* with the groups of a known subject */
	const char *subject;     /* NULL: it is not known */
	const char *prefix;      /* of the names that name_groups() gives; "": the path's groups */
};

static const char *group_template(struct nginx *nginx, const struct regex_test *test,
				  uint32_t number, const char *name)
{
	const PCRE2_SIZE *at = pcre2_get_ovector_pointer(test->match) + 2 * (size_t)number;

	if (!test->subject)
		return import_printf(nginx->import, "$capture_%s", name);
	if (at[0] == PCRE2_UNSET || at[1] < at[0])
		return "";
	return import_literal(
		nginx->import,
		import_copy(nginx->import, span_of(test->subject + at[0], at[1] - at[0])));
}

static void bind_regex_groups(struct nginx *nginx, struct nginx_request *request,
			      const struct regex_test *test)
{
	const char *names[MAX_NUMBERED_GROUP + 1] = { NULL };
	uint32_t n_groups, n_names, entry_bytes, n_unnamed = 0;
	PCRE2_SPTR entry;

	pcre2_pattern_info(test->code, PCRE2_INFO_CAPTURECOUNT, &n_groups);
	pcre2_pattern_info(test->code, PCRE2_INFO_NAMECOUNT, &n_names);
	pcre2_pattern_info(test->code, PCRE2_INFO_NAMEENTRYSIZE, &entry_bytes);
	pcre2_pattern_info(test->code, PCRE2_INFO_NAMETABLE, &entry);
	for (; n_names--; entry += entry_bytes) {
		uint32_t number = (uint32_t)entry[0] << 8 | entry[1];
		const char *name = import_copy(nginx->import, span_str((const char *)entry + 2));
		nginx_bind(nginx, request, name, group_template(nginx, test, number, name));
		if (number <= MAX_NUMBERED_GROUP)
			names[number] = name;
	}
	for (uint32_t i = 1; i <= MIN(n_groups, (uint32_t)MAX_NUMBERED_GROUP); i++) {
		if (!names[i])
			names[i] = import_printf(nginx->import, "%s%u", test->prefix,
						 test->prefix[0] ? ++n_unnamed : i);
		nginx_bind(nginx, request, import_printf(nginx->import, "%u", i),
			   group_template(nginx, test, i, names[i]));
	}
}

static enum nginx_truth match_known_text(const struct regex_test *test, struct known_text known)
{
	pcre2_match_context *limits = pcre2_match_context_create(NULL);
	uint32_t options;

	if (!limits)
		return NGINX_MAYBE;
	pcre2_set_match_limit(limits, MAX_MATCH_STEPS);
	pcre2_pattern_info(test->code, PCRE2_INFO_ALLOPTIONS, &options);
	int r = pcre2_match(test->code, (PCRE2_SPTR)known.start, PCRE2_ZERO_TERMINATED, 0,
			    known.is_complete ? 0 : PCRE2_PARTIAL_HARD, test->match, limits);
	pcre2_match_context_free(limits);
	if (r == PCRE2_ERROR_NOMATCH &&
	    (known.is_complete || (known.start[0] && (options & PCRE2_ANCHORED))))
		return NGINX_NEVER;
	return r >= 0 && known.is_complete ? NGINX_ALWAYS : NGINX_MAYBE;
}

/* Whether a directive in the block, or the directive itself, uses a numbered group. */
static bool uses_numbered_group(const struct directive *directive)
{
	for (size_t i = 0; i < directive->n_args; i++) {
		for (const char *at = directive->args[i]; (at = strchr(at, '$')); at++) {
			if (at[1] >= '1' && at[1] <= '9')
				return true;
		}
	}
	for (const struct directive *child = directive->children; child; child = child->next) {
		if (uses_numbered_group(child))
			return true;
	}
	return false;
}

/* Sets condition->op to NULL if there is nothing left to record. */
static enum nginx_truth assume_regex(struct nginx *nginx, struct nginx_request *request,
				     const struct directive *directive,
				     struct nginx_condition *condition, struct regex_test *test)
{
	struct known_text known = known_subject(nginx, request, condition->subject);
	enum nginx_truth truth = match_known_text(test, known);

	if (condition->is_negated || truth == NGINX_NEVER)
		return truth;
	if (truth == NGINX_ALWAYS) {
		test->subject = known.start;
		condition->op = NULL;
	} else if (matches_any_ending(condition->text, known.start)) {
		truth = NGINX_ALWAYS;
		condition->op = uses_numbered_group(directive) ? condition->op : NULL;
	}
	if (condition->op && !request->regex && strcmp(condition->subject, PATH_SUBJECT) == 0) {
		request->regex = condition->text;
		condition->op = NULL;
	} else if (condition->op && uses_numbered_group(directive)) {
		test->prefix = import_printf(nginx->import, "m%u_", request->n_forks);
		condition->text = name_groups(nginx, condition->text, test->prefix);
	} else if (!test->subject) {
		test->prefix = "unnamed_"; /* a later use fails the edge's check */
	}
	bind_regex_groups(nginx, request, test);
	return truth;
}

static enum nginx_truth test_regex(struct nginx *nginx, struct nginx_request *request,
				   struct directive *directive, struct nginx_condition *condition)
{
	struct regex_test test = { .prefix = "" };
	enum nginx_truth truth = NGINX_NEVER;
	PCRE2_SIZE offset;
	int error;

	test.code = pcre2_compile((PCRE2_SPTR)condition->text, PCRE2_ZERO_TERMINATED,
				  PCRE2_NEVER_UTF, &error, &offset, NULL);
	if (!test.code) {
		nginx_refuse(nginx, directive, "\"%s\" is not a valid regular expression; fix it",
			     condition->text);
		nginx_of(directive->parent)->lost_access = true;
		return NGINX_NEVER;
	}
	test.match = pcre2_match_data_create_from_pattern(test.code, NULL);
	nginx->import->exhausted |= !test.match;
	if (import_step(nginx->import, STEPS_PER_REGEX + strlen(condition->text) / STEPS_PER_REGEX))
		truth = assume_regex(nginx, request, directive, condition, &test);
	pcre2_match_data_free(test.match);
	pcre2_code_free(test.code);
	return truth;
}

/* ---- conditions ---- */

static void record_condition(struct nginx *nginx, struct nginx_request *request,
			     const struct nginx_condition *condition)
{
	bool is_path = !condition->is_negated && condition->op &&
		       strcmp(condition->subject, PATH_SUBJECT) == 0;
	struct nginx_condition *copy = import_alloc(nginx->import, sizeof(*copy));

	if (is_path && strcmp(condition->op, "prefix") == 0) {
		request->prefix = condition->text;
	} else if (is_path && strcmp(condition->op, "value") == 0 && !request->regex) {
		request->exact = condition->text;
	} else if (copy) {
		*copy = *condition;
		copy->previous = request->conditions;
		request->conditions = copy;
	}
}

enum nginx_truth nginx_assume(struct nginx *nginx, struct nginx_request *request,
			      struct directive *directive, struct nginx_condition condition)
{
	bool is_regex = condition.op && strcmp(condition.op, "regex") == 0;
	enum nginx_truth truth;

	nginx->import->exhausted |= request->n_forks > NGINX_MAX_FORKS;
	if (!import_step(nginx->import, 1))
		return NGINX_NEVER;
	if (!condition.subject)
		condition.subject = nginx_uri(nginx, request);
	if (is_regex)
		truth = test_regex(nginx, request, directive, &condition);
	else
		truth = compare_known_text(known_subject(nginx, request, condition.subject),
					   &condition);
	if (condition.is_negated)
		truth = NGINX_ALWAYS - truth;
	if (is_regex && !condition.is_negated ? truth != NGINX_NEVER && condition.op
					      : truth == NGINX_MAYBE) {
		request->n_forks++;
		record_condition(nginx, request, &condition);
	}
	return truth;
}

const char *nginx_encoded_path(struct nginx *nginx, const char *path)
{
	CLEANUP(buf_fini) struct buf encoded;

	buf_init(&encoded, IMPORT_MAX_MEMORY_BYTES);
	for (; *path; path++)
		buf_printf(&encoded, strchr(" %?#*", *path) ? "%%%02X" : "%c", *path);
	return import_copy(nginx->import, buf_span(&encoded));
}

static void add_match_conditions(json_t *route, const struct nginx_condition *condition)
{
	if (!condition)
		return;
	add_match_conditions(route, condition->previous);
	if (strcmp(condition->subject, "$method") == 0 && !condition->is_negated && condition->op &&
	    strcmp(condition->op, "value") == 0) {
		tree_append_text(route, "match.methods", condition->text);
		return;
	}
	json_t *item = tree_append(route, "match.variables", TREE_OF("name", condition->subject));
	if (condition->op)
		tree_set_text(item, condition->op, condition->text);
	tree_set_text(item, "not", condition->is_negated ? "true" : NULL);
}

json_t *nginx_route_new(struct nginx *nginx, const struct nginx_request *request,
			const struct directive *source)
{
	json_t *route = import_node(nginx->import, source);

	nginx->import->exhausted |= ++nginx->n_routes > IMPORT_MAX_ROUTES;
	if (!request->exact && (!request->regex || request->prefix[1]))
		tree_set_text(route, "path.prefix", nginx_encoded_path(nginx, request->prefix));
	tree_set_text(route, "path.exact",
		      request->exact ? nginx_encoded_path(nginx, request->exact) : NULL);
	tree_set_text(route, "path.regex", request->regex);
	add_match_conditions(route, request->conditions);
	return route;
}
