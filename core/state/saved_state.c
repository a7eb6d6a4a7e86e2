/* SPDX-License-Identifier: Apache-2.0
 *
 * saved_state: a change is detected by a hash of the encoded content. A background write refers to
 * its struct saved_state, which is static and so outlives it.
 */
#include "core/state/saved_state.h"

#include <stdio.h>

#include "core/base/hash.h"

static struct {
	struct loop *loop;
	const char *dirs[SAVED_N_PLACES], *upgrade_socket;
	TAILQ_HEAD(, saved_state) open;
} saved = { .open = TAILQ_HEAD_INITIALIZER(saved.open) };

void saved_states_start(struct loop *loop, const char *state_dir, const char *identity_dir,
			const char *upgrade_socket)
{
	MUST(TAILQ_EMPTY(&saved.open));
	saved.loop = loop;
	saved.dirs[SAVED_IN_STATE_OR_IDENTITY] = state_dir ?: identity_dir;
	saved.dirs[SAVED_ANYWHERE] = state_dir ?: identity_dir;
	saved.dirs[SAVED_IN_STATE] = state_dir;
	saved.dirs[SAVED_IN_IDENTITY] = identity_dir;
	saved.upgrade_socket = upgrade_socket;
}

int saved_path(enum saved_place place, const char *name, char *ret_path)
{
	if (saved.dirs[place])
		return err_pass(small_file_path(saved.dirs[place], name, ret_path));
	if ((place != SAVED_ANYWHERE && place != SAVED_BESIDE_SOCKET) || !saved.upgrade_socket)
		return err_new(-ENOENT);
	snprintf(ret_path, SMALL_FILE_PATH_MAX, "%s.%s", saved.upgrade_socket, name);
	return 0;
}

static void saved_log(const struct saved_event *event, const char *path, int r)
{
	if (event->event)
		LOG_AT(event->level, event->event, kv_str("file", path), kv_err(r),
		       kv_str("msg", event->msg));
}

/* ---- loading ---- */

static int saved_decode(struct saved_state *state, struct span bytes)
{
	char why[160];

	if (state->decode)
		return err_pass(state->decode(state->arg, bytes));
	CLEANUP(json_drop) json_t *root = json_from(bytes, state->max_bytes, why, sizeof(why));
	return root ? err_pass(state->from_json(state->arg, root)) : err_new(-EBADMSG);
}

static int saved_load(struct saved_state *state)
{
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, state->max_bytes);
	int r = state_file_load(state->file, state->path, &bytes);
	state->hash = r == 0 ? hash_keyed(buf_span(&bytes)) : 0; /* first: a decoder may save */
	if (r == 0)
		r = saved_decode(state, buf_span(&bytes));
	if (r < 0 && r != -ENOENT && r != -FORMAT_ENEWER)
		saved_log(&state->unread, state->path, r);
	return err_pass(r);
}

/* ---- saving ---- */

struct saved_write {
	struct state_write write;
	struct saved_state *state;
	struct buf bytes;
	bool is_repeat; /* of a save whose failure is logged already */
};

static void saved_write_run(struct state_write *write)
{
	const struct saved_write *job = CONTAINER_OF(write, struct saved_write, write);
	struct saved_state *state = job->state;
	int r = job->bytes.failed
			? -ENOMEM
			: state_file_save(state->file, write->path, buf_span(&job->bytes));

	state->error = r;
	if (r < 0 && !job->is_repeat)
		saved_log(&state->unsaved, write->path, r);
}

static void saved_write_free(struct state_write *write)
{
	struct saved_write *job = CONTAINER_OF(write, struct saved_write, write);

	buf_fini(&job->bytes);
	free(job);
}

static bool saved_encode(const struct saved_state *state, struct buf *out)
{
	if (state->encode)
		return state->encode(state->arg, out);
	CLEANUP(json_drop) json_t *root = state->to_json(state->arg);
	if (!root)
		return false;
	json_into(out, root);
	buf_add_byte(out, '\n');
	return true;
}

