/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_accounting: no access rule and no part of a cache key may vanish from the result. The
 * checks read the parsed source, and not what the translation has concluded from it:
 *
 *  - A route that serves content enforces every rule that its scope has or inherits.
 *  - A server or location that has a rule, but no route, is an error, unless the source shows why
 *    nginx does not use it either.
 */
#include "ctl/import/nginx.h"

static bool is_access_rule(const struct directive *directive)
{
	const char *value = directive->n_args ? directive->args[0] : "";

	/* A conditional redirect may lead to a sign-in page. */
	if (word_list_has("return rewrite", directive->name))
		return strcmp(directive->parent->name, "if") == 0 || value[0] == '4' ||
		       value[0] == '5';
	return word_list_has("deny internal auth_basic auth_request limit_req limit_conn "
			     "ssl_verify_client ssl_reject_handshake",
			     directive->name) &&
	       strcasecmp(value, "off") != 0;
}

const struct directive *nginx_access_rule_in(struct directive *directive)
{
	const struct directive *rule = NULL;

	if (nginx_of(directive)->rule && is_access_rule(directive))
		return directive;
	for (struct directive *child = directive->children; child && !rule; child = child->next)
		rule = nginx_access_rule_in(child);
	return rule;
}

/* ---- one route ---- */

/* Clears the mark, so that each route has to set it again. */
static void require_enforced(struct nginx *nginx, struct nginx_directive *rule, bool is_required)
{
	if (is_required && !rule->is_enforced) {
		nginx_refuse(nginx, &rule->base,
			     "a route to which this applies lacks it; move it into each location");
		nginx->lost_access = true;
	}
	rule->is_enforced = false;
}

static void account_inherited(struct nginx *nginx, struct directive *scope, const char *name,
			      bool is_required)
{
	while (scope && !nginx_peek(scope, name))
		scope = scope->parent;
	for (struct nginx_directive *rule = nginx_peek(scope, name);
	     rule && import_step(nginx->import, 1); rule = rule->same)
		require_enforced(nginx, rule,
				 is_required && strcasecmp(rule->base.args[0], "off") != 0);
}

void nginx_account_route(struct nginx *nginx, struct directive *scope, const json_t *route)
{
	static const char *const of_access[] = { "auth_basic", "auth_request", "limit_req",
						 "limit_conn" };
	static const char *const of_cache[] = { "proxy_cache_key", "proxy_cache_bypass",
						"proxy_no_cache" };
	bool serves =
		!nginx_lost_access(nginx, scope) &&
		(tree_get(route, "proxy") || tree_get(route, "files") || tree_get(route, "tcp"));
	struct directive *addresses = nginx_first_address_rule(scope);

	if (addresses)
		require_enforced(nginx, nginx_of(addresses), serves);
	for (size_t i = 0; i < ARRAY_LEN(of_access); i++)
		account_inherited(nginx, scope, of_access[i], serves);
	for (size_t i = 0; i < ARRAY_LEN(of_cache); i++)
		account_inherited(nginx, scope, of_cache[i], serves && tree_get(route, "cache"));
}

/* ---- what no route has used ---- */

/* `location ^~ /` keeps every request from the regex locations beside it. */
static bool is_shadowed_regex(struct directive *block)
{
	for (struct nginx_directive *other = nginx_peek(block->parent, "location");
	     other && block->args[0][0] == '~'; other = other->same) {
		if (span_starts(span_str(other->base.args[0]), SPAN_LIT("^~")) &&
		    strcmp(nginx_location_path(&other->base), "/") == 0)
			return other->is_used;
	}
	return false;
}

/* Whether nginx never selects this server or location, for a reason that needs no matching. */
static bool is_never_selected(struct directive *block)
{
	if (strcmp(block->name, "server") == 0)
		return nginx_of(block)->is_shadowed;
	if (strcmp(block->name, "limit_except") == 0)
		return nginx_peek(block->parent, "internal") != NULL;
	return block->args[0][0] == '@' || is_shadowed_regex(block) ||
	       !nginx_of(nginx_enclosing(block, "server"))->is_searched;
}

/* Whether an unused rule of the block is no surprise: inner blocks override it, or the block
 * refuses requests anyway. */
static bool makes_rule_redundant(struct directive *block)
{
	const struct nginx_directive *answer = nginx_peek(block, "return");

	return nginx_peek(block, "location") || nginx_peek(block, "server") ||
	       nginx_peek(block, "internal") ||
	       (answer && answer->is_used && answer->base.args[0][0] == '4');
}

static bool account_unused(struct nginx *nginx, struct directive *unused)
{
	const struct directive *rule = nginx_access_rule_in(unused);

	if (!rule || (!unused->is_block && makes_rule_redundant(unused->parent)))
		return true;
	nginx_of(unused)->is_reported = true;
	if (word_list_has("server location limit_except", unused->name) &&
	    !is_never_selected(unused)) {
		import_report(nginx->import, unused, FINDING_ERROR,
			      "no request would reach this block, so its `%s` at %s:%u would be "
			      "lost; correct the block, or remove it",
			      rule->name, rule->file, rule->line);
		return false;
	}
	if (!nginx->import->n_errors) /* a refused directive also leaves the later ones unused */
		NGINX_WARN(nginx, rule,
			   "this rule is left out, because nginx never applies it either");
	return true;
}

bool nginx_account_block(struct nginx *nginx, struct directive *block)
{
	bool is_complete = true;

	for (struct directive *child = block->children; child; child = child->next) {
		if (!nginx_of(child)->rule || nginx_of(child)->is_reported)
			continue;
		is_complete &= nginx_of(child)->is_used ? nginx_account_block(nginx, child)
							: account_unused(nginx, child);
	}
	return is_complete;
}

void nginx_report_unused(struct nginx *nginx, struct directive *block)
{
	for (struct directive *child = block->children; child; child = child->next) {
		const struct nginx_rule *rule = nginx_of(child)->rule;
		if (!rule || nginx_of(child)->is_reported)
			continue;
		bool has_effect = rule->has_effect &&
				  !(child->n_args && word_list_has(rule->harmless, child->args[0]));
		if (nginx_of(child)->is_used)
			nginx_report_unused(nginx, child);
		else
			import_report(nginx->import, child,
				      has_effect ? FINDING_WARNING : FINDING_IGNORED, "%s",
				      rule->unused ? rule->unused
						   : "it is overridden, or applies to no request");
	}
}
