/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_path: the path of a request, on its way to a file's name. What is normal cannot lead out of
 * a folder, stays as it is, and survives being written as a URL.
 */
#include "core/base/must.h"
#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"
#include "edge/http/url_readings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void segments_check(struct span normal)
{
	struct span rest = span_from(normal, 1), segment;

	MUST(normal.len && normal.at[0] == '/' && span_find(normal, '\0') == normal.len);
	while (span_cut(&rest, '/', &segment)) {
		bool last = !rest.at || rest.len == 0;
		MUST(segment.len || last);
		MUST(!span_eq(segment, SPAN_LIT(".")) && !span_eq(segment, SPAN_LIT("..")));
	}
}

/* However an origin may read it, it is a path, no longer than what came, and leads nowhere else. */
static void free_reading_check(struct span path, struct arena *arena)
{
	struct span read, segment;

	if (path_resolve_lenient(path, arena, &read) < 0 || !span_starts(path, SPAN_LIT("/")))
		return;
	MUST(span_starts(read, SPAN_LIT("/")) && read.len <= path.len);
	while (span_cut(&read, '/', &segment))
		MUST(!span_eq(segment, SPAN_LIT(".")) && !span_eq(segment, SPAN_LIT("..")));
}

/* Encoding a resolved path and resolving it again changes nothing: no byte is decoded twice. */
static void resolved_path_check(struct span path, struct arena *arena)
{
	struct span resolved, again, canonical = path_canonical(path, arena);

	for (size_t i = 0; i < canonical.len; i++)
		MUST(canonical.at[i] > ' ' && canonical.at[i] < 0x7f && canonical.at[i] != '?');
	if (!canonical.at || path_resolve(path, arena, &resolved) != PATH_OK)
		return;
	segments_check(resolved);
	int r = path_resolve(canonical, arena, &again);
	MUST(r < 0 || (r == PATH_OK && span_eq(again, resolved)));
}

/* The first reading is the edge's own, and an unambiguous URL has no other. */
static void url_readings_check(struct span target, struct arena *arena)
{
	size_t mark = span_find(target, '?');
	const struct http_head head = { .path = span_first(target, mark),
					.query = span_from(target, mark + 1) };
	struct url_readings readings;
	struct span resolved;

	if (!span_starts(target, SPAN_LIT("/")) ||
	    path_resolve(head.path, arena, &resolved) != PATH_OK)
		return;
	MUST(path_sent_offset(head.path, resolved) <= head.path.len);
	for (int r = url_readings_begin(&readings, &head, ~0U, arena); r == URL_READING;
	     r = url_readings_next(&readings)) {
		MUST(readings.path.len <= head.path.len &&
		     readings.head.query.len <= head.query.len);
		MUST(readings.deviations ? url_is_ambiguous(&head, true)
					 : span_eq(readings.path, resolved));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span normal, again;
	struct arena arena;

	arena_init(&arena, 1 << 20);
	free_reading_check(span_of(data, size), &arena);
	resolved_path_check(span_of(data, size), &arena);
	int r = path_normalize(span_of(data, size), &arena, &normal);
	MUST(r >= 0 || size > 1000);
	if (r == PATH_OK) {
		segments_check(normal);
		(void)path_is_hidden(normal);
		(void)path_extension(normal);
		struct span coded = uri_encode(normal, URI_FILE_PATH, &arena);
		if (coded.at && path_normalize(coded, &arena, &again) == PATH_OK)
			MUST(span_eq(again, normal));
		else
			MUST(size > 1000);
	}
	url_readings_check(span_of(data, size), &arena);
	arena_fini(&arena);
	return 0;
}
