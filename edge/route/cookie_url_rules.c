/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie_url_rules: `from` replaces a prefix, or a whole domain. A regular expression
 * replaces the whole value, even if it matches only a part. All other bytes of the header are kept.
 */
#include "edge/route/cookie_url_rules.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http/header_validation.h"
#include "edge/log/variables.h"
#include "edge/route/map.h"

struct response_rule {
	enum response_part part;
	struct span to_text;            /* borrowed */
	struct var_template *from, *to; /* owned; `from` is NULL with `regex` */
	struct regex *regex;            /* owned */
};

struct response_rewrite {
	size_t n;
	struct response_rule rules[];
};

/* ---- compilation ---- */

/* Browsers ignore a domain's leading dot (RFC 6265 5.2.3). */
static struct span without_leading_dot(struct span domain)
{
	return span_from(domain, span_starts(domain, SPAN_LIT(".")));
}

static int response_rule_compile(struct response_rule *rule, const struct response_rule_conf *conf,
				 const void **ret_place, char *reterr)
{
	bool is_domain = rule->part == RESPONSE_COOKIE_DOMAIN;
	int r;

	rule->to_text = span_str(conf->to);
	*ret_place = conf->regex ? &conf->regex : &conf->from;
	if (conf->regex) {
		CLEANUP(buf_fini) struct buf pattern;

		buf_init(&pattern, strlen(conf->regex) + sizeof("(?i)") + 1);
		buf_printf(&pattern, "%s%s", is_domain ? "(?i)" : "", conf->regex);
		r = pattern.failed ? err_new(-ENOMEM)
				   : regex_new(buf_span(&pattern), &rule->regex, reterr);
	} else {
		r = var_compile(edge_vars, span_str(conf->from), &rule->from, reterr);
		if (is_domain)
			rule->to_text = without_leading_dot(rule->to_text);
	}
	if (r < 0)
		return err_pass(r);
	*ret_place = &conf->to;
	return err_pass(map_template_compile(rule->regex, rule->to_text, &rule->to, reterr));
}

int response_rewrite_new(const struct response_rules_conf *confs,
			 struct response_rewrite **ret_rewrite, const void **ret_place,
			 char *reterr)
{
	size_t n = 0;
	int r = 0;

	*ret_rewrite = NULL;
	for (size_t part = 0; part < RESPONSE_N_PARTS; part++)
		n += confs[part].n;
	if (n == 0)
		return 0;
	struct response_rewrite *rewrite =
		calloc(1, sizeof(*rewrite) + n * sizeof(rewrite->rules[0]));
	if (!rewrite)
		return err_new(-ENOMEM);
	for (size_t part = 0; part < RESPONSE_N_PARTS; part++) {
		for (size_t i = 0; r == 0 && i < confs[part].n; i++) {
			struct response_rule *rule = &rewrite->rules[rewrite->n++];

			rule->part = (enum response_part)part;
			r = response_rule_compile(rule, &confs[part].at[i], ret_place, reterr);
		}
	}
	if (r == 0)
		*ret_rewrite = TAKE(rewrite);
	response_rewrite_free(rewrite);
	return err_pass(r);
}

void response_rewrite_free(struct response_rewrite *rewrite)
{
	for (size_t i = 0; rewrite && i < rewrite->n; i++) {
		var_free(rewrite->rules[i].from);
		var_free(rewrite->rules[i].to);
		regex_free(rewrite->rules[i].regex);
	}
	free(rewrite);
}

/* ---- one rule ---- */

/* Replaces `part`, which lies within `text`. The result's .at is NULL if the arena is full. */
static struct span replace_within(struct span text, struct span part, struct span with,
				  struct arena *arena)
{
	size_t at = (size_t)(part.at - text.at);

	return span_str(arena_printf(arena, "%.*s%.*s%.*s", SPAN_FMT(span_first(text, at)),
				     SPAN_FMT(with), SPAN_FMT(span_from(text, at + part.len))));
}

/* The rule's groups have the numbers. The route's groups keep their names. */
static struct span expand_with_groups(const struct response_rule *rule, const struct span *groups,
				      const struct response_context *context)
{
	struct request_info info = *context->info;
	uint32_t n_own = regex_n_groups(rule->regex) + 1;
	uint32_t n = n_own + (info.captures ? info.captures->n : 0);
	struct span *names = arena_take(context->arena, sizeof(*names) * 2 * n);

	if (!names)
		return SPAN_NONE;
	struct span *values = names + n;
	for (uint32_t i = 0; i < n; i++) {
		names[i] = i < n_own ? regex_group_name(rule->regex, i)
				     : info.captures->names[i - n_own];
		values[i] = i < n_own ? groups[i] : info.captures->values[i - n_own];
	}
	const struct request_captures captures = { names, values, n, n_own };
	info.captures = &captures;
	return var_expand(rule->to, &info, context->arena);
}

