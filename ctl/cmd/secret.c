/* SPDX-License-Identifier: Apache-2.0
 *
 * secret: `meridianctl secret` gives keys and passwords to the members of a role. Setting or
 * deleting one is a rollout of the cluster's files with another reference.
 */
#include "cluster/identity/key_file_format.h"
#include "core/base/error.h"
#include "core/base/small_file.h"
#include "ctl/lib/text_table.h"
#include "ctl/rollout/change_args.h"

enum { ASKED_PER_REGION = 5 };

/* ---- list ---- */

/* `secrets` is indexed by version. */
static void note_secret_holders(struct rollout_client *client, const json_t *secrets)
{
	CLEANUP(json_drop) json_t *n_asked = json_object();
	char group[2 * VIEW_NAME_MAX];

	JSON_EACH (member, json_object_get(client->state, "members")) {
		const struct api_request req = { .path = "/secrets",
						 .at = string_at(member, "name") };

		snprintf(group, sizeof(group), "%s %s", string_at(member, "role"),
			 string_at(member, "region"));
		if (!member_takes_part(member) || number_at(n_asked, group) == ASKED_PER_REGION)
			continue;
		json_object_set_new(n_asked, group, json_integer(number_at(n_asked, group) + 1));
		CLEANUP(json_drop) json_t *answer = command_try_get(client->ctl, req);
		JSON_EACH (own, json_object_get(answer, "secrets")) {
			const json_t *secret = json_object_get(secrets, string_at(own, "version"));

			if (flag_at(own, "wanted"))
				json_array_append_new(json_object_get(secret, flag_at(own, "held")
										      ? "holders"
										      : "missing"),
						      json_string(req.at));
		}
	}
}

static void add_names_cell(struct grid *table, const json_t *names, const char *none)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, API_MAX_BYTES);
	JSON_EACH (name, names)
		text_add_after(&text, text.len ? "," : "", json_string_value(name));
	grid_cell(table, "%s", text.len && buf_text(&text) ? buf_text(&text) : none);
}

static int print_secret_table(struct buf *out, const json_t *secrets)
{
	static const char *const headings[] = { "NAME",    "ROLE",    "REGIONS",
						"VERSION", "HOLDERS", "MISSING AT" };
	struct grid *table;
	int r = grid_new(headings, ARRAY_LEN(headings), &table);

	if (r < 0)
		return err_pass(r);
	JSON_EACH (secret, secrets) {
		grid_cell(table, "%s", string_at(secret, "name"));
		grid_cell(table, "%s", string_at(secret, "role"));
		add_names_cell(table, json_object_get(secret, "regions"), "all");
		grid_cell(table, "%.8s", string_at(secret, "version"));
		grid_cell(table, "%zu", json_array_size(json_object_get(secret, "holders")));
		add_names_cell(table, json_object_get(secret, "missing"), "-");
	}
	return err_pass(grid_finish(table, out));
}

static int list_secrets(struct rollout_client *client, const struct change_options *options)
{
	CLEANUP(json_drop) json_t *answer = NULL, *by_version = json_object();
	int status = rollout_client_connect(client, "/rollout", true);
	const struct api_request req = { .path = "/secrets",
					 .at = string_at(client->state, "member") };

	(void)options;
	if (status == COMMAND_OK)
		status = command_send(client->ctl, &req, &answer);
	if (status != COMMAND_OK)
		return status;
	CLEANUP(json_drop)
	json_t *secrets = list_sorted(json_object_get(answer, "secrets"), json_compare_name);
	JSON_EACH (secret, secrets) {
		json_object_del(secret, "held");
		json_object_del(secret, "wanted");
		json_object_update_new(secret, json_pack("{s:[], s:[]}", "holders", "missing"));
		json_object_set(by_version, string_at(secret, "version"), secret);
	}
	note_secret_holders(client, by_version);
	json_object_set(client->result, "secrets", secrets);
	if (!client->ctl->as_json && print_secret_table(&client->ctl->out, secrets) < 0)
		return command_fail(client->ctl, COMMAND_FAILED, "out of memory");
	return COMMAND_OK;
}

/* ---- set and delete ---- */

/* Several files are joined as text, such as a certificate and its key. An argument is never
 * printed, because it may be the secret itself. */
static int read_secret_value(struct ctl *ctl, char *const *files, int n_files, struct buf *value)
{
	for (int i = 0; i < n_files; i++) {
		CLEANUP(secret_buf_fini) struct buf part;
		int r = 0;

		buf_init(&part, SECRET_MAX_BYTES);
		if (strcmp(files[i], "-") != 0)
			r = small_file_read(files[i], &part);
		else
			command_read_stdin(&part);
		if (value->len && !span_ends(buf_span(value), SPAN_LIT("\n")))
			buf_add_byte(value, '\n');
		buf_add(value, n_files > 1 ? span_skip_bom(buf_span(&part)) : buf_span(&part));
		if (r == -EFBIG || part.failed || value->failed)
			return command_fail(ctl, COMMAND_CONFIG,
					    "the secret is larger than the limit of %d KiB",
					    SECRET_MAX_BYTES >> 10);
		if (r < 0 || !part.len)
			return command_fail(
				ctl, COMMAND_CONFIG,
				"cannot use file %d of %d: %s; pass a file that has the secret, "
				"or - for standard input",
				i + 1, n_files, r < 0 ? err_text(r) : "it is empty");
	}
	return COMMAND_OK;
}

