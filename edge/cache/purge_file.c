/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_file: each purge appends one checksummed entry. When the file has twice as many entries as
 * the log keeps, it is replaced by a compacted one. The entries of one event loop iteration are
 * written and synced together at its end.
 */
#include "edge/cache/purge_file.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/event/loop_thread.h"
#include "core/log/log.h"
#include "core/state/format_version.h"

#define PURGE_FILE_KIND OBJ_KIND('p', 'r', 'g', 'f')

enum {
	VERSION = 1,
	FILE_MAX_BYTES = 64 << 20,
	NUMBERS_PER_S_BITS = 20,
	KIND_HEARD = PURGE_N_KINDS, /* an entry with the last number applied from a source */
};

struct entry {
	uint64_t checksum; /* covers the rest of the entry and its text */
	uint64_t number;
	uint32_t text_len;
	uint8_t version, kind, how, zero;
};
_Static_assert(sizeof(struct entry) == 24, "an entry has no holes");

struct purge_file {
	uint32_t kind;
	char *path; /* owned */
	struct loop_thread thread;
	/* Used by the purging thread: */
	size_t n_entries; /* in the file, including pending ones */
	/* Atomic: the file was truncated, so the whole log must be written again. */
	bool is_cut;
	/* Used by the file's thread once it runs: */
	int fd;
	struct buf text; /* pending entries */
	bool is_whole;   /* `text` is the whole log, and replaces the file */
	bool is_empty;   /* truncated; appends are ignored until the whole log is rewritten */
	int cut_r;       /* with `is_empty`; 0 if the truncation is durable */
	STAILQ_HEAD(, mail) syncs;
	struct loop_task task;
};

struct order {
	struct mail mail;
	struct purge_file *file;
	struct buf text; /* entries to write */
	bool is_whole;
	struct purge_sync *sync; /* may be NULL */
};

static uint64_t checksum_of(const struct entry *entry, struct span text)
{
	const uint8_t *after = (const uint8_t *)entry + sizeof(entry->checksum);
	uint64_t head = hash_fixed(span_of(after, sizeof(*entry) - sizeof(entry->checksum)),
				   entry->version);

	return hash_fixed(text, head);
}

static void entry_add(struct buf *out, struct entry entry, struct span text)
{
	entry.version = VERSION;
	entry.text_len = (uint32_t)text.len;
	entry.checksum = checksum_of(&entry, text);
	buf_add(out, span_of(&entry, sizeof(entry)));
	buf_add(out, text);
}

static void purge_put(struct buf *out, const struct purge *purge, uint64_t number)
{
	const struct entry entry = {
		.number = number,
		.kind = (uint8_t)purge->kind,
		.how = (uint8_t)purge->how,
	};

	entry_add(out, entry, purge->text);
}

static void heard_put(struct buf *out, struct span source, uint64_t number)
{
	entry_add(out, (struct entry){ .number = number, .kind = KIND_HEARD }, source);
}

/* Consumes one entry of any version. Returns false if it is torn, as after a crash. */
static bool entry_cut(struct span *rest, struct entry *ret_entry, struct span *ret_text)
{
	struct entry entry;

	if (rest->len < sizeof(entry))
		return false;
	memcpy(&entry, rest->at, sizeof(entry));
	struct span text = span_from(*rest, sizeof(entry));
	if (entry.text_len > text.len)
		return false;
	text = span_first(text, entry.text_len);
	if (entry.checksum != checksum_of(&entry, text))
		return false;
	*ret_entry = entry;
	*ret_text = text;
	*rest = span_from(*rest, sizeof(entry) + text.len);
	return true;
}

static int entry_take(const struct entry *entry, struct span text, struct purge_log *log)
{
	const struct purge purge = { (enum purge_kind)entry->kind, (enum purge_how)entry->how,
				     text };

	if (entry->kind > KIND_HEARD || entry->how > PURGE_DOUBTED || text.len > PURGE_MAX_BYTES)
		return 0; /* a kind of entry that a later release added */
	if (entry->kind == KIND_HEARD)
		return err_pass(purge_sources_hear(purge_log_sources(log), text, entry->number));
	return err_pass(purge_restore(log, &purge, entry->number));
}

/* Serializes the whole log, and returns the number of entries. */
static size_t whole_put(struct buf *out, struct purge_log *log)
{
	const struct purge_sources *sources = purge_log_sources(log);
	size_t n = purge_each(log, purge_put, out);

	for (size_t i = 0; i < sources->n; i++)
		heard_put(out, span_str(sources->at[i].name), sources->at[i].number);
	return n + sources->n;
}

/* ---- the file -------------------------------------------------------------------------------- */

static int bytes_append(int fd, struct span bytes)
{
	int r = fd_write_all(fd, bytes);

	if (r < 0)
		return err_pass(r);
	return fdatasync(fd) < 0 ? err_new(-errno) : 0;
}

