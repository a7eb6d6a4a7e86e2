/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_call: one list has the running calls of all threads, oldest first. It orders the writes, and
 * shows which directories hang. The helper threads start on demand, and are never joined.
 */
#include "core/base/disk_call.h"

#include <bsd/sys/queue.h>
#include <dirent.h>
#include <fcntl.h>

#include "core/base/clock.h"
#include "core/base/obj.h"
#include "core/base/thread.h"

enum {
	MAX_ABANDONED = 10, /* each holds a thread; beyond that, every call with a limit fails */
	SHORT_WAIT_MS = 200,
	MIN_BYTES_PER_MS = 10000, /* a large write gets more time */
};

struct running_call {
	TAILQ_ENTRY(running_call) link;
	struct disk_op op;
	mono_t began_at;
	mono_t progress_at; /* when it began to run or to commit; 0: it still waits */
	int64_t limit_ms;   /* the caller's; 0: it runs the call itself */
	int64_t commit_ms;  /* when it began to commit, since `began_at` */
	bool is_queued, is_abandoned, is_done;
	int r;
	pthread_cond_t done;
	struct buf in, out; /* `in` also holds the path */
};

static struct {
	pthread_mutex_t lock; /* protects what follows, and each call's flags */
	pthread_cond_t queued, ended;
	TAILQ_HEAD(, running_call) calls;
	size_t n_spare; /* helper threads that no call needs */
} disk = { .lock = PTHREAD_MUTEX_INITIALIZER,
	   .queued = PTHREAD_COND_INITIALIZER,
	   .ended = PTHREAD_COND_INITIALIZER,
	   .calls = TAILQ_HEAD_INITIALIZER(disk.calls) };

static _Thread_local struct running_call *current_call;
static _Thread_local int64_t thread_limit_ms;
static _Thread_local bool last_call_hung;

struct span disk_dir_of(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? span_of(path, (size_t)MAX(slash - path, 1)) : span_str(path);
}

static int64_t transfer_ms(const struct running_call *call)
{
	return (int64_t)call->op.in.len / MIN_BYTES_PER_MS;
}

/* ---- running a call; these functions need the lock ---- */

static bool follows_a_write(const struct running_call *call)
{
	const struct running_call *other = TAILQ_FIRST(&disk.calls);

	while (other != call && !(other->op.is_write && strcmp(other->op.path, call->op.path) == 0))
		other = TAILQ_NEXT(other, link);
	return other != call;
}

static void run_listed_call(struct running_call *call)
{
	while (call->op.is_write && follows_a_write(call))
		pthread_cond_wait(&disk.ended, &disk.lock);
	call->progress_at = mono_read();
	pthread_mutex_unlock(&disk.lock);
	current_call = call;
	call->r = call->op.fn(&call->op);
	current_call = NULL;
	pthread_mutex_lock(&disk.lock);
	call->is_done = true;
	TAILQ_REMOVE(&disk.calls, call, link);
	pthread_cond_broadcast(&disk.ended);
}

static void running_call_free(struct running_call *call)
{
	if (call->in.len) /* either may hold a key */
		explicit_bzero(call->in.at, call->in.len);
	if (call->out.len)
		explicit_bzero(call->out.at, call->out.len);
	buf_fini(&call->in);
	buf_fini(&call->out);
	pthread_cond_destroy(&call->done);
	free(call);
}

static void *disk_helper_thread(void *arg)
{
	pthread_detach(pthread_self());
	pthread_mutex_lock(&disk.lock);
	for (;;) {
		struct running_call *call = TAILQ_FIRST(&disk.calls);

		while (call && !call->is_queued)
			call = TAILQ_NEXT(call, link);
		if (!call) {
			pthread_cond_wait(&disk.queued, &disk.lock);
			continue;
		}
		call->is_queued = false;
		run_listed_call(call);
		disk.n_spare++;
		if (call->is_abandoned)
			running_call_free(call);
		else
			pthread_cond_signal(&call->done);
	}
	return arg;
}

