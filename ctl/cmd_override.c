/* SPDX-License-Identifier: Apache-2.0
 *
 * meridianctl override: what a region is to get, whatever the signs say. The GTM checks the words.
 */
#include "core/error.h"
#include "core/obj.h"
#include "ctl/command.h"
#include "ctl/table.h"

static int print_overrides(struct buf *out, const json_t *root)
{
	static const char *const headings[] = { "REGION",     "SERVICE",  "OVERRIDE", ">KEEPS",
						">WILL KEEP", ">ENDS IN", "REASON" };
	const json_t *overrides = json_object_get(root, "overrides"), *one;
	struct grid *table;
	size_t i;

	if (!json_is_array(overrides))
		return err_new(-ENOENT);
	if (json_array_size(overrides) == 0) {
		buf_add_str(out, "no override is in force\n");
		return 0;
	}
	int r = grid_new(headings, ARRAY_LEN(headings), &table);
	if (r < 0)
		return err_pass(r);
	json_array_foreach(overrides, i, one)
	{
		grid_cell(table, "%s", string_at(one, "region"));
		grid_cell(table, "%s",
			  json_is_null(json_object_get(one, "service"))
				  ? "(all)"
				  : string_at(one, "service"));
		grid_cell(table, "%s", string_at(one, "kind"));
		grid_cell(table, "%lld%%", number_at(one, "keeps_pct"));
		grid_cell(table, "%lld%%", number_at(one, "will_keep_pct"));
		if (json_object_get(one, "left_s"))
			grid_cell(table, "%lld s", number_at(one, "left_s"));
		else
			grid_cell(table, "-");
		grid_cell(table, "%s", string_at(one, "reason"));
	}
	r = grid_print(table, out);
	grid_free(table);
	return err_pass(r);
}

static const struct command_view overrides_view = { print_overrides,
						    "no overrides: is this a GTM?" };

static void add_word(struct buf *path, char joint, const char *key, const char *value)
{
	buf_printf(path, "%c%s=", joint, key);
	buf_add_percent(path, span_str(value));
}

int cmd_override(struct ctl *ctl, int argc, char **argv)
{
	const char *admin = NULL, *words[5] = { NULL };
	bool as_json = false, has_words = false;
	const struct command_option options[] = {
		{ "service", &words[0], NULL }, { "share", &words[1], NULL },
		{ "for", &words[2], NULL },     { "ramp", &words[3], NULL },
		{ "reason", &words[4], NULL },  { "admin", &admin, NULL },
		{ "json", NULL, &as_json },     { .name = NULL },
	};
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, 4096);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	buf_add_str(&path, "/override");
	if (argc == 3) {
		add_word(&path, '?', "region", argv[1]);
		add_word(&path, '&', "kind", argv[2]);
	}
	for (size_t i = 0; i < ARRAY_LEN(words); i++) {
		has_words |= words[i] != NULL;
		if (words[i])
			add_word(&path, '&', options[i].name, words[i]);
	}
	const struct ask ask = { .admin = command_admin(admin),
				 .path = buf_text(&path),
				 .method = argc == 3 ? "POST" : NULL };
	if (!ask.path || (argc != 3 && (argc != 1 || has_words)))
		return command_fail(ctl, COMMAND_USAGE,
				    "usage: meridianctl override [REGION up|down|drain|clear]");
	return command_show(ctl, &ask, as_json, &overrides_view);
}
