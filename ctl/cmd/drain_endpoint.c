/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_endpoint: no member sees an endpoint's traffic, so --wait covers only DNS.
 */
#include "ctl/cmd/drain_endpoint.h"

#include <poll.h>

#include "core/base/obj.h"
#include "core/base/plain_text.h"
#include "ctl/lib/drain_wait.h"

enum { POLL_MS = 1000, GOSSIP_MS = 2000 /* until all GTMs know of a change */ };

struct endpoint_wait {
	struct ctl *ctl;
	const char *path;         /* reads the endpoint's state */
	json_t *members, *states; /* for drain_ask_gtm() */
	int64_t ttl_s;            /* the longest */
	char in_dns[384];         /* why DNS may still answer with the endpoint; "": it does not */
};

/* Returns the GTM's latest state of the endpoint, or NULL if it has never answered. */
static const json_t *wait_ask_gtm(struct endpoint_wait *wait, const char *gtm)
{
	const struct api_request request = { .path = wait->path, .at = gtm };
	const json_t *state =
		json_object_get(drain_ask_gtm(wait->ctl, request, wait->states), "endpoint");

	wait->ttl_s = MAX(wait->ttl_s, (int64_t)number_at(state, "ttl_s"));
	if (json_object_get(state, "fails_open"))
		snprintf(wait->in_dns, sizeof(wait->in_dns), "clients of %s %s",
			 string_at(state, "fails_open"), string_at(state, "why"));
	return state;
}

/* Returns false if the first GTM reports that the drain is not in force. */
static bool wait_poll_gtms(struct endpoint_wait *wait)
{
	wait->in_dns[0] = '\0';
	const json_t *first = wait_ask_gtm(wait, "@gtm");
	const json_t *status =
		drain_ask_gtm(wait->ctl, command_members_request("@gtm"), wait->members);

	if (!status || !json_object_get(first, "drain")) {
		snprintf(wait->in_dns, sizeof(wait->in_dns), "no GTM has confirmed the drain");
		return !first || json_object_get(first, "drain");
	}
	JSON_EACH (member, json_object_get(json_object_get(status, "view"), "members")) {
		const char *name = string_at(member, "name");

		if (drain_needs_gtm(member) && !json_object_get(wait_ask_gtm(wait, name), "drain"))
			snprintf(wait->in_dns, sizeof(wait->in_dns), DRAIN_UNCONFIRMED_TEXT, name);
	}
	return true;
}

/* The TTL counts from the last time that any GTM may have answered with the endpoint. */
static int wait_for_endpoint(struct endpoint_wait *wait, int64_t timeout_ms)
{
	mono_t began_at = mono_read(), expires_at = MONO_NEVER;

	for (mono_t now = began_at;; now = mono_read()) {
		if (!wait_poll_gtms(wait) && mono_diff_ms(now, began_at) > GOSSIP_MS)
			return command_fail(
				wait->ctl, COMMAND_FAILED,
				"the drain ended before cached DNS answers had expired");
		if (wait->in_dns[0])
			expires_at = MONO_NEVER;
		else if (expires_at.ns == MONO_NEVER.ns)
			expires_at = mono_add_ms(mono_read(), wait->ttl_s * MS_PER_S + GOSSIP_MS);
		if (!mono_before(now, expires_at))
			return COMMAND_OK;
		if (mono_diff_ms(now, began_at) >= timeout_ms)
			return command_fail(
				wait->ctl, COMMAND_FAILED,
				"the time limit is reached, and %s; the drain stays in force",
				wait->in_dns[0] ? wait->in_dns
						: "cached DNS answers may still bring clients");
		(void)command_flush(wait->ctl);
		(void)poll(NULL, 0, POLL_MS);
	}
}

static void print_endpoint_change(struct ctl *ctl, const json_t *root, bool waits)
{
	const json_t *state = json_object_get(root, "endpoint");
	char ttl[DURATION_TEXT_MAX];

	if (json_object_get(state, "drain"))
		endpoint_drain_describe(&ctl->out, json_object_get(state, "drain"));
	else
		text_add_after(&ctl->out,
			       flag_at(state, "was_drained") ? "undrained endpoint "
							     : "found no active drain of endpoint ",
			       string_at(state, "name"));
	buf_add_byte(&ctl->out, '\n');
	if (waits)
		buf_printf(&ctl->out, "waiting for cached DNS answers to expire (TTL %s)\n",
			   duration_text(number_at(state, "ttl_s"), ttl));
}

int drain_endpoint(struct ctl *ctl, const char *endpoint, const struct override *spec,
		   int64_t wait_ms)
{
	CLEANUP(json_drop) json_t *root = NULL;
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_add_str(&path, "/override");
	path_add(&path, "endpoint", endpoint);
	path_add(&path, "kind", spec->kind);
	path_add(&path, "for", spec->duration);
	path_add(&path, "reason", spec->reason);
	int status = command_send(
		ctl,
		&(struct api_request){ .path = buf_text(&path), .method = "POST", .at = "@gtm" },
		&root);
	if (status != COMMAND_OK)
		return status;
	const json_t *state = json_object_get(root, "endpoint");

	if (!ctl->as_json)
		print_endpoint_change(ctl, root, wait_ms >= 0);
	if (flag_at(root, "unsaved"))
		command_warn(ctl, "warning: the GTM could not save this change; see steer.unsaved "
				  "in its log");
	if (json_object_get(state, "fails_open"))
		command_warn(ctl, "warning: clients of %s %s", string_at(state, "fails_open"),
			     string_at(state, "why"));
	if (wait_ms >= 0) {
		struct endpoint_wait wait = { ctl, buf_text(&path), .members = json_object(),
					      .states = json_object() };

		status = wait_for_endpoint(&wait, wait_ms);
		json_decref(wait.members);
		json_decref(wait.states);
		json_object_set_new(root, "wait", json_pack("{s:b}", "done", status == COMMAND_OK));
	}
	if (ctl->as_json)
		command_print_json(ctl, root);
	else if (wait_ms >= 0 && status == COMMAND_OK)
		buf_add_str(&ctl->out, "cached DNS answers have expired; check the server itself "
				       "for open connections\n");
	return status;
}
