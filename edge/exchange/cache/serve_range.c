/* SPDX-License-Identifier: Apache-2.0
 *
 * serve_range: applies Range and conditional requests to a stored or in-flight
 * response.
 */
#include "core/base/error.h"
#include "edge/exchange/cache/serve.h"
#include "edge/exchange/cache/slices.h"
#include "edge/http/range.h"

/* A range before the current segment reopens the reader. The start of the body then still exists.
 */
static void seek_cache_reader(struct cache_reader *reader, const struct range *range)
{
	struct cache_object *object = reader->object;

	if (range->first < reader->segment_from) {
		cache_object_ref(object);
		cache_reader_fini(reader);
		cache_reader_init(reader, object, 0, 0);
		cache_object_unref(object);
	}
	reader->at = range->first;
	reader->end = range->last + 1;
}

static void select_cached_range(struct cache_lookup *lookup, const struct range *range)
{
	if (lookup->slices)
		slices_set_range(lookup->slices, range);
	else
		seek_cache_reader(&lookup->reader, range);
}

/* serve_next_part() selects the first range, together with its delimiter. */
static void select_cached_parts(struct cache_lookup *lookup, struct selected_parts *parts)
{
	lookup->parts = parts;
	if (lookup->slices)
		slices_set_range(lookup->slices, NULL);
	else
		lookup->reader.at = lookup->reader.end = 0;
}

/* Ranges may go backwards in a sliced body, or in a complete one of which nothing was discarded. */
static bool can_seek_back(const struct cache_lookup *lookup)
{
	const struct cache_object *object = lookup->reader.object;

	if (lookup->slices)
		return true;
	return cache_object_body(object) == CACHE_BODY_COMPLETE &&
	       (object->bytes || object->body_owner || !lookup->inflight);
}

int serve_select(struct exchange *x, struct http_head *head)
{
	struct selection selection;

	if (head->status != 200 || !selection_is_requested(x->request))
		return 0;
	const struct selection_setup setup = {
		.request = x->request,
		.role = PRECONDITION_BY_CACHE,
		.now_s = loop_wall_s(x->ctx->loop),
		.seekable = can_seek_back(x->lookup),
		.rng = &x->ctx->rng,
		.arena = x->arena,
	};
	int r = selection_apply(&setup, head, &selection);
	if (r < 0)
		return err_pass(r);
	if (selection.kind == SELECTION_RANGE)
		select_cached_range(x->lookup, &selection.range);
	else if (selection.kind == SELECTION_RANGES)
		select_cached_parts(x->lookup, selection.parts);
	return 0;
}

bool serve_next_part(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	const struct range *range;
	struct span text;

	if (!lookup->parts || !selection_next(lookup->parts, &text, &range))
		return false;
	if (range)
		select_cached_range(lookup, range);
	chain_push(&lookup->body, (struct slice){ text.at, (uint32_t)text.len, NULL });
	return true;
}
