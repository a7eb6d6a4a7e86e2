/* SPDX-License-Identifier: Apache-2.0
 *
 * steering_state_files: saves and restores the steering state: overrides, failed regions, admission
 * shares and latency. An override is on disk before the operator gets a response, and a failed
 * region before DNS shows it. The rest is written periodically on another thread, and at shutdown.
 */
#include "core/base/hash.h"
#include "core/state/state_file.h"
#include "gtm/control/control_priv.h"
#include "gtm/policy/probe_hold.h"

#define HOLDS_FILE "steering.down"

enum { WRITE_MS = 5 * 60 * 1000, ADMISSION_MS = 5000, HOLDS_MAX_BYTES = 16 * 1024 * 1024 };

struct steering_write {
	struct state_write write;
	struct buf bytes;
};

bool gtm_state_path(const struct daemon *daemon, const char *name, char *ret_path)
{
	const char *dir = daemon->conf.state_dir;

	if (!dir && daemon->conf.cluster)
		dir = daemon->conf.cluster->identity;
	return dir && !daemon->has_successor && small_file_path(dir, name, ret_path) == 0;
}

/* False if there is no state directory or no steered name. */
static bool steering_state_path(const struct gtm_control *control, enum saved_part part,
				char *ret_path)
{
	static const char *const names[N_SAVED_PARTS] = { "steering.orders", "steering.gates",
							  "steering.latency" };

	return control->config->steering.conf.n_names &&
	       gtm_state_path(&control->daemon, names[part], ret_path);
}

static uint64_t hash_probe_holds(const struct buf *holds)
{
	return holds->len ? hash_keyed(buf_span(holds)) : 0;
}

static void load_probe_holds(struct gtm_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf file;

	buf_init(&file, HOLDS_MAX_BYTES);
	int r = gtm_state_path(&control->daemon, HOLDS_FILE, path)
			? state_file_load(&state_plain_cache, path, &file)
			: -ENOENT;
	if (r == 0)
		probe_hold_load(control->planner, buf_span(&file), loop_now(control->loop));
	if (r < 0 && r != -ENOENT)
		LOG_WARN("steer.unread", kv_str("file", path), kv_err(r),
			 kv_str("then", "the state is rebuilt from probe results"));
	control->holds_saved = hash_probe_holds(&file);
}

void gtm_state_save_holds(struct gtm_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf file;

	buf_init(&file, HOLDS_MAX_BYTES);
	probe_hold_save(control->planner, &file);
	if (hash_probe_holds(&file) == control->holds_saved ||
	    control->daemon.phase == DAEMON_STARTING ||
	    !gtm_state_path(&control->daemon, HOLDS_FILE, path))
		return;
	control->holds_saved = hash_probe_holds(&file);
	int r = file.failed ? -ENOMEM : state_file_save(&state_plain_cache, path, buf_span(&file));
	if (r < 0)
		LOG_WARN("steer.unsaved", kv_str("file", path), kv_err(r),
			 kv_str("then",
				"after a restart, regions are up until their probes fail again"));
}

static void load_steering_part(struct gtm_control *control, enum saved_part part)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf file;

	buf_init(&file, SAVED_MAX_BYTES);
	int r = steering_state_path(control, part, path)
			? state_file_load(&state_plain, path, &file)
			: -ENOENT;
	if (r == 0 && !planner_load(control->planner, buf_span(&file), gtm_now(control)))
		r = -EBADMSG;
	if (r < 0 && r != -ENOENT)
		LOG_WARN("steer.unread", kv_str("file", path), kv_err(r),
			 kv_str("then", "the state is fetched from other members"));
}

void gtm_state_merge_overrides(struct gtm_control *control)
{
	load_steering_part(control, SAVED_OVERRIDES);
}

void gtm_state_load(struct gtm_control *control)
{
	for (enum saved_part part = 0; part < N_SAVED_PARTS; part++)
		load_steering_part(control, part);
	load_probe_holds(control);
	control->overrides_saved = planner_overrides(control->planner)->revision;
	control->admission_at = mono_add_ms(loop_now(control->loop), ADMISSION_MS);
	control->save_at = mono_add_ms(loop_now(control->loop), WRITE_MS);
}

static void steering_write_run(struct state_write *write)
{
	const struct steering_write *entry = CONTAINER_OF(write, struct steering_write, write);
	int r = entry->bytes.failed
			? -ENOMEM
			: state_file_save(&state_plain, write->path, buf_span(&entry->bytes));

	if (r < 0)
		LOG_WARN(
			"steer.unsaved", kv_str("file", write->path), kv_err(r),
			kv_str("then", "after a restart, the state is fetched from other members"));
}

static void steering_write_free(struct state_write *write)
{
	struct steering_write *entry = CONTAINER_OF(write, struct steering_write, write);

	buf_fini(&entry->bytes);
	free(entry);
}

static void save_steering_part(struct gtm_control *control, enum saved_part part)
{
	struct steering_write *entry = calloc(1, sizeof(*entry));

	if (!entry || !steering_state_path(control, part, entry->write.path)) {
		free(entry);
		return;
	}
	entry->write.run = steering_write_run;
	entry->write.free = steering_write_free;
	buf_init(&entry->bytes, SAVED_MAX_BYTES);
	if (planner_save(control->planner, part, gtm_now(control), &entry->bytes) < 0)
		entry->bytes.failed = true;
	state_file_submit(&entry->write);
}

/* Saves changes within 5 s, because a successor reads the file before this process knows of it. */
static void save_admission_if_due(struct gtm_control *control, bool is_due)
{
	if (!is_due && mono_before(loop_now(control->loop), control->admission_at))
		return;
	uint64_t hash = hash_fixed(planner_record(control->planner, RECORD_ADMISSION), 0);

	if (is_due || hash != control->admission_saved)
		save_steering_part(control, SAVED_ADMISSION);
	control->admission_saved = hash;
	gtm_state_save_holds(control); /* a start or a reload may have ended some */
	control->admission_at = mono_add_ms(loop_now(control->loop), ADMISSION_MS);
}

void gtm_state_save_due(struct gtm_control *control)
{
	uint64_t revision = planner_overrides(control->planner)->revision;
	bool is_due = !mono_before(loop_now(control->loop), control->save_at);

	if (control->daemon.phase == DAEMON_STARTING) /* a predecessor may still own the files */
		return;
	if (is_due || revision != control->overrides_saved)
		save_steering_part(control, SAVED_OVERRIDES);
	if (revision != control->overrides_saved)
		state_files_flush();
	control->overrides_saved = revision;
	save_admission_if_due(control, is_due);
	if (!is_due)
		return;
	control->save_at = mono_add_ms(loop_now(control->loop), WRITE_MS);
	save_steering_part(control, SAVED_LATENCY);
}

bool gtm_overrides_are_unsaved(const struct gtm_control *control)
{
	char path[SMALL_FILE_PATH_MAX];

	return steering_state_path(control, SAVED_OVERRIDES, path) && state_file_is_unsaved(path);
}

/* A process without a view saves nothing: it may have failed to start beside one that is running.
 */
void gtm_state_save_all(struct gtm_control *control)
{
	for (enum saved_part part = 0; control->daemon.view && part < N_SAVED_PARTS; part++)
		save_steering_part(control, part);
	state_files_flush();
}
