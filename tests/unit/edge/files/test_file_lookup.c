/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/action/files: which file answers for which path.
 */
#include "tests/unit/edge/files/folder.h"

#include "edge/files/file_lookup.h"

struct site {
	struct folder folder;
	struct loop *loop;
	struct file_cache *shelf;
	struct files_conf conf;
	struct document_root *files;
};

static void site_open(struct site *site)
{
	static const char *const names[] = {
		"index.html", "a.js",      "docs/index.html", "docs/a.html",
		".env",       "docs/.env", ".well-known/x",   ".well-known/.env",
	};
	static const char *const folders[] = { "docs", "empty", ".well-known" };

	*site = (struct site){ .files = NULL };
	folder_open(&site->folder);
	for (size_t i = 0; i < ARRAY_LEN(folders); i++)
		assert_int_equal(mkdirat(site->folder.fd, folders[i], 0755), 0);
	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		folder_text(&site->folder, names[i], names[i]);
	assert_int_equal(loop_new("test", &site->loop), 0);
	assert_int_equal(file_cache_new(site->loop, &site->shelf), 0);
	site->conf = (struct files_conf){ .set = true, .root = site->folder.path };
}

static void site_make(struct site *site, const char *prefix)
{
	char text[FILES_ERROR_BYTES] = "";
	const void *place;

	files_free(site->files);
	assert_int_equal(files_new(&site->conf, span_str(prefix), &site->files, &place, text), 0);
}

static void site_close(struct site *site)
{
	files_free(site->files);
	file_cache_free(site->shelf);
	loop_free(site->loop);
	folder_close(&site->folder);
}

/* The outcome, and of a file its text. Who may wait finds the same as who may not. */
static void finds(struct site *site, const char *path, int outcome, const char *text)
{
	for (int i = 0; i < 2; i++) {
		struct files_found found = { .file = NULL };
		int r = files_find(site->files, span_str(path), i ? site->shelf : NULL, &found);
		if (i && r == FILES_WOULD_BLOCK)
			return; /* this disk knows of no "not now" */
		assert_int_equal(r, outcome);
		if (r != FILES_FOUND)
			continue;
		assert_int_equal(found.file->size, strlen(text));
		assert_memory_equal(found.file->bytes, text, strlen(text));
		file_unref(found.file);
	}
}

static void path_is_a_file_or_a_folder_with_an_index(void **state)
{
	struct site site;

	(void)state;
	site_open(&site);
	site_make(&site, "/");
	finds(&site, "/", FILES_FOUND, "index.html");
	finds(&site, "/a.js", FILES_FOUND, "a.js");
	finds(&site, "/a.js/", FILES_NOT_FOUND, NULL);
	finds(&site, "/b.js", FILES_NOT_FOUND, NULL);
	finds(&site, "/docs/", FILES_FOUND, "docs/index.html");
	finds(&site, "/docs", FILES_ADD_SLASH, NULL);
	finds(&site, "/docs/a.html", FILES_FOUND, "docs/a.html");
	finds(&site, "/empty/", FILES_FORBIDDEN, NULL);
	finds(&site, "/empty/x", FILES_NOT_FOUND, NULL);
	site_close(&site);
}

static void hidden_files_are_not_there_but_well_known_ones_are(void **state)
{
	struct site site;

	(void)state;
	site_open(&site);
	site_make(&site, "/");
	finds(&site, "/.env", FILES_NOT_FOUND, NULL);
	finds(&site, "/docs/.env", FILES_NOT_FOUND, NULL);
	finds(&site, "/.well-known/x", FILES_FOUND, ".well-known/x");
	finds(&site, "/.well-known/.env", FILES_NOT_FOUND, NULL);
	site.conf.hidden = true;
	site_make(&site, "/");
	finds(&site, "/docs/.env", FILES_FOUND, "docs/.env");
	site_close(&site);
}

static void prefix_is_stripped_by_whole_segments(void **state)
{
	struct site site;

	(void)state;
	site_open(&site);
	site.conf.strip_prefix = true;
	site_make(&site, "/s/");
	finds(&site, "/s/a.js", FILES_FOUND, "a.js");
	finds(&site, "/s/", FILES_FOUND, "index.html");
	site_make(&site, "/s");
	finds(&site, "/s/a.js", FILES_FOUND, "a.js");
	finds(&site, "/s", FILES_ADD_SLASH, NULL);
	finds(&site, "/sa.js", FILES_NOT_FOUND, NULL);
	site_close(&site);
}

