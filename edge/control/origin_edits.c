/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_edits: applies an operator's run-time changes to pools. It also saves and restores those
 * changes (origins.json) and the origins' resolved addresses (addresses.json).
 */
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "edge/control/control_priv.h"
#include "edge/origin/dns_cache.h"

static const char edits_name[] = "origins.json", memory_name[] = "addresses.json";

const char *origin_change_name(enum origin_change change)
{
	static const char *const names[] = { "add", "set", "reset", "remove" };

	MUST((size_t)change < ARRAY_LEN(names));
	return names[change];
}

bool control_has_pool(const struct control *control, const char *name)
{
	const struct edge_conf *edge = control->plan->edge;

	for (size_t i = 0; i < edge->n_pools; i++) {
		if (strcmp(edge->pools[i].name, name) == 0)
			return true;
	}
	return false;
}

/* Returns the server's edit after the change. `lister` is the source that lists it now, or NULL. */
static struct origin_edit next_edit(enum origin_change change, const struct origin_edit *before,
				    const struct origin_edit *said, const char *lister)
{
	const struct origin_edit nothing = { .pool = said->pool, .address = said->address };
	struct origin_edit next = before ? *before : nothing;

	switch (change) {
	case ORIGIN_ADD:
		next = origin_edit_merge(&nothing, said);
		next.added = true;
		return next;
	case ORIGIN_SET:
		return origin_edit_merge(&next, said);
	case ORIGIN_RESET:
		next = nothing;
		next.added = before && before->added;
		return next;
	case ORIGIN_REMOVE:
		next = nothing;
		next.removed = strcmp(lister, "operator") != 0;
		return next;
	}
	UNREACHABLE();
}

int control_change_origin(struct control *control, enum origin_change change,
			  const struct origin_edit *edit)
{
	if (!control_has_pool(control, edit->pool))
		return ORIGIN_NO_POOL;
	const char *lister = origin_watch_lister(control->watch, edit->pool, edit->address);
	if (change == ORIGIN_ADD && lister)
		return ORIGIN_IS_THERE;
	const struct origin_edit *before =
		origin_edits_find(control->edits, edit->pool, edit->address);
	if (change != ORIGIN_ADD && !lister && !(change == ORIGIN_RESET && before))
		return ORIGIN_NO_SERVER;
	struct origin_edit next = next_edit(change, before, edit, lister);
	next.draining = next.says[ORIGIN_DRAINING] =
		before && before->draining; /* until undrained */
	int r = origin_edits_put(control->edits, &next);
	if (r < 0)
		return err_pass(r);
	origin_watch_edited(control->watch, edit->pool);
	return ORIGIN_CHANGED;
}

/* ---- state files ---- */

/* -ENOENT: no state directory is configured. */
static int state_path(const struct control *control, const char *name, char *ret_path)
{
	const char *folder = control->plan->edge->state_folder;

	return folder ? err_pass(small_file_path(folder, name, ret_path)) : err_new(-ENOENT);
}

int control_save_origins(const struct control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = state_path(control, edits_name, path);

	return r < 0 ? err_pass(r) : err_pass(origin_edits_save(control->edits, path));
}

struct memory_write {
	struct state_write write;
	struct origin_view *view; /* a reference */
};

static void memory_write_run(struct state_write *write)
{
	const struct memory_write *job = CONTAINER_OF(write, struct memory_write, write);
	int r = origin_memory_write(job->view, false, write->path);

	if (r < 0)
		LOG_ERROR("origins.remember", kv_str("file", write->path), kv_err(r));
}

static void memory_write_free(struct state_write *write)
{
	struct memory_write *job = CONTAINER_OF(write, struct memory_write, write);

	origin_view_unref(job->view);
	free(job);
}

/* Also saves an empty list, so that a restart does not bring a removed address back. */
void control_origins_remember(struct control *control)
{
	uint64_t stamp = origin_memory_stamp(control->origins);

	if (!control->plan->edge->state_folder || stamp == control->remembered)
		return;
	CLEANUP(free_drop) struct memory_write *job = malloc(sizeof(*job));
	if (!job)
		return; /* the next change tries again */
	*job = (struct memory_write){ { .run = memory_write_run, .free = memory_write_free },
				      control->origins };
	control->remembered = stamp;
	int r = state_path(control, memory_name, job->write.path);
	if (r < 0) {
		LOG_ERROR("origins.remember", kv_str("file", job->write.path), kv_err(r));
		return;
	}
	snapshot_ref(&job->view->snapshot);
	state_file_submit(&TAKE(job)->write);
}

/* The file lies beside the upgrade socket, whose directory exists and is writable. */
static void bequest_path(const struct control *control, char *ret_path)
{
	snprintf(ret_path, SMALL_FILE_PATH_MAX, "%s.origins",
		 control->first->edge->process.takeover);
}

void control_origins_bequeath(const struct control *control)
{
	char path[SMALL_FILE_PATH_MAX];

	bequest_path(control, path);
	int r = origin_memory_write(control->origins, true, path);
	if (r < 0)
		LOG_ERROR("origins.remember", kv_str("file", path), kv_err(r));
}

int control_origins_recall(struct control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = origin_edits_new(&control->edits);

	if (r == 0 && control->daemon.predecessor) {
		bequest_path(control, path);
		r = origin_memory_read(path, &control->origins);
		(void)state_file_remove(&state_json_cache, path); /* valid only for this upgrade */
	}
	if (r < 0 || !control->plan->edge->state_folder)
		return err_pass(r);
	r = state_path(control, edits_name, path);
	if (r == 0)
		r = origin_edits_load(control->edits, path);
	if (r == 0)
		r = state_path(control, memory_name, path);
	if (r == 0 && !control->origins)
		r = origin_memory_read(path, &control->origins);
	if (control->origins && origin_memory_stamp(control->origins))
		control->remembered = UINT64_MAX; /* the first view replaces the file */
	return err_pass(r);
}
