/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_lookup: checks directives against the table, finds them by nginx's rules of inheritance,
 * and converts their values. Each lookup marks its result, so that the rest can be listed as
 * ignored.
 */
#include <ctype.h>
#include <stdarg.h>

#include "core/conf/conf.h"
#include "ctl/import/nginx.h"

void *nginx_refuse(struct nginx *nginx, struct directive *directive, const char *fmt, ...)
{
	const struct nginx_rule *rule = nginx_of(directive)->rule;
	char message[512];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(message, sizeof(message), fmt, args);
	va_end(args);
	import_report(nginx->import, directive, FINDING_ERROR, "%s", message);
	nginx->lost_access |= rule && rule->is_access;
	nginx_of(directive)->is_reported |= strcmp(directive->name, "if") == 0;
	return NULL;
}

bool nginx_lost_access(const struct nginx *nginx, struct directive *scope)
{
	while (scope && !nginx_of(scope)->lost_access)
		scope = scope->parent;
	return scope || nginx->lost_access;
}

/* ---- the index ---- */

static const struct nginx_rule *find_nginx_rule(const char *name)
{
	for (const struct nginx_rule *rule = nginx_rules; rule->names; rule++) {
		struct span rest = span_str(rule->names), item;
		while (span_cut(&rest, ' ', &item)) {
			if (span_ends(item, SPAN_LIT("*"))
				    ? span_starts(span_str(name), span_first(item, item.len - 1))
				    : span_eq(span_str(name), item))
				return rule;
		}
	}
	return NULL;
}

/* 0: the block has no directives, but entries. */
static unsigned context_inside(const struct directive *block, unsigned outer)
{
	if (strcmp(block->name, "server") == 0)
		return outer == NGINX_STREAM ? NGINX_STREAM_SERVER : NGINX_SERVER;
	if (strcmp(block->name, "if") == 0)
		return outer == NGINX_SERVER ? NGINX_SERVER_IF : NGINX_LOCATION_IF;
	static const struct {
		const char *name;
		enum nginx_context context;
	} blocks[] = { { "http", NGINX_HTTP },
		       { "stream", NGINX_STREAM },
		       { "location", NGINX_LOCATION },
		       { "upstream", NGINX_UPSTREAM },
		       { "limit_except", NGINX_LIMIT_EXCEPT } };
	for (size_t i = 0; i < ARRAY_LEN(blocks); i++) {
		if (strcmp(block->name, blocks[i].name) == 0)
			return blocks[i].context;
	}
	return 0;
}

/* Why a known directive is not translated, or NULL. */
static const char *directive_fault(const struct directive *directive, const struct nginx_rule *rule,
				   unsigned context)
{
	bool is_server = strcmp(directive->name, "server") == 0;
	bool is_block = is_server ? context != NGINX_UPSTREAM : rule->is_block;

	if (rule->kind == FINDING_ERROR)
		return rule->text;
	if (!(rule->contexts & context))
		return "it is not translated in this block; move it, or compare with `nginx -t`";
	if (directive->is_block != is_block)
		return is_block ? "expected a block in braces" : "expected \";\", not a block";
	if (directive->n_args < rule->min_args + (size_t)(is_server && !is_block) ||
	    (directive->n_args > rule->max_args && rule->max_args != UINT8_MAX))
		return "this number of arguments is not supported; check for a missing \";\"";
	if (strcmp(directive->name, "location") == 0 && directive->n_args == 2 &&
	    !word_list_has("= ^~ ~ ~*", directive->args[0]))
		return "expected one of the modifiers =, ^~, ~ and ~*";
	return NULL;
}

/* Why the directive's value changes nothing, or NULL. A value that overrides an inherited one must
 * stay in the index, unless it is the only one that is ever accepted. */
static const char *harmless_reason(struct nginx *nginx, const struct directive *directive,
				   const struct nginx_rule *rule, unsigned context)
{
	if (directive->n_args != 1 || directive->is_block)
		return NULL;
	if (rule && rule->kind == FINDING_WARNING && !rule->group && (rule->contexts & context))
		return NULL;
	if (rule && word_list_has(rule->harmless, directive->args[0]))
		return "this is the edge's default";
	if (word_list_has(nginx_defaults, import_printf(nginx->import, "%s=%s", directive->name,
							directive->args[0])))
		return "this is nginx's default";
	return NULL;
}

