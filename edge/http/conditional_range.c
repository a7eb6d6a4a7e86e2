/* SPDX-License-Identifier: Apache-2.0
 *
 * conditional_range: only a 200 response is subject to selection.
 */
#include "edge/http/conditional_range.h"

#include "core/base/error.h"
#include "core/base/obj.h"

/* Removes the headers that describe a body that is not sent (RFC 9110 15.4.5). */
static void remove_content_headers(struct http_head *head, bool all)
{
	uint16_t n = 0;

	for (uint16_t i = 0; i < head->n_headers; i++) {
		const struct http_header *header = &head->headers[i];
		bool content = span_ieq(span_first(header->name, 8), SPAN_LIT("Content-"));
		bool keep = header->id == HTTP_NAME_DATE || header->id == HTTP_NAME_VIA ||
			    header->id == HTTP_NAME_CACHE_STATUS || header->id == HTTP_NAME_AGE;
		if ((all && !keep) || (content && header->id != HTTP_NAME_CONTENT_LOCATION))
			continue;
		head->headers[n++] = *header;
	}
	head->n_headers = n;
}

static void set_bodyless_status(struct http_head *head, uint16_t status, bool all)
{
	remove_content_headers(head, all);
	head->status = status;
	head->reason = http_status_reason(status);
	head->body = HTTP_BODY_NONE;
	head->has_length = false;
	head->body_length = 0;
}

static int set_unsatisfiable(const struct selection_setup *setup, struct http_head *head)
{
	struct span value;
	int r = content_range_compose(NULL, head->body_length, setup->arena, &value);

	if (r < 0)
		return err_pass(r);
	set_bodyless_status(head, 416, true);
	return err_pass(http_head_add(head, HTTP_NAME_CONTENT_RANGE, value));
}

static void set_partial_status(struct http_head *head, uint64_t length)
{
	head->status = 206;
	head->reason = http_status_reason(206);
	head->body = HTTP_BODY_LENGTH;
	head->body_length = length;
}

static int select_single_range(const struct selection_setup *setup, struct http_head *head,
			       const struct range *range, struct selection *selection)
{
	struct span value;
	int r = content_range_compose(range, head->body_length, setup->arena, &value);

	if (r < 0)
		return err_pass(r);
	set_partial_status(head, range_bytes(*range));
	selection->kind = SELECTION_RANGE;
	selection->range = *range;
	return err_pass(http_head_add(head, HTTP_NAME_CONTENT_RANGE, value));
}

static int select_multipart(const struct selection_setup *setup, struct http_head *head,
			    const struct range_set *ranges, struct selection *selection)
{
	const struct http_header *type = http_head_find(head, HTTP_NAME_CONTENT_TYPE);
	struct selected_parts *parts = ARENA_NEW(setup->arena, struct selected_parts);

	if (!parts)
		return 0; /* fall back to the full response */
	parts->ranges = *ranges;
	if (multipart_compose(ranges, type ? type->value : SPAN_NONE, head->body_length, setup->rng,
			      setup->arena, &parts->text) < 0)
		return 0;
	selection->kind = SELECTION_RANGES;
	selection->parts = parts;
	set_partial_status(head, parts->text.length);
	return err_pass(http_head_set(head, HTTP_NAME_CONTENT_TYPE, parts->text.content_type));
}

static int range_select(const struct selection_setup *setup, struct http_head *head,
			const struct validators *validators, struct selection *selection)
{
	struct range_set ranges;

	if (!head->has_length || !http_head_find(setup->request, HTTP_NAME_RANGE) ||
	    !precondition_allows_range(setup->request, validators, setup->now_s))
		return 0;
	switch (range_of_request(setup->request, head->body_length, &ranges)) {
	case RANGE_IGNORED:
		return 0;
	case RANGE_UNSATISFIABLE:
		selection->kind = SELECTION_EMPTY;
		return err_pass(set_unsatisfiable(setup, head));
	case RANGE_OK:
		if (ranges.n == 1)
			return err_pass(
				select_single_range(setup, head, &ranges.ranges[0], selection));
		if (!ranges.ascending && !setup->seekable)
			return 0;
		return err_pass(select_multipart(setup, head, &ranges, selection));
	}
	UNREACHABLE();
}

bool selection_is_requested(const struct http_head *request)
{
	for (uint16_t i = 0; i < request->n_headers; i++) {
		switch ((unsigned)request->headers[i].id) {
		case HTTP_NAME_RANGE:
		case HTTP_NAME_IF_MATCH:
		case HTTP_NAME_IF_NONE_MATCH:
		case HTTP_NAME_IF_MODIFIED_SINCE:
		case HTTP_NAME_IF_UNMODIFIED_SINCE:
			return true;
		default:
			break;
		}
	}
	return false;
}

int selection_apply(const struct selection_setup *setup, struct http_head *head,
		    struct selection *ret_selection)
{
	struct selection selection = { .kind = SELECTION_FULL };
	struct validators validators;
	int r = 0;

	MUST(head->status == 200);
	validators_read(head, setup->now_s, &validators);
	switch (precondition_evaluate(setup->request, &validators, setup->role, setup->now_s)) {
	case PRECONDITION_NOT_MODIFIED:
		selection.kind = SELECTION_EMPTY;
		set_bodyless_status(head, 304, false);
		break;
	case PRECONDITION_FAILED:
		selection.kind = SELECTION_EMPTY;
		set_bodyless_status(head, 412, true);
		break;
	case PRECONDITION_PASSED:
		r = range_select(setup, head, &validators, &selection);
		break;
	}
	*ret_selection = selection;
	return err_pass(r);
}

bool selection_next(struct selected_parts *parts, struct span *ret_text,
		    const struct range **ret_range)
{
	if (parts->ended)
		return false;
	parts->ended = parts->next == parts->ranges.n;
	*ret_text = parts->ended ? parts->text.closing : parts->text.before[parts->next];
	*ret_range = parts->ended ? NULL : &parts->ranges.ranges[parts->next++];
	return true;
}
