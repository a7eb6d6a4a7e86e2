/* SPDX-License-Identifier: Apache-2.0
 *
 * export_headers: files are read for each batch, so that a rotated token needs no reload.
 */
#include "edge/trace/export_headers.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "edge/http/header_validation.h"

const char *export_header_read(const char *path, struct buf *value)
{
	int r = small_file_check_regular(path);

	if (r == 0)
		r = small_file_read(path, value);
	if (r < 0)
		return r == -EFBIG ? "the file exceeds the limit of 16 KiB" : err_text(r);
	size_t start = value->len - span_skip_bom(buf_span(value)).len;
	while (start < value->len && isspace(value->at[start]))
		start++;
	while (value->len > start && value->at[value->len - 1] <= ' ')
		value->len--;
	if (start)
		buf_drop_front(value, start);
	return http_value_is_valid(buf_span(value))
		       ? NULL
		       : "expected one line without control characters";
}

static bool add_export_header(struct export_headers *headers, const char *name, struct span value)
{
	char *line;

	MUST(headers->n_lines < ARRAY_LEN(headers->lines) - 1);
	if (asprintf(&line, "%s: %.*s", name, SPAN_FMT(value)) < 0) {
		snprintf(headers->error, sizeof(headers->error), "out of memory");
		return false;
	}
	headers->lines[headers->n_lines++] = line;
	return true;
}

static bool add_export_header_file(struct export_headers *headers, const char *name,
				   const char *path, bool may_be_empty)
{
	CLEANUP(buf_fini) struct buf value;

	buf_init(&value, EXPORT_MAX_VALUE_BYTES);
	const char *cause = export_header_read(path, &value);
	if (!cause && value.len)
		return add_export_header(headers, name, buf_span(&value));
	if (!cause && may_be_empty)
		return true;
	snprintf(headers->error, sizeof(headers->error), "cannot read the %s header from %s: %s",
		 name, path, cause ? cause : "the file is empty");
	return false;
}

bool export_headers_init(struct export_headers *headers, const struct trace_conf *conf)
{
	*headers = (struct export_headers){ .n_lines = 0 };
	bool ok = add_export_header(headers, "Content-Type", SPAN_LIT("application/x-protobuf"));

	if (ok && conf->authorization_file)
		ok = add_export_header_file(headers, "Authorization", conf->authorization_file,
					    true);
	for (size_t i = 0; ok && i < conf->n_headers; i++) {
		const struct trace_header_conf *header = &conf->headers[i];
		ok = header->file
			     ? add_export_header_file(headers, header->name, header->file, false)
			     : add_export_header(headers, header->name, span_str(header->value));
	}
	return ok;
}

void export_headers_fini(struct export_headers *headers)
{
	while (headers->n_lines)
		free(headers->lines[--headers->n_lines]);
}
