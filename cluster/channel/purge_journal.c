/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_journal: a record is a header with a checksum, followed by the event's gossip message.
 */
#include "cluster/channel/purge_journal.h"

#include <fcntl.h>

#include "cluster/codec/purge_codec.h"
#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/event/loop_thread.h"
#include "core/log/log.h"
#include "core/state/format_version.h"

#define JOURNAL_KIND OBJ_KIND('j', 'r', 'n', 'l')

enum { COMPACT_BYTES = 16 * 1024 * 1024, RECORD_MAX_BYTES = EVENT_MAX_BYTES + 512 };

struct journal_record {
	uint64_t checksum;
	uint32_t len, version;
};
_Static_assert(sizeof(struct journal_record) == 16, "a record has no holes");
enum { RECORD_VERSION = 1 };

struct journal {
	uint32_t kind;
	char *path; /* owned */
	struct journal_out out;
	struct loop_thread thread;
	/* The cluster thread's: */
	size_t n_bytes; /* the file's size after all pending writes */
	size_t compact_bytes;
	/* Atomic: a write failed, and the file was emptied. */
	bool is_truncated;
	bool awaits_disk; /* atomic: the last write failed with a transient error */
	/* The writer thread's, once it runs: */
	STAILQ_HEAD(, mail) written; /* but not yet synced */
	struct loop_task task;
	int r; /* the last error; appends are skipped until a rewrite succeeds */
};

/* Carries records to the writer thread, and returns as the completion. */
struct journal_batch {
	struct mail mail;
	struct journal *journal;
	struct journal_out out;
	struct buf records;
	bool is_rewrite;
	uint64_t number;
};

/* ---- records ---- */

void journal_put(struct buf *out, struct pb_decoder *decoder, const struct signed_event *event)
{
	const struct events_message message = { .kind = EVENTS_PUSH,
						.events = event,
						.n_events = 1 };
	uint8_t bytes[RECORD_MAX_BYTES];
	size_t len = events_encode(decoder, &message, bytes, sizeof(bytes));
	struct journal_record record = { .len = (uint32_t)len, .version = RECORD_VERSION };

	record.checksum = hash_fixed(span_of(bytes, len), RECORD_VERSION);
	buf_add(out, span_of(&record, sizeof(record)));
	buf_add(out, span_of(bytes, len));
	out->failed |= len == 0;
}

/* Takes one record of any version from `rest`. Returns false if it is damaged, as after a crash. */
static bool journal_next_record(struct span *rest, uint32_t *ret_version, struct span *ret_bytes)
{
	struct journal_record record;

	if (rest->len < sizeof(record))
		return false;
	memcpy(&record, rest->at, sizeof(record));
	struct span bytes = span_from(*rest, sizeof(record));
	if (record.len > bytes.len)
		return false;
	bytes = span_first(bytes, record.len);
	if (record.checksum != hash_fixed(bytes, record.version))
		return false;
	*ret_version = record.version;
	*ret_bytes = bytes;
	*rest = span_from(*rest, sizeof(record) + record.len);
	return true;
}

static uint32_t journal_newest_version(struct span file)
{
	uint32_t newest = RECORD_VERSION, version;
	struct span bytes;

	while (journal_next_record(&file, &version, &bytes))
		newest = MAX(newest, version);
	return newest;
}

size_t journal_read(struct span file, void (*fn)(void *arg, const struct signed_event *event),
		    void *arg)
{
	struct events_message message;
	struct span rest = file, bytes;
	size_t n_bytes = 0;
	uint32_t version;
	struct pb_decoder decoder;

	pb_decoder_init(&decoder, RECORD_MAX_BYTES);
	while (journal_next_record(&rest, &version, &bytes) && version == RECORD_VERSION) {
		int outcome = events_decode(&decoder, bytes, &message);
		if (outcome == CODEC_OK && message.n_events == 1)
			fn(arg, &message.events[0]);
		else if (outcome != CODEC_UNKNOWN)
			break;
		n_bytes = file.len - rest.len;
	}
	pb_decoder_fini(&decoder);
	return n_bytes;
}

