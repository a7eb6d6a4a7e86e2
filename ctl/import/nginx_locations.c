/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_locations: visits a server's locations in the order in which nginx prefers them, so that
 * the first route that matches a request is the one that nginx would select:
 *
 *  1. exact locations, and the redirects for a missing slash;
 *  2. the exact and regex locations inside the longest matching prefix, by the same rules;
 *  3. the longest matching prefix, if it has `^~`;
 *  4. regex locations, in file order;
 *  5. the longest matching prefix.
 *
 * Each visit returns true if it covers all remaining requests.
 */
#include "ctl/import/nginx.h"

enum location_kind {
	LOCATION_EXACT,
	LOCATION_PREFIX,
	LOCATION_FIRST,
	LOCATION_REGEX,
	LOCATION_NAMED
};

struct location {
	struct directive *block;
	enum location_kind kind;
	const char *text;
	bool ignores_case;
};

/* The locations of one block: prefixes from the longest, and otherwise in file order. */
struct location_list {
	struct location *at;
	size_t n;
	bool has_regex;
};

static struct location location_of(struct directive *block)
{
	static const struct {
		const char *text;
		enum location_kind kind;
	} modifiers[] = { { "=", LOCATION_EXACT },
			  { "^~", LOCATION_FIRST },
			  { "~*", LOCATION_REGEX },
			  { "~", LOCATION_REGEX },
			  { "", LOCATION_PREFIX } };
	const char *first = block->args[0];
	size_t i = 0;

	while (!span_starts(span_str(first), span_str(modifiers[i].text)))
		i++;
	/* The space after a modifier is optional. */
	return (struct location){
		.block = block,
		.kind = first[0] == '@' ? LOCATION_NAMED : modifiers[i].kind,
		.text = block->n_args == 2 ? block->args[1] : first + strlen(modifiers[i].text),
		.ignores_case = strcmp(modifiers[i].text, "~*") == 0,
	};
}

const char *nginx_location_path(struct directive *block)
{
	struct location location = location_of(block);

	return location.kind < LOCATION_REGEX ? location.text : NULL;
}

static bool is_prefix_location(const struct location *location)
{
	return location->kind == LOCATION_PREFIX || location->kind == LOCATION_FIRST;
}

static struct location_list list_locations(struct nginx *nginx, struct directive *block)
{
	struct nginx_directive *first = nginx_peek(block, "location");
	struct location_list list = { 0 };
	size_t n = 0;

	if (nginx_of(block)->locations)
		return *nginx_of(block)->locations;
	for (struct nginx_directive *item = first; item; item = item->same)
		n++;
	list.at = n ? import_alloc(nginx->import, n * sizeof(*list.at)) : NULL;
	for (struct nginx_directive *item = first; list.at && item; item = item->same) {
		struct location location = location_of(&item->base);
		size_t at = list.n++;
		for (; at && is_prefix_location(&location) &&
		       import_step(nginx->import, at % 16 == 0) &&
		       (!is_prefix_location(&list.at[at - 1]) ||
			strlen(list.at[at - 1].text) < strlen(location.text));
		     at--)
			list.at[at] = list.at[at - 1];
		list.at[at] = location;
		list.has_regex |= location.kind == LOCATION_REGEX;
	}
	nginx_of(block)->locations = import_alloc(nginx->import, sizeof(list));
	if (nginx_of(block)->locations)
		*nginx_of(block)->locations = list;
	return list;
}

static enum nginx_truth assume_location(struct nginx *nginx, struct nginx_request *request,
					const struct location *location)
{
	struct nginx_condition condition = { .op = "prefix", .text = location->text };

	if (location->kind == LOCATION_EXACT)
		condition.op = "value";
	if (location->kind == LOCATION_REGEX)
		condition.op = "regex";
	if (location->ignores_case)
		condition.text = import_printf(nginx->import, "(?i)%s", location->text);
	return nginx_assume(nginx, request, location->block, condition);
}

/* Methods that limit_except does not list skip the location's rewrite rules. */
static bool visit_other_methods(struct nginx *nginx, struct nginx_request request,
				struct directive *limit)
{
	const char *methods = nginx_option(limit, "GET") ? "|HEAD" : "";

	for (size_t i = limit->n_args; i-- > 0;)
		methods = import_printf(nginx->import, "|%s%s",
					import_value_regex_literal(nginx->import, limit->args[i]),
					methods);
	const struct nginx_condition is_other = {
		.subject = "$method",
		.op = "regex",
		.is_negated = true,
		.text = import_printf(nginx->import, "(?i)^(?:%s)$", methods + (methods[0] != 0))
	};
	enum nginx_truth truth = nginx_assume(nginx, &request, limit, is_other);
	request.scope = limit;
	if (truth != NGINX_NEVER)
		nginx_content(nginx, request);
	return truth == NGINX_ALWAYS;
}