/* Whether a line continues the directive with the name of another, which would then be lost. */
static bool lacks_semicolon(struct directive *directive)
{
	const char *word = nginx_of(directive)->wrapped;
	const struct nginx_rule *rule = word && !strchr(word, '.') ? find_nginx_rule(word) : NULL;

	return rule && (rule->kind != FINDING_ERROR || rule->is_access);
}

/* Reports a directive that is not translated. It is then missing from the index. */
static bool accept_directive(struct nginx *nginx, struct directive *directive, unsigned context)
{
	const struct nginx_rule *rule = find_nginx_rule(directive->name);
	const char *fault = "unknown directive; see the tables in docs/reference/import.md";

	if (lacks_semicolon(directive)) {
		import_report(nginx->import, directive, FINDING_ERROR,
			      "expected \";\" before %s; if that is an argument, put it in quotes",
			      nginx_of(directive)->wrapped);
		nginx->import->unreadable = true;
		return false;
	}
	const char *harmless = harmless_reason(nginx, directive, rule, context);
	if (harmless) {
		import_report(nginx->import, directive, FINDING_IGNORED, "%s", harmless);
		return false;
	}
	if (rule && rule->kind == FINDING_IGNORED) {
		import_report(nginx->import, directive,
			      rule->has_effect ? FINDING_WARNING : FINDING_IGNORED, "%s",
			      rule->text);
		return false;
	}
	if (rule)
		fault = directive_fault(directive, rule, context);
	if (fault) {
		import_report(nginx->import, directive, FINDING_ERROR, "%s", fault);
		/* A malformed directive may have an access rule among its arguments. */
		nginx_of(directive->parent)->lost_access |=
			!rule || rule->is_access ||
			(rule->kind != FINDING_ERROR && directive->n_args > rule->max_args);
		return false;
	}
	nginx_of(directive)->rule = rule;
	return true;
}

static struct nginx_directive *first_of_name(struct directive *block, struct span name)
{
	struct nginx_directive *first = block ? nginx_of(block)->firsts : NULL;

	while (first && !span_eq(span_str(first->base.name), name))
		first = first->next_first;
	return first;
}

static void link_by_name(struct nginx_directive *directive)
{
	struct nginx_directive *block = nginx_of(directive->base.parent);
	struct nginx_directive *first = first_of_name(&block->base, span_str(directive->base.name));

	if (first) {
		first->last_same->same = directive;
	} else {
		first = directive;
		directive->next_first = block->firsts;
		block->firsts = directive;
	}
	first->last_same = directive;
}

static struct span definition_key(struct nginx *nginx, const struct directive *user,
				  const char *directive, const char *name)
{
	while (user->parent && strcmp(user->name, "stream") != 0)
		user = user->parent;
	char *key = arena_printf(&nginx->import->arena, "%s %s %s", user->name, directive, name);
	for (char *at = key; at && *at; at++)
		*at = (char)tolower((unsigned char)*at);
	nginx->import->exhausted |= !key;
	return span_str(key);
}

struct directive *nginx_definition(struct nginx *nginx, const struct directive *user,
				   const char *directive, const char *name)
{
	struct span key = definition_key(nginx, user, directive, name);
	struct nginx_directive *found = NULL;

	if (key.len)
		TABLE_FIND(nginx->definitions, key, found);
	if (found)
		found->is_used = true;
	return found ? &found->base : NULL;
}

/* The name by which other directives refer to this one, or NULL. */
static const char *defined_name(struct nginx *nginx, const struct directive *directive)
{
	const char *zone = nginx_option(directive, "keys_zone");

	if (word_list_has("upstream log_format set auth_request_set", directive->name))
		return directive->args[0];
	if (word_list_has("map geo", directive->name))
		return directive->args[directive->n_args - 1];
	if (word_list_has("limit_req_zone limit_conn_zone", directive->name))
		zone = nginx_option(directive, "zone");
	return zone ? import_copy(nginx->import, span_of(zone, strcspn(zone, ":"))) : NULL;
}

static void add_definition(struct nginx *nginx, struct directive *directive)
{
	const char *name = defined_name(nginx, directive);
	struct span key =
		name ? definition_key(nginx, directive, directive->name, name) : SPAN_NONE;

	if (key.len && !TABLE_ADD(nginx->definitions, key, nginx_of(directive)))
		nginx->import->exhausted = true;
}