static int journal_load(struct journal *journal,
			void (*fn)(void *arg, const struct signed_event *event), void *arg)
{
	struct buf all;

	buf_init(&all, JOURNAL_MAX_BYTES);
	int r = format_read(&format_plain, journal->path, &all);
	if (r == 0)
		r = format_check_version(journal->path, journal_newest_version(buf_span(&all)));
	if (r == 0)
		journal->n_bytes = journal_read(buf_span(&all), fn, arg);
	if (r == 0 && journal->r == 0 && journal->n_bytes < all.len &&
	    truncate(journal->path, (off_t)journal->n_bytes) < 0)
		r = err_new(-errno);
	buf_fini(&all);
	return r == -ENOENT ? 0 : err_pass(r);
}

/* ---- the writer thread ---- */

/* Without `in`, it syncs the file. */
static int append_or_sync(const struct disk_op *op)
{
	CLEANUP(fd_drop)
	int fd = open(op->path, O_WRONLY | O_APPEND | O_CLOEXEC);

	if (fd < 0 || (!op->in.len && fdatasync(fd) < 0))
		return err_new(-errno);
	return err_pass(fd_write_all(fd, op->in));
}

static int journal_append(const struct journal *journal, struct span records)
{
	return disk_call(
		(struct disk_op){ append_or_sync, journal->path, records, .is_write = true });
}

/* truncate() needs no descriptor, so it also works if the write failed for lack of one. */
static int truncate_and_sync(const struct disk_op *op)
{
	return truncate(op->path, 0) < 0 ? err_new(-errno) : append_or_sync(op);
}

static void on_journal_batch_done(struct mail *mail, bool dropped)
{
	struct journal_batch *batch = CONTAINER_OF(mail, struct journal_batch, mail);

	if (!dropped)
		batch->out.written(batch->out.arg, batch->number);
	free(batch);
}

/* Purges continue without a disk. A gap in the file would go unnoticed, but an empty file shows the
 * next process that its history is lost, and all edges then revalidate their caches. */
static void journal_truncate(struct journal *journal)
{
	int r = disk_call((struct disk_op){ truncate_and_sync, journal->path, .is_write = true });
	bool is_empty = r == 0 || r == -ENOENT;

	if (!__atomic_exchange_n(&journal->is_truncated, true, __ATOMIC_RELEASE))
		LOG_ERROR("cluster.events_unsaved", kv_str("file", journal->path),
			  kv_err(journal->r),
			  kv_str("then", is_empty ? "after a restart, this edge's next purge makes "
						    "all edges revalidate their caches"
						  : "after a restart a purge may be missed"));
}

static void journal_sync(void *arg)
{
	struct journal *journal = OBJ_CAST(struct journal, arg, JOURNAL_KIND);
	struct mail *mail;

	if (journal->r == 0)
		journal->r = journal_append(journal, SPAN_NONE);
	if (journal->r < 0)
		journal_truncate(journal);
	__atomic_store_n(&journal->awaits_disk, disk_error_is_transient(journal->r),
			 __ATOMIC_RELEASE);
	while ((mail = STAILQ_FIRST(&journal->written))) {
		STAILQ_REMOVE_HEAD(&journal->written, link);
		mail->fn = on_journal_batch_done;
		mailbox_post(CONTAINER_OF(mail, struct journal_batch, mail)->out.mailbox, mail);
	}
}

static int journal_write_batch(struct journal *journal, const struct journal_batch *batch)
{
	if (batch->records.failed)
		return err_new(-ENOMEM);
	if (batch->is_rewrite)
		return err_pass(small_file_write(journal->path, buf_span(&batch->records), 0600));
	return journal->r < 0 ? journal->r
			      : err_pass(journal_append(journal, buf_span(&batch->records)));
}

