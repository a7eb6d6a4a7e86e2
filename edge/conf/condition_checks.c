/* SPDX-License-Identifier: Apache-2.0
 *
 * condition_checks: a condition that never matches admits requests in a rule that restricts, or,
 * with `not`, in one that does not.
 */
#include "edge/conf/condition_checks.h"

#include <ctype.h>
#include <stdarg.h>

#include "core/base/obj.h"
#include "core/conf/conf_empty_list.h"
#include "core/geo/ip_country_map.h"
#include "edge/conf/conf_priv.h"

#define FAILS_CLOSED "the rule ignores this condition, and admits no request"

struct rule_check {
	struct conf *conf;
	bool restricts;
	bool *is_closed; /* the rule's */
};

/* Reports a condition that never matches. Returns true if the caller must drop it. */
__attribute__((format(printf, 3, 4))) static bool
mistake_report(const struct rule_check *check, const void *place, const char *fmt, ...)
{
	char text[512];
	va_list args;

	va_start(args, fmt);
	// NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it was started the line before
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	if (!check->restricts) {
		conf_warn(check->conf, place, "%s", text);
		return false;
	}
	return conf_refuse(check->conf, place, FAILS_CLOSED, "%s", text);
}

/* Closes the rule if the list is empty or has a mistake, and then drops the list. */
static void condition_list_close(const struct rule_check *check, const void *list, size_t *n,
				 bool has_mistake)
{
	if (!has_mistake && !conf_refuse_empty(check->conf, list, *n, FAILS_CLOSED))
		return;
	*check->is_closed = true;
	*n = 0;
}

/* ---- texts that look like patterns ---- */

/* A glob, a regular expression, or a placeholder such as "/{id}" or "/:id". */
static bool looks_like_pattern(const char *path)
{
	const char *colon = strstr(path, "/:");

	return strpbrk(path, "*\\") || strstr(path, "/{") || strstr(path, "/(") ||
	       strstr(path, "/[") || span_ends(span_str(path), SPAN_LIT("$")) ||
	       (colon && isalpha((unsigned char)colon[2]));
}

/* "\?" outside a character class. */
static bool has_literal_question_mark(const char *regex)
{
	bool in_class = false;

	for (const char *at = regex; *at; at++) {
		if (*at == '[' || *at == ']')
			in_class = *at == '[';
		else if (*at == '\\' && at[1] && *++at == '?' && !in_class)
			return true;
	}
	return false;
}

static bool has_nginx_operator(struct span regex)
{
	static const char *const operators[] = {
		"~ ", "~*", "~^", "~/", "~\\.", "^~ ", "= /", "!~"
	};

	for (size_t i = 0; i < ARRAY_LEN(operators); i++) {
		if (span_starts(regex, span_str(operators[i])))
			return true;
	}
	return false;
}

/* Paths also begin and end with a slash, so this requires an anchor inside the delimiters, or a
 * flag after an expression with escapes. */
static bool has_regex_delimiters(const char *regex)
{
	if (!regex[0] || !strchr("/#@!~\"'", regex[0]))
		return false;
	const char *last = strrchr(regex, regex[0]);
	if (last == regex || last[1 + strspn(last + 1, "gimsux")])
		return false;
	return regex[1] == '^' || (last[-1] == '$' && last[-2] != '\\') ||
	       (strcmp(last + 1, "i") == 0 && strchr(regex, '\\'));
}

static bool regex_has_mistake(const struct rule_check *check, const char *const *regex)
{
	if (has_regex_delimiters(*regex))
		return mistake_report(
			check, regex,
			"the delimiters of \"%.80s\" are part of the regular expression: remove "
			"them and any flags; \"(?i)\" at the start ignores case",
			*regex);
	return has_nginx_operator(span_str(*regex)) &&
	       mistake_report(check, regex,
			      "the nginx operator at the start of \"%.80s\" is part of the regular "
			      "expression: remove it; nginx's \"~*\" is \"(?i)\"",
			      *regex);
}

void regex_syntax_warn(struct conf *conf, const char *const *regex)
{
	(void)regex_has_mistake(&(const struct rule_check){ .conf = conf }, regex);
}

/* ---- headers, query parameters, cookies and variables ---- */

