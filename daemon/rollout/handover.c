/* SPDX-License-Identifier: Apache-2.0
 *
 * handover: the saved log has no leases, and a restart resumes no rollout. For a binary upgrade,
 * the file STATE/rollout/handover adds the active rollout's lease, this member's health before its
 * trial, and the coordinator's state. Only the process that removes the file may continue to
 * coordinate.
 */
#include "core/base/json_fields.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"
#include "daemon/rollout/health_history.h"
#include "daemon/rollout/rollout_priv.h"

enum { HANDOVER_MAX_BYTES = 64 << 20 };

static const char handover_name[] = "rollout/handover";

/* After a failed save, members wait for the next status, and a coordinator's rollout is abandoned.
 */
void handover_save(struct rollout *rollout)
{
	const struct rollout_entry *active =
		rollout_log_active(&rollout->log, rollout_now(rollout));
	char path[SMALL_FILE_PATH_MAX];

	if (small_file_path(rollout->env->state_dir, handover_name, path) < 0)
		return;
	(void)state_file_remove(&state_json_message, path);
	if (!active)
		return;
	const struct coordinator *coordinator = rollout->coordinator;
	bool is_own = coordinator && coordinator_revision(coordinator)->id == active->revision.id;
	/* Both processes have the same monotonic clock. */
	CLEANUP(json_drop)
	json_t *root = json_pack(
		"{s:I, s:I, s:o*, s:o*}", "id", (json_int_t)active->revision.id, "lease_ends_ms",
		(json_int_t)mono_diff_ms(active->lease_ends_at, MONO_ZERO), "baseline",
		health_history_export(rollout->history, active->revision.id), "coordinator",
		is_own ? coordinator_export(coordinator) : NULL);

	rollout->is_handed_over =
		root && state_file_save_json(&state_json_message, path, root) == 0 && is_own;
}

bool handover_revoke(struct rollout *rollout)
{
	char path[SMALL_FILE_PATH_MAX];
	bool is_own = !rollout->is_handed_over ||
		      (small_file_path(rollout->env->state_dir, handover_name, path) == 0 &&
		       disk_unlink(path) == 0);

	rollout->is_handed_over = false;
	if (!is_own)
		coordinator_free(rollout->coordinator);
	return is_own;
}

void handover_resume(struct rollout *rollout)
{
	char path[SMALL_FILE_PATH_MAX], why[160];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, HANDOVER_MAX_BYTES);
	if (small_file_path(rollout->env->state_dir, handover_name, path) < 0 ||
	    state_file_load(&state_json_message, path, &text) < 0 || disk_unlink(path) < 0 ||
	    !rollout->env->is_upgrade)
		return;
	CLEANUP(json_drop) json_t *root = json_from(buf_span(&text), text.len, why, sizeof(why));
	int64_t left_ms =
		number_at(root, "lease_ends_ms") - mono_diff_ms(rollout_now(rollout), MONO_ZERO);

	for (size_t i = 0; i < rollout->log.n_entries; i++) {
		struct rollout_entry *entry = rollout->log.entries[i];

		if (entry->revision.id != (uint64_t)number_at(root, "id") || left_ms <= 0 ||
		    left_ms > ROLLOUT_LEASE_MS || rollout_phase_is_final(entry->status.phase))
			continue;
		entry->lease_ends_at = mono_add_ms(rollout_now(rollout), left_ms);
		health_history_import(rollout->history, entry->revision.id,
				      span_at(root, "baseline"));
		if (json_object_get(root, "coordinator"))
			coordinator_resume(rollout, entry, json_object_get(root, "coordinator"));
	}
}
