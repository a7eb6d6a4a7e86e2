/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_conditions: decides a condition from what is known about a request, or else records it for
 * the route's `path` and `match`.
 */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "ctl/import/nginx.h"

enum {
	MAX_NUMBERED_GROUP = 9,
	MAX_MATCH_STEPS = 10000,
	STEPS_PER_REGEX = 8,
	STEPS_PER_ROUTE_CONDITION = 100, /* it is built, copied and compared as a tree */
};

#define PATH_SUBJECT "$normalized_path"
/* The group prefix of a regular expression whose groups have no names. Using one fails the check.
 */
#define UNNAMED "unnamed_"

/* What is known about a condition's subject. */
struct known_text {
	const char *start;
	bool is_complete;
};

static bool condition_is(const struct nginx_condition *condition, const char *op)
{
	return span_eq(span_str(condition->op), span_str(op));
}

/* The same test, whether it held or not, or NULL. */
static const struct nginx_condition *earlier_condition(struct nginx *nginx,
						       const struct nginx_request *request,
						       const struct nginx_condition *condition)
{
	const struct nginx_condition *known = request->conditions;

	for (size_t n = 1; known && import_step(nginx->import, n % 4 == 0);
	     known = known->previous, n++) {
		if (strcmp(known->text, condition->text) == 0 &&
		    condition_is(known, condition->op) &&
		    strcmp(known->subject, condition->subject) == 0)
			return known;
	}
	return NULL;
}

