/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_resume: completes a body from the local origins when another edge fails to send all of it.
 * The whole response is requested again, so the origins need no range support, and the bytes that
 * clients already have can be compared. The result has two sources, and is not stored.
 */
#include "edge/cache/slice_validators.h"
#include "edge/exchange/cache/fill_priv.h"

bool fill_resume_begin(struct fill *fill)
{
	const struct cache_object *object = fill->writer.object;

	/* slices.c requests a broken slice again. */
	if (object->status == 206 || object->trailers || !inflight_supersede(fill->inflight))
		return false;
	http_head_remove(&fill->request, HTTP_NAME_IF_NONE_MATCH);
	http_head_remove(&fill->request, HTTP_NAME_IF_MODIFIED_SINCE);
	fill->origins.follows_reload = false;
	fill->repeated_bytes = cache_body_filled(object);
	return true;
}

static bool has_same_header(const struct http_head *a, const struct http_head *b, struct span name)
{
	for (uint16_t i = 0, k = 0;; i++, k++) {
		while (i < a->n_headers && !span_ieq(a->headers[i].name, name))
			i++;
		while (k < b->n_headers && !span_ieq(b->headers[k].name, name))
			k++;
		if (i == a->n_headers || k == b->n_headers)
			return i == a->n_headers && k == b->n_headers;
		if (!span_eq(a->headers[i].value, b->headers[k].value))
			return false;
	}
}

bool fill_resume_matches(struct fill *fill, const struct http_head *head)
{
	static const char *const names[] = { "ETag", "Last-Modified", "Content-Encoding",
					     "Content-Type", "Vary" };
	struct cache_object *object = fill->writer.object;
	struct http_head sent;

	if (head->status != object->status ||
	    cache_object_read_head(object, &fill->arena, &sent) < 0)
		return false;
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		if (!has_same_header(head, &sent, span_str(names[i])))
			return false;
	}
	bool has_validator = cache_representation_id(head, 0) != 0;
	if (!object->has_length)
		return !fill->writer.spool;
	if (head->body != HTTP_BODY_LENGTH)
		return !fill->writer.spool && has_validator;
	return head->body_length == object->length && (!fill->writer.spool || has_validator);
}

/* Compares `bytes` with the start of the object's part from `at`, which is in memory. */
static bool object_has_bytes(struct cache_object *object, uint64_t at, struct span bytes)
{
	struct chain own = { .bytes = 0 };
	struct cache_reader reader;

	cache_reader_init(&reader, object, at, at + bytes.len);
	while (bytes.len) {
		(void)cache_reader_read(&reader, &own);
		struct span part = chain_front(&own);
		if (!span_starts(bytes, part))
			break;
		bytes = span_from(bytes, part.len);
		chain_drop(&own, part.len);
	}
	chain_clear(&own);
	cache_reader_fini(&reader);
	return bytes.len == 0;
}

bool fill_resume_skip(struct fill *fill, struct chain *body, bool end)
{
	struct cache_object *object = fill->writer.object;

	while (fill->repeated_bytes && !chain_empty(body)) {
		struct span part = span_first(chain_front(body), fill->repeated_bytes);
		uint64_t at = cache_body_filled(object) - fill->repeated_bytes;

		if (!fill->writer.spool && !object_has_bytes(object, at, part))
			return false;
		fill->repeated_bytes -= part.len;
		chain_drop(body, part.len);
	}
	return !end || !fill->repeated_bytes;
}