static int file_read(int fd, struct buf *text)
{
	for (;;) {
		uint8_t *room = buf_room(text, 65536);
		if (!room)
			return err_new(-ENOMEM);
		ssize_t n = read(fd, room, 65536);
		if (n < 0)
			return err_new(-errno);
		if (n == 0)
			return 0;
		buf_grew(text, (size_t)n);
	}
}

/* Writes the first entry, which makes every object older than the file revalidate. */
static int file_begin(struct purge_file *file, struct purge_log *log, uint64_t number)
{
	const struct purge first = { PURGE_ALL, PURGE_DOUBTED, SPAN_NONE };
	struct buf out;

	buf_init(&out, 4096);
	purge_put(&out, &first, number);
	int r = file->fd >= 0 && ftruncate(file->fd, 0) < 0 ? err_new(-errno) : 0;
	if (r == 0 && file->fd >= 0)
		r = bytes_append(file->fd, buf_span(&out));
	buf_fini(&out);
	/* Without this entry, the next start revalidates everything. The next purge writes it. */
	if (file->fd < 0 || storage_is_unwritable(r)) {
		file->is_cut = file->is_empty = true;
		r = 0;
	}
	file->n_entries = 1;
	return r < 0 ? err_pass(r) : err_pass(purge_restore(log, &first, number));
}

/* Loads entries up to the first corrupt one, as after a crash, and truncates the rest. */
static int entries_take(struct purge_file *file, struct purge_log *log, struct span all)
{
	struct span rest = all, text;
	struct entry entry;

	while (entry_cut(&rest, &entry, &text)) {
		int r = format_check_version(file->path, entry.version);
		if (r == 0)
			r = entry_take(&entry, text, log);
		if (r < 0)
			return err_pass(r);
		file->n_entries++;
	}
	if (rest.len && ftruncate(file->fd, (off_t)(all.len - rest.len)) < 0)
		return err_new(-errno);
	return 0;
}

static int file_load(struct purge_file *file, struct purge_log *log, int64_t now_s)
{
	struct buf text;

	buf_init(&text, FILE_MAX_BYTES);
	int r = format_check(&format_plain, file->path);
	if (r == 0 && file->fd >= 0)
		r = file_read(file->fd, &text);
	if (r == 0)
		r = entries_take(file, log, buf_span(&text));
	buf_fini(&text);
	if (r == 0 && file->n_entries == 0)
		r = file_begin(file, log, (uint64_t)now_s << NUMBERS_PER_S_BITS);
	return err_pass(r);
}

/* For a log that could not be created at the start. */
static int directory_make(const char *path)
{
	CLEANUP(free_drop) char *copy = strdup(path);

	if (!copy)
		return err_new(-ENOMEM);
	return mkdir(dirname(copy), 0700) < 0 && errno != EEXIST ? err_new(-errno) : 0;
}

/* Replaces the file with `text`. A failure leaves the old file. */
static int file_renew(struct purge_file *file, struct span text)
{
	char path[4096];
	int len = snprintf(path, sizeof(path), "%s.new", file->path);

	if (len < 0 || (size_t)len >= sizeof(path))
		return err_new(-ENAMETOOLONG);
	int r = file->fd < 0 ? directory_make(path) : 0;
	if (r < 0)
		return err_pass(r);
	CLEANUP(fd_drop)
	int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600);
	r = fd < 0 ? err_new(-errno) : bytes_append(fd, text);
	if (r == 0 && rename(path, file->path) < 0)
		r = err_new(-errno);
	if (r < 0) {
		unlink(path); /* the disk may be full */
		return err_pass(r);
	}
	fd_drop(&file->fd);
	file->fd = TAKE_FD(fd);
	return 0;
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* After a failed write, an empty file tells the next run that purges are missing. */
static int file_cut(struct purge_file *file, int why)
{
	int r = file->fd >= 0 && (ftruncate(file->fd, 0) < 0 || fdatasync(file->fd) < 0) ? why : 0;

	if (!__atomic_exchange_n(&file->is_cut, true, __ATOMIC_RELEASE))
		LOG_ERROR("cache.purges", kv_str("path", file->path), kv_err(why),
			  kv_str("then",
				 r == 0 ? "after a restart, all cached objects are revalidated"
					: "after a restart, purged objects may be served"));
	return r;
}

static void text_write(struct purge_file *file)
{
	int r = file->text.failed ? err_new(-ENOMEM) : 0;

	if (file->is_empty && !file->is_whole)
		return;
	if (r == 0 && file->text.len)
		r = file->is_whole ? file_renew(file, buf_span(&file->text))
				   : bytes_append(file->fd, buf_span(&file->text));
	file->is_empty = r < 0;
	if (r < 0)
		file->cut_r = file_cut(file, r);
}

