/* SPDX-License-Identifier: Apache-2.0
 *
 * keyring: `meridianctl keyring` rotates gossip secrets in a live cluster: install, use, remove.
 */
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "ctl/lib/command.h"
#include "ctl/lib/text_table.h"

static void missing_members_cell(struct grid *table, const json_t *without)
{
	const json_t *member;
	struct buf text;
	size_t i;

	buf_init(&text, COMMAND_MAX_OUTPUT_BYTES);
	json_array_foreach(without, i, member)
	{
		buf_printf(&text, "%s%s (%s)", i ? ", " : "", string_at(member, "name"),
			   string_at(member, "state"));
	}
	grid_cell(table, "%s", text.len ? buf_text(&text) : "-");
	buf_fini(&text);
}

static int print_secrets(struct buf *out, const json_t *root)
{
	static const char *const headings[] = { ">SECRET", "FINGERPRINT", "IN USE", ">LIVE MEMBERS",
						"MISSING ON" };
	const json_t *secrets = json_object_get(root, "secrets");
	struct grid *table;

	if (!json_is_array(secrets))
		return err_new(-ENOENT);
	int r = grid_new(headings, ARRAY_LEN(headings), &table);
	if (r < 0)
		return err_pass(r);
	JSON_EACH (secret, secrets) {
		grid_cell(table, "%lld", number_at(secret, "id"));
		grid_cell(table, "%s", string_at(secret, "mark"));
		grid_cell(table, "%s", flag_at(secret, "in_use") ? "yes" : "-");
		grid_cell(table, "%lld of %lld", number_at(secret, "members"),
			  number_at(root, "members"));
		missing_members_cell(table, json_object_get(secret, "without"));
	}
	return grid_finish(table, out);
}

static int print_installed(struct buf *out, const json_t *root)
{
	long long id = number_at(root, "id");

	buf_printf(out,
		   "secret %lld is being distributed. When `meridianctl keyring list` shows that "
		   "all members have it, run:\nmeridianctl keyring use %lld\n",
		   id, id);
	return 0;
}

static int print_used(struct buf *out, const json_t *root)
{
	buf_printf(out,
		   "secret %lld is now in use; the other secrets are accepted until they are "
		   "removed\n",
		   number_at(root, "id"));
	return 0;
}

static int print_removed(struct buf *out, const json_t *root)
{
	buf_printf(out, "secret %lld is removed and is no longer accepted\n",
		   number_at(root, "id"));
	return 0;
}

static int check_enrolments_at(struct ctl *ctl, const char *gtm, long long secret)
{
	struct api_response answer;
	const char *id;
	json_t *host;

	ctl->send(&ctl->api, &(struct api_request){ .path = "/enrolments", .at = gtm }, &answer);
	CLEANUP(json_drop) json_t *enrolments = answer.json;
	if (answer.r < 0)
		command_warn(ctl, "warning: cannot check for hosts that are joining through %s: %s",
			     gtm, answer.error);
	json_object_foreach (json_object_get(enrolments, "members"), id, host) {
		if (number_at(host, "joining_secret") == secret)
			return command_fail(
				ctl, COMMAND_FAILED,
				"%s is joining, and could be cut off. Wait until its daemon "
				"runs, or use --force and run `meridianctl join` on it again",
				string_at(host, "name"));
	}
	return COMMAND_OK;
}

/* Until its daemon starts, a host is known only to the GTM that gave it the keyring. */
static int check_joining_hosts(struct ctl *ctl, long long secret)
{
	CLEANUP(json_drop) json_t *root = NULL;
	int status = command_get_members(ctl, &root);

	JSON_EACH (member, json_object_get(json_object_get(root, "view"), "members")) {
		if (status == COMMAND_OK && has_role(member, "gtm") && has_live_state(member))
			status = check_enrolments_at(ctl, string_at(member, "name"), secret);
	}
	return status;
}

static const struct keyring_verb {
	const char *name;
	const char *method;
	const char *path;
	bool has_id;
	struct command_view view;
} verbs[] = {
	{ "list", NULL, "/keyring", false, { print_secrets, "the member has no keyring" } },
	{ "install", "POST", "/keyring?install=1", false, { print_installed, NULL } },
	{ "use", "POST", "/keyring?use=", true, { print_used, NULL } },
	{ "remove", "POST", "/keyring?remove=", true, { print_removed, NULL } },
};

static int cmd_keyring(struct ctl *ctl, int argc, char **argv)
{
	bool force = false;
	const struct command_option options[] = { { "force", NULL, &force }, { .name = NULL } };
	uint64_t id = 0;
	char path[64];

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	const char *word = argc > 1 ? argv[1] : "list";
	for (size_t i = 0; i < ARRAY_LEN(verbs); i++) {
		const struct keyring_verb *verb = &verbs[i];

		if (strcmp(word, verb->name) != 0 || argc > 2 + verb->has_id)
			continue;
		if (verb->has_id && (argc != 3 || !span_to_u64(span_str(argv[2]), UINT8_MAX, &id)))
			break;
		if (strcmp(word, "remove") == 0 && id > 0 && !force) {
			int status = check_joining_hosts(ctl, (long long)id);
			if (status != COMMAND_OK)
				return status;
		}
		snprintf(path, sizeof(path), "%s%.0llu%s", verb->path, (unsigned long long)id,
			 force ? "&force=1" : "");
		struct api_request req = { .path = path, .method = verb->method };
		if (ctl->api.signer && !ctl->api.at && command_is_regional(ctl))
			req.at = "@gtm";
		return command_show(ctl, &req, &verb->view);
	}
	return command_usage(ctl);
}

/* clang-format off */
const struct command command_keyring = {
	.name = "keyring",
	.summary = "list or rotate the cluster's gossip secrets",
	.forms = COMMAND_FORMS(
		{ "[list]",
		  "Lists the secrets, and the members that lack each one." },
		{ "install",
		  "Creates a secret and distributes it to all members." },
		{ "use|remove N [--force]",
		  "With use, switches the cluster to secret N. With remove, revokes secret N. A change "
		  "that would cut members off is refused." }),
	.options = COMMAND_FORMS(
		{ "--force",
		  "Makes the change even if it cuts members off." }),
	.run = cmd_keyring,
};
/* clang-format on */
