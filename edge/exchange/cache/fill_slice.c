/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_slice: no If-Range: to a representation that has changed its answer would be the whole of
 * the new one. A plain Range brings the same slice of it, and that is enough to see the change.
 */
#include "edge/exchange/cache/fill_slice.h"

#include "core/base/error.h"
#include "edge/cache/partial.h"

enum { REFUSED_S = 60 }; /* before an origin without ranges is sent a Range again */

int fill_slice_ask(const struct fill_slice *slice, struct arena *arena, struct http_head *request,
		   struct fill_slice *ret_slice)
{
	uint64_t from = slice->index * slice->bytes;
	struct fill_slice copy = *slice;
	const char *range = arena_printf(arena, "bytes=%llu-%llu", (unsigned long long)from,
					 (unsigned long long)(from + slice->bytes - 1));

	copy.whole.text = arena_copy(arena, slice->whole.text);
	if (!range || !copy.whole.text.at)
		return err_new(-ENOBUFS);
	*ret_slice = copy;
	return err_pass(http_head_add(request, HTTP_NAME_RANGE, span_str(range)));
}

void fill_slice_pass(const struct fill_slice *slice, const struct cache_rules *rules, int64_t now_s,
		     const struct http_head *head)
{
	if (head->status < 500) /* an error does not predict the next response */
		cache_mark_pass(cache_rules_store(rules), &slice->whole,
				cache_rules_pass_until_s(rules, now_s));
}

static void refuse(const struct fill_slice *slice, const struct cache_rules *rules, int64_t now_s)
{
	cache_slices_refuse(cache_rules_store(rules), &slice->whole, now_s + REFUSED_S);
}

static bool part_take(const struct fill_slice *slice, const struct cache_rules *rules,
		      int64_t now_s, struct http_head *head)
{
	struct cache_part part;
	bool is_part = cache_part_read(head, &part);
	uint64_t length = is_part ? part.end - part.first : 0;

	if (is_part && part.complete > cache_rules_conf(rules)->max_object_bytes) {
		fill_slice_pass(slice, rules, now_s, head);
		return false;
	}
	if (!is_part || !part.of || !cache_part_is_slice(&part, slice->index, slice->bytes) ||
	    (head->body == HTTP_BODY_LENGTH && head->body_length != length)) {
		refuse(slice, rules, now_s);
		return false;
	}
	head->body = HTTP_BODY_LENGTH;
	head->body_length = length;
	return true;
}

bool fill_slice_head(const struct fill_slice *slice, const struct cache_rules *rules, int64_t now_s,
		     struct http_head *head)
{
	switch (head->status) {
	case 206:
		return part_take(slice, rules, now_s, head);
	case 416:
		if (slice->index == 0) /* the resource is empty */
			refuse(slice, rules, now_s);
		return false;
	default:
		return true;
	}
}

void fill_slice_heard(const struct fill_slice *slice, const struct cache_rules *rules,
		      int64_t now_s, const struct http_head *head, bool varies)
{
	struct cache_part part;

	if (head->status == 200)
		refuse(slice, rules, now_s);
	else if (head->status == 206 && !varies && cache_part_read(head, &part))
		cache_slices_are_of(cache_rules_store(rules), &slice->whole, part.of);
}
