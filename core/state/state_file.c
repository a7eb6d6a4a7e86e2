/* SPDX-License-Identifier: Apache-2.0
 *
 * state_file: saves state files, optionally in the background, and retries on a failing disk.
 *
 * The retry thread and the writer threads start on first use. None holds its lock while it writes,
 * so no other thread waits for the disk behind them. A save cancels the file's retry, and
 * disk_call() orders it after a retry that has begun. The writers' queue is a hash table by path,
 * which keeps the order of insertion. The configuration parser reads JSON, a subset of YAML.
 */
#include "core/state/state_file.h"

#include <bsd/sys/queue.h>
#include <pthread.h>
#include <stdio.h>

#include "core/base/obj.h"
#include "core/base/thread.h"
#include "core/conf/conf_priv.h"
#include "core/log/log.h"
#include "core/log/log_message.h"

enum {
	MAX_JSON_BYTES = 8 << 20,
	MAX_WRITERS = 3, /* for the identity directory, the state directory and one below it */
};

const struct state_file state_plain = { .format = &format_plain, .mode = 0600 },
			state_plain_cache = { .format = &format_plain,
					      .mode = 0600,
					      .no_sync = true },
			state_json = { .format = &format_json, .mode = 0600 },
			state_json_cache = { .format = &format_json,
					     .mode = 0600,
					     .no_sync = true };
const struct state_file state_json_message = {
	.format = &format_json, .mode = 0600, .no_sync = true, .no_retry = true, .is_shared = true
};

/* ---- retries ---- */

struct pending_save {
	TAILQ_ENTRY(pending_save) link;
	uint64_t round; /* of the last attempt */
	int r;          /* its error; 0: none was made. After a permanent one, it stays listed. */
	bool is_cancelled;
	bool is_removal; /* only while it is held */
	struct state_file kind;
	char path[SMALL_FILE_PATH_MAX];
	size_t len;
	uint8_t bytes[];
};

static struct {
	pthread_mutex_t lock; /* protects what follows */
	pthread_cond_t wake;
	bool is_started, has_thread;
	pthread_t thread;
	TAILQ_HEAD(, pending_save) files;
	struct pending_save *running; /* the retry thread frees it */
} retries = { .lock = PTHREAD_MUTEX_INITIALIZER,
	      .wake = PTHREAD_COND_INITIALIZER,
	      .files = TAILQ_HEAD_INITIALIZER(retries.files) };

static struct pending_save *pending_save_new(const struct state_file *kind, const char *path,
					     struct span bytes)
{
	struct pending_save *file = malloc(sizeof(*file) + bytes.len);

	if (!file)
		return NULL;
	*file = (struct pending_save){ .kind = *kind, .len = bytes.len };
	snprintf(file->path, sizeof(file->path), "%s", path);
	if (bytes.len)
		memcpy(file->bytes, bytes.at, bytes.len);
	return file;
}

static void pending_save_free(struct pending_save *file)
{
	explicit_bzero(file->bytes, file->len); /* it may be a keyring */
	free(file);
}

static void pending_save_drop(struct pending_save *file)
{
	if (!file->is_cancelled)
		TAILQ_REMOVE(&retries.files, file, link);
	file->is_cancelled = true;
	if (file != retries.running)
		pending_save_free(file);
}

/* Returns 1 if the retry was cancelled. */
static int write_pending_save(const struct disk_op *op)
{
	pthread_mutex_lock(&retries.lock);
	const struct pending_save *file = retries.running->is_cancelled ? NULL : retries.running;
	pthread_mutex_unlock(&retries.lock);
	if (!file)
		return 1;
	if (storage_is_unwritable(file->r) && !storage_has_space(op->path))
		return file->r;
	int r = format_check(file->kind.format, op->path);
	return r < 0 ? r : small_file_write(op->path, op->in, file->kind.mode);
}

static bool has_failed_for_good(const struct pending_save *file)
{
	return file->r < 0 && !disk_error_is_transient(file->r);
}

static struct pending_save *next_retry(uint64_t round)
{
	struct pending_save *file = TAILQ_FIRST(&retries.files);

	while (file && (file->round == round || has_failed_for_good(file)))
		file = TAILQ_NEXT(file, link);
	return file;
}

