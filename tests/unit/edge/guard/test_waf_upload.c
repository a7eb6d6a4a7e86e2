/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_upload: what is omitted from a multipart body, however the body is split.
 */
#include "edge/guard/waf_upload.h"
#include "tests/unit/edge/edge_test.h"

#define TYPE         "multipart/form-data; boundary=B"
#define PART(params) "--B\r\nContent-Disposition: form-data; " params "\r\n\r\n"
#define FILE_PART    PART("name=\"a\"; filename=\"f\"")
#define CONTENT      "the content"
#define END          "\r\n--B--\r\n"

static bool begins(struct waf_upload *upload, const char *type, uint16_t n_headers)
{
	const struct http_header header = { .value = span_str(type), .id = HTTP_NAME_CONTENT_TYPE };
	struct http_header headers[] = { header, header };

	return waf_upload_init(
		upload, &(struct http_head){ .headers = headers, .n_headers = n_headers }, 1000);
}

static void assert_copy(const char *body, const char *expected)
{
	for (size_t step = 1; step <= strlen(body); step++) {
		struct waf_upload upload;

		assert_true(begins(&upload, TYPE, 1));
		for (struct span rest = span_str(body); rest.len; rest = span_from(rest, step))
			assert_true(waf_upload_add(&upload, span_first(rest, step)));
		assert_string_equal(buf_text(&upload.kept), expected);
		waf_upload_fini(&upload);
	}
}

static void test_only_the_content_of_files_is_omitted(void **state)
{
	(void)state;
	assert_copy(FILE_PART CONTENT "\r\n" PART("name=b") CONTENT "\r\n" FILE_PART "\r\n--" END,
		    FILE_PART "\r\n" PART("name=b") CONTENT "\r\n" FILE_PART END);
	assert_copy(PART("name=a; filename=f") CONTENT END, PART("name=a; filename=f") END);
	assert_copy(PART("filename=\"f\"; name=a") CONTENT END, PART("filename=\"f\"; name=a") END);
	assert_copy(PART("name=a; filename=_f; filename*=utf-8''_f") CONTENT END,
		    PART("name=a; filename=_f; filename*=utf-8''_f") END);
}

static void test_a_file_ends_wherever_the_boundary_occurs(void **state)
{
	(void)state;
	assert_copy(FILE_PART "abc\n" FILE_PART CONTENT END, FILE_PART "c\n" FILE_PART CONTENT END);
	assert_copy(FILE_PART "abc--B" CONTENT END, FILE_PART "bc--B" CONTENT END);
}

static void test_a_doubtful_file_is_kept(void **state)
{
	static const char *const bodies[] = {
		PART("name=a; filename=\"\"") CONTENT END,
		PART("name=a; filename=") CONTENT END,
		PART("name=a; filename=\"f") CONTENT END,
		PART("name=a; filename=f; filename=\"\"") CONTENT END,
		PART("name=a; filename=f; filename*=utf-8''") CONTENT END,
		PART("name=a; filename=f\r\nX: y\rContent-Disposition: form-data") CONTENT END,
		PART("name=\"a; filename=f\"") CONTENT END,
		PART("name=\"a\\\"; filename=f\"") CONTENT END,
		PART("name='a; filename=f'") CONTENT END,
		PART("name=a\r\nX-Other: form-data; filename=f") CONTENT END,
		PART("name=a\r\ncontent-disposition: form-data; filename=f") CONTENT END,
		PART("name=a; filename=f\n") CONTENT END,
		PART("name=a") "x" FILE_PART CONTENT END,
		PART("name=a") "x\n" FILE_PART CONTENT END,
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(bodies); i++)
		assert_copy(bodies[i], bodies[i]);
}

static void test_an_ambiguous_content_type_is_no_upload(void **state)
{
	struct waf_upload upload;

	(void)state;
	assert_false(begins(&upload, TYPE, 0));
	assert_false(begins(&upload, TYPE, 2));
	assert_false(begins(&upload, TYPE ",C", 1));
	assert_false(begins(&upload, "multipart/form-data; boundary=", 1));
	assert_false(begins(&upload, "multipart/mixed; boundary=B", 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_the_content_of_files_is_omitted),
		cmocka_unit_test(test_a_file_ends_wherever_the_boundary_occurs),
		cmocka_unit_test(test_a_doubtful_file_is_kept),
		cmocka_unit_test(test_an_ambiguous_content_type_is_no_upload),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
