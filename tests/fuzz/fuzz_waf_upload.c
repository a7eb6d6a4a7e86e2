/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_waf_upload: the input is a Content-Type, a newline and a body. The copy must not depend on
 * how the body is split, and must keep every boundary.
 */
#include "core/base/obj.h"
#include "edge/guard/waf_upload.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t count_delimiters(const struct waf_upload *upload, struct span bytes)
{
	size_t n = 0;

	for (; bytes.len; bytes = span_from(bytes, 1))
		n += span_starts(bytes, span_of(upload->delimiter, upload->delimiter_len));
	return n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span body = span_of(data, size);
	struct http_header type = { .id = HTTP_NAME_CONTENT_TYPE };
	const struct http_head request = { .headers = &type, .n_headers = 1 };
	struct waf_upload whole, split;
	char once[UPLOAD_MAX_TYPE_BYTES], twice[UPLOAD_MAX_TYPE_BYTES];

	if (!span_cut(&body, '\n', &type.value))
		return 0;
	struct span normal = waf_upload_normalize_type(type.value, once);
	MUST(span_eq(waf_upload_normalize_type(normal, twice), normal));
	if (!waf_upload_init(&whole, &request, size) || whole.state == UPLOAD_WHOLE_BODY ||
	    !waf_upload_init(&split, &request, size))
		return 0;
	MUST(waf_upload_add(&whole, body));
	for (size_t i = 0; i < body.len; i++)
		MUST(waf_upload_add(&split, span_of(body.at + i, 1)));
	MUST(span_eq(buf_span(&whole.kept), buf_span(&split.kept)));
	MUST(count_delimiters(&whole, buf_span(&whole.kept)) == count_delimiters(&whole, body));
	waf_upload_fini(&whole);
	waf_upload_fini(&split);
	return 0;
}