static void index_nginx_block(struct nginx *nginx, struct directive *block, unsigned context)
{
	for (struct directive *child = block->children; child && import_step(nginx->import, 4);
	     child = child->next) {
		if (!accept_directive(nginx, child, context))
			continue;
		link_by_name(nginx_of(child));
		add_definition(nginx, child);
		if (child->is_block && context_inside(child, context))
			index_nginx_block(nginx, child, context_inside(child, context));
	}
}

void nginx_index(struct nginx *nginx)
{
	nginx->is_fragment = true;
	for (const struct directive *child = nginx->root->children; child; child = child->next)
		nginx->is_fragment &= !word_list_has("http stream events", child->name);
	index_nginx_block(nginx, nginx->root, nginx->is_fragment ? NGINX_HTTP : NGINX_MAIN);
}

/* ---- lookup ---- */

static struct directive *mark_used(struct nginx_directive *directive)
{
	if (!directive)
		return NULL;
	directive->is_used = true;
	return &directive->base;
}

struct nginx_directive *nginx_peek(struct directive *block, const char *name)
{
	return first_of_name(block, span_str(name));
}

struct directive *nginx_own(struct directive *block, const char *name)
{
	return mark_used(first_of_name(block, span_str(name)));
}

static struct directive *find_inherited(struct directive *scope, struct span name)
{
	while (scope && !first_of_name(scope, name))
		scope = scope->parent;
	return mark_used(first_of_name(scope, name));
}

struct directive *nginx_find(struct directive *scope, const char *name)
{
	return find_inherited(scope, span_str(name));
}

struct directive *nginx_next(struct directive *directive)
{
	return directive ? mark_used(nginx_of(directive)->same) : NULL;
}

struct directive *nginx_enclosing(struct directive *scope, const char *name)
{
	while (scope && strcmp(scope->name, name) != 0)
		scope = scope->parent;
	return scope;
}

/* ---- values ---- */

const char *nginx_value(struct directive *scope, const char *name, const char *otherwise)
{
	const struct directive *directive = nginx_find(scope, name);

	return directive ? directive->args[0] : otherwise;
}

bool nginx_is(struct directive *scope, const char *name, const char *value)
{
	return strcasecmp(nginx_value(scope, name, ""), value) == 0;
}

const char *nginx_option(const struct directive *directive, const char *name)
{
	size_t len = strlen(name);

	for (size_t i = 0; directive && i < directive->n_args; i++) {
		const char *arg = directive->args[i];
		if (strncmp(arg, name, len) == 0 && (!arg[len] || arg[len] == '='))
			return arg + len + (arg[len] == '=');
	}
	return NULL;
}

void nginx_check_options(struct nginx *nginx, struct directive *directive, size_t n_fixed,
			 const char *known)
{
	for (size_t i = n_fixed; i < directive->n_args; i++) {
		const char *arg = directive->args[i];
		if (!word_list_has(known,
				   import_copy(nginx->import, span_of(arg, strcspn(arg, "=")))))
			nginx_refuse(nginx, directive,
				     "the parameter \"%s\" is not supported; use only: %s", arg,
				     known);
	}
}

/* A number without a unit is seconds. */
static bool parse_nginx_time(const char *text, uint64_t *ret_ms)
{
	static const char units[] = "smhdwMy";
	static const uint64_t seconds[] = { 1, 60, 3600, 86400, 604800, 2592000, 31536000 };

	*ret_ms = 0;
	do {
		size_t len = strspn(text, "0123456789");
		const char *unit = text[len] ? strchr(units, text[len]) : units;
		bool is_ms = strncmp(text + len, "ms", 2) == 0;
		uint64_t n;
		if (!unit || !span_to_u64(span_of(text, len), UINT32_MAX / 32, &n) ||
		    *ret_ms > INT64_MAX)
			return false;
		*ret_ms += is_ms ? n : n * seconds[unit - units] * 1000;
		text += len + (text[len] != 0) + is_ms;
		text += strspn(text, " ");
	} while (*text);
	return true;
}

static bool parse_nginx_size(const char *text, uint64_t *ret_bytes)
{
	size_t len = strspn(text, "0123456789");
	const char *unit = strchr("kmg", tolower((unsigned char)text[len]));

	if (!unit || (text[len] && text[len + 1]) ||
	    !span_to_u64(span_of(text, len), UINT64_MAX >> 30, ret_bytes))
		return false;
	if (text[len])
		*ret_bytes <<= *unit == 'k' ? 10 : *unit == 'm' ? 20 : 30;
	return true;
}

