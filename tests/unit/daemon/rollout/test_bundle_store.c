/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/rollout/bundle_store.h"

#include <sys/stat.h>

#include "core/state/state_file.h"
#include "tests/unit/cluster/rollout/signer_fixture.h"

static char error[ROLLOUT_ERROR_MAX];
static char *dir;

static int set_up(void **state)
{
	(void)state;
	dir = fixture_folder();
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	fixture_folder_free(dir);
	return 0;
}

static struct bundle_id store_bundle(size_t n_bytes)
{
	CLEANUP(buf_fini) struct buf bytes;
	const struct bundle_id id = fixture_bundle(n_bytes, &bytes);

	assert_int_equal(bundle_store_add(dir, &id, buf_span(&bytes), error), 0);
	return id;
}

static void stores_only_the_right_bytes_and_reads_them_in_chunks(void **state)
{
	CLEANUP(buf_fini) struct buf bytes, copy;
	const struct bundle_id id = fixture_bundle(1000, &bytes);

	(void)state;
	buf_init(&copy, SIZE_MAX);
	bytes.at[500] ^= 1;
	assert_int_equal(bundle_store_add(dir, &id, buf_span(&bytes), error), -EBADMSG);
	assert_false(bundle_store_has(dir, &id));
	assert_int_equal(bundle_store_read(dir, &id, 0, 1, &copy), -ENOENT);
	bytes.at[500] ^= 1;
	store_bundle(1000);
	store_bundle(1000);
	assert_true(bundle_store_has(dir, &id));
	for (size_t offset = 0; offset < 1500; offset += 300)
		assert_int_equal(bundle_store_read(dir, &id, offset, 300, &copy), 0);
	assert_true(span_eq(buf_span(&copy), buf_span(&bytes)));
}

static void reports_a_disk_error_and_recovers(void **state)
{
	CLEANUP(buf_fini) struct buf bytes;
	const struct bundle_id id = fixture_bundle(10, &bytes);

	(void)state;
	assert_int_equal(mkdir(fixture_path(dir, "rollout"), 0700), 0);
	fixture_write(dir, "rollout/bundles", "not a directory");
	assert_int_equal(bundle_store_add(dir, &id, buf_span(&bytes), error), -ENOTDIR);
	assert_non_null(strstr(error, "cannot save the bundle"));
	assert_false(bundle_store_has(dir, &id));
	assert_int_equal(unlink(fixture_path(dir, "rollout/bundles")), 0);
	store_bundle(10);
}

static void current_links_to_the_files_and_pruning_keeps_them(void **state)
{
	const struct bundle_id old = store_bundle(10), kept = store_bundle(20);
	char files_dir[SMALL_FILE_PATH_MAX];
	struct bundle_id found;
	struct stat st;

	(void)state;
	assert_int_equal(bundle_store_set_current(dir, &old), 0);
	assert_int_equal(bundle_store_set_current(dir, &kept), 0);
	bundle_store_prune(dir, &kept, 1);
	assert_int_equal(stat(fixture_path(dir, "rollout/current/zones/a.zone"), &st), 0);
	assert_int_equal(st.st_size, 20);
	assert_int_equal(st.st_mode & 0777, 0600);
	assert_int_equal(bundle_store_files_dir(dir, &kept, files_dir), 0);
	assert_true(bundle_store_identify(dir, files_dir, &found));
	assert_true(bundle_id_equal(&found, &kept));
	assert_int_equal(bundle_store_files_dir(dir, &old, files_dir), 0);
	assert_int_equal(stat(files_dir, &st), -1);
	assert_false(bundle_store_identify(dir, files_dir, &found));
}

/* Returns the number of entries that were accepted. */
static size_t load_log(struct rollout_log *log)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, ROLLOUT_LOG_MAX_BYTES);
	assert_int_equal(small_file_path(dir, "rollout/log", path), 0);
	assert_int_equal(state_file_load(&state_plain, path, &bytes), 0);
	return rollout_log_merge(log, &(struct rollout_context){ .now = MONO_ZERO },
				 buf_span(&bytes), error);
}

static void a_saved_log_has_no_lease_and_is_verified_when_loaded(void **state)
{
	struct signers signers = fixture_signers(1);
	struct rollout_log saved, loaded;

	(void)state;
	rollout_log_init(&saved, signers.operator_key.ca_public);
	rollout_log_init(&loaded, signers.operator_key.ca_public);
	fixture_add(&saved, &signers, (struct revision){ .number = 1 }, 1, ROLLOUT_CANARY);
	assert_int_equal(bundle_store_save_log(dir, &saved), 0);
	assert_int_equal(load_log(&loaded), 1);
	assert_int_equal(rollout_log_digest(&loaded), rollout_log_digest(&saved));
	assert_null(rollout_log_active(&loaded, MONO_ZERO));
	rollout_log_fini(&loaded);
	loaded.ca_public[0] ^= 1;
	assert_int_equal(load_log(&loaded), 0);
	assert_non_null(strstr(error, "another CA"));
	assert_int_equal(loaded.n_entries, 0);
	rollout_log_fini(&saved);
	fixture_signers_fini(&signers);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(stores_only_the_right_bytes_and_reads_them_in_chunks),
		CASE(reports_a_disk_error_and_recovers),
		CASE(current_links_to_the_files_and_pruning_keeps_them),
		CASE(a_saved_log_has_no_lease_and_is_verified_when_loaded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
