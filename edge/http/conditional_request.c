/* SPDX-License-Identifier: Apache-2.0
 *
 * conditional_request: an invalid or repeated date header is treated as absent.
 */
#include "edge/http/conditional_request.h"

#include "core/base/obj.h"
#include "edge/http/date.h"

/* ---- entity tags ---- */

/* A quoted tag may contain commas. A malformed tag ends at the next comma, so that it does not
 * swallow the following tags. */

/* Returns the length of a well-formed tag at the start of `text`, or 0. Spaces are allowed, as they
 * were when a tag was a quoted-string (RFC 2616 3.11). */
static size_t entity_tag_len(struct span text)
{
	size_t n_weak = span_starts(text, SPAN_LIT("W/")) ? 2 : 0;
	struct span quoted = span_from(text, n_weak);

	if (!span_starts(quoted, SPAN_LIT("\"")))
		return 0;
	size_t inner = span_find(span_from(quoted, 1), '"');
	return inner + 1 < quoted.len ? n_weak + inner + 2 : 0;
}

static struct entity_tag entity_tag_of(struct span text, bool valid)
{
	bool weak = span_starts(text, SPAN_LIT("W/"));

	if (!valid)
		return (struct entity_tag){ text, true };
	return (struct entity_tag){ span_from(text, weak ? 2 : 0), weak };
}

bool entity_tag_is_valid(struct span text)
{
	return text.len && entity_tag_len(text) == text.len;
}

bool entity_tag_parse(struct span text, struct entity_tag *ret_tag)
{
	if (text.len == 0)
		return false;
	*ret_tag = entity_tag_of(text, entity_tag_is_valid(text));
	return true;
}

static bool is_list_separator(uint8_t byte)
{
	return byte == ' ' || byte == '\t' || byte == ',';
}

bool entity_tag_next(struct span *rest, struct entity_tag *ret_tag)
{
	while (rest->len && is_list_separator(rest->at[0]))
		*rest = span_from(*rest, 1);
	if (!rest->len)
		return false;
	size_t n = entity_tag_len(*rest);
	struct span after = span_trim(span_from(*rest, n));
	bool valid = n && (after.len == 0 || after.at[0] == ',');
	if (!valid)
		n = span_find(*rest, ',');
	*ret_tag = entity_tag_of(span_trim(span_first(*rest, n)), valid);
	*rest = span_from(*rest, n);
	return true;
}

bool entity_tag_weak_eq(const struct entity_tag *a, const struct entity_tag *b)
{
	return span_eq(a->opaque, b->opaque);
}

bool entity_tag_strong_eq(const struct entity_tag *a, const struct entity_tag *b)
{
	return !a->weak && !b->weak && span_eq(a->opaque, b->opaque);
}

/* ---- preconditions ---- */

static bool read_validator_date(const struct http_head *head, enum http_name id, int64_t now_s,
				int64_t *ret_date_s)
{
	const struct http_header *header = http_head_find(head, id);

	return header && http_date_parse(header->value, now_s, ret_date_s);
}

void validators_read(const struct http_head *response, int64_t received_s,
		     struct validators *ret_validators)
{
	const struct http_header *etag = http_head_find(response, HTTP_NAME_ETAG);
	struct validators validators = { .status = response->status, .date_s = received_s };

	validators.has_etag = etag && entity_tag_parse(etag->value, &validators.etag);
	validators.has_date =
		read_validator_date(response, HTTP_NAME_DATE, received_s, &validators.date_s);
	validators.has_last_modified = read_validator_date(response, HTTP_NAME_LAST_MODIFIED,
							   received_s, &validators.last_modified_s);
	*ret_validators = validators;
}

/* RFC 9110 8.8.2.2: the response was sent after the second that Last-Modified names had ended. */
static bool date_is_strong(const struct validators *validators)
{
	return validators->has_last_modified && validators->has_date &&
	       validators->date_s > validators->last_modified_s;
}

enum presence { ABSENT, ONCE, REPEATED };

static enum presence find_single_header(const struct http_head *request, enum http_name id,
					struct span *ret_value)
{
	enum presence presence = ABSENT;

	for (uint16_t i = 0; i < request->n_headers; i++) {
		if (request->headers[i].id != id)
			continue;
		presence = presence == ABSENT ? ONCE : REPEATED;
		*ret_value = request->headers[i].value;
	}
	return presence;
}