/* The mailbox closes only after the thread has ended, and nothing is posted after that. */
static void on_journal_batch(struct mail *mail, bool dropped)
{
	struct journal_batch *batch = CONTAINER_OF(mail, struct journal_batch, mail);
	struct journal *journal = batch->journal;

	MUST(!dropped);
	disk_call_set_limit(DISK_LIMIT_MS);
	journal->r = journal_write_batch(journal, batch);
	buf_fini(&batch->records);
	STAILQ_INSERT_TAIL(&journal->written, &batch->mail, link);
	loop_defer(journal->thread.loop, &journal->task);
}

/* ---- the cluster thread ---- */

/* Purge numbers start at the clock, so they are not reused even if none of them is saved. */
static int journal_open_file(struct journal *journal)
{
	CLEANUP(fd_drop)
	int fd = open(journal->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	int r = fd < 0 ? err_new(-errno) : 0;

	if (!storage_is_unwritable(r))
		return r;
	LOG_WARN("cluster.events_unsaved", kv_str("file", journal->path), kv_err(r));
	journal->r = r;
	journal->is_truncated = journal->awaits_disk = true;
	return 0;
}

int journal_open(const char *dir, void (*fn)(void *arg, const struct signed_event *event),
		 void *arg, const struct journal_out *out, struct journal **ret_journal)
{
	struct journal *journal = OBJ_NEW(struct journal, JOURNAL_KIND);
	char path[SMALL_FILE_PATH_MAX];

	if (!journal)
		return err_new(-ENOMEM);
	journal->out = *out;
	journal->compact_bytes = COMPACT_BYTES;
	STAILQ_INIT(&journal->written);
	journal->task = (struct loop_task){ .fn = journal_sync, .arg = journal };
	int r = small_file_path(dir, JOURNAL_FILE, path);
	journal->path = r == 0 ? strdup(path) : NULL;
	if (r == 0 && !journal->path)
		r = err_new(-ENOMEM);
	if (r == 0)
		r = journal_open_file(journal);
	if (r == 0)
		r = journal_load(journal, fn, arg);
	if (r == 0)
		r = loop_thread_init(&journal->thread, "events", NULL, NULL);
	if (r == 0)
		r = loop_thread_start(&journal->thread);
	if (r < 0) {
		LOG_ERROR("cluster.journal", kv_str("file", path), kv_err(r),
			  kv_str("msg", "cannot open the purge journal in cluster.identity"));
		journal_close(journal);
		return err_pass(r);
	}
	*ret_journal = journal;
	return 0;
}

void journal_close(struct journal *journal)
{
	if (!journal)
		return;
	loop_thread_stop(&journal->thread);
	loop_thread_fini(&journal->thread);
	free(journal->path);
	OBJ_FREE(journal);
}

bool journal_needs_rewrite(const struct journal *journal)
{
	return journal->n_bytes > journal->compact_bytes ||
	       __atomic_load_n(&journal->is_truncated, __ATOMIC_ACQUIRE);
}

bool journal_can_recover(const struct journal *journal)
{
	return __atomic_load_n(&journal->awaits_disk, __ATOMIC_ACQUIRE) &&
	       storage_has_space(journal->path);
}

int journal_write(struct journal *journal, struct buf *records, bool is_rewrite, uint64_t number)
{
	struct journal_batch *batch = calloc(1, sizeof(*batch));

	MUST(journal->kind == JOURNAL_KIND);
	if (!batch) {
		buf_fini(records);
		return err_new(-ENOMEM);
	}
	*batch = (struct journal_batch){ .mail = { .fn = on_journal_batch },
					 .journal = journal,
					 .out = journal->out,
					 .records = *records,
					 .is_rewrite = is_rewrite,
					 .number = number };
	if (is_rewrite) {
		journal->n_bytes = 0;
		journal->compact_bytes = MAX(2 * records->len, (size_t)COMPACT_BYTES);
		__atomic_store_n(&journal->is_truncated, false, __ATOMIC_RELEASE);
		__atomic_store_n(&journal->awaits_disk, false, __ATOMIC_RELEASE);
	}
	journal->n_bytes += records->len;
	mailbox_post(&journal->thread.mailbox, &batch->mail);
	return 0;
}
