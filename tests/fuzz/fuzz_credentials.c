/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_credentials: what a request shows of who sends it. Each line is one: as Authorization, as
 * cookies, and as a URL that may be signed. What is taken out is gone, and the rest is what it was.
 */
#include "core/base/obj.h"
#include "edge/guard/authorization_header.h"
#include "edge/guard/signed_url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct arena arena;

static void head_make(struct http_head *request, enum http_name name, struct span value)
{
	MUST(http_head_init(request, &arena) == 0);
	MUST(http_head_add(request, name, value) == 0);
}

static void authorization_line(struct span line)
{
	struct http_head request;
	struct span text, pair;

	head_make(&request, HTTP_NAME_AUTHORIZATION, line);
	if (credentials_find(&request, SPAN_LIT("Basic"), &text) != CREDENTIALS_FOUND)
		return;
	MUST(text.len > 0);
	if (credentials_basic(text, &arena, &pair) != CREDENTIALS_FOUND)
		return;
	MUST(span_find(pair, ':') < pair.len && pair.len < text.len);
	for (size_t i = 0; i < pair.len; i++)
		MUST(pair.at[i] >= 0x20);
}

static size_t count(struct http_pairs pairs, struct span name, size_t *ret_others)
{
	struct http_pair pair;
	size_t n = 0;

	*ret_others = 0;
	while (http_pairs_next(&pairs, &pair)) {
		n += span_eq(pair.name, name);
		*ret_others += !span_eq(pair.name, name);
	}
	return n;
}

static void cookie_line(struct span line)
{
	struct span name = SPAN_LIT("session");
	struct http_head request;
	size_t before, after;

	head_make(&request, HTTP_NAME_COOKIE, line);
	(void)count(http_cookie_pairs(&request), name, &before);
	MUST(http_cookie_drop(&request, name) == 0);
	MUST(count(http_cookie_pairs(&request), name, &after) == 0 && before == after);
}

static void url_line(struct span line)
{
	static const struct signed_conf conf = { 0 };
	struct http_head request;
	struct url_signature signature;

	MUST(http_head_init(&request, &arena) == 0);
	request.target = line;
	request.path = span_first(line, span_find(line, '?'));
	request.query = span_from(line, request.path.len + 1);
	int r = url_signature_parse(&conf, &request, &arena, &signature);
	MUST(r >= 0);
	if (r == SIGNATURE_READ)
		MUST(signature.expires_s >= 0 && signature.text.len <= line.len + 2);
	MUST(url_signature_strip(&request) == 0);
	MUST(url_signature_parse(&conf, &request, &arena, &signature) == SIGNATURE_NONE);
	MUST(request.target.len <= line.len && span_starts(request.target, request.path));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = span_of(data, size), line;

	arena_init(&arena, (size_t)1 << 22);
	while (span_cut(&rest, '\n', &line)) {
		if (span_find(line, '\r') < line.len || line.len > 65536)
			continue;
		authorization_line(line);
		cookie_line(line);
		url_line(line);
		arena_reset(&arena);
	}
	arena_fini(&arena);
	return 0;
}