/* Returns false if the header is absent, repeated or invalid (RFC 9110 13.1.3, 13.1.4). */
static bool parse_since_header(const struct http_head *request, enum http_name id, int64_t now_s,
			       int64_t *ret_since_s)
{
	struct span value;

	return find_single_header(request, id, &value) == ONCE &&
	       http_date_parse(value, now_s, ret_since_s);
}

typedef bool (*same_fn)(const struct entity_tag *a, const struct entity_tag *b);

/* Returns true if one header line is "*" or lists the stored tag. */
static bool etag_list_matches(struct span line, const struct validators *stored, same_fn same)
{
	struct entity_tag tag;

	if (span_eq(span_trim(line), SPAN_LIT("*")))
		return true;
	while (stored->has_etag && entity_tag_next(&line, &tag)) {
		if (same(&tag, &stored->etag))
			return true;
	}
	return false;
}

/* All lines of If-Match or If-None-Match form one list. Returns false if the header is absent. */
static bool tags_compare(const struct http_head *request, enum http_name id,
			 const struct validators *stored, same_fn same, bool *ret_matched)
{
	bool present = false, matched = false;

	for (uint16_t i = 0; i < request->n_headers; i++) {
		if (request->headers[i].id != id)
			continue;
		present = true;
		matched = matched || etag_list_matches(request->headers[i].value, stored, same);
	}
	*ret_matched = matched;
	return present;
}

/* Steps 1 and 2 of RFC 9110 13.2.2. */
static bool origin_conditions_pass(const struct http_head *request, const struct validators *stored,
				   int64_t now_s)
{
	int64_t since_s;
	bool matched;

	if (tags_compare(request, HTTP_NAME_IF_MATCH, stored, entity_tag_strong_eq, &matched))
		return matched;
	if (!stored->has_last_modified ||
	    !parse_since_header(request, HTTP_NAME_IF_UNMODIFIED_SINCE, now_s, &since_s))
		return true;
	return stored->last_modified_s <= since_s;
}

/* Step 4, for GET and HEAD. */
static bool is_modified_since(const struct http_head *request, const struct validators *stored,
			      enum precondition_role role, int64_t now_s)
{
	bool by_date = !stored->has_last_modified && role == PRECONDITION_BY_CACHE;
	int64_t modified_s = by_date ? stored->date_s : stored->last_modified_s, since_s;

	if ((!stored->has_last_modified && !by_date) ||
	    !parse_since_header(request, HTTP_NAME_IF_MODIFIED_SINCE, now_s, &since_s))
		return true;
	return modified_s > since_s;
}

enum precondition precondition_evaluate(const struct http_head *request,
					const struct validators *stored,
					enum precondition_role role, int64_t now_s)
{
	bool reads = request->method == HTTP_METHOD_GET || request->method == HTTP_METHOD_HEAD;
	bool matched;

	if (stored->status < 200 || stored->status > 299)
		return PRECONDITION_PASSED;
	if (role == PRECONDITION_BY_CACHE && !reads)
		return PRECONDITION_PASSED;
	if (role == PRECONDITION_BY_ORIGIN && !origin_conditions_pass(request, stored, now_s))
		return PRECONDITION_FAILED;
	if (tags_compare(request, HTTP_NAME_IF_NONE_MATCH, stored, entity_tag_weak_eq, &matched)) {
		if (!matched)
			return PRECONDITION_PASSED;
		return reads ? PRECONDITION_NOT_MODIFIED : PRECONDITION_FAILED;
	}
	if (reads && !is_modified_since(request, stored, role, now_s))
		return PRECONDITION_NOT_MODIFIED;
	return PRECONDITION_PASSED;
}

bool precondition_allows_range(const struct http_head *request, const struct validators *stored,
			       int64_t now_s)
{
	struct entity_tag tag;
	struct span value;
	int64_t date_s;

	switch (find_single_header(request, HTTP_NAME_IF_RANGE, &value)) {
	case ABSENT:
		return true;
	case REPEATED:
		return false;
	case ONCE:
		break;
	}
	if (entity_tag_is_valid(value))
		return stored->has_etag && entity_tag_parse(value, &tag) &&
		       entity_tag_strong_eq(&tag, &stored->etag);
	return date_is_strong(stored) && http_date_parse(value, now_s, &date_s) &&
	       date_s == stored->last_modified_s;
}
