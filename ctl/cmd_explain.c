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

static int run(struct ctl *ctl, int argc, char **argv)
{
	const char *client = NULL;
	const struct command_option options[] = { { "client", &client, NULL }, { .name = NULL } };
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 2 || !client)
		return command_usage(ctl);
	buf_add_str(&path, "/explain");
	path_add(&path, "name", argv[1]);
	path_add(&path, "client", client);
	return command_show(ctl, &(struct ask){ .path = buf_text(&path), .at = "@gtm" },
			    &explanation_view);
}

/* clang-format off */
const struct command command_explain = {
	.name = "explain",
	.summary = "which region a client gets, and why",
	.forms = COMMAND_FORMS(
		{ "NAME --client PREFIX",
		  "Asks a GTM which region it gives the clients of a network, such as 198.51.100.0/24, for a "
		  "steered name, and prints each step of that decision." }),
	.run = run,
};
/* clang-format on */