/* If the rule matches, narrows *value to the part that *ret_to replaces. */
static int response_rule_match(const struct response_rule *rule,
			       const struct response_context *context, struct span *value,
			       struct span *ret_to)
{
	if (rule->regex) {
		struct span groups[REGEX_MAX_GROUPS + 1];
		enum regex_outcome outcome =
			regex_match(rule->regex, context->scratch, *value, groups);

		if (outcome ==
		    REGEX_LIMIT) { /* the value could reveal the origin, or widen a cookie */
			metric_add(context->metrics, EDGE_METRIC_REGEX_LIMITS, 1);
			return err_new(-ENOBUFS);
		}
		if (outcome == REGEX_NO_MATCH)
			return RESPONSE_UNCHANGED;
		*ret_to = expand_with_groups(rule, groups, context);
		return ret_to->at ? RESPONSE_REWRITTEN : err_new(-ENOBUFS);
	}
	struct request_info info = *context->info;
	struct span from = var_expand(rule->from, &info, context->arena);
	bool is_domain = rule->part == RESPONSE_COOKIE_DOMAIN;

	if (!from.at)
		return err_new(-ENOBUFS);
	*value = is_domain ? without_leading_dot(*value) : span_first(*value, from.len);
	if (is_domain ? !span_ieq(*value, without_leading_dot(from)) : !span_eq(*value, from))
		return RESPONSE_UNCHANGED;
	*ret_to = var_expand(rule->to, &info, context->arena);
	return ret_to->at ? RESPONSE_REWRITTEN : err_new(-ENOBUFS);
}

static size_t count_semicolons(struct span text)
{
	size_t n = 0;

	for (size_t i = 0; i < text.len; i++)
		n += text.at[i] == ';';
	return n;
}

/* The configuration itself may add attributes, as in "/; Secure". */
static bool replacement_is_safe(const struct response_rule *rule, struct span to)
{
	return (!to.len || http_value_is_valid(span_trim(to))) &&
	       (rule->part == RESPONSE_LOCATION ||
		count_semicolons(to) == count_semicolons(rule->to_text));
}

/* Keeps a path from becoming "//host". Browsers read a backslash as a slash, and skip tabs. */
static struct span keep_url_local(struct span url, struct arena *arena)
{
	size_t n = 0;

	while (n < url.len && (url.at[n] == '/' || url.at[n] == '\\' || url.at[n] == '\t'))
		n++;
	return n < 2 ? url : replace_within(url, span_first(url, n), SPAN_LIT("/"), arena);
}

/* Applies the first matching rule to `value`, which lies within *text. */
static int response_rules_apply(const struct response_rewrite *rewrite, enum response_part part,
				const struct response_context *context, struct span value,
				struct span *text)
{
	for (size_t i = 0; i < rewrite->n; i++) {
		const struct response_rule *rule = &rewrite->rules[i];
		struct span matched = value, to = SPAN_NONE;
		int r = rule->part == part ? response_rule_match(rule, context, &matched, &to)
					   : RESPONSE_UNCHANGED;

		if (r < 0)
			return err_pass(r);
		if (r == RESPONSE_UNCHANGED || !replacement_is_safe(rule, to))
			continue;
		*text = replace_within(*text, matched, to, context->arena);
		if (!text->at)
			return err_new(-ENOBUFS);
		*text = span_trim(*text);
		if (part == RESPONSE_LOCATION && !span_starts(rule->to_text, SPAN_LIT("//")))
			*text = keep_url_local(*text, context->arena);
		return text->at ? RESPONSE_REWRITTEN : err_new(-ENOBUFS);
	}
	return RESPONSE_UNCHANGED;
}

/* ---- headers ---- */

int response_rewrite_url(const struct response_rewrite *rewrite,
			 const struct response_context *context, struct span *url)
{
	return err_pass(response_rules_apply(rewrite, RESPONSE_LOCATION, context, *url, url));
}

/* Returns false unless it is Path or Domain, with a value. */
static bool cookie_attribute_read(struct span attribute, enum response_part *ret_part,
				  struct span *ret_value)
{
	size_t equals = span_find(attribute, '=');
	struct span name = span_trim(span_first(attribute, equals));
	bool is_path = span_ieq(name, SPAN_LIT("Path"));

	*ret_part = is_path ? RESPONSE_COOKIE_PATH : RESPONSE_COOKIE_DOMAIN;
	*ret_value = span_trim(span_from(attribute, equals + 1));
	return ret_value->len && (is_path || span_ieq(name, SPAN_LIT("Domain")));
}

/* Browsers use the last Path and the last Domain (RFC 6265 5.3), so only those are rewritten. */
static struct span cookie_attribute_find(struct span cookie, enum response_part wanted)
{
	struct span attribute, value, last = SPAN_NONE;
	enum response_part part;

	span_cut(&cookie, ';', &attribute); /* skips name=value */
	while (span_cut(&cookie, ';', &attribute)) {
		if (cookie_attribute_read(attribute, &part, &value) && part == wanted)
			last = value;
	}
	return last;
}

int response_rewrite_cookie(const struct response_rewrite *rewrite,
			    const struct response_context *context, struct span *cookie)
{
	static const enum response_part parts[] = { RESPONSE_COOKIE_DOMAIN, RESPONSE_COOKIE_PATH };
	int outcome = RESPONSE_UNCHANGED;

	for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
		struct span value = cookie_attribute_find(*cookie, parts[i]);
		int r = value.at ? response_rules_apply(rewrite, parts[i], context, value, cookie)
				 : RESPONSE_UNCHANGED;

		if (r < 0)
			return err_pass(r);
		outcome = MAX(outcome, r);
	}
	return outcome;
}
