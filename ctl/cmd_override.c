/* SPDX-License-Identifier: Apache-2.0
 *
 * meridianctl override: what a region is to get, whatever the signs say. The GTM checks the words.
 */
#include "ctl/cmd_override.h"

#include "core/error.h"
#include "core/obj.h"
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

int override_give(struct ctl *ctl, const struct override *override)
{
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	if (override->service && !override->service[0]) /* which would mean all */
		return command_usage(ctl);
	buf_add_str(&path, "/override");
	path_add(&path, "region", override->region);
	path_add(&path, "kind", override->kind);
	path_add(&path, "service", override->service);
	path_add(&path, "share", override->share);
	path_add(&path, "for", override->lasts);
	path_add(&path, "ramp", override->ramp);
	path_add(&path, "reason", override->reason);
	return command_show(
		ctl, &(struct ask){ .path = buf_text(&path), .method = "POST", .at = "@gtm" },
		&overrides_view);
}

static int run(struct ctl *ctl, int argc, char **argv)
{
	struct override override = { .region = NULL };
	const struct command_option options[] = {
		{ "service", &override.service, NULL }, { "share", &override.share, NULL },
		{ "for", &override.lasts, NULL },       { "ramp", &override.ramp, NULL },
		{ "reason", &override.reason, NULL },   { .name = NULL },
	};

	if (argc == 1)
		return command_show(ctl, &(struct ask){ .path = "/override", .at = "@gtm" },
				    &overrides_view);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 3)
		return command_usage(ctl);
	override.region = argv[1];
	override.kind = argv[2];
	return override_give(ctl, &override);
}

/* clang-format off */
const struct command command_override = {
	.name = "override",
	.summary = "what a region is to get, whatever its health",
	.forms = COMMAND_FORMS(
		{ "",
		  "Shows what the GTMs were told." },
		{ "REGION up|down|drain|clear [--service NAME] [--share PERCENT] [--for TIME] [--ramp TIME] [--reason TEXT]",
		  "Tells all GTMs what a region is to get, of one service or of all. With up they answer with it "
		  "whatever its health, with down it is out at once, with drain its clients move away over the "
		  "ramp. It holds for a time, or until clear." }),
	.run = run,
};
/* clang-format on */
