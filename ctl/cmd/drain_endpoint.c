/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_endpoint: no member sees an endpoint's traffic, so --wait covers only DNS.
 */
#include "ctl/cmd/drain_endpoint.h"

#include <poll.h>

#include "core/base/plain_text.h"

enum { POLL_MS = 1000, GOSSIP_MS = 2000 /* until all GTMs know of a change */ };

/* `path` reads the endpoint's state. The TTL counts from the last time that DNS failed open. */
static int wait_for_endpoint(struct ctl *ctl, const char *path, int64_t timeout_ms)
{
	mono_t began_at = mono_read(), expires_at = MONO_NEVER;

	for (mono_t now = began_at;; now = mono_read()) {
		CLEANUP(json_drop)
		json_t *root =
			command_try_get(ctl, (struct api_request){ .path = path, .at = "@gtm" });
		const json_t *state = json_object_get(root, "endpoint");
		const char *name = json_string_value(json_object_get(state, "fails_open"));
		bool is_drained = json_object_get(state, "drain");

		if (state && !is_drained && mono_diff_ms(now, began_at) > GOSSIP_MS)
			return command_fail(
				ctl, COMMAND_FAILED,
				"the drain ended before cached DNS answers had expired");
		if (name)
			expires_at = MONO_NEVER;
		else if (is_drained && !mono_before(now, expires_at))
			return COMMAND_OK;
		else if (is_drained)
			expires_at = mono_min(
				expires_at,
				mono_add_ms(mono_read(),
					    number_at(state, "ttl_s") * MS_PER_S + GOSSIP_MS));
		if (mono_diff_ms(now, began_at) >= timeout_ms && name)
			return command_fail(ctl, COMMAND_FAILED,
					    "the time limit is reached, and clients of %s %s; the "
					    "drain stays in force",
					    name, string_at(state, "why"));
		if (mono_diff_ms(now, began_at) >= timeout_ms)
			return command_fail(ctl, COMMAND_FAILED,
					    "the time limit is reached, and cached DNS answers may "
					    "still bring clients; the drain stays in force");
		(void)command_flush(ctl);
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
		status = wait_for_endpoint(ctl, buf_text(&path), wait_ms);
		json_object_set_new(root, "wait", json_pack("{s:b}", "done", status == COMMAND_OK));
	}
	if (ctl->as_json)
		command_print_json(ctl, root);
	else if (wait_ms >= 0 && status == COMMAND_OK)
		buf_add_str(&ctl->out, "cached DNS answers have expired; check the server itself "
				       "for open connections\n");
	return status;
}