/* How long this thread waits for a new call. 0: it is refused. */
static int64_t wait_ms_for(const struct running_call *call)
{
	int64_t wait_ms = call->limit_ms + transfer_ms(call);
	const struct running_call *other;
	size_t n_abandoned = 0;

	TAILQ_FOREACH (other, &disk.calls, link) {
		n_abandoned += other->is_abandoned;
		/* A thread with a shorter limit may have abandoned a disk that is only slow. */
		if (!other->is_abandoned ||
		    MAX(other->limit_ms, mono_diff_ms(call->began_at, other->began_at)) <
			    call->limit_ms)
			continue;
		if (span_eq(disk_dir_of(other->op.path), disk_dir_of(call->op.path)))
			return 0;
		wait_ms = MIN(wait_ms, (int64_t)SHORT_WAIT_MS);
	}
	return n_abandoned < MAX_ABANDONED ? wait_ms : 0;
}

static void wait_for_call(struct running_call *call, int64_t wait_ms)
{
	const int64_t ns = mono_add_ms(call->began_at, wait_ms).ns, ns_per_s = MS_PER_S * NS_PER_MS;
	const struct timespec until = { ns / ns_per_s, ns % ns_per_s };

	while (!call->is_done &&
	       pthread_cond_clockwait(&call->done, &disk.lock, CLOCK_MONOTONIC, &until) == 0)
		;
}

static int pass_to_helper(struct running_call *call)
{
	int64_t wait_ms = wait_ms_for(call);
	pthread_t thread;

	if (wait_ms == 0)
		return err_new(-DISK_EHUNG);
	if (disk.n_spare)
		disk.n_spare--;
	else if (thread_create("disk-call", disk_helper_thread, NULL, &thread) < 0)
		return err_new(-EAGAIN);
	TAILQ_INSERT_TAIL(&disk.calls, call, link);
	pthread_cond_signal(&disk.queued);
	wait_for_call(call, wait_ms);
	wait_for_call(call, wait_ms + MIN(call->commit_ms, wait_ms * 4 / 5));
	call->is_abandoned = !call->is_done;
	return call->is_done ? call->r : err_new(-DISK_EHUNG);
}

/* ---- the interface ---- */

static int call_with_limit(const struct disk_op *op)
{
	struct running_call *call = malloc(sizeof(*call));

	if (!call)
		return err_new(-ENOMEM);
	*call = (struct running_call){ .op = *op,
				       .began_at = mono_read(),
				       .limit_ms = thread_limit_ms,
				       .is_queued = true,
				       .done = PTHREAD_COND_INITIALIZER };
	buf_init(&call->out, op->out ? op->out->max_bytes - op->out->len : 0);
	buf_init(&call->in, SIZE_MAX);
	buf_add(&call->in, span_of(op->path, strlen(op->path) + 1));
	buf_add(&call->in, op->in);
	call->op.path = (const char *)call->in.at;
	call->op.in = span_from(buf_span(&call->in), call->in.failed ? 0 : strlen(op->path) + 1);
	call->op.out = &call->out;
	pthread_mutex_lock(&disk.lock);
	int r = call->in.failed ? err_new(-ENOMEM) : pass_to_helper(call);
	bool is_abandoned = call->is_abandoned;
	pthread_mutex_unlock(&disk.lock);
	if (is_abandoned)
		return err_pass(r);
	if (op->out) {
		buf_add(op->out, buf_span(&call->out));
		op->out->failed |= call->out.failed;
		r = r == 0 && op->out->failed ? err_new(-ENOMEM) : r;
	}
	running_call_free(call);
	return err_pass(r);
}

int disk_call_unlimited(struct disk_op op)
{
	struct running_call call = { .op = op, .began_at = mono_read() };

	if (current_call)
		return err_pass(op.fn(&op));
	pthread_mutex_lock(&disk.lock);
	TAILQ_INSERT_TAIL(&disk.calls, &call, link);
	run_listed_call(&call);
	pthread_mutex_unlock(&disk.lock);
	return err_pass(call.r);
}

int disk_call(struct disk_op op)
{
	int r = thread_limit_ms ? call_with_limit(&op) : disk_call_unlimited(op);

	last_call_hung = r == -DISK_EHUNG;
	return err_pass(r);
}

bool disk_call_may_commit(void)
{
	pthread_mutex_lock(&disk.lock);
	bool may_commit = !current_call->is_abandoned;
	current_call->progress_at = mono_read();
	current_call->commit_ms = mono_diff_ms(current_call->progress_at, current_call->began_at);
	pthread_mutex_unlock(&disk.lock);
	return may_commit;
}

bool disk_call_hung(void)
{
	return last_call_hung;
}

int64_t disk_call_set_limit(int64_t limit_ms)
{
	int64_t before_ms = thread_limit_ms;

	thread_limit_ms = limit_ms;
	return before_ms;
}

