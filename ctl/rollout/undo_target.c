/* SPDX-License-Identifier: Apache-2.0
 *
 * undo_target: an undo signs a bundle that the operator has not seen. So it reads the signed log,
 * not the coordinator's JSON, in which a compromised member could name a bundle of its own.
 */
#include "ctl/rollout/undo_target.h"

#include <time.h>

#include "cluster/rollout/rollout_log.h"

static int fetch_signed_log(struct rollout_client *client, struct rollout_log *log)
{
	const struct api_request req = { .path = "/rollout/log",
					 .at = client->coordinator,
					 .wants_text = true };
	const struct rollout_context context = { .now = mono_read(), .wall_s = time(NULL) };
	CLEANUP(json_drop) json_t *body = NULL;
	char error[ROLLOUT_ERROR_MAX];
	int status = command_send(client->ctl, &req, &body);

	if (status != COMMAND_OK || !body)
		return status;
	(void)rollout_log_merge(log, &context,
				span_of(json_string_value(body), json_string_length(body)), error);
	if (!error[0])
		return COMMAND_OK;
	command_warn(client->ctl, "cannot verify the rollout log of %s: %s; nothing has changed",
		     client->coordinator, error);
	return COMMAND_FAILED;
}

/* After a partition, two revisions can have one number. The one that won comes first. */
static const struct rollout_entry *find_complete_entry(const struct rollout_log *log,
						       uint32_t number)
{
	const struct rollout_entry *found = NULL;

	for (size_t i = 0; i < log->n_entries; i++) {
		const struct rollout_entry *entry = log->entries[i];

		if (entry->revision.number == number && !entry->revision.plan_serial &&
		    entry->status.phase == ROLLOUT_COMPLETE &&
		    (!found || rollout_log_is_conflict(log, found)))
			found = entry;
	}
	return found;
}

/* An undo stands for the revision that it restored, so repeated undos go further back. */
static const struct rollout_entry *find_previous_entry(const struct rollout_log *log,
						       const struct rollout_entry *entry)
{
	while (entry && entry->revision.restores &&
	       entry->revision.restores < entry->revision.number)
		entry = find_complete_entry(log, entry->revision.restores);
	return entry ? rollout_log_find(log, entry->revision.parent) : NULL;
}

int undo_target_find(struct rollout_client *client, const struct operator_key *key, uint32_t number,
		     struct revision *ret_head, struct revision *ret_target)
{
	CLEANUP(rollout_log_fini) struct rollout_log log;

	rollout_log_init(&log, key->ca_public);
	int status = fetch_signed_log(client, &log);
	if (status != COMMAND_OK)
		return status;
	const struct rollout_entry *head = rollout_log_head(&log);
	const struct rollout_entry *target =
		number ? find_complete_entry(&log, number) : find_previous_entry(&log, head);
	if (!target && number)
		return command_fail(client->ctl, COMMAND_FAILED,
				    "revision %" PRIu32
				    " did not complete, or is not among the last "
				    "%d; see `meridianctl rollout history`",
				    number, ROLLOUT_LOG_REVISIONS);
	if (!target || !head)
		return command_fail(client->ctl, COMMAND_FAILED,
				    "nothing to undo: there is no earlier revision; see "
				    "`meridianctl rollout history`");
	*ret_head = head->revision;
	*ret_target = target->revision;
	return COMMAND_OK;
}
