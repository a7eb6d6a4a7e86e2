/* SPDX-License-Identifier: Apache-2.0
 *
 * revision_submit: a retry keeps the parent, so that a revision never lands on a head that its
 * author has not seen. The pointer in etcd is held only for one attempt.
 */
#include "ctl/rollout/revision_submit.h"

#include <time.h>

enum { CONFIRM_MS = 5000 };

void revision_base_on_head(struct revision *revision, const json_t *state)
{
	revision->parent = revision_id_at(json_object_get(state, "head"), "id");
	revision->created_s = time(NULL);
	revision->n_resolves = 0;
	JSON_EACH (conflict, json_object_get(state, "conflicts")) {
		if (revision->n_resolves < REVISION_MAX_RESOLVES)
			revision->resolves[revision->n_resolves++] = revision_id_at(conflict, "id");
	}
}

int revision_sign_next(struct rollout_client *client, const struct operator_key *key,
		       struct revision *revision, struct buf *out)
{
	const json_t *next = json_object_get(client->state, "next");
	char error[ROLLOUT_ERROR_MAX] = "the coordinator's response has no key";

	revision->number = (uint32_t)number_at(next, "number");
	if (revision->plan_serial)
		revision->plan_serial = (uint32_t)MAX(number_at(next, "plan_serial"), 1LL);
	buf_reset(out);
	if (hex_read(span_str(string_at(next, "coordinator_key")), revision->coordinator_key,
		     CRYPTO_KEY_BYTES)) {
		snprintf(error, sizeof(error), "out of memory");
		if (revision_sign(revision, key, out) == 0 &&
		    revision_open(key->ca_public, buf_span(out), revision, error))
			return COMMAND_OK;
	}
	return command_fail(client->ctl, COMMAND_FAILED, "cannot sign the revision: %s", error);
}

/* For a submission whose response was lost. */
static bool confirm_submission(struct rollout_client *client, uint64_t id)
{
	mono_t deadline = mono_add_ms(mono_read(), CONFIRM_MS);

	do {
		if (rollout_client_poll(client, client->coordinator, id) &&
		    json_is_object(json_object_get(client->state, "rollout")))
			return true;
	} while (rollout_pause_until(deadline));
	return false;
}

int revision_submit(struct rollout_client *client, const struct submission *submission)
{
	mono_t deadline = mono_add_ms(mono_read(), ROLLOUT_RETRY_MS);
	struct revision *revision = submission->revision;
	struct api_request req = { .path = "/rollout",
				   .method = "POST",
				   .at = client->coordinator };
	struct api_response answer;
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, REVISION_MAX_BYTES);
	for (;;) {
		int status = submission->key
				     ? revision_sign_next(client, submission->key, revision, &bytes)
				     : COMMAND_OK;
		if (status == COMMAND_OK && submission->pointer)
			status = revision_pointer_claim(submission->pointer, client, revision->id);
		if (status != COMMAND_OK)
			return status;
		req.body = submission->key ? buf_span(&bytes) : submission->bytes;
		client->ctl->send(&client->ctl->api, &req, &answer);
		if (answer.r == 0)
			revision->id = revision_id_at(answer.json, "id");
		json_decref(TAKE(answer.json));
		if (answer.r == 0 ||
		    (answer.r == -EHOSTUNREACH && confirm_submission(client, revision->id)))
			return COMMAND_OK;
		if (answer.r != -EHOSTUNREACH && submission->pointer)
			revision_pointer_release(submission->pointer, client->ctl);
		if (answer.status != 503 || !rollout_pause_until(deadline))
			break;
		(void)rollout_client_poll(client, client->coordinator, 0);
	}
	int status = command_failure(client->ctl, &req, &answer);
	if (answer.r == -EHOSTUNREACH && !revision->plan_serial)
		command_warn(client->ctl,
			     "the rollout may have started; see `meridianctl rollout status`");
	return status;
}