/* Returns NULL, or what is wrong. */
static const char *parse_secret_edit(const char *role, struct secret_edit *edit)
{
	struct span rest = span_str(edit->regions), one;

	if (span_starts(span_str(edit->name), SPAN_LIT(SECRET_FILE_PREFIX)))
		return "this secret is a file of the configuration directory; change it there, and "
		       "run rollout apply";
	if (!secret_ref_name_ok(span_str(edit->name)))
		return "a secret's name has 1 to 127 letters, digits, '-', '_' and '.', and starts "
		       "with a letter or digit";
	edit->roles = role ? secret_ref_roles_parse(role) : 0;
	if (role && !edit->roles)
		return "--role: expected edge, gtm or edge,gtm";
	if (rest.len >= sizeof(((struct secret_ref *)NULL)->regions))
		return "--region: the list is longer than the limit of 1023 bytes";
	if (span_eq(rest, SPAN_LIT("all")))
		edit->regions = "";
	while (span_cut(&rest, ',', &one)) {
		if (!certificate_name_ok(one))
			return "--region: expected all, or names such as eu-west,us-east";
	}
	return NULL;
}

static int cmd_secret(struct ctl *ctl, int argc, char **argv)
{
	struct secret_edit edit = { .name = NULL };
	struct change_args args = { .change = { .stage_wait_ms = -1, .secret = &edit } };
	const char *role = NULL;
	const struct command_option options[] = {
		{ "role", &role, NULL },
		{ "region", &edit.regions, NULL },
		CHANGE_ARGS_OPTIONS(args),
		{ .name = NULL },
	};
	CLEANUP(secret_buf_fini) struct buf value;
	char message[REVISION_MESSAGE_MAX];
	CLEANUP(buf_fini) struct buf roles, regions;
	const int n_given = argc;

	command_option_list(argc, argv, "--role", &roles);
	command_option_list(argc, argv, "--region", &regions);
	buf_init(&value, SECRET_MAX_BYTES);
	if (change_args_parse(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (n_given == 1 || (n_given == 2 && argc == 2 && strcmp(argv[1], "list") == 0))
		return change_args_run(ctl, &args, list_secrets);
	if (!(argc >= 4 && strcmp(argv[1], "set") == 0) &&
	    !(argc == 3 && strcmp(argv[1], "delete") == 0 && !role && !edit.regions))
		return command_usage(ctl);
	if (!buf_text(&roles) || !buf_text(&regions))
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	edit.name = argv[2];
	edit.regions = edit.regions ? buf_text(&regions) : NULL;
	const char *problem = parse_secret_edit(role ? buf_text(&roles) : NULL, &edit);
	int status = problem ? command_fail(ctl, COMMAND_USAGE, "%s", problem)
			     : read_secret_value(ctl, argv + 3, argc - 3, &value);
	edit.value = buf_span(&value);
	snprintf(message, sizeof(message), "secret %s %s", argv[1], edit.name);
	args.change.message = args.change.message ? args.change.message : message;
	return status == COMMAND_OK ? change_args_run(ctl, &args, rollout_change_apply) : status;
}

/* clang-format off */
const struct command command_secret = {
	.name = "secret",
	.summary = "give a key or password to the members that need it",
	.forms = COMMAND_FORMS(
		{ "set NAME FILE... [--role ROLE] [--region REGIONS] [--wait]",
		  "Creates or replaces a secret, which a rolled-out configuration names as secret:NAME "
		  "in place of a file, or as ${secret.NAME} in a password or request header. Several "
		  "files, such as a certificate and its key, are joined; - is standard input. The change "
		  "is a staged rollout, so it takes the options of rollout apply, and rollout undo "
		  "reverses it." },
		{ "delete NAME [--wait]",
		  "Removes a secret from the cluster's revision. Exits with 78 if a live member's "
		  "configuration still uses it." },
		{ "[list]",
		  "Lists the secrets, without their values, and who holds them. It asks up to five "
		  "members of each role in each region." }),
	.options = COMMAND_FORMS(
		{ "--role ROLE",
		  "The members that get the secret: edge, gtm or edge,gtm. An existing secret keeps its "
		  "role by default." },
		{ "--region REGIONS",
		  "Limits the secret to these regions, separated by commas; all removes the limit. An "
		  "existing secret keeps its regions by default." },
		{ "--wait",
		  "Shows each stage, and returns when every live member runs the result. Exits with 2 if "
		  "the change is rolled back." }),
	.run = cmd_secret,
};
/* clang-format on */