/* With the lock held, which it releases meanwhile. */
static void retry_save(struct pending_save *file, uint64_t round)
{
	file->round = round;
	retries.running = file;
	pthread_mutex_unlock(&retries.lock);
	int r = disk_call((struct disk_op){ write_pending_save, file->path,
					    span_of(file->bytes, file->len), .is_write = true });
	if (r == 0)
		LOG_INFO("storage.saved", kv_str("file", file->path));
	else if (r < 0 && !disk_error_is_transient(r))
		LOG_ERROR("storage.unsaved", kv_str("file", file->path), kv_err(r),
			  kv_str("msg", "the retried write failed; it is not retried again"));
	pthread_mutex_lock(&retries.lock);
	retries.running = NULL;
	file->r = r;
	if (file->is_cancelled || r == 0)
		pending_save_drop(file);
	if (!next_retry(round + 1))
		log_reminders_reset(); /* the next outage is reported at once */
}

static void *save_retry_thread(void *arg)
{
	struct timespec until;

	pthread_mutex_lock(&retries.lock);
	for (uint64_t round = 1; retries.is_started; round++) {
		for (struct pending_save *file; (file = next_retry(round));)
			retry_save(file, round);
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec += STORAGE_RETRY_MS / 1000;
		if (retries.is_started)
			pthread_cond_clockwait(&retries.wake, &retries.lock, CLOCK_MONOTONIC,
					       &until);
	}
	pthread_mutex_unlock(&retries.lock);
	return arg;
}

static int join_retry_thread(const struct disk_op *op)
{
	return -pthread_join((pthread_t)op->args[0], NULL);
}

static void state_files_stop_retries(void)
{
	struct pending_save *file, *next;

	pthread_mutex_lock(&retries.lock);
	bool has_thread = retries.has_thread;
	retries.is_started = retries.has_thread = false;
	TAILQ_FOREACH_SAFE (file, &retries.files, link, next)
		pending_save_drop(file);
	pthread_cond_signal(&retries.wake);
	pthread_mutex_unlock(&retries.lock);
	if (has_thread)
		(void)disk_call(
			(struct disk_op){ join_retry_thread, "", .args = { retries.thread } });
}

/* Before each write or removal, so that a retry cannot undo it. */
static void save_retry_cancel(const char *path)
{
	struct pending_save *file, *next;

	pthread_mutex_lock(&retries.lock);
	TAILQ_FOREACH_SAFE (file, &retries.files, link, next) {
		if (strcmp(file->path, path) == 0)
			pending_save_drop(file);
	}
	pthread_mutex_unlock(&retries.lock);
}

void state_files_each_unsaved(void (*fn)(struct span dir, int r, void *arg), void *arg)
{
	const struct pending_save *file;

	pthread_mutex_lock(&retries.lock);
	TAILQ_FOREACH (file, &retries.files, link) {
		if (disk_error_is_transient(file->r))
			fn(disk_dir_of(file->path), file->r, arg);
	}
	pthread_mutex_unlock(&retries.lock);
}

void state_file_retry(const struct state_file *kind, const char *path, struct span bytes)
{
	struct pending_save *file = pending_save_new(kind, path, bytes);

	MUST(!kind->no_retry);
	if (!file)
		return;
	save_retry_cancel(path);
	pthread_mutex_lock(&retries.lock);
	TAILQ_INSERT_TAIL(&retries.files, file, link);
	if (!retries.is_started || strlen(path) >= sizeof(file->path))
		pending_save_drop(file);
	else if (!retries.has_thread)
		retries.has_thread =
			thread_create("state-retry", save_retry_thread, NULL, &retries.thread) == 0;
	if (disk_call_hung()) /* the disk may be only slow, so the retry starts at once */
		pthread_cond_signal(&retries.wake);
	pthread_mutex_unlock(&retries.lock);
}

/* ---- ownership ---- */

static struct {
	pthread_mutex_t lock; /* protects `held`, and the end of STATE_DIR_AWAITED */
	_Atomic enum state_dir_phase phase;
	TAILQ_HEAD(, pending_save) held; /* in the order of the calls */
} ownership = { .lock = PTHREAD_MUTEX_INITIALIZER, .held = TAILQ_HEAD_INITIALIZER(ownership.held) };

enum state_dir_phase state_dir_phase(void)
{
	return ownership.phase;
}

