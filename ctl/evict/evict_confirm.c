/* SPDX-License-Identifier: Apache-2.0
 *
 * evict_confirm: waits until the live members gossip the new list, and gives the GTMs the new
 * issuer key. A large region's reporter tells which of its local members have the list.
 */
#include <time.h>

#include "core/base/json_base64.h"
#include "ctl/evict/evict.h"
#include "daemon/join/issuer_transfer.h"

static bool deliver_issuer(struct evict *evict, const json_t *gtm, const json_t *state)
{
	CLEANUP(issuer_key_wipe) struct issuer_key issuer;
	CLEANUP(secret_buf_fini) struct buf text, request, box;
	char error[IDENTITY_ERROR_MAX];
	struct certificate recipient;

	buf_init(&text, KEY_FILE_MAX_BYTES);
	buf_init(&request, KEY_FILE_MAX_BYTES);
	buf_init(&box, KEY_FILE_MAX_BYTES);
	if (!json_base64_read(state, "issuer_request", &request) ||
	    issuer_key_load(evict->dir, &issuer, error) < 0 ||
	    evictions_bar_issuer(&evict->lists, &issuer.id))
		return false;
	const uint8_t *key = issuer_transfer_check_request(evict->ca, buf_span(&request),
							   time(NULL), &recipient);
	issuer_key_print(&issuer, &text);
	if (!key || evictions_reject(&evict->lists, &recipient) ||
	    sealed_box_seal(buf_span(&text), key, &box) < 0)
		return false;
	CLEANUP(json_drop)
	json_t *answer = NULL;
	return command_send(evict->ctl,
			    &(struct api_request){ .path = ISSUER_TRANSFER_PATH,
						   .method = "PUT",
						   .body = buf_span(&box),
						   .at = evict_at(evict, gtm) },
			    &answer) == COMMAND_OK;
}

static void flag_listed_keys(struct evict *evict, const json_t *ids, const char *flag)
{
	JSON_EACH (id, ids)
		json_object_set_new(json_object_get(evict->keys, json_string_value(id)), flag,
				    json_true());
}

enum poll_outcome { POLL_ANSWERED = 1, POLL_PENDING = 2 }; /* bits */

static unsigned poll_confirmations(struct evict *evict, json_t *member)
{
	CLEANUP(json_drop) json_t *state = evict_get(evict, member, "/evictions");

	if (!state)
		return 0;
	if (!evict_is_synced(evict, state))
		return POLL_ANSWERED | POLL_PENDING;
	flag_listed_keys(evict, json_object_get(state, "confirmed"), "confirmed");
	flag_listed_keys(evict, json_object_get(state, "evicted"), "rejected");
	bool lacks_issuer = json_object_get(state, "issuer_request") != NULL;
	if (json_object_get(state, "issuer") || (lacks_issuer && !flag_at(member, "lacks_issuer") &&
						 deliver_issuer(evict, member, state)))
		json_object_set_new(member, "has_issuer", json_true());
	json_object_set_new(member, "lacks_issuer",
			    json_boolean(lacks_issuer && !flag_at(member, "has_issuer")));
	return POLL_ANSWERED;
}

static bool is_awaited_member(const struct evict *evict, const json_t *member)
{
	return evict_is_remaining(evict, member) && has_live_state(member) &&
	       !flag_at(member, "confirmed") && !flag_at(member, "silent");
}

/* Returns whether another round could confirm more. */
static bool run_confirmation_round(struct evict *evict)
{
	CLEANUP(json_drop) json_t *asked = json_object();
	unsigned outcome = 0;

	EVICT_EACH (member, evict->keys) {
		const char *reporter = string_at(member, "told_by");

		if (evict_is_source(evict, member))
			json_object_set(asked, string_at(member, "id"), member);
		else if (is_awaited_member(evict, member) &&
			 evict_is_remaining(evict, json_object_get(evict->keys, reporter)))
			json_object_set(asked, reporter, json_object_get(evict->keys, reporter));
		else if (is_awaited_member(evict, member) && json_object_get(member, "told_by") &&
			 !json_object_get(asked, reporter))
			json_object_set(asked, reporter, member); /* its reporter is evicted */
	}
	EVICT_EACH (member, asked)
		outcome |= poll_confirmations(evict, member);
	EVICT_EACH (member, evict->keys)
		outcome |= is_awaited_member(evict, member) ? POLL_PENDING : 0;
	return outcome == (POLL_ANSWERED | POLL_PENDING);
}

/* Only an evicted reporter has listed such a member, so the GTMs no longer do. If the two share an
 * issuer, it is evicted too, and cannot answer. */
static void unlist_silent_members(struct evict *evict)
{
	EVICT_EACH (member, evict->keys) {
		const json_t *reporter = json_object_get(evict->keys, string_at(member, "told_by"));

		if (reporter && !evict_is_remaining(evict, reporter) && flag_at(member, "silent"))
			json_object_del(member, "state");
	}
}

void evict_confirm(struct evict *evict)
{
	const mono_t deadline = mono_add_ms(mono_read(), evict->ctl->wait_ms);

	if (member_id_equal(&evict->id, &evict->self))
		return;
	while (run_confirmation_round(evict) && evict_pause(deadline))
		continue;
	unlist_silent_members(evict);
}
