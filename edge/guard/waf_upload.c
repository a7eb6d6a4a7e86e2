/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_upload: an origin must not find a field in what was omitted. A file therefore begins only
 * after a well-formed delimiter and headers, and ends wherever the boundary occurs.
 */
#include "edge/guard/waf_upload.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/obj.h"

#define CRLF SPAN_LIT("\r\n")

/* Removes the word, in any case, and the spaces around it. */
static bool upload_skip(struct span *text, const char *word)
{
	struct span rest = span_trim(*text);

	if (!span_ieq(span_first(rest, strlen(word)), span_str(word)))
		return false;
	*text = span_trim(span_from(rest, strlen(word)));
	return true;
}

/* Removes a parameter's value. It is empty if it has anything that parsers read differently. */
static struct span upload_take_value(struct span *text)
{
	bool is_quoted = span_starts(*text, SPAN_LIT("\""));

	*text = span_from(*text, is_quoted);
	struct span value = span_first(*text, span_find(*text, is_quoted ? '"' : ';'));

	if (is_quoted && value.len == text->len)
		return SPAN_NONE;
	*text = span_from(*text, value.len + is_quoted);
	for (size_t i = 0; i < value.len; i++) {
		if (strchr(is_quoted ? "\\" : "\\\"' \t", value.at[i]))
			return SPAN_NONE;
	}
	return value;
}

static bool has_only_alnum_and(struct span text, const char *signs)
{
	for (size_t i = 0; i < text.len; i++) {
		if (!isalnum(text.at[i]) && !(text.at[i] && strchr(signs, text.at[i])))
			return false;
	}
	return text.len > 0;
}

/* Some origins take the first "boundary" anywhere in the header for the parameter. */
static bool mentions_boundary(struct span text)
{
	for (; text.len; text = span_from(text, 1)) {
		if (span_ieq(span_first(text, strlen("boundary")), SPAN_LIT("boundary")))
			return true;
	}
	return false;
}

struct multipart_type {
	struct span boundary, charset;
};

static bool multipart_type_add(struct multipart_type *type, struct span name, struct span value)
{
	if (span_eq(name, SPAN_LIT("boundary")) ||
	    (span_ieq(name, SPAN_LIT("boundary")) && !mentions_boundary(value))) {
		bool is_first = !type->boundary.len;

		type->boundary = value;
		/* RFC 2046 also allows a comma, at which PHP ends a boundary. */
		return is_first && value.len <= UPLOAD_MAX_BOUNDARY_BYTES &&
		       has_only_alnum_and(value, "'()+_-./:=? ") &&
		       span_trim(value).len == value.len;
	}
	if (span_ieq(name, SPAN_LIT("charset"))) {
		if (type->charset.len)
			return false;
		type->charset = value;
	}
	return has_only_alnum_and(name, "-") && has_only_alnum_and(value, "+_-./") &&
	       !mentions_boundary(name) && !mentions_boundary(value);
}

static bool multipart_type_parse(struct span text, struct multipart_type *ret_type)
{
	*ret_type = (struct multipart_type){ 0 };
	if (!upload_skip(&text, "multipart/form-data"))
		return false;
	while (upload_skip(&text, ";") && text.len) {
		struct span name = span_first(text, span_find(text, '='));

		text = span_from(text, name.len + 1);
		if (!multipart_type_add(ret_type, name, upload_take_value(&text)))
			return false;
	}
	return !text.len && ret_type->boundary.len;
}

/* Whether `text` begins like one of the `prefixes`, which "|" separates. */
static bool begins_like_any(struct span text, const char *prefixes)
{
	for (struct span rest = span_str(prefixes); rest.len;) {
		struct span prefix = span_first(rest, span_find(rest, '|'));

		if (span_ieq(span_first(text, prefix.len), prefix))
			return true;
		rest = span_from(rest, prefix.len + 1);
	}
	return false;
}

/* Other charsets stay, for the rules to judge, because they can hide an attack. */
struct span waf_upload_normalize_type(struct span type, char text[UPLOAD_MAX_TYPE_BYTES])
{
	struct multipart_type parsed;

	if (!multipart_type_parse(type, &parsed))
		return type;
	if (begins_like_any(parsed.charset, "utf-8|us-ascii|iso-8859-|windows-125"))
		parsed.charset.len = 0;
	int len = snprintf(text, UPLOAD_MAX_TYPE_BYTES, "multipart/form-data; boundary=%.*s%s%.*s",
			   SPAN_FMT(parsed.boundary), parsed.charset.len ? "; charset=" : "",
			   SPAN_FMT(parsed.charset));
	return len < UPLOAD_MAX_TYPE_BYTES ? span_str(text) : type;
}

