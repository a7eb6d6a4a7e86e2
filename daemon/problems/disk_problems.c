/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_problems: reports the directories that hang or cannot be written. A probe finds a fault in
 * the state directories before a save does.
 */
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "core/base/obj.h"
#include "core/base/whole_second.h"
#include "core/state/state_file.h"
#include "daemon/feature/feature.h"
#include "daemon/problems/problem.h"

enum { PROBE_MS = 2000 };
enum { STATE_DIR, IDENTITY_DIR, N_DIRS };

struct disk_problems {
	struct loop *loop;
	struct problem_source source;
	struct loop_timer timer;
	const char *dirs[N_DIRS]; /* each may be NULL */
	int errors[N_DIRS];
	struct problem_list *list; /* during a report */
};

/* The file has no name, so nothing is left behind. */
static int write_and_read_back(const char *dir)
{
	CLEANUP(fd_drop) int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	char byte = 0;

	if (fd < 0 || write(fd, "m", 1) < 0 || pread(fd, &byte, 1, 0) < 0)
		return err_new(-errno);
	return byte == 'm' ? 0 : err_new(-EIO);
}

/* A write would keep an idle disk busy, and prove nothing, because the page cache absorbs it. Only
 * a FUSE server sees the data. */
static int probe_directory(const struct disk_op *op)
{
	CLEANUP(fd_drop) int fd = open(op->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct statfs fs;

	if (fd < 0 || fstatfs(fd, &fs) < 0)
		return err_new(-errno);
	if (fs.f_flags & ST_RDONLY)
		return err_new(-EROFS);
	if (fs.f_blocks && !fs.f_bfree)
		return err_new(-ENOSPC);
	return fs.f_type == FUSE_SUPER_MAGIC ? err_pass(write_and_read_back(op->path)) : 0;
}

static void on_disk_probe_timer(void *arg)
{
	struct disk_problems *disks = arg;
	int64_t limit_ms = disk_call_set_limit(DISK_POLL_MS);
	char path[SMALL_FILE_PATH_MAX];

	for (size_t i = 0; i < N_DIRS; i++) {
		if (disks->dirs[i] && small_file_path(disks->dirs[i], ".", path) == 0)
			disks->errors[i] =
				disk_call((struct disk_op){ probe_directory, .path = path });
	}
	disk_call_set_limit(limit_ms);
	loop_timer_set(&disks->timer,
		       whole_second_near(mono_add_ms(loop_now(disks->loop), PROBE_MS)));
}

static void add_disk_problem(struct span dir, int r, void *arg)
{
	const struct disk_problems *disks = arg;

	/* A read-only identity directory, such as a Kubernetes Secret, is a supported set-up. */
	if (r == -EROFS && span_eq(dir, span_str(disks->dirs[IDENTITY_DIR])))
		return;
	problem_add(disks->list, PROBLEM_WARNING, "disk",
		    "{member} cannot use %.*s, so a restart may lose recent changes: %s",
		    (int)dir.len, (const char *)dir.at, err_text(r));
}

static void disk_problems_report(struct problem_list *list, void *arg)
{
	struct disk_problems *disks = arg;

	disks->list = list;
	for (size_t i = 0; i < N_DIRS; i++) {
		/* An abandoned probe is reported once it is overdue. */
		if (disk_error_is_transient(disks->errors[i]) && disks->errors[i] != -DISK_EHUNG)
			add_disk_problem(span_str(disks->dirs[i]), disks->errors[i], disks);
	}
	(void)disk_calls_overdue(add_disk_problem, disks);
	state_files_each_unsaved(add_disk_problem, disks);
}

static int disk_problems_open(const struct feature_env *env, void **ret_state)
{
	struct disk_problems *disks = *ret_state = malloc(sizeof(*disks));

	if (!disks)
		return err_new(-ENOMEM);
	*disks = (struct disk_problems){
		.loop = env->loop,
		.source = { .fn = disk_problems_report, .arg = disks },
		.dirs = { env->state_dir, env->cluster_conf ? env->cluster_conf->identity : NULL },
	};
	problem_source_add(&disks->source);
	loop_timer_init(&disks->timer, env->loop, on_disk_probe_timer, disks);
	loop_timer_set(&disks->timer, mono_add_ms(loop_now(env->loop), PROBE_MS));
	return 0;
}

static void disk_problems_close(void *state)
{
	struct disk_problems *disks = state;

	loop_timer_stop(&disks->timer);
	problem_source_remove(&disks->source);
	free(disks);
}

const struct feature disk_problems_feature = { .open = disk_problems_open,
					       .close = disk_problems_close };
