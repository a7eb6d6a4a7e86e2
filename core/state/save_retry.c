/* SPDX-License-Identifier: Apache-2.0
 *
 * save_retry: the retry thread starts with the first failed write. It holds the lock while it
 * writes, which orders its write before any newer one to the same file.
 */
#include "core/state/save_retry.h"

#include <bsd/sys/queue.h>
#include <libgen.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <time.h>

#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/log/log_message.h"

struct pending {
	LIST_ENTRY(pending) link;
	const struct format *format;
	char path[SMALL_FILE_PATH_MAX];
	mode_t mode;
	size_t len;
	uint8_t bytes[];
};

static struct {
	pthread_mutex_t lock; /* protects what follows */
	pthread_cond_t stopped;
	bool is_started, has_thread;
	pthread_t thread;
	LIST_HEAD(, pending) files;
} retries = { .lock = PTHREAD_MUTEX_INITIALIZER, .stopped = PTHREAD_COND_INITIALIZER };

bool storage_has_space(const char *path)
{
	char copy[SMALL_FILE_PATH_MAX];
	struct statvfs fs;

	snprintf(copy, sizeof(copy), "%s", path);
	char *directory = dirname(copy);
	if (statvfs(directory, &fs) < 0 && statvfs(dirname(directory), &fs) < 0)
		return true;
	/* File systems without a limit report a total of 0. */
	return !(fs.f_flag & ST_RDONLY) && (fs.f_bfree > 0 || fs.f_blocks == 0) &&
	       (fs.f_ffree > 0 || fs.f_files == 0);
}

static void pending_free(struct pending *file)
{
	LIST_REMOVE(file, link);
	explicit_bzero(file->bytes, file->len); /* it may be a keyring */
	free(file);
}

static void retry(struct pending *file)
{
	if (!storage_has_space(file->path))
		return;
	int r = format_check(file->format, file->path);
	if (r == 0)
		r = small_file_write(file->path, span_of(file->bytes, file->len), file->mode);
	if (storage_is_unwritable(r))
		return;
	if (r < 0)
		LOG_ERROR("storage.unsaved", kv_str("file", file->path), kv_err(r),
			  kv_str("msg", "the retried write failed; it is not retried again"));
	else
		LOG_INFO("storage.saved", kv_str("file", file->path));
	pending_free(file);
	if (LIST_EMPTY(&retries.files))
		log_reminders_reset(); /* the next outage is reported at once */
}

static void *retry_thread(void *arg)
{
	struct pending *file, *next;
	struct timespec until;

	(void)arg;
	pthread_mutex_lock(&retries.lock);
	while (retries.is_started) {
		clock_gettime(CLOCK_REALTIME, &until);
		until.tv_sec += STORAGE_RETRY_MS / 1000;
		pthread_cond_timedwait(&retries.stopped, &retries.lock, &until);
		LIST_FOREACH_SAFE (file, &retries.files, link, next)
			retry(file);
	}
	pthread_mutex_unlock(&retries.lock);
	return NULL;
}

void storage_retries_start(void)
{
	pthread_mutex_lock(&retries.lock);
	retries.is_started = true;
	pthread_mutex_unlock(&retries.lock);
}

void storage_retries_stop(void)
{
	struct pending *file, *next;

	pthread_mutex_lock(&retries.lock);
	bool has_thread = retries.has_thread;
	retries.is_started = retries.has_thread = false;
	LIST_FOREACH_SAFE (file, &retries.files, link, next)
		pending_free(file);
	pthread_cond_signal(&retries.stopped);
	pthread_mutex_unlock(&retries.lock);
	if (has_thread)
		pthread_join(retries.thread, NULL);
}

void storage_retry_cancel(const char *path)
{
	struct pending *file, *next;

	pthread_mutex_lock(&retries.lock);
	LIST_FOREACH_SAFE (file, &retries.files, link, next) {
		if (strcmp(file->path, path) == 0)
			pending_free(file);
	}
	pthread_mutex_unlock(&retries.lock);
}

void storage_retry_write(const struct format *format, const char *path, struct span bytes,
			 mode_t mode)
{
	struct pending *file = malloc(sizeof(*file) + bytes.len);

	if (!file)
		return;
	*file = (struct pending){ .format = format, .mode = mode, .len = bytes.len };
	snprintf(file->path, sizeof(file->path), "%s", path);
	if (bytes.len)
		memcpy(file->bytes, bytes.at, bytes.len);
	storage_retry_cancel(path);
	pthread_mutex_lock(&retries.lock);
	LIST_INSERT_HEAD(&retries.files, file, link);
	if (!retries.is_started || strlen(path) >= sizeof(file->path))
		pending_free(file);
	else if (!retries.has_thread)
		retries.has_thread = pthread_create(&retries.thread, NULL, retry_thread, NULL) == 0;
	pthread_mutex_unlock(&retries.lock);
}
