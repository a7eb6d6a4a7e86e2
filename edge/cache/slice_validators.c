/* SPDX-License-Identifier: Apache-2.0
 *
 * slice_validators: a representation's id is a hash of its validators.
 */
#include "edge/cache/slice_validators.h"

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/http/conditional_request.h"
#include "edge/http/range.h"

enum { MIN_VERSION = 2 }; /* smaller values name no representation (memory_store.h) */

/* A weak ETag cannot join parts, but a changed one separates them: dates resolve only seconds. */
uint64_t cache_representation_id(const struct http_head *response, uint64_t complete)
{
	const struct http_header *etag = http_head_find(response, HTTP_NAME_ETAG);
	const struct http_header *modified = http_head_find(response, HTTP_NAME_LAST_MODIFIED);
	struct entity_tag tag = { .weak = true };
	uint64_t version;

	if (etag && !entity_tag_parse(etag->value, &tag))
		tag.weak = true;
	if (!tag.weak) {
		version = hash_fixed(tag.opaque, complete);
	} else if (modified) {
		version = hash_fixed(modified->value, complete);
		version = hash_fixed(etag ? etag->value : SPAN_NONE, version);
	} else {
		return 0;
	}
	return MAX(version, MIN_VERSION);
}

bool cache_part_read(const struct http_head *response, struct cache_part *ret_part)
{
	const struct http_header *header = http_head_find(response, HTTP_NAME_CONTENT_RANGE);
	struct content_range range;

	if (!header || !content_range_parse(header->value, &range) || !range.has_range ||
	    !range.has_complete)
		return false;
	*ret_part = (struct cache_part){
		.version = cache_representation_id(response, range.complete),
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
