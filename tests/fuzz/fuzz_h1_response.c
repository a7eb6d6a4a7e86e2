/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_h1_response: heads of responses, to GET and to HEAD, read strictly and after repair.
 */
#include "edge/http1/h1_invalid_response.h"
#include "tests/fuzz/h1_pieces.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int parse(struct span text, enum http_method method)
{
	struct http_head head;
	struct h1_parsed parsed;
	struct arena arena;

	arena_init(&arena, 65536);
	int r = h1_parse_response(text, method, &fuzz_limits, &arena, &head, &parsed);
	MUST(r == H1_PARSED || r == H1_MALFORMED || r == H1_HEAD_LARGE);
	if (r == H1_PARSED) {
		fuzz_head_check(&head);
		MUST(head.status >= 100 && head.status <= 599);
		MUST(http_all(head.reason, HTTP_CHAR_VALUE));
		if (method == HTTP_METHOD_HEAD || !http_status_has_body(head.status))
			MUST(head.body == HTTP_BODY_NONE);
		if (head.body == HTTP_BODY_UNTIL_CLOSE)
			MUST(!parsed.keep_alive);
		MUST(fuzz_count(text, SPAN_LIT("content-length")) +
			     fuzz_count(text, SPAN_LIT("transfer-encoding")) <=
		     1);
	}
	arena_fini(&arena);
	return r;
}

/* The head as a pool with `accept_invalid_responses` finds it, however the input is cut. */
static struct span lenient_head(struct span input)
{
	struct h1_scan whole = { 0 }, cut = { 0 };
	size_t len = 0, cut_len = 0;
	int r = h1_repair_find_end(&whole, input, &fuzz_limits, &len), cut_r = H1_NEED_MORE;

	for (size_t n = 0; n <= input.len && cut_r == H1_NEED_MORE; n++)
		cut_r = h1_repair_find_end(&cut, span_first(input, n), &fuzz_limits, &cut_len);
	MUST(cut_r == r && cut_len == len);
	return span_first(input, len);
}

static bool has_valid_lines(struct span head)
{
	const struct h1_limits wide = { SIZE_MAX, SIZE_MAX, UINT16_MAX };
	struct h1_scan scan = { 0 };
	size_t len;

	return h1_find_end(&scan, head, &wide, &len) == H1_PARSED && !scan.start && len == head.len;
}

/* Without a fault the head goes to the parser as it is, and otherwise after repair. */
static void repair(struct span head)
{
	enum http_error_kind fault = h1_diagnose(head).kind;
	struct arena arena;

	if (!fault) {
		MUST(has_valid_lines(head));
		parse(head, HTTP_METHOD_GET);
	}
	if (!http_error_is_tolerable(fault))
		return;
	arena_init(&arena, 65536);
	struct span repaired = h1_repair(head, &arena);
	MUST(has_valid_lines(repaired));
	parse(repaired, HTTP_METHOD_GET);
	arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span input = span_of(data, size), text = fuzz_head(input);
	struct span lenient = lenient_head(input);

	h1_diagnose(input);
	if (lenient.len)
		repair(lenient);
	if (!text.len)
		return 0;
	/* The option changes nothing for a valid response. */
	if (parse(text, HTTP_METHOD_GET) == H1_PARSED && text.at == input.at)
		MUST(lenient.len == text.len && !h1_diagnose(text).kind);
	parse(text, HTTP_METHOD_HEAD);
	return 0;
}