/* Accept, If-Match and their relatives have a literal `*` in their values. */
static bool header_has_mistake(const struct rule_check *check,
			       const struct match_value_conf *header, const char *const *value)
{
	struct span text = span_str(*value);

	return (span_starts(text, SPAN_LIT("*")) || span_ends(text, SPAN_LIT("*"))) &&
	       !span_ieq(span_first(span_str(header->name), 6), SPAN_LIT("Accept")) &&
	       !span_ieq(span_first(span_str(header->name), 3), SPAN_LIT("If-")) &&
	       mistake_report(
		       check, value,
		       "the * in \"%s\" is not a wildcard and matches only itself; use `regex`, "
		       "or only `name` to match any value",
		       *value);
}

/* `value` may be NULL. OPTIONS has the path "*". */
static bool path_lacks_slash(const char *variable, const char *value)
{
	return strcmp(variable, "$path") == 0 && value && !strchr("/*", value[0]);
}

static bool value_has_mistake(struct rule_check check, const struct match_value_conf *condition,
			      enum match_source source)
{
	const char *const *value = condition->regex   ? &condition->regex
				   : condition->value ? &condition->value
						      : &condition->prefix;

	/* Any client can send an empty secret. */
	if (*value && !(*value)[0] && conf_template(check.conf, value))
		return conf_refuse(check.conf, value, FAILS_CLOSED,
				   "the substituted value is empty: set the variable, or remove "
				   "the condition");
	check.restricts ^= condition->invert;
	if (condition->regex && regex_has_mistake(&check, value))
		return true;
	value = condition->value ? &condition->value : &condition->prefix;
	switch (source) {
	case MATCH_HEADER:
		return header_has_mistake(&check, condition, value);
	case MATCH_QUERY:
		return strpbrk(condition->name, "?&=#") &&
		       mistake_report(&check, &condition->name,
				      "no query parameter is named \"%.80s\": write only the name, "
				      "and the value in `value`",
				      condition->name);
	case MATCH_COOKIE:
		return strpbrk(condition->name, "=;") &&
		       mistake_report(
			       &check, &condition->name,
			       "no cookie name contains \"=\" or \";\": write only the name, "
			       "and the value in `value`");
	case MATCH_VARIABLE:
		return path_lacks_slash(condition->name, *value) &&
		       mistake_report(&check, value,
				      "\"%.80s\" can never match: $path begins with \"/\"", *value);
	}
	UNREACHABLE();
}

static void condition_values_check(const struct rule_check *check,
				   struct match_value_conf *const *list, size_t *n,
				   enum match_source source)
{
	bool has_mistake = false;

	for (size_t i = 0; i < *n; i++)
		has_mistake |= (*list)[i].name && value_has_mistake(*check, &(*list)[i], source);
	condition_list_close(check, list, n, has_mistake);
}

static void condition_methods_check(const struct rule_check *check, const char **const *list,
				    size_t *n)
{
	bool has_mistake = false;

	for (size_t i = 0; i < *n; i++) {
		const char *method = (*list)[i];

		if (strpbrk(method, "*|") || strcasecmp(method, "any") == 0 ||
		    strcasecmp(method, "all") == 0)
			has_mistake |= mistake_report(
				check, &(*list)[i],
				"\"%.80s\" is compared literally: list each method, or remove "
				"`methods` to match all",
				method);
	}
	condition_list_close(check, list, n, has_mistake);
}

/* ---- routes ---- */

/* Returns the directories before the first that is not a plain name. */
static const char *path_plain_directories(struct conf *conf, const char *path)
{
	size_t len = strcspn(path, "*\\{([$:");

	while (len > 1 && path[len - 1] != '/')
		len--;
	return value_text_copy(conf, span_of(path, len)) ?: "/";
}

/* routes_warn() reports this for a route that does not restrict. */
static bool regex_misses_every_path(const struct route_path_conf *path)
{
	struct regex_scratch *scratch = NULL;
	struct regex *regex = NULL;
	char reterr[REGEX_ERROR_BYTES];

	bool misses =
		regex_new(span_str(path->decoded_regex ?: path->regex), &regex, reterr) == 0 &&
		regex_scratch_new(REGEX_MAX_STEPS, &scratch) == 0 &&
		!regex_may_match_prefix(regex, scratch, span_str(path->decoded ?: "/"));
	regex_scratch_free(scratch);
	regex_free(regex);
	return misses;
}

static bool path_regex_has_mistake(const struct rule_check *check,
				   const struct route_path_conf *path)
{
	if (has_literal_question_mark(path->regex))
		return mistake_report(
			check, &path->regex,
			"\"\\?\" never matches, because the path excludes the query: use "
			"`match.query`");
	return regex_has_mistake(check, &path->regex) ||
	       (check->restricts && regex_misses_every_path(path) &&
		mistake_report(check, &path->regex,
			       "this route can never match: no path matches its regular expression "
			       "(paths begin with \"/\")"));
}

