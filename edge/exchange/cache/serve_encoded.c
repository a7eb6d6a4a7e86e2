/* SPDX-License-Identifier: Apache-2.0
 *
 * serve_encoded: the compressed form of a stored body, which was made once.
 */
#include "edge/cache/encoder_thread.h"
#include "edge/exchange/cache/serve.h"

enum serve_coded serve_coded(struct exchange *x, enum coding coding, struct http_head *head)
{
	struct lookup *lookup = x->own ? NULL : x->lookup;
	struct cache_coded *coded = NULL;

	if (!lookup || !lookup->served || lookup->slices)
		return SERVE_CODED_NONE;
	struct cache_object *object = lookup->reader.object;
	if (cache_object_body(object) != CACHE_BODY_WHOLE || object->trailers)
		return SERVE_CODED_NONE;
	switch (cache_coded_get(cache_rules_store(lookup->rules), object, coding, &coded)) {
	case CACHE_CODED_NONE:
		return SERVE_CODED_NONE;
	case CACHE_CODED_USELESS:
		return SERVE_CODED_USELESS;
	case CACHE_CODED_READY:
		break;
	}
	cache_reader_set_coded(&lookup->reader, coded);
	head->has_length = true;
	head->body_length = coded->length;
	return SERVE_CODED_READY;
}
