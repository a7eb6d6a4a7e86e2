/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_audit_log: the file is opened for the first record, and reopened within a second after
 * rotation.
 */
#include "edge/guard/waf_audit_log.h"

#include <pthread.h>
#include <sys/stat.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/log/log_fd_write.h"

#define WAF_AUDIT_KIND OBJ_KIND('w', 'a', 'u', 'd')

enum { MAX_LINE_BYTES = 1024 * 1024, ROTATION_CHECK_MS = 1000 };

struct waf_audit {
	uint32_t kind;
	char *path;
	pthread_mutex_t lock; /* guards the next fields */
	struct log_file file; /* .fd is -1 while closed */
	mono_t check_at;      /* the next check for rotation */
};

void waf_audit_free(struct waf_audit *audit)
{
	if (!audit)
		return;
	log_file_close(&audit->file);
	pthread_mutex_destroy(&audit->lock);
	free(audit->path);
	OBJ_FREE(audit);
}

int waf_audit_new(const char *path, struct waf_audit **ret_audit)
{
	struct waf_audit *audit = OBJ_NEW(struct waf_audit, WAF_AUDIT_KIND);

	if (!audit)
		return err_new(-ENOMEM);
	audit->file.fd = -1;
	pthread_mutex_init(&audit->lock, NULL);
	audit->path = strdup(path);
	if (!audit->path) {
		waf_audit_free(audit);
		return err_new(-ENOMEM);
	}
	*ret_audit = audit;
	return 0;
}

static bool waf_audit_is_current(const struct waf_audit *audit)
{
	struct stat on_disk, opened;

	return stat(audit->path, &on_disk) == 0 && fstat(audit->file.fd, &opened) == 0 &&
	       on_disk.st_ino == opened.st_ino && on_disk.st_dev == opened.st_dev;
}

/* The caller holds the lock. */
static void waf_audit_reopen(struct waf_audit *audit)
{
	struct log_file file;
	mono_t now = mono_read();

	if (audit->file.fd >= 0 && mono_diff_ms(audit->check_at, now) > 0)
		return;
	audit->check_at = mono_add_ms(now, ROTATION_CHECK_MS);
	if (audit->file.fd >= 0 && waf_audit_is_current(audit))
		return;
	int r = log_file_open(audit->path, 0, &file);
	if (r < 0) { /* keeps writing to the old file */
		LOG_ERROR("waf.audit", kv_str("file", audit->path), kv_err(r));
		return;
	}
	log_file_close(&audit->file);
	audit->file = file;
}

void waf_audit_add(struct waf_audit *audit, const json_t *record)
{
	struct buf line;

	buf_init(&line, MAX_LINE_BYTES);
	json_into(&line, record);
	buf_add_byte(&line, '\n');
	pthread_mutex_lock(&audit->lock);
	waf_audit_reopen(audit);
	if (audit->file.fd >= 0) {
		struct span lines = span_of(line.at, line.len);
		int r = line.failed ? err_new(-EFBIG) : log_file_write(&audit->file, &lines);
		if (r < 0)
			LOG_ERROR("waf.audit", kv_str("file", audit->path), kv_err(r));
	}
	pthread_mutex_unlock(&audit->lock);
	buf_fini(&line);
}
