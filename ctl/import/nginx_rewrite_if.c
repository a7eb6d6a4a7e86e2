/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_rewrite_if: runs the directives of nginx's rewrite module: `if`, `set`, `rewrite`, `return`
 * and `break`. The routes for a condition that holds come first, so the others need no negation.
 */
#include "ctl/import/nginx.h"

enum { MAX_INTERNAL_REDIRECTS = 3 };

/* A directive that is not understood could have refused the request. */
static void deny_request(struct nginx *nginx, const struct nginx_request *request,
			 const struct directive *source)
{
	nginx->lost_access = true;
	nginx_finish_route(nginx, request, nginx_route_new(nginx, request, source));
}

static bool is_absolute_url(const char *text)
{
	return strncmp(text, "http://", strlen("http://")) == 0 ||
	       strncmp(text, "https://", strlen("https://")) == 0 ||
	       strncmp(text, "$scheme", strlen("$scheme")) == 0;
}

static void locate_again(struct nginx *nginx, struct nginx_request request)
{
	struct directive *location = nginx_enclosing(request.scope, "location");

	if (request.rewritten_in == location) {
		NGINX_WARN(nginx, location,
			   "a URI that this location rewrites twice in a row gets 500, whereas "
			   "nginx allows 10 rewrites");
		nginx_add_return(nginx, &request, location, "500", NULL);
		return;
	}
	request.rewritten_in = location;
	if (request.n_redirects++ < MAX_INTERNAL_REDIRECTS) {
		nginx_locate(nginx, request);
		return;
	}
	nginx_refuse(nginx, request.scope,
		     "a rewritten URI may be rewritten again and again; end the rule with `break`, "
		     "and give this location the settings that the new URI needs");
	deny_request(nginx, &request, request.scope);
}

static void end_script(struct nginx *nginx, struct nginx_request request)
{
	request.is_before_locations = false;
	if (!nginx_enclosing(request.scope, "location"))
		nginx_locate(nginx, request);
	else if (request.is_rerouted)
		locate_again(nginx, request);
	else
		nginx_content(nginx, request);
}

/* The location stays, even if the URI has changed. */
static void run_break(struct nginx *nginx, struct nginx_request request)
{
	request.has_break |= request.is_rerouted;
	request.is_rerouted = false;
	end_script(nginx, request);
}

/* The value that the text has now, which later rewrites and the response do not change. */
static const char *current_value(struct nginx *nginx, struct nginx_request *request,
				 struct directive *directive, const char *text)
{
	request->is_early = true;
	nginx_bind_maps(nginx, request, directive, text);
	const char *template = nginx_template(nginx, request, directive, text);
	request->is_early = false;
	return template;
}

/* After the last directive of an `if` block comes the one after the block. */
static struct directive *following_directive(const struct directive *directive)
{
	bool leaves_if = !directive->next && strcmp(directive->parent->name, "if") == 0;

	return leaves_if ? directive->parent->next : directive->next;
}

static void run_script_from(struct nginx *nginx, struct nginx_request request,
			    struct directive *directive);

/* ---- if ---- */

/* The words between the parentheses, of which there are at most three. */
static size_t condition_words(struct nginx *nginx, const struct directive *block,
			      const char *words[static 3])
{
	size_t n = 0;

	for (size_t i = 0; i < block->n_args; i++) {
		struct span word = span_str(block->args[i]);
		bool is_first = i == 0, is_last = i == block->n_args - 1;
		if ((is_first && !span_starts(word, SPAN_LIT("("))) ||
		    (is_last && !span_ends(word, SPAN_LIT(")"))))
			return 0;
		word = span_from(span_first(word, word.len - is_last), is_first);
		if (!word.len && (is_first || is_last))
			continue;
		if (n == 3)
			return 0;
		words[n++] = import_copy(nginx->import, word);
	}
	return n;
}

static bool parse_condition(struct nginx *nginx, struct nginx_request *request,
			    struct directive *block, struct nginx_condition *ret_condition)
{
	const char *words[3] = { "", "", "" };
	size_t n = condition_words(nginx, block, words);

