/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_purge_request: an accepted PURGE names its whole target, or a prefix that lacks only the
 * final wildcard.
 */
#include "edge/exchange/route/purge_stage.h"
#include "tests/fuzz/h1_pieces.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_purge(const struct http_head *head, enum purge_kind kind, struct span target)
{
	MUST(span_starts(head->target, target));
	MUST(head->authority.len + target.len < PURGE_MAX_BYTES);
	struct span rest = span_from(head->target, target.len);
	if (kind == PURGE_URL) {
		MUST(rest.len == 0);
		return;
	}
	MUST(kind == PURGE_PREFIX);
	MUST(span_eq(rest, SPAN_LIT("*")) || span_eq(rest, SPAN_LIT(".*")));
	MUST(span_find(target, '*') == target.len && span_find(target, '?') == target.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span text = fuzz_head(span_of(data, size));
	struct h1_parsed parsed;
	struct http_head head;
	struct arena arena;
	struct purge_selection selection;

	if (!text.len)
		return 0;
	arena_init(&arena, HTTP_ARENA_BYTES);
	int r = h1_parse_request(text, SPAN_LIT("http"), &fuzz_limits, &arena, &head, &parsed);
	if (r == H1_PARSED && !purge_request_parse(&head, &(struct client_conf){ 0 }, &selection))
		check_purge(&head, selection.kind, selection.target);
	arena_fini(&arena);
	return 0;
}