static void on_turn_end(void *arg)
{
	struct purge_file *file = OBJ_CAST(struct purge_file, arg, PURGE_FILE_KIND);
	struct mail *mail;

	text_write(file);
	buf_fini(&file->text);
	buf_init(&file->text, FILE_MAX_BYTES);
	file->is_whole = false;
	while ((mail = STAILQ_FIRST(&file->syncs))) {
		struct purge_sync *sync = CONTAINER_OF(mail, struct purge_sync, mail);
		STAILQ_REMOVE_HEAD(&file->syncs, link);
		sync->r = file->is_empty ? file->cut_r : 0;
		mailbox_post(sync->mailbox, mail);
	}
}

/* No mail is dropped: the mailbox closes after the thread ends, when nothing posts any more. */
static void on_order(struct mail *mail, bool dropped)
{
	struct order *order = CONTAINER_OF(mail, struct order, mail);
	struct purge_file *file = order->file;

	MUST(!dropped);
	if (order->is_whole) {
		buf_empty(&file->text);
		file->is_whole = true;
	}
	buf_add(&file->text, buf_span(&order->text));
	file->text.failed |= order->text.failed;
	if (order->sync)
		STAILQ_INSERT_TAIL(&file->syncs, &order->sync->mail, link);
	loop_defer(file->thread.loop, &file->task);
	buf_fini(&order->text);
	free(order);
}

/* ---- the purging thread ---------------------------------------------------------------------- */

int purge_file_open(const char *path, int64_t now_s, struct purge_file **ret_file,
		    struct purge_log **ret_log)
{
	struct purge_file *file = OBJ_NEW(struct purge_file, PURGE_FILE_KIND);

	if (!file)
		return err_new(-ENOMEM);
	STAILQ_INIT(&file->syncs);
	buf_init(&file->text, FILE_MAX_BYTES);
	file->task = (struct loop_task){ .fn = on_turn_end, .arg = file };
	file->fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	int r = file->fd < 0 ? err_new(-errno) : 0;
	/* A missing log, or its directory, is created later. An existing log that cannot be
	 * extended must not be continued in memory: the next start would use the same purge numbers
	 * again. */
	if (r == 0 || (r == -ENOENT && !storage_has_space(path)) ||
	    (storage_is_unwritable(r) && access(path, F_OK) < 0))
		r = purge_log_new(ret_log);
	if (r < 0) {
		purge_file_close(file);
		return err_pass(r);
	}
	file->path = strdup(path);
	r = file->path ? file_load(file, *ret_log, now_s) : err_new(-ENOMEM);
	if (r == 0)
		r = loop_thread_init(&file->thread, "purges", NULL, NULL);
	if (r == 0)
		r = loop_thread_start(&file->thread);
	if (r < 0) {
		purge_log_free(*ret_log);
		purge_file_close(file);
		return err_pass(r);
	}
	*ret_file = file;
	return 0;
}

void purge_file_close(struct purge_file *file)
{
	if (!file)
		return;
	loop_thread_stop(&file->thread);
	loop_thread_fini(&file->thread);
	buf_fini(&file->text);
	fd_drop(&file->fd);
	free(file->path);
	OBJ_FREE(file);
}

static struct order *order_new(struct purge_file *file)
{
	struct order *order = calloc(1, sizeof(*order));

	MUST(file->kind == PURGE_FILE_KIND);
	if (!order)
		return NULL;
	order->mail.fn = on_order;
	order->file = file;
	buf_init(&order->text, FILE_MAX_BYTES);
	return order;
}

/* Sends one new entry, or the whole log if the file was truncated or needs compaction. */
static void order_send(struct order *order, struct purge_log *log)
{
	struct purge_file *file = order->file;

	file->n_entries++;
	if (__atomic_exchange_n(&file->is_cut, false, __ATOMIC_ACQUIRE) ||
	    file->n_entries > 2 * (size_t)PURGE_KEPT) {
		buf_empty(&order->text);
		file->n_entries = whole_put(&order->text, log);
		order->is_whole = true;
	}
	mailbox_post(&file->thread.mailbox, &order->mail);
}

int purge_file_add(struct purge_file *file, struct purge_log *log, const struct purge *purge,
		   uint64_t *ret_number)
{
	struct order *order = order_new(file);
	int r = order ? purge_add(log, purge, ret_number) : err_new(-ENOMEM);

	if (r < 0) {
		free(order);
		return err_pass(r);
	}
	purge_put(&order->text, purge, *ret_number);
	order_send(order, log);
	return 0;
}

int purge_file_hear(struct purge_file *file, struct purge_log *log, struct span source,
		    uint64_t number)
{
	struct order *order = order_new(file);
	int r = order ? purge_sources_hear(purge_log_sources(log), source, number)
		      : err_new(-ENOMEM);

	if (r < 0) {
		free(order);
		return err_pass(r);
	}
	heard_put(&order->text, source, number);
	order_send(order, log);
	return 0;
}

void purge_file_sync(struct purge_file *file, struct purge_sync *sync)
{
	struct order *order = order_new(file);

	if (!order) {
		sync->r = err_new(-ENOMEM);
		mailbox_post(sync->mailbox, &sync->mail);
		return;
	}
	order->sync = sync;
	mailbox_post(&file->thread.mailbox, &order->mail);
}