/* A suffix such as "+json", or a second type, could make the origin parse the body. */
static bool is_file_type(struct span type, enum http_method method)
{
	struct span media = span_trim(span_first(type, span_find(type, ';')));

	if (method == HTTP_METHOD_PUT && !type.len)
		return true;
	return has_only_alnum_and(media, "/_-.") && span_find(type, ',') == type.len &&
	       (begins_like_any(media, UPLOAD_FILE_TYPES) ||
		(method == HTTP_METHOD_PUT && begins_like_any(media, UPLOAD_TEXT_TYPES)));
}

bool waf_upload_init(struct waf_upload *upload, const struct http_head *request, size_t max_bytes)
{
	struct span type = SPAN_NONE;
	struct multipart_type parsed;
	size_t n_types = 0;

	for (size_t i = 0; i < request->n_headers; i++) {
		if (request->headers[i].id == HTTP_NAME_CONTENT_TYPE && n_types++ == 0)
			type = request->headers[i].value;
	}
	if (n_types > 1)
		return false;
	if (is_file_type(type, request->method)) {
		*upload = (struct waf_upload){ .state = UPLOAD_WHOLE_BODY };
	} else if (multipart_type_parse(type, &parsed)) {
		*upload = (struct waf_upload){ .max_bytes = max_bytes,
					       .delimiter = "--",
					       .delimiter_len = 2 + parsed.boundary.len };
		memcpy(upload->delimiter + 2, parsed.boundary.at, parsed.boundary.len);
	} else {
		return false;
	}
	buf_init(&upload->kept, SIZE_MAX);
	return true;
}

void waf_upload_fini(struct waf_upload *upload)
{
	buf_fini(&upload->kept);
}

/* A part with an empty file name is a field, and `filename*` overrides `filename`. */
static bool disposition_is_file(struct span value)
{
	bool is_file = false;

	if (!upload_skip(&value, ":") || !upload_skip(&value, "form-data"))
		return false;
	while (upload_skip(&value, ";")) {
		if (upload_skip(&value, "filename*=utf-8''"))
			return is_file && upload_take_value(&value).len && !value.len;
		if (upload_skip(&value, "filename="))
			is_file = true;
		else if (!upload_skip(&value, "name="))
			return false;
		if (!upload_take_value(&value).len)
			return false;
	}
	return is_file && !value.len;
}

/* Returns false if the line is incomplete. */
static bool upload_read_line(struct waf_upload *upload)
{
	const struct span before = span_first(buf_span(&upload->kept), upload->at);
	const struct span rest = span_from(buf_span(&upload->kept), upload->at);
	size_t len = span_find(rest, '\n') + 1;

	if (len > rest.len)
		return false;
	upload->at += len;
	struct span line = span_first(rest, len - CRLF.len);
	if (span_find(span_first(rest, len), '\r') + CRLF.len != len) { /* a bare CR or LF */
		upload->state = UPLOAD_FIELD;
	} else if (upload->state == UPLOAD_FIELD) {
		if (span_eq(line, span_of(upload->delimiter, upload->delimiter_len)) &&
		    (!before.len || span_ends(before, CRLF)))
			upload->state = UPLOAD_HEADERS;
		upload->n_dispositions = 0;
	} else if (!line.len) {
		upload->state =
			upload->n_dispositions == 1 && upload->is_file ? UPLOAD_FILE : UPLOAD_FIELD;
	} else if (upload_skip(&line, "Content-Disposition")) {
		upload->n_dispositions++;
		upload->is_file = disposition_is_file(line);
	}
	return true;
}

/* Keeps the line end before the delimiter. Returns false if the file goes on. */
static bool upload_drop_file(struct waf_upload *upload)
{
	uint8_t *file = upload->kept.at + upload->at;
	size_t len = upload->kept.len - upload->at;
	const uint8_t *end = memmem(file, len, upload->delimiter, upload->delimiter_len);
	size_t n = end ? (size_t)(end - file) : len - MIN(len, upload->delimiter_len);

	n -= MIN(n, CRLF.len);
	memmove(file, file + n, len - n);
	upload->kept.len -= n;
	if (end)
		upload->state = UPLOAD_FIELD;
	return end != NULL;
}

bool waf_upload_add(struct waf_upload *upload, struct span bytes)
{
	if (upload->state == UPLOAD_WHOLE_BODY)
		return true;
	buf_add(&upload->kept, bytes);
	/* A long line is not searched again for each piece. */
	bool has_work = upload->state == UPLOAD_FILE || span_find(bytes, '\n') < bytes.len;
	while (has_work)
		has_work = upload->state == UPLOAD_FILE ? upload_drop_file(upload)
							: upload_read_line(upload);
	return !upload->kept.failed && upload->kept.len <= upload->max_bytes;
}