bool disk_calls_overdue(void (*fn)(struct span dir, int r, void *arg), void *arg)
{
	const struct running_call *call;
	bool any = false;

	pthread_mutex_lock(&disk.lock);
	TAILQ_FOREACH (call, &disk.calls, link) {
		if (!call->op.path[0] || !call->progress_at.ns ||
		    mono_diff_ms(mono_read(), call->progress_at) < DISK_HUNG_MS + transfer_ms(call))
			continue;
		any = true;
		if (fn)
			fn(disk_dir_of(call->op.path), -DISK_EHUNG, arg);
	}
	pthread_mutex_unlock(&disk.lock);
	return any;
}

/* ---- system calls ---- */

enum path_call { PATH_STAT, PATH_MKDIR, PATH_UNLINK, PATH_TOUCH, PATH_SYNC };

static int run_path_call(const struct disk_op *op)
{
	CLEANUP(fd_drop) int fd = -1;
	struct stat st;
	int r = 0;

	switch ((enum path_call)op->args[0]) {
	case PATH_STAT:
		r = stat(op->path, &st);
		if (r == 0)
			buf_add(op->out, span_of(&st, sizeof(st)));
		break;
	case PATH_MKDIR:
		r = mkdir(op->path, (mode_t)op->args[1]) < 0 && errno != EEXIST ? -1 : 0;
		break;
	case PATH_UNLINK:
		r = unlink(op->path);
		break;
	case PATH_TOUCH:
		r = utimensat(AT_FDCWD, op->path, NULL, 0);
		break;
	case PATH_SYNC:
		fd = open(op->path, O_RDONLY | O_CLOEXEC);
		r = fd < 0 ? -1 : fsync(fd);
		break;
	}
	return r < 0 ? err_new(-errno) : 0;
}

int disk_stat(const char *path, struct stat *ret_stat)
{
	CLEANUP(buf_fini) struct buf out;

	buf_init(&out, sizeof(*ret_stat));
	int r = disk_call(
		(struct disk_op){ run_path_call, path, .out = &out, .args = { PATH_STAT } });
	*ret_stat =
		r == 0 && out.len ? *(const struct stat *)(const void *)out.at : (struct stat){ 0 };
	return err_pass(r);
}

int disk_mkdir(const char *path, mode_t mode)
{
	return disk_call((struct disk_op){ run_path_call, path, .args = { PATH_MKDIR, mode } });
}

int disk_unlink(const char *path)
{
	return disk_call(
		(struct disk_op){ run_path_call, path, .args = { PATH_UNLINK }, .is_write = true });
}

int disk_touch(const char *path)
{
	return disk_call((struct disk_op){ run_path_call, path, .args = { PATH_TOUCH } });
}

int disk_sync(const char *path)
{
	return disk_call((struct disk_op){ run_path_call, path, .args = { PATH_SYNC } });
}

static int run_read_at(const struct disk_op *op)
{
	CLEANUP(fd_drop) int fd = open(op->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0)
		return err_new(-errno);
	if (!S_ISREG(st.st_mode) || (uint64_t)st.st_size <= op->args[0] || !op->args[1])
		return 0;
	size_t len = MIN((uint64_t)st.st_size - op->args[0], op->args[1]);
	uint8_t *at = buf_reserve(op->out, len);
	if (!at)
		return err_new(-ENOMEM);
	ssize_t n = pread(fd, at, len, (off_t)op->args[0]);
	if (n < 0)
		return err_new(-errno);
	buf_grew(op->out, (size_t)n);
	return 0;
}

int disk_read_at(const char *path, uint64_t offset, size_t len, struct buf *out)
{
	return disk_call(
		(struct disk_op){ run_read_at, path, .out = out, .args = { offset, len } });
}

static int compare_dirents(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

static int run_list(const struct disk_op *op)
{
	struct dirent **names;
	int n = scandir(op->path, &names, NULL, compare_dirents);

	if (n < 0)
		return err_new(-errno);
	for (int i = 0; i < n; i++) {
		if (names[i]->d_name[0] != '.')
			buf_add(op->out, span_of(names[i]->d_name, strlen(names[i]->d_name) + 1));
		free(names[i]);
	}
	free(names);
	return op->out->failed ? err_new(-ENOMEM) : 0;
}

int disk_list(const char *dir, struct buf *out)
{
	return disk_call((struct disk_op){ run_list, dir, .out = out });
}
