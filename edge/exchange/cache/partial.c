/* SPDX-License-Identifier: Apache-2.0
 *
 * partial: the origin decides whatever is in doubt.
 */
#include "edge/exchange/cache/partial.h"

#include "core/base/error.h"
#include "edge/cache/body.h"
#include "edge/exchange/cache/peer_serve.h"
#include "edge/http/range.h"

/* A client waits for a fill only if at most this much must arrive before its range. */
enum { PARTIAL_MAX_WAIT_BYTES = 1 << 20 };

/* A password or a token is valid for any request. Other schemes, such as AWS4-HMAC-SHA256, and RFC
 * 9421 signatures are valid for one. */
bool partial_is_signed(const struct http_head *request)
{
	if (!selection_is_requested(request))
		return false;
	const struct http_header *header = http_head_find(request, HTTP_NAME_AUTHORIZATION);
	struct span rest = header ? header->value : SPAN_NONE;
	struct span scheme = span_first(rest, span_find(rest, ' '));

	if (scheme.len < rest.len && !span_ieq(scheme, SPAN_LIT("Basic")) &&
	    !span_ieq(scheme, SPAN_LIT("Bearer")) && !span_ieq(scheme, SPAN_LIT("Token")))
		return true;
	return http_head_find_other(request, SPAN_LIT("Signature")) != NULL;
}

bool partial_has_range(const struct http_head *request)
{
	return request->method == HTTP_METHOD_GET && http_head_find(request, HTTP_NAME_RANGE);
}

bool partial_was_refused(const struct http_head *request, const struct http_head *response)
{
	unsigned status = response->status;

	return (status == 400 || status == 401 || status == 403 || status == 416) &&
	       partial_has_range(request);
}

static enum precondition evaluate_as_origin(const struct exchange *x, const struct http_head *head)
{
	struct validators validators;

	validators_read(head, lookup_now_s(x), &validators);
	return precondition_evaluate(x->request, &validators, PRECONDITION_BY_ORIGIN,
				     lookup_now_s(x));
}

/* False without Range, or if If-Range fails. The client then gets the whole body. */
static bool range_applies(const struct exchange *x, const struct http_head *head)
{
	struct validators validators;

	if (!partial_has_range(x->request))
		return false;
	validators_read(head, lookup_now_s(x), &validators);
	return precondition_allows_range(x->request, &validators, lookup_now_s(x));
}

static bool range_unit_is(const struct http_head *response, struct span unit)
{
	const struct http_header *header = http_head_find(response, HTTP_NAME_ACCEPT_RANGES);

	return header && span_ieq(header->value, unit);
}

/* Media players begin with "bytes=0-". */
static bool range_is_whole(const struct http_head *request, const struct http_head *response)
{
	struct range_set set;

	return response->has_length && range_unit_is(response, SPAN_LIT("bytes")) &&
	       range_of_request(request, response->body_length, &set) == RANGE_OK &&
	       range_bytes(set.ranges[0]) == response->body_length;
}

bool partial_accepts_response(const struct exchange *x, const struct http_head *response)
{
	/* A second attempt with a wrong password would count towards a lockout. */
	if (response->status == 401 && http_head_find(x->request, HTTP_NAME_AUTHORIZATION))
		return true;
	if (response->status != 200)
		return response->status / 100 != 4 || response->status == 429 ||
		       !partial_has_range(x->request);
	return evaluate_as_origin(x, response) == PRECONDITION_PASSED &&
	       (!range_applies(x, response) || range_is_whole(x->request, response));
}

int partial_adapt_response(struct exchange *x, struct http_head *response)
{
	const struct selection_setup setup = {
		.request = x->request,
		.role = PRECONDITION_BY_ORIGIN,
		.now_s = lookup_now_s(x),
		.rng = &x->ctx->rng,
		.arena = x->arena,
	};
	struct selection selection;

	if (response->status != 200 || !partial_has_range(x->request) || x->peer_serve)
		return 0;
	return err_pass(selection_apply(&setup, response, &selection));
}

/* Can the origin send the range sooner than the fill? An origin that ignores Range cannot. */
static bool origin_is_sooner(const struct exchange *x, const struct cache_object *object,
			     const struct http_head *head)
{
	struct range_set set;

	if (!object->has_length) /* the fill cannot serve a range at all */
		return !range_unit_is(head, SPAN_LIT("none"));
	if (!range_unit_is(head, SPAN_LIT("bytes")) ||
	    range_of_request(x->request, object->length, &set) != RANGE_OK)
		return false;
	return !set.ascending ||
	       set.ranges[set.n - 1].first > cache_body_filled(object) + PARTIAL_MAX_WAIT_BYTES;
}

bool partial_accepts_object(struct exchange *x, const struct cache_object *object)
{
	const struct cache_lookup *lookup = x->lookup;
	struct http_head head;

	if (!selection_is_requested(x->request) || peer_serve_is_whole(x))
		return true;
	bool may_wait = object->status == 200 && lookup->inflight &&
			partial_has_range(x->request) && !inflight_is_from_disk(lookup->inflight) &&
			cache_object_body(object) != CACHE_BODY_COMPLETE;
	/* Only the origin may answer these with 412 (RFC 9111 4.3.2). */
	bool may_fail = http_head_find(x->request, HTTP_NAME_IF_MATCH) ||
			http_head_find(x->request, HTTP_NAME_IF_UNMODIFIED_SINCE);
	if (!may_wait && !may_fail)
		return true;
	if (cache_object_read_head(object, x->arena, &head) < 0)
		return false;
	enum precondition result = evaluate_as_origin(x, &head);
	if (result != PRECONDITION_PASSED)
		return result == PRECONDITION_NOT_MODIFIED;
	return !may_wait || !range_applies(x, &head) || !origin_is_sooner(x, object, &head);
}
