/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_slice: to the other edge, this is an ordinary forwarded request with a Range header.
 */
#include "edge/exchange/cache/rescue_slice.h"

#include "edge/cache/slice_validators.h"
#include "edge/exchange/cache/slices.h"
#include "edge/exchange/rescue/rescue_out.h"
#include "edge/exchange/rescue/rescue_request.h"
#include "edge/rescue/target_selection.h"

static const struct fetch_fallback no_detour;

static struct fetch_fallback slice_detour(struct exchange *x, const struct fill_slice *slice,
					  enum rescue_purpose purpose, struct arena *arena)
{
	struct rescue_tried tried = { .n = 0 };
	struct fill_slice copy;

	struct rescue_target *target = rescue_targets_select(
		x->config->rescue_targets, exchange_service_at(x), x->request->host, false, &tried);
	struct http_head *request =
		target ? rescue_request_build(x, purpose, PRIMARY_NEED_NONE, arena) : NULL;
	if (!request)
		return no_detour;
	/* The client's conditions stay, because the same representation has met them. */
	http_head_remove(request, HTTP_NAME_RANGE);
	http_head_remove(request, HTTP_NAME_IF_RANGE);
	if (fill_slice_request(slice, arena, request, &copy) < 0)
		return no_detour;
	return (struct fetch_fallback){ .pool = &target->pool, .request = request };
}

struct fetch_fallback rescue_slice_begin(struct exchange *x, const struct fill_slice *slice,
					 struct arena *arena)
{
	if (!slice->continues || !rescue_out_is_deferred(x))
		return no_detour;
	return slice_detour(x, slice, RESCUE_FOR_CLIENT, arena);
}

struct fetch_fallback rescue_slice_repeat(struct exchange *x, const struct fill_slice *slice,
					  enum close_reason reason, struct arena *arena)
{
	if (!slice->continues || !rescue_out_may_repeat_part(x, reason))
		return no_detour;
	return slice_detour(x, slice, RESCUE_FOR_EXPERIMENT, arena);
}

bool rescue_slice_accept(const struct fill_slice *slice, struct http_head *head)
{
	struct cache_part part;

	if (head->status != 206 || !cache_part_read(head, &part) ||
	    part.version != slice->version ||
	    !cache_part_is_slice(&part, slice->index, slice->bytes))
		return false;
	http_head_remove(head, HTTP_NAME_VARY);
	return true;
}
