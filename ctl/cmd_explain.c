/* SPDX-License-Identifier: Apache-2.0
 *
 * meridianctl explain: the steps by which a GTM chose, as it tells them.
 */
#include "core/error.h"
#include "core/obj.h"
#include "ctl/command.h"
#include "ctl/table.h"

static void print_answer(struct buf *out, const json_t *answer)
{
	const json_t *address;
	size_t i;

	buf_add_str(out, "answer    ");
	text_add_plain(out, string_at(answer, "region"));
	json_array_foreach(json_object_get(answer, "addresses"), i, address)
	{
		buf_add_byte(out, ' ');
		text_add_plain(out, json_string_value(address) ? json_string_value(address) : "-");
	}
	buf_printf(out, "  TTL %lld s",
		   (long long)json_integer_value(json_object_get(answer, "ttl_s")));
	const json_t *scope = json_object_get(answer, "scope");
	if (json_is_integer(scope))
		buf_printf(out, "  scope /%lld", (long long)json_integer_value(scope));
	buf_add_byte(out, '\n');
}

static int print_explanation(struct buf *out, const json_t *root)
{
	static const char *const headings[] = { "STEP", "WHAT WAS SEEN" };
	struct grid *table;
	const json_t *step;
	size_t i;

	if (!json_is_array(json_object_get(root, "steps")))
		return err_new(-ENOENT);
	int r = grid_new(headings, ARRAY_LEN(headings), &table);
	if (r < 0)
		return err_pass(r);
	buf_add_str(out, "name      ");
	text_add_plain(out, string_at(root, "name"));
	buf_add_str(out, "\nclient    ");
	text_add_plain(out, string_at(root, "client"));
	buf_add_byte(out, '\n');
	if (json_is_object(json_object_get(root, "answer")))
		print_answer(out, json_object_get(root, "answer"));
	buf_add_byte(out, '\n');
	json_array_foreach(json_object_get(root, "steps"), i, step)
	{
		grid_cell(table, "%s", string_at(step, "step"));
		grid_cell(table, "%s", string_at(step, "text"));
	}
	r = grid_print(table, out);
	grid_free(table);
	return err_pass(r);
}

static const struct command_view explanation_view = { print_explanation,
						      "no explanation: is this a GTM?" };

int cmd_explain(struct ctl *ctl, int argc, char **argv)
{
	const char *admin = NULL, *client = NULL;
	bool as_json = false;
	const struct command_option options[] = {
		{ "admin", &admin, NULL },
		{ "client", &client, NULL },
		{ "json", NULL, &as_json },
		{ .name = NULL },
	};
	struct buf path;

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 2 || !client)
		return command_fail(ctl, COMMAND_USAGE,
				    "usage: meridianctl explain NAME --client PREFIX");
	buf_init(&path, 2048);
	buf_add_str(&path, "/explain?name=");
	buf_add_percent(&path, span_str(argv[1]));
	buf_add_str(&path, "&client=");
	buf_add_percent(&path, span_str(client));
	const struct ask ask = { .admin = command_admin(admin), .path = buf_text(&path) };
	int status = path.failed ? command_fail(ctl, COMMAND_USAGE, "the name is too long")
				 : command_show(ctl, &ask, as_json, &explanation_view);
	buf_fini(&path);
	return status;
}
