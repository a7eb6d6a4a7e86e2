/* SPDX-License-Identifier: Apache-2.0
 *
 * partial: a representation's id is a hash of its validators.
 */
#include "edge/cache/partial.h"

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/http/entity_tag.h"
#include "edge/http/range.h"

enum { LEAST = 2 }; /* smaller values name no representation (store.h) */

/* A weak ETag cannot join parts, but a changed one separates them: dates resolve only seconds. */
static uint64_t representation(const struct http_head *response, uint64_t complete)
{
	const struct http_field *etag = http_head_find(response, HTTP_NAME_ETAG);
	const struct http_field *modified = http_head_find(response, HTTP_NAME_LAST_MODIFIED);
	struct entity_tag tag = { .weak = true };
	uint64_t of;

	if (etag && !entity_tag_parse(etag->value, &tag))
		tag.weak = true;
	if (!tag.weak) {
		of = hash_fixed(tag.opaque, complete);
	} else if (modified) {
		of = hash_fixed(modified->value, complete);
		of = hash_fixed(etag ? etag->value : SPAN_NONE, of);
	} else {
		return 0;
	}
	return MAX(of, LEAST);
}

bool cache_part_read(const struct http_head *response, struct cache_part *ret_part)
{
	const struct http_field *field = http_head_find(response, HTTP_NAME_CONTENT_RANGE);
	struct content_range range;

	if (!field || !content_range_parse(field->value, &range) || !range.has_range ||
	    !range.has_complete)
		return false;
	*ret_part = (struct cache_part){
		.of = representation(response, range.complete),
		.first = range.range.first,
		.end = range.range.last + 1,
		.complete = range.complete,
	};
	return true;
}

bool cache_part_is_slice(const struct cache_part *part, uint64_t index, uint64_t bytes)
{
	return part->first / bytes == index && part->first % bytes == 0 &&
	       part->end == MIN(part->first + bytes, part->complete);
}
