/* SPDX-License-Identifier: Apache-2.0
 *
 * saved_state: saves and restores the steering state: overrides, admission shares and latency. An
 * override is on disk before the operator gets a response. The rest is written periodically on
 * another thread, and at shutdown.
 */
#include "core/base/hash.h"
#include "core/state/state_file.h"
#include "gtm/control/control_priv.h"

enum { WRITE_MS = 5 * 60 * 1000, GATES_MS = 5000 };

struct entry {
	struct state_write write;
	struct buf bytes;
};

bool control_state_path(const struct control *control, const char *name, char *ret_path)
{
	const struct gtm_conf *gtm = control->first->gtm;
	const char *folder = gtm->state_folder ? gtm->state_folder : gtm->cluster.conf.identity;

	return folder && !control->daemon.has_successor &&
	       small_file_path(folder, name, ret_path) == 0;
}

/* False if there is no state directory or no steered name. */
static bool find_path(const struct control *control, enum logbook_part part, char *ret_path)
{
	static const char *const names[N_LOGBOOK_PARTS] = { "steering.orders", "steering.gates",
							    "steering.latency" };

	return control->plan->steering.conf.n_names &&
	       control_state_path(control, names[part], ret_path);
}

void control_read_logbook(struct control *control)
{
	char path[SMALL_FILE_PATH_MAX];

	for (enum logbook_part part = 0; part < N_LOGBOOK_PARTS; part++) {
		CLEANUP(buf_fini) struct buf file;

		buf_init(&file, LOGBOOK_MAX_BYTES);
		int r = find_path(control, part, path) ? state_file_load(&state_plain, path, &file)
						       : -ENOENT;
		if (r == 0 &&
		    !pilot_recall(control->pilot, buf_span(&file), control_moment(control)))
			r = -EBADMSG;
		if (r < 0 && r != -ENOENT)
			LOG_WARN("steer.unread", kv_str("file", path), kv_err(r),
				 kv_str("then", "the state is fetched from other members"));
	}
	control->orders_saved = pilot_orders(control->pilot)->revision;
	control->gates_at = mono_add_ms(loop_now(control->loop), GATES_MS);
	control->logbook_at = mono_add_ms(loop_now(control->loop), WRITE_MS);
}

static void write_entry(struct state_write *write)
{
	const struct entry *entry = CONTAINER_OF(write, struct entry, write);
	int r = entry->bytes.failed
			? -ENOMEM
			: state_file_save(&state_plain, write->path, buf_span(&entry->bytes));

	if (r < 0)
		LOG_WARN(
			"steer.unsaved", kv_str("file", write->path), kv_err(r),
			kv_str("then", "after a restart, the state is fetched from other members"));
}

static void free_entry(struct state_write *write)
{
	struct entry *entry = CONTAINER_OF(write, struct entry, write);

	buf_fini(&entry->bytes);
	free(entry);
}

static void write_part(struct control *control, enum logbook_part part)
{
	struct entry *entry = calloc(1, sizeof(*entry));

	if (!entry || !find_path(control, part, entry->write.path)) {
		free(entry);
		return;
	}
	entry->write.run = write_entry;
	entry->write.free = free_entry;
	buf_init(&entry->bytes, LOGBOOK_MAX_BYTES);
	if (pilot_write(control->pilot, part, control_moment(control), &entry->bytes) < 0)
		entry->bytes.failed = true;
	state_file_submit(&entry->write);
}

/* Saves changes within 5 s, because a successor reads the file before this process knows of it. */
static void keep_gates(struct control *control, bool is_time)
{
	if (!is_time && mono_before(loop_now(control->loop), control->gates_at))
		return;
	uint64_t hash = hash_fixed(pilot_note(control->pilot, NOTE_GATES), 0);

	if (is_time || hash != control->gates_saved)
		write_part(control, LOGBOOK_GATES);
	control->gates_saved = hash;
	control->gates_at = mono_add_ms(loop_now(control->loop), GATES_MS);
}

void control_keep_logbook(struct control *control)
{
	uint64_t revision = pilot_orders(control->pilot)->revision;
	bool is_time = !mono_before(loop_now(control->loop), control->logbook_at);

	if (is_time || revision != control->orders_saved)
		write_part(control, LOGBOOK_ORDERS);
	if (revision != control->orders_saved)
		state_files_flush();
	control->orders_saved = revision;
	keep_gates(control, is_time);
	if (!is_time)
		return;
	control->logbook_at = mono_add_ms(loop_now(control->loop), WRITE_MS);
	write_part(control, LOGBOOK_LATENCY);
}

/* A process without a view saves nothing: it may have failed to start beside one that is running.
 */
void control_close_logbook(struct control *control)
{
	for (enum logbook_part part = 0; control->daemon.view && part < N_LOGBOOK_PARTS; part++)
		write_part(control, part);
	state_files_flush();
}
