/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_cookies: what clients send and what origins set. Each line of the input is a Cookie, all of
 * them of one request, and a Set-Cookie that is hardened in each way.
 */
#include "core/base/must.h"
#include "core/base/obj.h"
#include "edge/filter/cookie_flags.h"
#include "edge/http/query_cookies.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct arena arena;

/* Each stands in the request as it came, and the first of its name is found. */
static void request_check(const struct http_head *request)
{
	struct http_pairs pairs = http_cookie_pairs(request);
	struct http_pair pair;
	struct span first;

	while (http_pairs_next(&pairs, &pair)) {
		MUST(pair.name.len && span_find(pair.name, '=') == pair.name.len);
		MUST(span_find(pair.name, ';') == pair.name.len);
		MUST(span_find(pair.value, ';') == pair.value.len);
		MUST(http_pairs_find(http_cookie_pairs(request), pair.name, &first));
		MUST(first.at <= pair.value.at || first.len == 0 || pair.value.len == 0);
	}
}

/* Those of that name, and what the last of them says. */
static unsigned attributes_count(struct span cookie, struct span name, struct span *ret_value)
{
	struct span attribute;
	unsigned n = 0;

	span_cut(&cookie, ';', &attribute);
	while (span_cut(&cookie, ';', &attribute)) {
		size_t equals = span_find(attribute, '=');
		if (!span_ieq(span_trim(span_first(attribute, equals)), name))
			continue;
		*ret_value = span_trim(span_from(attribute, equals + 1));
		n++;
	}
	return n;
}

static struct span harden(const struct cookies_conf *conf, struct span cookie)
{
	struct http_head response;

	MUST(http_head_init(&response, &arena) == 0);
	MUST(http_head_add(&response, HTTP_NAME_SET_COOKIE, cookie) == 0);
	MUST(cookies_harden(conf, true, &response) == 0 && response.n_headers == 1);
	return response.headers[0].value;
}

static void set_cookie_check(struct span cookie)
{
	static const char *const says[] = { NULL, "Lax", "Strict", "None" };
	struct span value = SPAN_NONE;

	for (int i = COOKIES_UNCHANGED; i <= COOKIES_CROSS_SITE; i++) {
		const struct cookies_conf conf = {
			.set = true, .secure = true, .http_only = true, .same_site = i
		};
		struct span hard = harden(&conf, cookie);
		size_t named = span_find(cookie, ';');
		MUST(span_eq(span_first(hard, named), span_first(cookie, named)));
		MUST(attributes_count(hard, SPAN_LIT("Secure"), &value) >= 1);
		MUST(attributes_count(hard, SPAN_LIT("HttpOnly"), &value) >= 1);
		if (says[i]) {
			MUST(attributes_count(hard, SPAN_LIT("SameSite"), &value) == 1);
			MUST(span_eq(value, span_str(says[i])));
		}
		MUST(span_eq(harden(&conf, hard), hard));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = span_of(data, size), line;
	struct http_head request;

	if (span_find(rest, '\0') < rest.len || span_find(rest, '\r') < rest.len)
		return 0; /* no head has one */
	arena_init(&arena, (size_t)16 << 20);
	MUST(http_head_init(&request, &arena) == 0);
	while (request.n_headers < 20 && span_cut(&rest, '\n', &line)) {
		MUST(http_head_add(&request, HTTP_NAME_COOKIE, line) == 0);
		if (line.len)
			set_cookie_check(line);
	}
	request_check(&request);
	arena_fini(&arena);
	return 0;
}