bool state_dir_is_owned(void)
{
	enum state_dir_phase phase = ownership.phase;

	return phase == STATE_DIR_OWNED || phase == STATE_DIR_OFFERED;
}

static int write_state_file(const struct state_file *file, const char *path, struct span bytes)
{
	save_retry_cancel(path);
	int r = format_check(file->format, path);
	if (r == 0 && file->no_sync)
		r = small_file_write_nosync(path, bytes, file->mode);
	else if (r == 0)
		r = small_file_write(path, bytes, file->mode);
	if (disk_error_is_transient(r) && !file->no_retry)
		state_file_retry(file, path, bytes);
	return err_pass(r);
}

static int unlink_state_file(const struct state_file *file, const char *path)
{
	save_retry_cancel(path);
	int r = format_check(file->format, path);

	if (r == 0)
		r = disk_unlink(path);
	return r == -ENOENT ? 0 : err_pass(r);
}

/* Returns NULL, and enters phase `next`, once nothing is held. */
static struct pending_save *take_held_change(enum state_dir_phase next)
{
	pthread_mutex_lock(&ownership.lock);
	struct pending_save *file = TAILQ_FIRST(&ownership.held);
	if (file)
		TAILQ_REMOVE(&ownership.held, file, link);
	else
		ownership.phase = next;
	pthread_mutex_unlock(&ownership.lock);
	return file;
}

static void apply_held_change(const struct pending_save *file)
{
	int r = file->is_removal ? unlink_state_file(&file->kind, file->path)
				 : write_state_file(&file->kind, file->path,
						    span_of(file->bytes, file->len));

	if (r < 0 && !disk_error_is_transient(r))
		LOG_ERROR("storage.unsaved", kv_str("file", file->path), kv_err(r),
			  kv_str("msg", "cannot save the state of start-up; make the directory "
					"writable for process.user"));
}

void state_dir_set(enum state_dir_phase next)
{
	if (next == STATE_DIR_RELEASED && state_dir_is_owned())
		state_files_flush();
	for (struct pending_save *file; (file = take_held_change(next));) {
		if (next == STATE_DIR_OWNED)
			apply_held_change(file);
		pending_save_free(file);
	}
	if (next == STATE_DIR_RELEASED)
		state_files_stop_retries();
}

enum { CHANGE_NOW = 1 };

/* Returns CHANGE_NOW, or else the result of the save or removal. */
static int admit_change(const struct state_file *kind, const char *path, struct span bytes,
			bool is_removal)
{
	struct pending_save *file;
	int r = 0;

	pthread_mutex_lock(&ownership.lock);
	bool is_needed_now = kind->is_early && ownership.phase == STATE_DIR_AWAITED;
	if (state_dir_is_owned() || kind->is_shared || is_needed_now) {
		r = CHANGE_NOW;
	} else if (kind->no_retry) {
		r = err_new(-STATE_ENOT_OWNER);
	} else if (ownership.phase == STATE_DIR_RELEASED) {
		r = 0;
	} else if ((file = pending_save_new(kind, path, bytes))) {
		file->is_removal = is_removal;
		TAILQ_INSERT_TAIL(&ownership.held, file, link);
	} else {
		r = err_new(-ENOMEM);
	}
	pthread_mutex_unlock(&ownership.lock);
	return r;
}

/* ---- loading and saving ---- */

int state_file_load(const struct state_file *file, const char *path, struct buf *buf)
{
	return format_read(file->format, path, buf);
}

int state_file_save(const struct state_file *file, const char *path, struct span bytes)
{
	MUST(!(file->mode & ~0644U));
	int r = admit_change(file, path, bytes, false);
	return err_pass(r == CHANGE_NOW ? write_state_file(file, path, bytes) : r);
}

bool state_file_has(const char *path, struct span bytes)
{
	CLEANUP(buf_fini) struct buf saved;

	buf_init(&saved, bytes.len + 1);
	bool is_same = disk_read_at(path, 0, bytes.len + 1, &saved) == 0 &&
		       span_eq(buf_span(&saved), bytes);
	if (saved.len) /* it may be a keyring */
		explicit_bzero(saved.at, saved.len);
	return is_same;
}