void nginx_run_location(struct nginx *nginx, struct nginx_request request, struct directive *block)
{
	struct directive *limit = nginx_own(block, "limit_except");

	if (limit && request.is_subrequest && nginx_option(limit, "GET"))
		request.passed_limit = limit;
	if (limit && limit != request.passed_limit && visit_other_methods(nginx, request, limit))
		return;
	request.passed_limit = limit;
	nginx_run(nginx, request, block);
}

static void enter_location(struct nginx *nginx, struct nginx_request request,
			   struct directive *block)
{
	for (struct directive *outer = block; outer; outer = outer->parent)
		nginx_of(outer)->is_used = true;
	request.scope = block;
	nginx_of(block)->is_redirect_target |= request.uri != NULL;
	if (nginx_find(block, "internal") && !request.uri) {
		nginx_add_return(nginx, &request, block, "404", NULL);
		return;
	}
	nginx_run_location(nginx, request, block);
}

/* nginx redirects /app to /app/ if a location for /app/ proxies, and none is named /app. */
static bool visit_slash_redirect(struct nginx *nginx, struct nginx_request request,
				 const struct location_list *list, const struct location *location)
{
	struct span text = span_str(location->text), bare = span_first(text, text.len - 1);

	if (location->kind >= LOCATION_REGEX || text.len < 2 || !span_ends(text, SPAN_LIT("/")) ||
	    !(nginx_peek(location->block, "proxy_pass") ||
	      nginx_peek(location->block, "grpc_pass")))
		return false;
	import_step(nginx->import, list->n / 16);
	for (const struct location *other = list->at; other < list->at + list->n; other++) {
		if (other->kind < LOCATION_REGEX && span_eq(span_str(other->text), bare))
			return false;
	}
	const struct nginx_condition is_bare = { .op = "value",
						 .text = import_copy(nginx->import, bare) };
	enum nginx_truth truth = nginx_assume(nginx, &request, location->block, is_bare);
	if (truth == NGINX_NEVER)
		return false;
	request.scope = location->block;
	const char *query = nginx_template(nginx, &request, location->block, "$is_args$args");
	if (!request.uri && nginx_find(location->block, "internal"))
		nginx_add_return(nginx, &request, location->block, "404", NULL);
	else
		nginx_add_return(nginx, &request, location->block, "301",
				 nginx_join(nginx,
					    import_value_literal(nginx->import, location->text),
					    query ? query : ""));
	return truth == NGINX_ALWAYS;
}

static bool visit_prefixes(struct nginx *nginx, const struct nginx_request *request,
			   const struct location_list *list, bool skips_first);

/* The location's nested prefixes, and then the location. */
static void visit_with_nested_prefixes(struct nginx *nginx, const struct nginx_request *request,
				       struct directive *block)
{
	struct location_list nested = list_locations(nginx, block);

	if (!visit_prefixes(nginx, request, &nested, false))
		enter_location(nginx, *request, block);
}

static bool visit_prefixes(struct nginx *nginx, const struct nginx_request *request,
			   const struct location_list *list, bool skips_first)
{
	for (size_t i = 0; i < list->n && is_prefix_location(&list->at[i]); i++) {
		struct nginx_request inner = *request;
		if (skips_first && list->at[i].kind == LOCATION_FIRST)
			continue;
		enum nginx_truth truth = assume_location(nginx, &inner, &list->at[i]);
		if (truth != NGINX_NEVER)
			visit_with_nested_prefixes(nginx, &inner, list->at[i].block);
		if (truth == NGINX_ALWAYS)
			return true;
	}
	return false;
}

/* Excludes the longer prefixes that are not visited before this one. */
static enum nginx_truth assume_longest_prefix(struct nginx *nginx, struct nginx_request *request,
					      const struct location_list *list, size_t at,
					      bool has_first)
{
	enum nginx_truth truth = assume_location(nginx, request, &list->at[at]);

	for (size_t i = 0; i < at && truth != NGINX_NEVER; i++) {
		const struct location *longer = &list->at[i];
		if (has_first && longer->kind == LOCATION_FIRST)
			continue;
		enum nginx_truth is_other = nginx_assume(
			nginx, request, longer->block,
			(struct nginx_condition){
				.op = "prefix", .text = longer->text, .is_negated = true });
		truth = MIN(truth, is_other);
	}
	return truth;
}

static bool visit_exact_and_regex(struct nginx *nginx, const struct nginx_request *request,
				  const struct location_list *list, bool has_first);

