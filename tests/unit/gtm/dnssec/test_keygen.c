/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/keygen.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/obj.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"
#include "tests/unit/skip.h"

#define ZONE SPAN_LIT("\7example\3com\0")

static size_t count(const struct key_folder *folder, const char *pattern)
{
	char path[128];
	glob_t found;

	snprintf(path, sizeof(path), "%s/%s", folder->path, pattern);
	size_t n = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
	globfree(&found);
	return n;
}

static void make(struct key_folder *folder, uint8_t algorithm, uint16_t flags)
{
	struct dnskeys *keys = &folder->keys;

	if (!keys->keys)
		keys->keys = calloc(DNSKEYS_MAX, sizeof(*keys->keys));
	assert_non_null(keys->keys);
	assert_int_equal(dnskey_generate(algorithm, flags, ZONE, &keys->keys[keys->n]), 0);
	keys->keys[keys->n++].times = (struct key_times){ .publish_s = 5, .activate_s = 7 };
}

static void a_new_key_is_read_as_it_was_made(void **state)
{
	(void)state;
	static const uint8_t algorithms[] = { DNSKEY_ED25519, DNSKEY_ECDSA_P256,
					      DNSKEY_RSA_SHA256 };

	for (size_t i = 0; i < ARRAY_LEN(algorithms); i++) {
		struct key_folder *folder = key_folder_new();
		make(folder, algorithms[i], 256 | DNSKEY_SEP);
		const struct dnskey made = folder->keys.keys[0];
		assert_int_equal(key_files_save(folder->path, ZONE, &folder->keys), 0);
		assert_int_equal(key_folder_read(folder), 0);
		assert_int_equal(folder->keys.n, 1);
		const struct dnskey *key = &folder->keys.keys[0];
		assert_int_equal(key->tag, made.tag);
		assert_int_equal(key->flags, 257);
		assert_memory_equal(key->rdata, made.rdata, sizeof(made.rdata));
		assert_memory_equal(&key->times, &made.times, sizeof(made.times));
		assert_true(key->secret && key->published_s == 5);
		key_folder_free(folder);
	}
}

static void nobody_else_reads_the_secret(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_new();
	struct stat st;
	glob_t found;
	char path[128];

	make(folder, DNSKEY_ED25519, 256);
	mode_t mask = umask(0);
	assert_int_equal(key_files_save(folder->path, ZONE, &folder->keys), 0);
	umask(mask);
	snprintf(path, sizeof(path), "%s/K*.private", folder->path);
	assert_int_equal(glob(path, 0, NULL, &found), 0);
	assert_int_equal(stat(found.gl_pathv[0], &st), 0);
	assert_int_equal(st.st_mode & 0777, 0640);
	globfree(&found);
	key_folder_free(folder);
}

static void times_change_and_the_key_stays(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_ready();
	struct dnskey *key = &folder->keys.keys[0];

	key->times.inactive_s = 1234567890;
	key->change = DNSKEY_RETIMED;
	assert_int_equal(key_files_save(folder->path, ZONE, &folder->keys), 0);
	assert_int_equal(key->change, DNSKEY_SAVED);
	assert_int_equal(key_folder_read(folder), 0);
	assert_int_equal(folder->keys.keys[0].times.inactive_s, 1234567890);
	assert_int_equal(folder->keys.keys[0].tag, 3613);
	folder->keys.keys[0].change = DNSKEY_REMOVED;
	assert_int_equal(key_files_save(folder->path, ZONE, &folder->keys), 0);
	assert_int_equal(count(folder, "*"), 0);
	key_folder_free(folder);
}

static void what_cannot_be_written_is_half_nowhere(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_new();
	struct dnskeys twice;

	make(folder, DNSKEY_ED25519, 256);
	struct dnskey *key = &folder->keys.keys[0];
	twice = (struct dnskeys){ .keys = &(struct dnskey){ 0 }, .n = 1 };
	*twice.keys = *key;
	assert_int_equal(key_files_save(folder->path, ZONE, &twice), 0);
	assert_int_equal(key_files_save(folder->path, ZONE, &folder->keys), -EEXIST);
	assert_int_equal(key->change, DNSKEY_NEW);
	assert_int_equal(key_files_save("/nowhere", ZONE, &folder->keys), -ENOENT);
	assert_int_equal(count(folder, "*"), 2);
	key_folder_free(folder);
}

static void one_writes_at_a_time(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_new();
	int lock, other;

	assert_int_equal(key_files_lock(folder->path, &lock), 0);
	assert_int_equal(key_files_lock(folder->path, &other), -EWOULDBLOCK);
	key_files_unlock(lock);
	assert_int_equal(key_files_lock(folder->path, &other), 0);
	key_files_unlock(other);
	key_folder_free(folder);
}

static void assert_owner(const struct key_folder *folder, const char *name, uid_t uid)
{
	char path[128];
	struct stat file;

	snprintf(path, sizeof(path), "%s/%s", folder->path, name);
	assert_int_equal(stat(path, &file), 0);
	assert_int_equal(file.st_uid, uid);
}

static void what_root_has_made_is_left_to_whom_the_folder_belongs(void **state)
{
	(void)state;
	enum { SOMEBODY = 4711 };

	if (geteuid() != 0)
		SKIP_BECAUSE("needs root to change the owner of a file");
	struct key_folder *folder = key_folder_new();
	make(folder, DNSKEY_ED25519, 257);
	assert_int_equal(key_files_save(folder->path, ZONE, &folder->keys), 0);
	assert_int_equal(chown(folder->path, SOMEBODY, SOMEBODY), 0);
	key_files_chown(folder->path, ZONE, &folder->keys);
	char name[64];
	snprintf(name, sizeof(name), "Kexample.com.+015+%05u.private", folder->keys.keys[0].tag);
	assert_owner(folder, name, SOMEBODY);
	assert_owner(folder, ".lock", SOMEBODY);
	key_folder_free(folder);
}

/* The folder may belong to somebody else than who starts us. */
static void a_link_leads_nobody_elsewhere(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_new();
	char link[128], other[128];
	struct stat st;
	int lock;

	snprintf(link, sizeof(link), "%s/.lock", folder->path);
	snprintf(other, sizeof(other), "%s/other", folder->path);
	assert_int_equal(symlink(other, link), 0);
	assert_int_equal(key_files_lock(folder->path, &lock), -ELOOP);
	assert_int_equal(lstat(other, &st), -1);
	key_folder_free(folder);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_key_is_read_as_it_was_made),
		cmocka_unit_test(nobody_else_reads_the_secret),
		cmocka_unit_test(times_change_and_the_key_stays),
		cmocka_unit_test(what_cannot_be_written_is_half_nowhere),
		cmocka_unit_test(one_writes_at_a_time),
		cmocka_unit_test(a_link_leads_nobody_elsewhere),
		cmocka_unit_test(what_root_has_made_is_left_to_whom_the_folder_belongs),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
