/* SPDX-License-Identifier: Apache-2.0
 *
 * journal: what was written is there in the next life, up to what a crash has cut off.
 */
#include "tests/unit/cluster/fixture.h"

#include <signal.h>
#include <sys/resource.h>

#include "cluster/channel/purge_journal.h"
#include "core/base/hash.h"
#include "core/state/format_version.h"

enum { DOOR_BYTES = 64 * 1024 };

struct stage {
	char *folder;
	struct loop *loop;
	struct mailbox mailbox;
	struct journal *journal;
	uint64_t written;
	uint64_t numbers[16]; /* as they were read */
	size_t n;
};

static void on_written(void *arg, uint64_t number)
{
	((struct stage *)arg)->written = number;
}

static void on_event(void *arg, const struct signed_event *event)
{
	struct stage *stage = arg;

	assert_true(span_eq(event->bytes, SPAN_LIT("text")));
	stage->numbers[stage->n++] = event->number;
}

static void journal_begin(struct stage *stage)
{
	const struct journal_out out = { &stage->mailbox, on_written, stage };

	stage->n = 0;
	assert_int_equal(journal_open(stage->folder, on_event, stage, &out, &stage->journal), 0);
}

static void add(struct stage *stage, uint64_t number, bool is_whole)
{
	const struct signed_event event = { .number = number, .bytes = SPAN_LIT("text") };
	struct buf records;
	struct pb_decoder door;

	pb_decoder_init(&door, DOOR_BYTES);
	buf_init(&records, JOURNAL_MAX_BYTES);
	journal_put(&records, &door, &event);
	assert_int_equal(journal_write(stage->journal, &records, is_whole, number), 0);
	pb_decoder_fini(&door);
	while (stage->written != number)
		loop_turn(stage->loop, 20);
}

static void stage_open(struct stage *stage)
{
	*stage = (struct stage){ .folder = fixture_folder() };
	assert_int_equal(loop_new("test", &stage->loop), 0);
	assert_int_equal(mailbox_open(&stage->mailbox, stage->loop), 0);
	journal_begin(stage);
}

static void stage_close(struct stage *stage)
{
	journal_close(stage->journal);
	mailbox_close(&stage->mailbox);
	loop_free(stage->loop);
	fixture_folder_free(stage->folder);
}

static void what_was_written_is_read_again(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	assert_int_equal(stage.n, 0);
	for (uint64_t n = 1; n <= 3; n++)
		add(&stage, n, false);
	journal_close(stage.journal);
	journal_begin(&stage);
	assert_int_equal(stage.n, 3);
	assert_int_equal(stage.numbers[2], 3);
	add(&stage, 4, true);
	add(&stage, 5, false); /* behind the new ones, not in the old file */
	journal_close(stage.journal);
	journal_begin(&stage);
	assert_int_equal(stage.n, 2);
	assert_int_equal(stage.numbers[0], 4);
	assert_int_equal(stage.numbers[1], 5);
	stage_close(&stage);
}

static void what_a_crash_has_cut_is_left_out_and_written_over(void **state)
{
	const char *path;
	struct stage stage;
	struct stat st;

	(void)state;
	stage_open(&stage);
	add(&stage, 1, false);
	add(&stage, 2, false);
	journal_close(stage.journal);
	path = fixture_path(stage.folder, JOURNAL_FILE);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(truncate(path, st.st_size - 1), 0);
	journal_begin(&stage);
	assert_int_equal(stage.n, 1);
	add(&stage, 3, false);
	journal_close(stage.journal);
	journal_begin(&stage);
	assert_int_equal(stage.n, 2);
	assert_int_equal(stage.numbers[1], 3);
	stage_close(&stage);
}

/* The disk has no room for all of a record. */
static void add_in_vain(struct stage *stage, uint64_t number)
{
	const char *path = fixture_path(stage->folder, JOURNAL_FILE);
	struct rlimit usual, tight;
	struct stat st;

	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &usual), 0);
	tight = usual;
	tight.rlim_cur = (rlim_t)st.st_size + 10;
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &tight), 0);
	add(stage, number, false);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
}

/* One that is missing between others would be missed by nobody. */
static void what_could_not_be_written_leaves_no_gap(void **state)
{
	struct stage stage;

	(void)state;
	signal(SIGXFSZ, SIG_IGN);
	for (unsigned mends = 0; mends < 2; mends++) {
		stage_open(&stage);
		add(&stage, 1, false);
		assert_false(journal_needs_rewrite(stage.journal));
		add_in_vain(&stage, 2);
		assert_true(journal_needs_rewrite(stage.journal));
		add(&stage, 3, false); /* not behind a gap */
		if (mends) {
			add(&stage, 4, true);
			assert_false(journal_needs_rewrite(stage.journal));
			add(&stage, 5, false);
		}
		journal_close(stage.journal);
		journal_begin(&stage);
		assert_int_equal(stage.n, mends ? 2 : 0);
		stage_close(&stage);
	}
}

/* The event was sent, so the next process must not continue after the one before it. */
static void lack_of_descriptors_leaves_no_outdated_journal(void **state)
{
	struct rlimit usual;
	struct stage stage;

	(void)state;
	stage_open(&stage);
	add(&stage, 1, false);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, usual.rlim_max }), 0);
	add(&stage, 2, false);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
	journal_close(stage.journal);
	journal_begin(&stage);
	assert_int_equal(stage.n, 0);
	stage_close(&stage);
}

static void record_of_a_newer_version_is_not_cut_off(void **state)
{
	const struct {
		uint64_t checksum;
		uint32_t len, version;
		char text[8];
	} record = { hash_fixed(SPAN_LIT("8 bytes!"), 2), 8, 2, "8 bytes!" };
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf before, after;
	struct stage stage;

	(void)state;
	stage_open(&stage);
	add(&stage, 1, false);
	journal_close(TAKE(stage.journal));
	buf_init(&before, 4096);
	buf_init(&after, 4096);
	assert_int_equal(small_file_path(stage.folder, JOURNAL_FILE, path), 0);
	assert_int_equal(small_file_read(path, &before), 0);
	buf_add(&before, span_of(&record, sizeof(record)));
	assert_int_equal(small_file_write(path, buf_span(&before), 0600), 0);
	const struct journal_out out = { &stage.mailbox, on_written, &stage };
	assert_int_equal(journal_open(stage.folder, on_event, &stage, &out, &stage.journal),
			 -FORMAT_ENEWER);
	assert_int_equal(small_file_read(path, &after), 0);
	assert_true(span_eq(buf_span(&before), buf_span(&after)));
	stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_was_written_is_read_again),
		cmocka_unit_test(what_a_crash_has_cut_is_left_out_and_written_over),
		cmocka_unit_test(record_of_a_newer_version_is_not_cut_off),
		cmocka_unit_test(what_could_not_be_written_leaves_no_gap),
		cmocka_unit_test(lack_of_descriptors_leaves_no_outdated_journal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