int state_file_create(const struct state_file *file, const char *path, struct span bytes)
{
	MUST(!(file->mode & ~0644U) && !file->no_sync);
	if (ownership.phase == STATE_DIR_RELEASED)
		return err_new(-STATE_ENOT_OWNER);
	return small_file_create(path, bytes, file->mode);
}

int state_file_remove(const struct state_file *file, const char *path)
{
	int r = admit_change(file, path, SPAN_NONE, true);

	return err_pass(r == CHANGE_NOW ? unlink_state_file(file, path) : r);
}

int state_file_save_json(const struct state_file *file, const char *path, const json_t *root)
{
	CLEANUP(buf_fini) struct buf text;

	MUST(file->format == &format_json);
	buf_init(&text, MAX_JSON_BYTES);
	json_into(&text, root);
	buf_add_byte(&text, '\n');
	return text.failed ? err_new(-ENOMEM) : state_file_save(file, path, buf_span(&text));
}

static void log_damaged(const char *path, unsigned line, unsigned column, const char *reason)
{
	LOG_ERROR("saved.wrong", kv_str("file", path), kv_uint("line", line),
		  kv_uint("column", column), kv_str("reason", reason),
		  kv_str("so", "the file is ignored"));
}

int state_json_parse(struct span text, const char *path, const struct conf_section *section,
		     struct conf **ret_conf, void **ret_root)
{
	int r = conf_read_saved(text, path, section, ret_conf, ret_root);

	if (r < 0)
		return err_pass(r);
	const struct conf_error *error = conf_error_at(*ret_conf, 0);
	if (error) {
		log_damaged(path, error->line, error->column, error->text);
		conf_free(TAKE(*ret_conf));
		*ret_root = NULL;
	}
	return 0;
}

int state_file_load_json(const char *path, const struct conf_section *section,
			 struct conf **ret_conf, void **ret_root)
{
	CLEANUP(buf_fini) struct buf text;

	*ret_conf = NULL;
	*ret_root = NULL;
	buf_init(&text, MAX_JSON_BYTES);
	int r = state_file_load(&state_json, path, &text);
	if (r < 0 && r != -ENOENT && r != -FORMAT_ENEWER)
		log_damaged(path, 0, 0, err_text(r));
	if (r < 0)
		return 0;
	return err_pass(state_json_parse(buf_span(&text), path, section, ret_conf, ret_root));
}

/* ---- background writes ---- */

static struct {
	pthread_mutex_t lock; /* protects what follows */
	pthread_cond_t changed;
	pthread_t threads[MAX_WRITERS];
	struct state_write *queue, *running[MAX_WRITERS];
	size_t n_threads, n_running;
	bool is_started;
} writer = { .lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER };

/* With the lock held. A directory has one running write, so a hung disk blocks no other. */
static const struct state_write *running_write_beside(const char *path)
{
	for (size_t i = 0; i < MAX_WRITERS; i++) {
		const struct state_write *write = writer.running[i];

		if (write && span_eq(disk_dir_of(write->path), disk_dir_of(path)))
			return write;
	}
	return NULL;
}

static bool is_write_running(const char *path)
{
	const struct state_write *write = running_write_beside(path);

	return write && strcmp(write->path, path) == 0;
}

static bool is_write_pending(const char *path)
{
	struct state_write *write;

	TABLE_FIND(writer.queue, span_str(path), write);
	return write || is_write_running(path);
}

static void *state_writer_thread(void *arg)
{
	struct state_write **running = arg;

	pthread_mutex_lock(&writer.lock);
	while (writer.queue || writer.is_started) {
		struct state_write *write = writer.queue;

		while (write && running_write_beside(write->path))
			write = write->hh.next;
		if (!write) {
			pthread_cond_wait(&writer.changed, &writer.lock);
			continue;
		}
		TABLE_DELETE(writer.queue, write);
		*running = write;
		writer.n_running++;
		pthread_mutex_unlock(&writer.lock);
		write->run(write);
		pthread_mutex_lock(&writer.lock);
		write->free(write);
		*running = NULL;
		writer.n_running--;
		pthread_cond_broadcast(&writer.changed);
	}
	pthread_mutex_unlock(&writer.lock);
	return NULL;
}

/* With the lock held. Returns NULL if no write of that path is queued. */
static struct state_write *dequeue_write(const char *path)
{
	struct state_write *write;

