/* SPDX-License-Identifier: Apache-2.0
 *
 * revision_submit: signs revisions, and submits them to the coordinator. Functions that return int
 * print any error, and return enum command_exit.
 */
#pragma once

#include "ctl/rollout/revision_pointer.h"

/* Sets the parent, the conflicts that the revision resolves, and its date. */
void revision_base_on_head(struct revision *revision, const json_t *state);
/* Gives the revision the coordinator's next number, and its next plan serial if it has one. Then
 * replaces `out` with the signed revision, and sets the ID. */
int revision_sign_next(struct rollout_client *client, const struct operator_key *key,
		       struct revision *revision, struct buf *out);

struct submission {
	struct revision *revision; /* its ID is 0 if it does not verify */
	const struct operator_key
		*key; /* signs it for each attempt; NULL: `bytes` is sent as it is */
	struct span bytes;
	struct revision_pointer *pointer; /* NULL: none */
};
/* Retries for ROLLOUT_RETRY_MS while the coordinator is busy. On success, the revision has its ID.
 */
int revision_submit(struct rollout_client *client, const struct submission *submission);
