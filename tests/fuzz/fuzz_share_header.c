/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a Meridian-Cache header that parses survives a round trip, and changes only the case of the
 * other headers' names.
 */
#include "core/base/crypto.h"
#include "edge/share/share_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_share_header(struct span value, struct arena *arena)
{
	struct share_response response, response_again;
	struct share_request request, request_again;
	struct http_head head, copy;

	MUST(http_head_init(&head, arena) == 0);
	MUST(http_head_add_other(&head, SPAN_LIT("x-name-1"), SPAN_LIT("1")) == 0);
	MUST(http_head_append(&head, (struct http_header){ SPAN_LIT("meridian-cache"), SPAN_LIT(""),
							   HTTP_NAME_OTHER }) == 0);
	head.headers[1].value = value;
	MUST(http_head_copy(&head, arena, &copy) == 0);
	if (share_header_take_request(&copy, &request)) {
		MUST(share_header_add_request(&copy, &request) == 0);
		MUST(share_header_take_request(&copy, &request_again));
		MUST(request.digest == request_again.digest &&
		     request.waited_ms == request_again.waited_ms &&
		     request.slice_index == request_again.slice_index);
	}
	if (share_header_take_response(&head, &response) &&
	    share_header_add_response(&head, &response) == 0) {
		MUST(share_header_take_response(&head, &response_again));
		MUST(response.expiry.stale_at_s == response_again.expiry.stale_at_s &&
		     response.n_tags == response_again.n_tags);
		MUST(span_find(response.detail, '\n') == response.detail.len);
	}
	MUST(head.n_headers == 1 && span_ieq(head.headers[0].name, SPAN_LIT("x-name-1")));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	enum { MAX_BYTES = 4096 };
	struct span input = span_first(span_of(data, size), MAX_BYTES);
	char text[CRYPTO_BASE64_BYTES(MAX_BYTES)];
	struct arena arena;

	arena_init(&arena, HTTP_ARENA_BYTES);
	crypto_base64(input, text);
	check_share_header(input, &arena);
	check_share_header(span_str(text), &arena);
	arena_fini(&arena);
	return 0;
}
