/* SPDX-License-Identifier: Apache-2.0
 *
 * layers_stage: files in a temporary working directory, read as layers_sample.h's configuration.
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/conf/conf_redacted_json.h"
#include "tests/unit/core/conf/layers_sample.h"

#define STAGED_TEST(fn) cmocka_unit_test_setup_teardown(fn, stage_enter, stage_leave)

static char stage_dir[32];
static struct conf *conf;
static const struct layered_root *root;

static inline int stage_enter(void **state)
{
	(void)state;
	snprintf(stage_dir, sizeof(stage_dir), "/tmp/layers-XXXXXX");
	return mkdtemp(stage_dir) ? chdir(stage_dir) : -1;
}

static inline int stage_remove(const char *path, const struct stat *st, int type, struct FTW *at)
{
	(void)st;
	(void)type;
	(void)at;
	return remove(path);
}

static inline int stage_leave(void **state)
{
	(void)state;
	conf_free(TAKE(conf));
	return chdir("/") < 0 ? -1 : nftw(stage_dir, stage_remove, 16, FTW_DEPTH | FTW_PHYS);
}

/* Writes a file and its directories. Each @ in the text is the stage's directory. */
static inline void put(const char *path, const char *text)
{
	CLEANUP(buf_fini) struct buf content;
	char dir[256];

	buf_init(&content, 1 << 20);
	for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
		snprintf(dir, sizeof(dir), "%.*s", (int)(slash - path), path);
		(void)mkdir(dir, 0700);
	}
	for (; *text; text++)
		buf_add(&content, *text == '@' ? span_str(stage_dir) : span_of(text, 1));
	assert_int_equal(small_file_write_nosync(path, buf_span(&content), 0600), 0);
}

static inline void load_source(struct conf_source source)
{
	void *bound;

	conf_free(TAKE(conf));
	source.path = "main.yaml";
	assert_int_equal(conf_read(&source, &layered_section, &conf, &bound), 0);
	root = bound;
}

/* Reads `main`. A managed member gets the revision in rev/. */
static inline void load(const char *main)
{
	put("main.yaml", main);
	load_source((struct conf_source){ .has_revision = true, .revision_dir = "rev" });
}

/* Some error must contain `part`. NULL: there must be none. */
static inline void expect_error(const char *part)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, 1 << 20);
	conf_print_errors(conf, &text);
	if (part ? !strstr(buf_text(&text), part) : conf_n_errors(conf) > 0)
		fail_msg("expected %s, found %s", part ? part : "no error", buf_text(&text));
}

/* Compares a top-level key with JSON in which ' stands for ". */
static inline void expect_json(const char *key, const char *expected)
{
	static const uint8_t salt[SIPHASH_KEY_BYTES];

	expect_error(NULL);
	CLEANUP(json_drop) json_t *tree = conf_to_json(conf, salt);
	CLEANUP(free_drop)
	char *text = json_dumps(json_object_get(tree, key), JSON_COMPACT | JSON_ENCODE_ANY);

	for (char *at = text; at && (at = strchr(at, '"'));)
		*at = '\'';
	assert_string_equal(text ? text : "", expected);
}