	if (n == 2)
		return nginx_refuse(nginx, block, "file tests are not supported; use try_files");
	if (!n || words[0][0] != '$' || (n == 3 && !word_list_has("= != ~ ~* !~ !~*", words[1])))
		return nginx_refuse(nginx, block,
				    "expected ($variable), or ($variable OPERATOR value)");
	*ret_condition = (struct nginx_condition){
		.subject = current_value(nginx, request, block, words[0]),
		.text = words[2],
		.is_negated = words[1][0] == '!',
	};
	bool is_serial = span_eq(span_str(ret_condition->subject), SPAN_LIT(NGINX_SERIAL));
	if (strchr(words[1], '*') || is_serial)
		ret_condition->text = import_printf(nginx->import, "(?i)%s", words[2]);
	if (strchr(words[1], '~')) {
		ret_condition->op = "regex";
	} else if (n == 3) {
		ret_condition->op = "value";
		ret_condition->text =
			nginx_constant(nginx, request, block,
				       is_serial ? nginx_lower_case(nginx, words[2]) : words[2]);
	}
	return ret_condition->subject && ret_condition->text;
}

/* Whether `route` differs from the later one only by further conditions. */
static bool is_redundant_route(json_t *route, json_t *later)
{
	CLEANUP(json_drop) json_t *relaxed = json_deep_copy(route);
	json_t *variables = tree_get(relaxed, "match.variables");
	size_t n = json_array_size(tree_get(later, "match.variables"));

	while (json_array_size(variables) > n)
		(void)json_array_remove(variables, n);
	return json_equal(relaxed, later);
}

/* A chain of `if` blocks that set one flag would otherwise give a route for each combination. */
static void drop_redundant_routes(json_t *routes)
{
	size_t n = json_array_size(routes);

	for (; n > 1 &&
	       is_redundant_route(json_array_get(routes, n - 2), json_array_get(routes, n - 1));
	     n--)
		(void)json_array_remove(routes, n - 2);
}

/* These return true if the script goes on, at *next, for the remaining requests. */
static bool run_if(struct nginx *nginx, struct nginx_request *request, struct directive *block,
		   struct directive **next)
{
	struct directive *first = block->children ? block->children : block->next;
	struct nginx_condition condition = { 0 };

	if (!parse_condition(nginx, request, block, &condition)) {
		deny_request(nginx, request, block);
		return false;
	}
	if (condition.op && strcmp(condition.op, "regex") == 0)
		nginx_unbind_groups(nginx, request);
	struct nginx_request inner = *request;
	enum nginx_truth truth = nginx_assume(nginx, &inner, block, condition);
	if (truth == NGINX_NEVER)
		return true;
	inner.scope = block;
	if (nginx_of(block)->lost_access) {
		deny_request(nginx, &inner, block);
	} else if (truth == NGINX_ALWAYS) {
		*request = inner;
		*next = first;
		return true;
	} else {
		run_script_from(nginx, inner, first);
		drop_redundant_routes(request->routes);
	}
	nginx_exclude(nginx, request, condition);
	return truth == NGINX_MAYBE;
}

/* ---- rewrite ---- */

/* Splits a target into a path and a query. The old query follows, unless the target ends in `?`. */
static bool apply_rewrite_target(struct nginx *nginx, struct nginx_request *request,
				 struct directive *directive, const char *target, bool keeps_query)
{
	struct span text = span_str(target);
	size_t mark = span_find(text, '?');
	const char *path = import_copy(nginx->import, span_first(text, mark));
	const char *old = request->query ? request->query : "$query";

	if (span_ends(text, SPAN_LIT("?"))) {
		keeps_query = false;
		text.len--;
	}
	request->is_query = strcmp(directive->name, "rewrite") == 0;
	const char *query = nginx_template(nginx, request, directive,
					   import_copy(nginx->import, span_from(text, mark + 1)));
	request->is_query = false;
	request->uri = nginx_template(nginx, request, directive, path);
	if (!query || !request->uri)
		return false;
	if (query[0] && keeps_query && old[0])
		request->query = import_printf(nginx->import, "%s&%s", query, old);
	else if (query[0] || !keeps_query)
		request->query = query;
	return true;
}

static const char *rewritten_url(struct nginx *nginx, const struct nginx_request *request)
{
	if (!request->query)
		return nginx_join(nginx, request->uri, "$is_args$query");
	if (!request->query[0])
		return request->uri;
	return import_printf(nginx->import, "%s?%s", request->uri,
			     nginx_query_text(nginx, request->query));
}

static bool run_rewrite(struct nginx *nginx, struct nginx_request request,
			struct directive *rewrite)
{
	const char *flag = rewrite->n_args == 3 ? rewrite->args[2] : "";
	enum nginx_truth truth =
		nginx_assume(nginx, &request, rewrite,
			     (struct nginx_condition){ .op = "regex", .text = rewrite->args[0] });

