/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_rewrite: a path, a query, a field, a line each, put into targets and into Location: whatever
 * they say, what comes out is a target, or a URL on one line, and names no host of theirs.
 */
#include "core/base/arena.h"
#include "core/base/must.h"
#include "core/base/obj.h"
#include "edge/exchange/route/location_rewrite.h"
#include "edge/http/header_validation.h"
#include "edge/http/http_char.h"
#include "edge/http/uri_escape.h"
#include "edge/route/direct_response.h"
#include "edge/route/rewrite_path_query.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *removed[] = { "utm_*", "a" };
static struct parameter_conf set[] = { { "b", "$header_x" }, { "c", "$query_d" } };
static const struct rewrite_conf rewrites[] = {
	{ .prefix = "/" },
	{ .prefix = "/in/" },
	{ .path = "/$header_x$path" },
	{ .path = "$header_x" },
	{ .query = { .replace = "$header_x&$query" } },
	{ .query = { .remove = removed, .n_remove = 2, .set = set, .n_set = 2 } },
};
static const struct route_redirect_conf redirects[] = {
	{ .set = true, .location = "$path" },
	{ .set = true, .location = "/$header_x?$query" },
	{ .set = true, .location = "https://a.example/$header_x" },
	{ .set = true, .scheme = SCHEME_HTTPS },
	{ .set = true, .host = "$header_x" },
};

static struct response_rule_conf response_rules[] = {
	{ .from = "/a/", .to = "/" },
	{ .from = "b", .to = "$path" },
	{ .regex = "^c(.*)", .to = "$1" },
};
static const struct response_rules_conf response_confs[RESPONSE_N_PARTS] = {
	{ response_rules, ARRAY_LEN(response_rules) },
	{ response_rules, ARRAY_LEN(response_rules) },
	{ response_rules, ARRAY_LEN(response_rules) },
};

static struct response_rewrite *response_rewrite;
static struct regex_scratch *scratch;
static struct rewrite *rewrite[ARRAY_LEN(rewrites)];
static struct direct_response *answer[ARRAY_LEN(redirects)];

static void open_all(void)
{
	static const struct route_respond_conf no_text;
	char reterr[REWRITE_TEXT];
	const void *place;

	for (size_t i = 0; i < ARRAY_LEN(rewrites) && !rewrite[i]; i++)
		MUST(rewrite_new(&rewrites[i], SPAN_LIT("/a/"), &rewrite[i], &place, reterr) == 0);
	for (size_t i = 0; i < ARRAY_LEN(redirects) && !answer[i]; i++)
		MUST(direct_response_new(&no_text, &redirects[i], &answer[i], &place, reterr) == 0);
	if (scratch)
		return;
	MUST(response_rewrite_new(response_confs, &response_rewrite, &place, reterr) == 0);
	MUST(regex_scratch_new(UINT32_MAX, &scratch) == 0);
}

/* The value is both a Location and a Set-Cookie. */
static void response_rules_fuzz(struct span value, const struct request_info *info,
				struct arena *arena)
{
	const struct response_context context = { info, arena, scratch, NULL };
	struct span url = value, cookie = value;

	if (response_rewrite_url(response_rewrite, &context, &url) == RESPONSE_REWRITTEN)
		MUST(http_value_is_valid(url) && !span_starts(url, SPAN_LIT("//")));
	if (response_rewrite_cookie(response_rewrite, &context, &cookie) == RESPONSE_REWRITTEN)
		MUST(http_value_is_valid(cookie) &&
		     span_starts(cookie, span_first(value, span_find(value, ';') + 1)));
}

static void rewrites_check(const struct http_head *request, struct request_info *facts,
			   struct arena *arena)
{
	for (size_t i = 0; i < ARRAY_LEN(rewrites); i++) {
		struct url_target to;
		int r = rewrite_target(rewrite[i], request, facts, arena, &to);
		if (r != REWRITE_DONE)
			continue;
		MUST(http2_path_is_valid(to.target));
		MUST(span_find(to.path, '?') == to.path.len);
		MUST(to.target.len == to.path.len + to.query.len + (to.query.len > 0));
		if (rewrites[i].path || rewrites[i].prefix)
			MUST(!span_starts(to.path, SPAN_LIT("//")) &&
			     !uri_path_has_dotdot(to.path));
	}
}

static void redirects_check(const struct http_head *request, struct request_info *facts,
			    struct arena *arena)
{
	const struct redirect_base from = { .scheme = SPAN_LIT("http"),
					    .authority = SPAN_LIT("a.example"),
					    .target = request->target };

	for (size_t i = 0; i < ARRAY_LEN(redirects); i++) {
		struct span location;
		if (direct_response_location(answer[i], &from, facts, arena, &location) !=
		    REDIRECT_OK)
			continue;
		for (size_t at = 0; at < location.len; at++)
			MUST(location.at[at] > ' ' && location.at[at] < 0x7f);
		MUST(!span_starts(location, SPAN_LIT("//")));
	}
}

/* An origin's redirect names a host where it named one, and else none. */
static void turned_check(struct span location, struct arena *arena)
{
	static const char *const instead[] = { "/", "/in/" };
	struct location_mapping way = { .scheme = SPAN_LIT("https"),
					.authority = SPAN_LIT("a.example"),
					.sent = SPAN_LIT("b"),
					.prefix = SPAN_LIT("/a/") };

	for (size_t i = 0; i < ARRAY_LEN(instead); i++) {
		way.replacement = span_str(instead[i]);
		way.prefix = i ? SPAN_LIT("/") : SPAN_LIT("/a/");
		struct span read = location_rewrite(&way, location, arena);
		MUST(read.at);
		MUST(span_starts(location, SPAN_LIT("//")) == span_starts(read, SPAN_LIT("//")));
		MUST(http_value_is_valid(read));
	}
	MUST(location_refresh_offset(location) <= location.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = span_of(data, size), line;
	struct http_head head = { .method = HTTP_METHOD_GET, .method_text = SPAN_LIT("GET") };
	struct request_info facts = { .request = &head };
	struct arena arena;

	open_all();
	arena_init(&arena, 1 << 20);
	MUST(http_head_init(&head, &arena) == 0);
	/* As parsers let them through. */
	if (span_cut(&rest, '\n', &line) && span_starts(line, SPAN_LIT("/")) &&
	    http_all(line, HTTP_CHAR_TARGET))
		head.target = line;
	else
		head.target = SPAN_LIT("/");
	head.path = span_first(head.target, span_find(head.target, '?'));
	head.query = span_from(head.target, head.path.len + 1);
	line = span_trim(rest);
	if (http_value_is_valid(line))
		MUST(http_head_add_other(&head, SPAN_LIT("X"), line) == 0);
	rewrites_check(&head, &facts, &arena);
	redirects_check(&head, &facts, &arena);
	if (line.len && http_value_is_valid(line)) {
		turned_check(line, &arena);
		response_rules_fuzz(line, &facts, &arena);
	}
	arena_fini(&arena);
	return 0;
}
