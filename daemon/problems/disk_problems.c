/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_problems: reports the directories that hang or cannot be written. A probe finds a fault in
 * the state directories before a save does. Its file has no name, so nothing is left behind.
 */
#include <fcntl.h>

#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "daemon/feature/feature.h"
#include "daemon/problems/problem.h"

enum { PROBE_MS = 2000, N_DIRS = 2 };

struct disk_problems {
	struct loop *loop;
	struct problem_source source;
	struct loop_timer timer;
	const char *dirs[N_DIRS]; /* each may be NULL */
	int errors[N_DIRS];
};

static int write_and_read_back(const struct disk_op *op)
{
	CLEANUP(fd_drop) int fd = open(op->path, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	char byte = 0;

	if (fd < 0 || write(fd, "m", 1) < 0 || pread(fd, &byte, 1, 0) < 0)
		return err_new(-errno);
	return byte == 'm' ? 0 : err_new(-EIO);
}

static void on_disk_probe_timer(void *arg)
{
	struct disk_problems *disks = arg;
	int64_t limit_ms = disk_call_set_limit(DISK_POLL_MS);
	char path[SMALL_FILE_PATH_MAX];

	for (size_t i = 0; i < N_DIRS; i++) {
		if (disks->dirs[i] && small_file_path(disks->dirs[i], ".", path) == 0)
			disks->errors[i] =
				disk_call((struct disk_op){ write_and_read_back, .path = path });
	}
	disk_call_set_limit(limit_ms);
	loop_timer_set(&disks->timer, mono_add_ms(loop_now(disks->loop), PROBE_MS));
}

static void add_disk_problem(struct span dir, int r, void *list)
{
	problem_add(list, PROBLEM_WARNING, "disk",
		    "{member} cannot use %.*s, so a restart may lose recent changes: %s",
		    (int)dir.len, (const char *)dir.at, err_text(r));
}

static void disk_problems_report(struct problem_list *list, void *arg)
{
	const struct disk_problems *disks = arg;

	for (size_t i = 0; i < N_DIRS; i++) {
		/* An abandoned probe is reported once it is overdue. */
		if (disk_error_is_transient(disks->errors[i]) && disks->errors[i] != -DISK_EHUNG)
			add_disk_problem(span_str(disks->dirs[i]), disks->errors[i], list);
	}
	(void)disk_calls_overdue(add_disk_problem, list);
	state_files_each_unsaved(add_disk_problem, list);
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
