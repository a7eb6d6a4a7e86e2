/* SPDX-License-Identifier: Apache-2.0
 *
 * revalidate: headers are merged by name.
 */
#include "edge/cache/revalidate.h"

#include <stdlib.h>
#include <strings.h>

#include "core/base/error.h"
#include "edge/http/entity_tag.h"

/* A 304 does not update these headers of the stored response (RFC 9111 3.2). */
static bool updates(const struct http_field *field)
{
	switch ((unsigned)field->id) {
	case HTTP_NAME_CONTENT_RANGE:
	case HTTP_NAME_CONTENT_TYPE:
	case HTTP_NAME_ETAG:
	case HTTP_NAME_VIA:
		return false;
	default:
		return !span_ieq(field->name, SPAN_LIT("Content-Encoding"));
	}
}

static int name_compare(const void *left, const void *right)
{
	const struct span *a = left, *b = right;

	if (a->len != b->len)
		return a->len < b->len ? -1 : 1;
	return strncasecmp((const char *)a->at, (const char *)b->at, a->len);
}

int freshen_head(const struct http_head *stored, const struct http_head *news, struct arena *arena,
		 struct http_head *ret_head)
{
	/* Sorted, because both heads may have a thousand headers. */
	struct span *updated = arena_take(arena, news->n_fields * sizeof(*updated));
	size_t n = 0;
	int r = updated ? http_head_init(ret_head, arena) : err_new(-ENOBUFS);

	if (r < 0)
		return err_pass(r);
	for (uint16_t i = 0; i < news->n_fields; i++) {
		if (updates(&news->fields[i]))
			updated[n++] = news->fields[i].name;
	}
	qsort(updated, n, sizeof(*updated), name_compare);
	ret_head->status = stored->status;
	for (uint16_t i = 0; r == 0 && i < stored->n_fields; i++) {
		if (!bsearch(&stored->fields[i].name, updated, n, sizeof(*updated), name_compare))
			r = http_head_add_found(ret_head, stored->fields[i]);
	}
	for (uint16_t i = 0; r == 0 && i < news->n_fields; i++) {
		if (updates(&news->fields[i]))
			r = http_head_add_found(ret_head, news->fields[i]);
	}
	return err_pass(r);
}

bool freshen_is_of(const struct http_head *news, const struct http_head *stored)
{
	const struct http_field *theirs = http_head_find(news, HTTP_NAME_ETAG);
	const struct http_field *ours = http_head_find(stored, HTTP_NAME_ETAG);

	return !theirs || span_starts(theirs->value, SPAN_LIT("W/")) ||
	       (ours && span_eq(theirs->value, ours->value));
}

static bool differs(const struct http_head *a, const struct http_head *b, enum http_name id)
{
	const struct http_field *in_a = http_head_find(a, id), *in_b = http_head_find(b, id);

	return in_a && in_b && !span_eq(in_a->value, in_b->value);
}

bool freshen_is_of_other(const struct http_head *news, const struct http_head *stored)
{
	return differs(news, stored, HTTP_NAME_ETAG) ||
	       differs(news, stored, HTTP_NAME_LAST_MODIFIED);
}

static struct span opaque_tag(struct span etag)
{
	return span_starts(etag, SPAN_LIT("W/")) ? span_from(etag, 2) : etag;
}

bool freshen_has_other_tag(const struct http_head *news, const struct http_head *stored)
{
	const struct http_field *theirs = http_head_find(news, HTTP_NAME_ETAG);
	const struct http_field *ours = http_head_find(stored, HTTP_NAME_ETAG);

	return theirs && !(ours && span_eq(opaque_tag(theirs->value), opaque_tag(ours->value)));
}

static bool is_weak(struct span etag)
{
	struct entity_tag tag;

	return !entity_tag_parse(etag, &tag) || tag.weak;
}

int freshen_ask(const struct http_head *stored, struct http_head *request)
{
	const struct http_field *etag = http_head_find(stored, HTTP_NAME_ETAG);
	const struct http_field *modified = http_head_find(stored, HTTP_NAME_LAST_MODIFIED);
	bool tells = etag && !(stored->status == 206 && modified && is_weak(etag->value));
	int r = 0;

	if (tells)
		r = http_head_add(request, HTTP_NAME_IF_NONE_MATCH, etag->value);
	if (r == 0 && modified)
		r = http_head_add(request, HTTP_NAME_IF_MODIFIED_SINCE, modified->value);
	return err_pass(r);
}