static void condition_path_check(const struct rule_check *check, struct route_path_conf *path)
{
	const char *const *text = path->exact ? &path->exact : &path->prefix;

	if (*text && looks_like_pattern(*text) &&
	    mistake_report(
		    check, text,
		    "\"%.80s\" is compared literally, not as a pattern: use `prefix` for all "
		    "paths below one, or `regex`",
		    *text)) {
		*path = (struct route_path_conf){ .prefix = path_plain_directories(
							  check->conf, path->decoded ?: *text) };
		*check->is_closed = true;
	}
	if (path->regex && path_regex_has_mistake(check, path)) {
		path->decoded_regex = "^";
		*check->is_closed = true;
	}
}

void route_conditions_check(struct conf *conf, struct route_conf *route)
{
	const struct rule_check check = { conf, route_restricts(route), &route->is_closed };
	struct match_conf *match = &route->match;

	condition_path_check(&check, &route->path);
	condition_methods_check(&check, &match->methods, &match->n_methods);
	condition_list_close(&check, &match->clients, &match->n_clients, false);
	condition_values_check(&check, &match->headers, &match->n_headers, MATCH_HEADER);
	condition_values_check(&check, &match->query, &match->n_query, MATCH_QUERY);
	condition_values_check(&check, &match->cookies, &match->n_cookies, MATCH_COOKIE);
	condition_values_check(&check, &match->variables, &match->n_variables, MATCH_VARIABLE);
}

/* ---- access rules ---- */

/* Patterns are compared with a name in the form of RFC 4514, byte for byte. */
static bool subject_has_mistake(const struct rule_check *check, const char *const *pattern)
{
	const char *text = *pattern, *star = strchr(text, '*'), *comma = strstr(text, ", ");

	if (text[0] == '/' || strstr(text, " = ") || (!star && !strchr(text, '=')) ||
	    (comma && comma > text && comma[-1] != '\\'))
		return mistake_report(
			check, pattern,
			"\"%s\" can never match; write the name as `openssl x509 -noout "
			"-subject -nameopt RFC2253` prints it: CN=alice,O=Example",
			text);
	return star && strchr(star + 1, '*') && !strstr(star + 1, "=*.") &&
	       mistake_report(check, pattern,
			      "only the first * in \"%s\" is a wildcard, and the others match "
			      "themselves; use one *",
			      text);
}

static void condition_subjects_check(const struct rule_check *check, const char **const *list,
				     size_t *n)
{
	bool has_mistake = false;

	for (size_t i = 0; i < *n; i++)
		has_mistake |= subject_has_mistake(check, &(*list)[i]);
	condition_list_close(check, list, n, has_mistake);
}

static void condition_countries_check(const struct rule_check *check, struct access_conf *access)
{
	bool has_mistake = false;

	for (size_t i = 0; i < access->n_countries; i++) {
		const char *code = access->countries[i];

		if (strcmp(code, "ZZ") != 0 && country_code_problem(code))
			has_mistake |= mistake_report(check, &access->countries[i], "\"%s\" %s",
						      code, country_code_problem(code));
	}
	condition_list_close(check, &access->countries, &access->n_countries, has_mistake);
}

void access_conditions_check(struct conf *conf, struct access_conf *access)
{
	const struct rule_check check = { conf, access_refuses(access), &access->is_closed };
	struct access_certificate_conf *cert = &access->certificate;

	if (access->dry_run && !check.restricts)
		access->is_closed = conf_refuse(
			conf, &access->dry_run, "the rule admits no request",
			"`dry_run` applies only to rules that refuse, so this rule really lets "
			"clients in; remove `dry_run`, or the rule");
	/* `clients` and `lists` are one list. */
	if (access->n_clients + access->n_lists == 0) {
		condition_list_close(&check, &access->clients, &access->n_clients, false);
		condition_list_close(&check, &access->lists, &access->n_lists, false);
	}
	condition_countries_check(&check, access);
	condition_methods_check(&check, &access->methods, &access->n_methods);
	condition_values_check(&check, &access->headers, &access->n_headers, MATCH_HEADER);
	condition_values_check(&check, &access->variables, &access->n_variables, MATCH_VARIABLE);
	condition_subjects_check(&check, &cert->subjects, &cert->n_subjects);
	condition_subjects_check(&check, &cert->issuers, &cert->n_issuers);
	condition_list_close(&check, &cert->fingerprints, &cert->n_fingerprints, false);
}
