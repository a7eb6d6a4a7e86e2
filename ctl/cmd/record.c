/* SPDX-License-Identifier: Apache-2.0
 *
 * record: `meridianctl record` lists, adds and deletes a zone's DNS records.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "ctl/lib/command.h"
#include "ctl/lib/text_table.h"

static int print_records(struct buf *out, const json_t *root)
{
	static const char *const headings[] = { "NAME", ">TTL", "TYPE", "SOURCE", "DATA" };
	const json_t *records = json_object_get(root, "records");
	struct grid *table;

	if (!json_is_array(records))
		return err_new(-ENOENT);
	int r = grid_new(headings, ARRAY_LEN(headings), &table);
	if (r < 0)
		return err_pass(r);
	JSON_EACH (record, records) {
		grid_cell(table, "%s", string_at(record, "name"));
		grid_cell(table, "%lld", number_at(record, "ttl"));
		grid_cell(table, "%s", string_at(record, "type"));
		grid_cell(table, "%s%s", string_at(record, "source"),
			  flag_at(record, "served") ? "" : ", not served");
		grid_cell(table, "%s", string_at(record, "data"));
	}
	r = grid_finish(table, out);
	JSON_EACH (name, json_object_get(root, "steered")) {
		text_add_after(out,
			       "steered: ", json_is_string(name) ? json_string_value(name) : "");
		buf_add_byte(out, '\n');
	}
	JSON_EACH (text, json_object_get(root, "warnings")) {
		text_add_after(out,
			       "warning: ", json_is_string(text) ? json_string_value(text) : "");
		buf_add_byte(out, '\n');
	}
	return err_pass(r);
}

static int list_zone_records(struct ctl *ctl, int argc, char **argv)
{
	static const struct command_view view = {
		print_records, "the response lists no records; check that this member is a GTM"
	};
	const char *type = NULL;
	bool only_dynamic = false;
	const struct command_option options[] = { { "type", &type, NULL },
						  { "dynamic", NULL, &only_dynamic },
						  { NULL, NULL, NULL } };
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 2 && argc != 3)
		return command_usage(ctl);
	buf_add_str(&path, "/records");
	path_add(&path, "zone", argv[1]);
	path_add(&path, "name", argc == 3 ? argv[2] : NULL);
	path_add(&path, "type", type);
	path_add(&path, "dynamic", only_dynamic ? "true" : NULL);
	return command_show(ctl, &(struct api_request){ .path = buf_text(&path), .at = "@gtm" },
			    &view);
}

static int print_changed_zone(struct buf *out, const json_t *root)
{
	const json_t *zone = json_object_get(root, "zone");

	if (!json_is_object(zone))
		return err_new(-ENOENT);
	text_add_after(out, "done: zone ", string_at(zone, "name"));
	buf_printf(out, " has serial %lld\n", number_at(zone, "serial"));
	if (json_object_get(root, "warning")) {
		text_add_after(out, "warning: ", string_at(root, "warning"));
		buf_add_byte(out, '\n');
	}
	return 0;
}

static int change_zone_records(struct ctl *ctl, int argc, char **argv)
{
	static const struct command_view view = { print_changed_zone,
						  "the zone was removed after the change" };
	const char *zone = NULL, *ttl = NULL;
	bool is_addition = strcmp(argv[0], "add") == 0,
	     is_release = strcmp(argv[0], "release") == 0;
	bool replaces = false;
	const struct command_option options[] = { { "zone", &zone, NULL },
						  { is_addition ? "ttl" : NULL, &ttl, NULL },
						  { "replace", NULL, &replaces },
						  { NULL, NULL, NULL } };
	CLEANUP(buf_fini) struct buf path;
	CLEANUP(buf_fini) struct buf data;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_init(&data, SIZE_MAX);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc < (is_addition ? 4 : 3) || (is_release && argc > 3))
		return command_usage(ctl);
	for (int i = 3; i < argc; i++)
		buf_printf(&data, "%s%s", i > 3 ? " " : "", argv[i]);
	if (data.failed) /* without its data, a deletion would remove the whole RRset */
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	buf_add_str(&path, "/records");
	path_add(&path, "zone", zone);
	path_add(&path, "name", argv[1]);
	path_add(&path, "type", argv[2]);
	path_add(&path, "data", argc > 3 ? buf_text(&data) : NULL);
	path_add(&path, "ttl", ttl);
	path_add(&path, "replace", replaces ? "true" : NULL);
	path_add(&path, "release", is_release ? "true" : NULL);
	return command_show(ctl,
			    &(struct api_request){ .path = buf_text(&path),
						   .method = is_addition ? "POST" : "DELETE",
						   .at = command_role(ctl, "@gtm") },
			    &view);
}

static int cmd_record(struct ctl *ctl, int argc, char **argv)
{
	const char *action = argc > 1 ? argv[1] : "";

	if (strcmp(action, "list") == 0)
		return list_zone_records(ctl, argc - 1, argv + 1);
	if (strcmp(action, "add") == 0 || strcmp(action, "delete") == 0 ||
	    strcmp(action, "release") == 0)
		return change_zone_records(ctl, argc - 1, argv + 1);
	return command_usage(ctl);
}

/* clang-format off */
const struct command command_record = {
	.name = "record",
	.summary = "list, add and delete DNS records",
	.forms = COMMAND_FORMS(
		{ "list ZONE [NAME] [--type TYPE] [--dynamic]",
		  "Lists a zone's records, and whether each comes from the zone file or from a dynamic "
		  "update." },
		{ "add NAME TYPE DATA... [--ttl TTL] [--replace] [--zone ZONE]",
		  "Adds one record to a zone that has an update section. DATA is written as in a zone file, but "
		  "all names are full names, even without a final dot. A name without any dot is refused. A "
		  "TXT value needs no quotes. Any GTM accepts the command." },
		{ "delete NAME TYPE [DATA...] [--zone ZONE]",
		  "Deletes one record, or without DATA all records of the type. The type ANY deletes all "
		  "records of the name." },
		{ "release NAME TYPE [--zone ZONE]",
		  "Forgets all dynamic updates of the name and type, so that only the zone file's records are "
		  "served. The type ANY releases all types." }),
	.options = COMMAND_FORMS(
		{ "--type TYPE", "Lists only this record type." },
		{ "--dynamic", "Lists only what dynamic updates have changed." },
		{ "--ttl TTL", "The TTL of all the name's records of this type, in seconds or with a unit. "
		  "The default is their present TTL, or 300." },
		{ "--replace", "Deletes the name's other records of this type in the same update." },
		{ "--zone ZONE", "The zone to change. The default is the closest zone that contains NAME." }),
	.run = cmd_record,
};
/* clang-format on */