static struct known_text known_subject(struct nginx *nginx, const struct nginx_request *request,
				       const char *subject)
{
	const char *rest, *start = nginx_literal_start(nginx, subject, &rest);

	if (strcmp(subject, PATH_SUBJECT) == 0)
		return (struct known_text){ request->exact ? request->exact : request->prefix,
					    request->exact != NULL };
	for (const struct nginx_condition *known = request->conditions; known;
	     known = known->previous) {
		if (!known->is_negated && condition_is(known, "value") &&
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
	if (condition_is(condition, "prefix") ? span_starts(start, text)
					      : known.is_complete && span_eq(start, text))
		return NGINX_ALWAYS;
	return !known.is_complete && span_starts(text, start) ? NGINX_MAYBE : NGINX_NEVER;
}

/* ---- percent-encoding ---- */

static const char *percent_encode(struct nginx *nginx, const char *text, const char *special)
{
	CLEANUP(buf_fini) struct buf encoded;

	buf_init(&encoded, IMPORT_MAX_MEMORY_BYTES);
	for (const uint8_t *at = (const uint8_t *)text; *at; at++)
		buf_printf(&encoded,
			   *at <= ' ' || *at > '~' || strchr(special, *at) ? "%%%02X" : "%c", *at);
	return import_copy(nginx->import, buf_span(&encoded));
}

/* nginx writes paths decoded. This escapes what the edge would read differently, or would refuse as
 * a pattern, such as "/:id". */
static const char *route_path_text(struct nginx *nginx, const char *path)
{
	return percent_encode(nginx, path, strstr(path, "/:") ? "%?#*\\{([$:" : "%?#*\\{([$");
}

const char *nginx_escaped_group(struct nginx *nginx, const char *template)
{
	if (strncmp(template, "$capture_", strlen("$capture_")) == 0)
		return import_printf(nginx->import, "$escaped_%s", template + 1);
	return percent_encode(nginx, template, "%?#&+;");
}

static bool regex_has_encoded_byte(const char *regex)
{
	for (const char *at = regex; *at; at++) {
		bool opens_group = *at == '<' && at > regex && strchr("?Pk", at[-1]);
		if ((uint8_t)*at > '~' || (strchr(" \t\r\n%\"<`", *at) && !opens_group) ||
		    (*at == '\\' && at[1] && strchr("\\snrtx|{}^", *++at)))
			return true;
	}
	return false;
}

static bool has_path_variable(struct nginx *nginx, const struct nginx_condition *conditions,
			      const char *template)
{
	const char *name = nginx_next_variable(nginx, &template);

	while (name && !nginx_is_path_variable(nginx, conditions, name))
		name = nginx_next_variable(nginx, &template);
	return name != NULL;
}

bool nginx_is_path_variable(struct nginx *nginx, const struct nginx_condition *conditions,
			    const char *name)
{
	if (strncmp(name, "capture_", strlen("capture_")) != 0)
		return strcmp(name, "normalized_path") == 0;
	const char *group = import_printf(nginx->import, "<%s>", name + strlen("capture_"));
	for (; conditions && import_step(nginx->import, 1); conditions = conditions->previous) {
		if (conditions->written && strstr(conditions->written, group))
			return has_path_variable(nginx, conditions->previous, conditions->subject);
	}
	return true;
}

const char *nginx_compared_text(struct nginx *nginx, const struct nginx_request *request,
				struct directive *directive, struct nginx_condition condition)
{
	const char *text = condition.text, *rest;
	bool is_regex = condition_is(&condition, "regex");

	if (!has_path_variable(nginx, request->conditions, condition.subject))
		return text;
	const char *start = nginx_literal_start(nginx, condition.subject, &rest);
	if (is_regex && regex_has_encoded_byte(text))
		return nginx_refuse(
			nginx, directive,
			"the edge tests the percent-encoded path here, so \"%s\" would "
			"match other requests; use a regex location of the server block",
			text);
	if (is_regex || !span_starts(span_str(text), span_str(start)))
		return text;
	return import_printf(nginx->import, "%s%s", start,
			     percent_encode(nginx, text + strlen(start), "%?#\"<>\\^`{|}"));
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

/* Recognises that /$capture_1.html cannot match \.php$. */
static bool has_other_ending(const char *regex, const char *template)
{
	const char *variable = strrchr(template, '$');
	struct span ending = span_str(variable ? strpbrk(variable, "./") : NULL);
	const char *dot = strrchr(regex, '.');
	size_t len = dot ? 1 + strspn(dot + 1, "abcdefghijklmnopqrstuvwxyz0123456789") : 0;

	if (!dot || dot == regex || dot[-1] != '\\' || strcmp(dot + len, "$") != 0 ||
	    strchr(regex, '|'))
		return false;
	size_t n = MIN(len, ending.len);
	return n && !span_ieq(span_of(dot + len - n, n), span_from(ending, ending.len - n));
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
	struct directive *directive;
	pcre2_code *code;
	pcre2_match_data *match; /* with the groups of a known subject */
	const char *subject;     /* NULL: it is not known */
	const char *prefix;      /* of the names that name_groups() gives; "": the path's groups */
	bool is_new;             /* the route does not test it yet */
};

static const char *group_template(struct nginx *nginx, const struct regex_test *test,
				  uint32_t number, const char *name)
{
	const PCRE2_SIZE *at = pcre2_get_ovector_pointer(test->match) + 2 * (size_t)number;

	if (!test->subject)
		return import_printf(nginx->import, "$capture_%s", name);
	if (at[0] == PCRE2_UNSET || at[1] < at[0])
		return "";
	return import_value_literal(
		nginx->import,
		import_copy(nginx->import, span_of(test->subject + at[0], at[1] - at[0])));
}

/* Of two groups with the same name, nginx uses the last and the edge the first. */
static void check_group_name(struct nginx *nginx, const struct nginx_request *request,
			     const struct regex_test *test, const char *template)
{
	for (const struct nginx_binding *old = request->bindings;
	     old && test->is_new && import_step(nginx->import, 1); old = old->previous) {
		if (strcmp(old->template, template) == 0)
			nginx_refuse(nginx, test->directive,
				     "an earlier regular expression also has the group \"%s\"; "
				     "rename one",
				     template + strlen("$capture_"));
	}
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
	nginx_unbind_groups(nginx, request);
	for (; n_names--; entry += entry_bytes) {
		uint32_t number = (uint32_t)entry[0] << 8 | entry[1];
		const char *name = import_copy(nginx->import, span_str((const char *)entry + 2));
		const char *template = group_template(nginx, test, number, name);
		check_group_name(nginx, request, test, template);
		nginx_bind(nginx, request, name, template);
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

/* ---- conditions ---- */

static void push_condition(struct nginx *nginx, struct nginx_request *request,
			   struct nginx_condition condition)
{
	struct nginx_condition *copy = import_alloc(nginx->import, sizeof(*copy));

	if (!copy)
		return;
	*copy = condition;
	copy->previous = request->conditions;
	request->conditions = copy;
}

/* Makes the condition a part of the route's `path` if possible, and otherwise of its `match`. */
static void record_condition(struct nginx *nginx, struct nginx_request *request,
			     struct directive *directive, struct nginx_condition condition)
{
	bool is_path = !condition.is_negated && strcmp(condition.subject, PATH_SUBJECT) == 0;

	if (is_path && condition_is(&condition, "prefix")) {
		request->prefix = condition.text;
	} else if (is_path && condition_is(&condition, "value") && !request->regex) {
		request->exact = condition.text;
	} else {
		const char *text = nginx_compared_text(nginx, request, directive, condition);
		if (!condition.written)
			condition.written = text ? text : condition.text;
		push_condition(nginx, request, condition);
	}
	request->n_forks++;
}

static void record_regex(struct nginx *nginx, struct nginx_request *request,
			 struct nginx_condition condition, struct regex_test *test, bool is_certain)
{
	bool uses_groups = uses_numbered_group(test->directive);

	test->is_new = true;
	test->prefix = condition.group_prefix = UNNAMED;
	if (is_certain && !uses_groups)
		return;
	if (!request->regex && strcmp(condition.subject, PATH_SUBJECT) == 0) {
		/* No later route stands in for this one, so it must also match a decoded newline.
		 */
		bool needs_newline =
			is_certain && span_ends(span_str(condition.text), SPAN_LIT("$"));
		request->regex = nginx_join(nginx, needs_newline ? "(?s)" : "", condition.text);
		test->prefix = condition.group_prefix = "";
		push_condition(nginx, request, condition);
		return;
	}
	if (uses_groups) {
		test->prefix = condition.group_prefix =
			import_printf(nginx->import, "m%u_", request->n_forks);
		condition.written = name_groups(nginx, condition.text, test->prefix);
	}
	record_condition(nginx, request, test->directive, condition);
}

/* Whether the regular expression matches, regardless of `is_negated`. */
static enum nginx_truth assume_regex(struct nginx *nginx, struct nginx_request *request,
				     const struct nginx_condition *condition,
				     struct regex_test *test)
{
	const struct nginx_condition *earlier = earlier_condition(nginx, request, condition);
	struct known_text known = known_subject(nginx, request, condition->subject);
	enum nginx_truth truth = match_known_text(test, known);

	if (truth == NGINX_ALWAYS)
		test->subject = known.start;
	else if (earlier)
		truth = earlier->is_negated ? NGINX_NEVER : NGINX_ALWAYS;
	else if (has_other_ending(condition->text, condition->subject))
		truth = NGINX_NEVER;
	else if (truth == NGINX_MAYBE && matches_any_ending(condition->text, known.start))
		truth = NGINX_ALWAYS;
	if (condition->is_negated || truth == NGINX_NEVER)
		return truth;
	if (earlier && earlier->group_prefix &&
	    (strcmp(earlier->group_prefix, UNNAMED) != 0 || !uses_numbered_group(test->directive)))
		test->prefix = earlier->group_prefix;
	else if (!test->subject)
		record_regex(nginx, request, *condition, test, truth == NGINX_ALWAYS);
	bind_regex_groups(nginx, request, test);
	return truth;
}

static enum nginx_truth test_regex(struct nginx *nginx, struct nginx_request *request,
				   struct directive *directive,
				   const struct nginx_condition *condition)
{
	struct regex_test test = { .directive = directive, .prefix = "" };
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
		truth = assume_regex(nginx, request, condition, &test);
	pcre2_match_data_free(test.match);
	pcre2_code_free(test.code);
	return truth;
}

enum nginx_truth nginx_assume(struct nginx *nginx, struct nginx_request *request,
			      struct directive *directive, struct nginx_condition condition)
{
	bool is_regex = condition_is(&condition, "regex");
	const struct nginx_condition *earlier;
	enum nginx_truth truth;

	nginx->import->exhausted |= request->n_forks > NGINX_MAX_FORKS;
	if (!import_step(nginx->import, 1))
		return NGINX_NEVER;
	if (!condition.subject)
		condition.subject = nginx_uri(nginx, request);
	if (is_regex)
		truth = test_regex(nginx, request, directive, &condition);
	else if ((earlier = earlier_condition(nginx, request, &condition)))
		truth = earlier->is_negated ? NGINX_NEVER : NGINX_ALWAYS;
	else
		truth = compare_known_text(known_subject(nginx, request, condition.subject),
					   &condition);
	if (condition.is_negated)
		truth = NGINX_ALWAYS - truth;
	if (truth == NGINX_MAYBE && (!is_regex || condition.is_negated))
		record_condition(nginx, request, directive, condition);
	return truth;
}

void nginx_exclude(struct nginx *nginx, struct nginx_request *request,
		   struct nginx_condition condition)
{
	condition.is_negated = !condition.is_negated;
	push_condition(nginx, request, condition);
}

/* ---- routes ---- */

static void add_match_conditions(struct import *import, json_t *route,
				 const struct nginx_condition *condition)
{
	while (condition && !condition->written)
		condition = condition->previous;
	if (!condition || !import_step(import, STEPS_PER_ROUTE_CONDITION))
		return;
	add_match_conditions(import, route, condition->previous);
	if (strcmp(condition->subject, "$method") == 0 && !condition->is_negated &&
	    condition_is(condition, "value")) {
		tree_append_text(route, "match.methods", condition->text);
		return;
	}
	json_t *item = tree_append(route, "match.variables", TREE_OF("name", condition->subject));
	if (condition->op)
		tree_set_text(item, condition->op, condition->written);
	tree_set_text(item, "not", condition->is_negated ? "true" : NULL);
}

json_t *nginx_route_new(struct nginx *nginx, const struct nginx_request *request,
			const struct directive *source)
{
	json_t *route = import_config_node(nginx->import, source);

	nginx->import->exhausted |= ++nginx->n_routes > IMPORT_MAX_ROUTES;
	if (!request->exact && (!request->regex || request->prefix[1]))
		tree_set_text(route, "path.prefix", route_path_text(nginx, request->prefix));
	tree_set_text(route, "path.exact",
		      request->exact ? route_path_text(nginx, request->exact) : NULL);
	tree_set_text(route, "path.regex", request->regex);
	add_match_conditions(nginx->import, route, request->conditions);
	return route;
}