static void tries_are_taken_in_their_order(void **state)
{
	static const char *tries[] = { "$path", "$path.html", "/docs$path", "$path/", "/a.js" };
	static const char *gone[] = { "$path", "410" };
	struct files_found found = { .status = 0 };
	struct site site;

	(void)state;
	site_open(&site);
	site.conf.try = tries;
	site.conf.n_try = ARRAY_LEN(tries);
	site_make(&site, "/");
	finds(&site, "/index", FILES_FOUND, "index.html");
	finds(&site, "/a.html", FILES_FOUND, "docs/a.html");
	finds(&site, "/docs/", FILES_FOUND, "docs/index.html");
	finds(&site, "/what/ever", FILES_FOUND, "a.js");
	finds(&site, "/what/ever/", FILES_FOUND, "a.js");
	site.conf.try = gone;
	site.conf.n_try = ARRAY_LEN(gone);
	site_make(&site, "/");
	assert_int_equal(files_find(site.files, SPAN_LIT("/x"), NULL, &found), FILES_NOT_FOUND);
	assert_int_equal(found.status, 410);
	site_close(&site);
}

static void odd_tries_are_told(void **state)
{
	static const char *const rows[] = { "$uri", "index.html", "$path$path", "x$path", "404" };
	const char *tries[2] = { NULL, "$path" };
	char text[FILES_ERROR_BYTES];
	struct document_root *files;
	const void *place;
	struct site site;

	(void)state;
	site_open(&site);
	site.conf.try = tries;
	site.conf.n_try = 2;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		tries[0] = rows[i];
		text[0] = '\0';
		assert_int_equal(files_new(&site.conf, SPAN_NONE, &files, &place, text), -EINVAL);
		assert_ptr_equal(place, &tries[0]);
		assert_string_not_equal(text, "");
	}
	site_close(&site);
}

static struct file *coded_for(const struct site *site, const char *path, const char *accept,
			      struct span *ret_name)
{
	struct files_found found = { .file = NULL };
	struct http_head request = { 0 };
	struct arena arena;

	arena_init(&arena, 65536);
	assert_int_equal(http_head_init(&request, &arena), 0);
	if (accept)
		assert_int_equal(
			http_head_add(&request, HTTP_NAME_ACCEPT_ENCODING, span_str(accept)), 0);
	assert_int_equal(files_find(site->files, span_str(path), NULL, &found), FILES_FOUND);
	struct file *coded = files_precompressed(site->files, found.file, &request, ret_name);
	if (coded)
		file_ref(coded);
	file_unref(found.file);
	arena_fini(&arena);
	return coded;
}

static void compressed_file_is_chosen_by_what_the_client_likes(void **state)
{
	static const char *codings[] = { "br", "gzip", "br" };
	static const char *const rows[][2] = {
		{ NULL, NULL },
		{ "", NULL },
		{ "gzip, br", "br" },
		{ "gzip, br;q=0.5", "gzip" },
		{ "zstd", NULL },
		{ "br;q=0, *", "gzip" },
		{ "identity, gzip;q=0.5", NULL },
	};
	struct site site;

	(void)state;
	site_open(&site);
	folder_text(&site.folder, "a.js.br", "brotli");
	folder_text(&site.folder, "a.js.gz", "gzip");
	folder_write(&site.folder, "index.html.gz", "old", 3, 999999999);
	site.conf.precompressed = codings;
	site.conf.n_precompressed = ARRAY_LEN(codings);
	site_make(&site, "/");
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span name = SPAN_NONE;
		struct file *coded = coded_for(&site, "/a.js", rows[i][0], &name);
		assert_int_equal(coded != NULL, rows[i][1] != NULL);
		assert_true(span_eq(name, span_str(rows[i][1])));
		if (coded)
			assert_true(span_ends(
				span_first(span_str(coded->etag), strlen(coded->etag) - 1), name));
		file_unref(coded);
		assert_null(coded_for(&site, "/index.html", rows[i][0], &name));
	}
	site_close(&site);
}

static void cache_control_is_composed_once(void **state)
{
	static const struct {
		int64_t expires_ms;
		const char *control, *text;
	} rows[] = {
		{ 0, NULL, "" },
		{ 60000, NULL, "public, max-age=60" },
		{ 60000, "private, immutable", "private, immutable, max-age=60" },
		{ 0, "no-cache", "no-cache" },
	};
	struct site site;

	(void)state;
	site_open(&site);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		site.conf.expires_ms = rows[i].expires_ms;
		site.conf.cache_control = rows[i].control;
		site_make(&site, "/");
		assert_true(span_eq(files_cache_control(site.files), span_str(rows[i].text)));
	}
	site_close(&site);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(path_is_a_file_or_a_folder_with_an_index),
		cmocka_unit_test(hidden_files_are_not_there_but_well_known_ones_are),
		cmocka_unit_test(prefix_is_stripped_by_whole_segments),
		cmocka_unit_test(tries_are_taken_in_their_order),
		cmocka_unit_test(odd_tries_are_told),
		cmocka_unit_test(compressed_file_is_chosen_by_what_the_client_likes),
		cmocka_unit_test(cache_control_is_composed_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