const char *nginx_convert(struct nginx *nginx, struct directive *directive, enum nginx_type type,
			  const char *text)
{
	static const char *const expected[] = { [NGINX_PATH] = "a path without variables",
						[NGINX_CONF_PATH] = "a path without variables",
						[NGINX_FLAG] = "on or off",
						[NGINX_TIME] = "a time such as 30s",
						[NGINX_SIZE] = "a size such as 10m",
						[NGINX_NUMBER] = "an integer" };
	uint64_t n;

	if (!text || type == NGINX_TEXT)
		return text;
	if (type == NGINX_PATH && !strchr(text, '$'))
		return import_absolute_path(nginx->import, text);
	if (type == NGINX_CONF_PATH && !strchr(text, '$'))
		return nginx_conf_path(nginx, text);
	if (type == NGINX_FLAG && word_list_has("on off", text))
		return strcasecmp(text, "on") == 0 ? "true" : "false";
	if (type == NGINX_TIME && parse_nginx_time(text, &n))
		return import_value_duration(nginx->import, n);
	if (type == NGINX_SIZE && parse_nginx_size(text, &n))
		return import_value_size(nginx->import, n);
	if (type == NGINX_NUMBER && span_to_u64(span_str(text), UINT32_MAX, &n))
		return text;
	return nginx_refuse(nginx, directive, "expected %s, not \"%s\"", expected[type], text);
}

const char *nginx_argument(struct nginx *nginx, struct directive *directive, enum nginx_type type)
{
	return nginx_convert(nginx, directive, type, directive ? directive->args[0] : NULL);
}

/* The edge has no timeout above a day, or above 10 minutes for connecting. Larger values in
 * published configurations stand for "never". */
static const char *clamp_timeout(struct nginx *nginx, const struct directive *directive,
				 const char *key, const char *value)
{
	const char *max = strcmp(key, "timeouts.connect") == 0 ? "10m" : "1d";
	int64_t ms, max_ms;

	if (strncmp(key, "timeouts.", strlen("timeouts.")) != 0 ||
	    !conf_parse_duration_ms(span_str(value), &ms) ||
	    !conf_parse_duration_ms(span_str(max), &max_ms) || ms <= max_ms)
		return value;
	NGINX_WARN(nginx, directive, "%s is lowered to the edge's maximum, %s", value, max);
	return max;
}

void nginx_set_shared(struct nginx *nginx, const struct directive *directive, json_t *node,
		      const char *key, const char *value)
{
	if (!tree_get(node, key))
		tree_set_text(node, key, value);
	else if (value && strcmp(tree_text(node, key), value) != 0)
		NGINX_WARN(nginx, directive,
			   "the edge has one `%s` for these servers, so an earlier server's value, "
			   "%s, applies here too",
			   key, tree_text(node, key));
}

void nginx_raise_header_limit(struct nginx *nginx, struct directive *directive, const char *key,
			      const char *text, uint64_t n)
{
	uint64_t bytes;

	if (nginx_convert(nginx, directive, NGINX_SIZE, text) && parse_nginx_size(text, &bytes))
		import_config_raise_header_limit(nginx->import, directive, key,
						 MIN(bytes, (uint64_t)UINT32_MAX) * n);
}

static void apply_nginx_rule(struct nginx *nginx, struct directive *directive, json_t *node)
{
	const struct nginx_rule *rule = nginx_of(directive)->rule;
	const char *value = nginx_argument(nginx, directive, rule->type);
	struct span keys = span_str(rule->text), item;

	while (value && span_cut(&keys, ' ', &item)) {
		const char *key = import_copy(nginx->import, item);
		nginx_set_shared(nginx, directive, node, key,
				 clamp_timeout(nginx, directive, key, value));
	}
}

void nginx_apply(struct nginx *nginx, struct directive *scope, enum nginx_group group, json_t *node)
{
	for (const struct nginx_rule *rule = nginx_rules; rule->names; rule++) {
		struct span names = span_str(rule->names), name;
		struct directive *directive = NULL;
		while (rule->group == group && !directive && span_cut(&names, ' ', &name))
			directive = nginx_is_other_module(scope, name)
					    ? NULL
					    : find_inherited(scope, name);
		if (directive)
			apply_nginx_rule(nginx, directive, node);
	}
}