/* As state_file_status(). After a transient error, the retries decide. */
static int saved_status(const struct saved_state *state)
{
	int r = state_file_status(state->path);

	return r != 0 || disk_error_is_transient(state->error) ? r : state->error;
}

/* Returns NULL if there is nothing to write. */
static struct state_write *saved_write_new(struct saved_state *state)
{
	state->is_deferred = !state_dir_is_owned();
	if (!state->path[0] || state->is_deferred)
		return NULL;
	struct saved_write *job = malloc(sizeof(*job));
	if (!job) {
		state->error = -ENOMEM;
		return NULL;
	}
	*job = (struct saved_write){ { .run = saved_write_run, .free = saved_write_free },
				     .state = state };
	memcpy(job->write.path, state->path, sizeof(state->path));
	buf_init(&job->bytes, state->max_bytes);
	bool is_encoded = saved_encode(state, &job->bytes);
	uint64_t hash = hash_keyed(buf_span(&job->bytes));
	int status = saved_status(state);
	bool has_failed = status < 0 && status != -FORMAT_ENEWER; /* which is logged at each save */

	job->is_repeat = hash == state->hash;
	if (!is_encoded || (job->is_repeat && !has_failed)) {
		saved_write_free(&job->write);
		return NULL;
	}
	state->hash = hash;
	return &job->write;
}

void saved_state_changed(struct saved_state *state)
{
	struct state_write *write = saved_write_new(state);

	if (write)
		state_file_submit(write);
}

bool saved_state_is_unsaved(const struct saved_state *state)
{
	return state->path[0] && saved_status(state) != 0;
}

int saved_state_commit(struct saved_state *state)
{
	if (!state->path[0])
		return err_new(-ENOENT);
	if (state->error < 0 || saved_state_is_unsaved(state))
		state->hash = 0;
	struct state_write *write = saved_write_new(state);
	if (state->is_deferred)
		return err_new(-STATE_ENOT_OWNER);
	if (write)
		state_file_run(write);
	return saved_state_is_unsaved(state) ? err_new(state->error ?: -DISK_EHUNG) : 0;
}

static void saved_schedule(struct saved_state *state)
{
	loop_timer_set(&state->timer, mono_add_ms(loop_now(saved.loop), state->next_period_ms));
	state->next_period_ms = MIN(2 * state->next_period_ms, state->period_ms);
}

static void on_saved_period(void *arg)
{
	saved_state_changed(arg);
	saved_schedule(arg);
}

/* ---- life cycle ---- */

int saved_state_open(struct saved_state *state, void *arg)
{
	MUST(!state->path[0] && !state->file->no_retry);
	MUST(!state->encode == !state->decode && !state->to_json == !state->from_json);
	MUST(!state->encode != !state->to_json);
	int r = saved_path(state->place, state->name, state->path);
	if (r < 0) {
		state->path[0] = '\0';
		return err_pass(r);
	}
	state->arg = arg;
	state->is_deferred = false;
	state->error = 0;
	state->next_period_ms = state->first_period_ms ?: state->period_ms;
	TAILQ_INSERT_TAIL(&saved.open, state, link);
	loop_timer_init(&state->timer, saved.loop, on_saved_period, state);
	if (state->period_ms)
		saved_schedule(state);
	return err_pass(saved_load(state));
}

void saved_state_close(struct saved_state *state)
{
	if (!state->path[0])
		return;
	TAILQ_REMOVE(&saved.open, state, link);
	loop_timer_stop(&state->timer);
	state->path[0] = '\0';
}

void saved_states_acquire(void)
{
	struct saved_state *state;

	state_dir_set(STATE_DIR_OWNED);
	TAILQ_FOREACH (state, &saved.open, link) {
		state->hash = 0; /* the old process may have replaced the file */
		if (state->merges)
			(void)saved_load(state);
		if (state->is_deferred)
			saved_state_changed(state);
	}
}

void saved_states_flush(void)
{
	struct saved_state *state;

	TAILQ_FOREACH (state, &saved.open, link) {
		if (!state->period_ms)
			continue;
		state->hash = 0; /* the file may have been removed or damaged */
		saved_state_changed(state);
	}
	state_files_flush();
}