/* Steps 2 and 3. */
static bool visit_inside_prefixes(struct nginx *nginx, const struct nginx_request *request,
				  const struct location_list *list, bool has_first)
{
	for (size_t i = 0; i < list->n && is_prefix_location(&list->at[i]); i++) {
		struct directive *block = list->at[i].block;
		struct location_list nested = list_locations(nginx, block);
		bool is_first = list->has_regex && list->at[i].kind == LOCATION_FIRST;
		struct nginx_request inner = *request;
		if (is_first && !has_first) {
			nginx_refuse(nginx, block,
				     "a nested ^~ beside regex locations is not "
				     "supported; move it into the server block");
			nginx_of(block->parent)->lost_access = true;
		}
		is_first &= has_first;
		enum nginx_truth truth =
			nested.n || is_first
				? assume_longest_prefix(nginx, &inner, list, i, has_first)
				: NGINX_NEVER;
		if (truth == NGINX_NEVER)
			continue;
		bool is_covered = visit_exact_and_regex(nginx, &inner, &nested, false);
		if (is_first && !is_covered)
			visit_with_nested_prefixes(nginx, &inner, block);
		if (truth == NGINX_ALWAYS && (is_first || is_covered))
			return true;
	}
	return false;
}

static bool visit_locations_of_kind(struct nginx *nginx, const struct nginx_request *request,
				    const struct location_list *list, enum location_kind kind)
{
	for (const struct location *location = list->at; location < list->at + list->n;
	     location++) {
		struct nginx_request inner = *request;
		enum nginx_truth truth = location->kind == kind
						 ? assume_location(nginx, &inner, location)
						 : NGINX_NEVER;
		if (truth == NGINX_NEVER)
			continue;
		/* Inside a regex location, nginx finds only other regex locations. */
		struct location_list nested = list_locations(nginx, location->block);
		if (!visit_locations_of_kind(nginx, &inner, &nested, LOCATION_REGEX))
			enter_location(nginx, inner, location->block);
		if (truth == NGINX_ALWAYS)
			return true;
	}
	return false;
}

/* Steps 1 to 4. With `has_first`, prefixes with `^~` are visited here. */
static bool visit_exact_and_regex(struct nginx *nginx, const struct nginx_request *request,
				  const struct location_list *list, bool has_first)
{
	if (!list->n)
		return false;
	if (visit_locations_of_kind(nginx, request, list, LOCATION_EXACT))
		return true;
	for (size_t i = 0; i < list->n; i++) {
		if (visit_slash_redirect(nginx, *request, list, &list->at[i]))
			return true;
	}
	return visit_inside_prefixes(nginx, request, list, has_first) ||
	       visit_locations_of_kind(nginx, request, list, LOCATION_REGEX);
}

void nginx_locate(struct nginx *nginx, struct nginx_request request)
{
	struct directive *server = nginx_enclosing(request.scope, "server");
	struct location_list list = list_locations(nginx, server);

	request.scope = server;
	request.is_rerouted = false;
	nginx_of(server)->is_searched |= !request.uri && !request.is_subrequest;
	if (!visit_exact_and_regex(nginx, &request, &list, list.has_regex) &&
	    !visit_prefixes(nginx, &request, &list, list.has_regex))
		nginx_content(nginx, request);
}

/* Whether the location's last segment is `file` ("/NAME") or, for a prefix, the start of it. */
static bool may_match_file(const struct location *location, const char *file)
{
	const char *last = strrchr(location->text, '/');

	if (!last || !last[1])
		return false;
	return location->kind == LOCATION_EXACT ? strcmp(file, last) == 0
						: span_starts(span_str(file), span_str(last));
}

static bool other_location_matches(struct nginx *nginx, const struct nginx_request *request,
				   struct directive *block, const char *index)
{
	struct location_list list = list_locations(nginx, block);

	for (size_t i = 0; i < list.n && import_step(nginx->import, 1); i++) {
		const struct location *location = &list.at[i];
		struct nginx_request inner = { .uri = import_value_literal(nginx->import, index) };
		struct span text = span_str(location->text);
		if (other_location_matches(nginx, request, location->block, index))
			return true;
		if (location->block == request->scope || location->kind == LOCATION_NAMED)
			continue;
		if (location->kind == LOCATION_REGEX
			    ? assume_location(nginx, &inner, location) != NGINX_NEVER
			    : span_starts(text, span_str(request->prefix)) &&
				      may_match_file(location, strrchr(index, '/')))
			return true;
	}
	return false;
}

bool nginx_may_reroute_index(struct nginx *nginx, const struct nginx_request *request)
{
	static const char *usual[] = { "index.html", NULL };
	struct directive *server = nginx_enclosing(request->scope, "server"),
			 *index = nginx_find(request->scope, "index");
	const char *directory = request->exact ? request->exact : request->prefix;
	const char *slash = span_ends(span_str(directory), SPAN_LIT("/")) ? "" : "/";

	do {
		for (const char **name = index ? index->args : usual; *name; name++) {
			if (other_location_matches(nginx, request, server,
						   import_printf(nginx->import, "%s%s%s", directory,
								 slash, *name)))
				return true;
		}
	} while ((index = nginx_next(index)));
	return false;
}