	TABLE_FIND(writer.queue, span_str(path), write);
	if (write)
		TABLE_DELETE(writer.queue, write);
	return write;
}

/* With the lock held. *ret_older is the queued write that `write` replaces, if there is one. */
static bool enqueue_write(struct state_write *write, struct state_write **ret_older)
{
	size_t n = writer.n_threads;

	if (n < MAX_WRITERS && thread_create("state-write", state_writer_thread, &writer.running[n],
					     &writer.threads[n]) == 0)
		writer.n_threads++;
	if (!writer.n_threads)
		return false;
	*ret_older = dequeue_write(write->path);
	write->must_sync |= *ret_older && (*ret_older)->must_sync;
	pthread_cond_broadcast(&writer.changed);
	return TABLE_ADD(writer.queue, span_str(write->path), write);
}

static int wait_for_writer(const struct disk_op *op)
{
	(void)op;
	pthread_mutex_lock(&writer.lock);
	for (size_t i = 0; i < writer.n_threads; i++)
		MUST(!pthread_equal(writer.threads[i], pthread_self())); /* deadlock */
	while (writer.queue || writer.n_running)
		pthread_cond_wait(&writer.changed, &writer.lock);
	pthread_mutex_unlock(&writer.lock);
	return 0;
}

static int wait_for_file(const struct disk_op *op)
{
	pthread_mutex_lock(&writer.lock);
	while (is_write_pending(op->path))
		pthread_cond_wait(&writer.changed, &writer.lock);
	pthread_mutex_unlock(&writer.lock);
	return 0;
}

void state_file_submit(struct state_write *write)
{
	struct state_write *older = NULL;

	MUST(write->path[0] && write->run && write->free);
	pthread_mutex_lock(&writer.lock);
	bool is_queued = writer.is_started && enqueue_write(write, &older);
	pthread_mutex_unlock(&writer.lock);
	if (older)
		older->free(older);
	if (is_queued)
		return;
	(void)wait_for_writer(NULL);
	write->run(write);
	write->free(write);
}

void state_file_run(struct state_write *write)
{
	MUST(write->path[0] && write->run && write->free);
	pthread_mutex_lock(&writer.lock);
	struct state_write *older = dequeue_write(write->path);
	bool is_running = is_write_running(write->path);
	pthread_mutex_unlock(&writer.lock);
	if (older)
		older->free(older);
	if (is_running) { /* the earlier write must not overtake this one */
		char path[sizeof(write->path)];

		memcpy(path, write->path, sizeof(path));
		state_file_submit(write);
		(void)disk_call((struct disk_op){ wait_for_file, .path = path });
		return;
	}
	write->run(write);
	write->free(write);
}

void state_files_flush(void)
{
	(void)disk_call((struct disk_op){ wait_for_writer, .path = "" });
}

int state_file_status(const char *path)
{
	const struct pending_save *file;

	pthread_mutex_lock(&writer.lock);
	bool is_writing = is_write_pending(path);
	pthread_mutex_unlock(&writer.lock);
	if (is_writing)
		return STATE_FILE_PENDING;
	int r = 0;
	pthread_mutex_lock(&retries.lock);
	TAILQ_FOREACH (file, &retries.files, link) {
		if (strcmp(file->path, path) == 0)
			r = has_failed_for_good(file) ? file->r : STATE_FILE_PENDING;
	}
	pthread_mutex_unlock(&retries.lock);
	return r;
}

void state_files_start(void)
{
	pthread_mutex_lock(&retries.lock);
	retries.is_started = true;
	pthread_mutex_unlock(&retries.lock);
	pthread_mutex_lock(&writer.lock);
	writer.is_started = true;
	pthread_mutex_unlock(&writer.lock);
}

void state_files_stop(void)
{
	pthread_mutex_lock(&writer.lock);
	size_t n_threads = writer.n_threads;
	writer.n_threads = 0;
	writer.is_started = false;
	pthread_cond_broadcast(&writer.changed);
	pthread_mutex_unlock(&writer.lock);
	for (size_t i = 0; i < n_threads; i++)
		pthread_join(writer.threads[i], NULL);
	MUST(!writer.queue);
	state_dir_set(STATE_DIR_RELEASED); /* discards the retries, and what is held */
	ownership.phase = STATE_DIR_OWNED;
}
