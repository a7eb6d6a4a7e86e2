/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_upload: an origin must not find a field in what was omitted. A file therefore begins only
 * after a well-formed delimiter and headers, and ends wherever the boundary occurs.
 */
#include "edge/guard/waf_upload.h"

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

bool waf_upload_init(struct waf_upload *upload, const struct http_head *request, size_t max_bytes)
{
	struct span type = SPAN_NONE;
	size_t n_types = 0;

	for (size_t i = 0; i < request->n_headers; i++) {
		if (request->headers[i].id == HTTP_NAME_CONTENT_TYPE && n_types++ == 0)
			type = request->headers[i].value;
	}
	if (n_types != 1 || !upload_skip(&type, "multipart/form-data") ||
	    !upload_skip(&type, ";") || !upload_skip(&type, "boundary="))
		return false;
	struct span boundary = upload_take_value(&type);
	/* PHP ends a boundary at a comma. */
	if (!boundary.len || boundary.len > UPLOAD_MAX_BOUNDARY_BYTES ||
	    span_find(boundary, ',') < boundary.len)
		return false;
	*upload = (struct waf_upload){ .max_bytes = max_bytes,
				       .delimiter = "--",
				       .delimiter_len = 2 + boundary.len };
	memcpy(upload->delimiter + 2, boundary.at, boundary.len);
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
	buf_add(&upload->kept, bytes);
	/* A long line is not searched again for each piece. */
	bool has_work = upload->state == UPLOAD_FILE || span_find(bytes, '\n') < bytes.len;
	while (has_work)
		has_work = upload->state == UPLOAD_FILE ? upload_drop_file(upload)
							: upload_read_line(upload);
	return !upload->kept.failed && upload->kept.len <= upload->max_bytes;
}