	if (truth == NGINX_NEVER)
		return true;
	nginx_check_options(nginx, rewrite, 2, "last break redirect permanent");
	request.is_rerouted = true;
	nginx->import->exhausted |= ++request.n_forks > NGINX_MAX_FORKS;
	if (!apply_rewrite_target(nginx, &request, rewrite, rewrite->args[1], true))
		deny_request(nginx, &request, rewrite);
	else if (word_list_has("redirect permanent", flag) || is_absolute_url(rewrite->args[1]))
		nginx_add_return(nginx, &request, rewrite, flag[0] == 'p' ? "301" : "302",
				 rewritten_url(nginx, &request));
	else if (strcmp(flag, "break") == 0)
		run_break(nginx, request);
	else if (flag[0])
		end_script(nginx, request);
	else
		run_script_from(nginx, request, following_directive(rewrite));
	return truth == NGINX_MAYBE;
}

/* ---- return and set ---- */

static void run_return(struct nginx *nginx, const struct nginx_request *request,
		       struct directive *directive)
{
	bool is_url = directive->n_args == 1 && is_absolute_url(directive->args[0]);
	const char *status = is_url ? "302" : nginx_argument(nginx, directive, NGINX_NUMBER);
	const char *text = directive->args[!is_url];
	const char *template = nginx_template(nginx, request, directive, text);

	if (!status || (text && !template))
		deny_request(nginx, request, directive);
	else
		nginx_add_return(nginx, request, directive, status, template);
}

static bool run_set(struct nginx *nginx, struct nginx_request *request, struct directive *set)
{
	const char *value = current_value(nginx, request, set, set->args[1]);

	if (set->args[0][0] != '$' || strcmp(set->args[0], "$limit_rate") == 0)
		value = nginx_refuse(nginx, set,
				     "expected a variable of your own; for a bandwidth "
				     "limit, use limit_rate");
	if (!value)
		deny_request(nginx, request, set);
	else if (strcmp(set->args[0], "$args") == 0)
		request->query = value;
	else
		nginx_bind(nginx, request, set->args[0] + 1, value);
	return value != NULL;
}

static void run_script_from(struct nginx *nginx, struct nginx_request request,
			    struct directive *directive)
{
	for (struct directive *next; directive; directive = next) {
		const char *name = directive->name;
		bool goes_on = false;
		next = following_directive(directive);
		if (!import_step(nginx->import, 1))
			return;
		if (!nginx_of(directive)->rule ||
		    !word_list_has("if rewrite set return break", name))
			continue;
		nginx_of(directive)->is_used = true;
		if (strcmp(name, "rewrite") == 0) {
			nginx_unbind_groups(nginx, &request);
			goes_on = run_rewrite(nginx, request, directive);
		} else if (strcmp(name, "if") == 0) {
			goes_on = run_if(nginx, &request, directive, &next);
		} else if (strcmp(name, "set") == 0) {
			goes_on = run_set(nginx, &request, directive);
		} else if (strcmp(name, "break") == 0) {
			run_break(nginx, request);
		} else {
			run_return(nginx, &request, directive);
		}
		if (!goes_on)
			return;
	}
	end_script(nginx, request);
}

void nginx_run(struct nginx *nginx, struct nginx_request request, struct directive *block)
{
	request.scope = block;
	run_script_from(nginx, request, block->children);
}

static struct directive *find_named_location(struct nginx *nginx, struct directive *server,
					     const char *name)
{
	struct nginx_directive *location = nginx_peek(server, "location");

	while (location && import_step(nginx->import, 1) &&
	       strcmp(location->base.args[0], name) != 0)
		location = location->same;
	if (location)
		location->is_used = true;
	return location ? &location->base : NULL;
}

json_t *nginx_redirect(struct nginx *nginx, struct nginx_request request, struct directive *from,
		       const char *target)
{
	struct span text = span_str(target);
	struct directive *server = nginx_enclosing(request.scope, "server"), *named = NULL;

	request.routes = json_array();
	request.is_rerouted = request.has_break = false;
	if (target[0] == '@')
		named = find_named_location(nginx, server, target);
	if (span_ends(text, SPAN_LIT("$is_args$args")))
		target = import_printf(nginx->import, "%.*s?$args",
				       (int)(text.len - strlen("$is_args$args")), target);
	if (request.n_redirects++ >= MAX_INTERNAL_REDIRECTS)
		nginx_refuse(nginx, from, "\"%s\" leads to a loop; end it with a status", target);
	else if (named)
		nginx_run_location(nginx, request, named);
	else if (target[0] == '@')
		nginx_refuse(nginx, from, "there is no location %s; add it", target);
	else if (!apply_rewrite_target(nginx, &request, from, target, false))
		return request.routes;
	else if (request.is_subrequest)
		nginx_locate(nginx, request);
	else
		nginx_run(nginx, request, server);
	return request.routes;
}
