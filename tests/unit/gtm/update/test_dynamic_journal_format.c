/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/update/dynamic_journal.h"

#include "tests/unit/gtm/update/dynamic_fixture.h"

/* A snapshot at sequence 1, then one frame for each of the sequences 2, 3 and 4. */
enum { N_VERSIONS = 4 };
static struct buf file;
static size_t ends[N_VERSIONS + 1];

static int write_sample_journal(void **state)
{
	CLEANUP(dynamic_records_drop) struct dynamic_records *records = NULL;
	struct dynamic_frames frames;

	(void)state;
	buf_init(&file, SIZE_MAX);
	assert_int_equal(dynamic_records_new(TEST_APEX, &records), 0);
	dynamic_records_begin(records);
	test_set_txt(records, "a", "first");
	assert_int_equal(dynamic_records_start_term(records, "gtm-1", 0, 1), 0);
	assert_int_equal(dynamic_frames_write_file(&frames, records, 7, &file), 0);
	ends[1] = file.len;
	for (size_t i = 2; i <= N_VERSIONS; i++) {
		test_set_txt(records, i == 2 ? "b" : "a", i == 3 ? NULL : "later");
		dynamic_records_end_version(records, 0);
		assert_int_equal(dynamic_frames_write_changes(&frames, records, &file), 0);
		ends[i] = file.len;
	}
	return 0;
}

static int free_sample_journal(void **state)
{
	(void)state;
	buf_fini(&file);
	return 0;
}

/* Returns the sequence, or -EBADMSG. */
static int read_sample_journal(struct span bytes, size_t *ret_end)
{
	CLEANUP(dynamic_records_drop) struct dynamic_records *records = NULL;
	struct dynamic_frames frames;
	int r = dynamic_frames_read_file(&frames, TEST_APEX, bytes, &records);

	*ret_end = frames.end;
	return r < 0 ? r : (int)dynamic_records_version(records)->sequence;
}

static int frames_within(size_t len)
{
	int n = 0;

	while (n < N_VERSIONS && ends[n + 1] <= len)
		n++;
	return n;
}

static void truncation_at_any_byte_keeps_the_complete_frames(void **state)
{
	size_t end;

	(void)state;
	for (size_t len = 0; len <= file.len; len++)
		assert_int_equal(read_sample_journal(span_of(file.at, len), &end),
				 frames_within(len) ?: -EBADMSG);
}

static void a_wrong_byte_is_damage_except_in_the_last_frame(void **state)
{
	size_t end;

	(void)state;
	for (size_t at = 0; at < file.len; at++) {
		int n = frames_within(at);
		file.at[at] ^= 0x40;
		assert_int_equal(read_sample_journal(buf_span(&file), &end),
				 n == N_VERSIONS - 1 ? n : -EBADMSG);
		if (n > 0)
			assert_int_equal(end, ends[n]);
		file.at[at] ^= 0x40;
	}
}

static void zeros_or_stale_frames_at_the_end_are_dropped(void **state)
{
	CLEANUP(free_drop) uint8_t *longer = calloc(2, file.len);
	size_t end;

	(void)state;
	memcpy(longer, file.at, file.len);
	assert_int_equal(read_sample_journal(span_of(longer, 2 * file.len), &end), N_VERSIONS);
	memcpy(longer + file.len, file.at, file.len);
	assert_int_equal(read_sample_journal(span_of(longer, 2 * file.len), &end), N_VERSIONS);
	assert_int_equal(end, file.len);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(truncation_at_any_byte_keeps_the_complete_frames),
		cmocka_unit_test(a_wrong_byte_is_damage_except_in_the_last_frame),
		cmocka_unit_test(zeros_or_stale_frames_at_the_end_are_dropped),
	};
	return cmocka_run_group_tests(tests, write_sample_journal, free_sample_journal);
}
