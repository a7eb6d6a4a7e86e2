/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_check: polls the GTM, because servers that hang make a check outlast an admin request.
 */
#include "ctl/compare/zone_check.h"

#include <poll.h>

#include "core/base/plain_text.h"
#include "ctl/lib/text_table.h"

enum { POLL_MS = 100, MAX_POLLS = 1200 };

int zone_check_fetch(struct ctl *ctl, const char *zone, json_t **ret_report)
{
	long long after = -1;

	*ret_report = NULL;
	for (int i = 0; i < MAX_POLLS; i++) {
		CLEANUP(buf_fini) struct buf path;
		struct api_response response;

		buf_init(&path, SIZE_MAX);
		buf_add_str(&path, "/zones/check");
		path_add(&path, "zone", zone);
		if (after >= 0)
			buf_printf(&path, "&after=%lld", after);
		const struct api_request request = { .path = buf_text(&path) ?: "/", .at = "@gtm" };
		ctl->send(&ctl->api, &request, &response);
		CLEANUP(json_drop) json_t *root = response.json;
		if (response.r != 0)
			return command_gtm_failure(ctl, &request, &response);
		if (!flag_at(root, "pending")) {
			*ret_report = TAKE(root);
			return COMMAND_OK;
		}
		after = number_at(root, "after");
		(void)poll(NULL, 0, POLL_MS);
	}
	return command_fail(ctl, COMMAND_FAILED,
			    "the GTM has not finished the delegation check; try again");
}

static void zone_check_add_row(struct grid *table, const json_t *server)
{
	const json_t *subnet = json_object_get(server, "client_subnet");
	bool is_self = !json_is_string(json_object_get(server, "name"));
	CLEANUP(buf_fini) struct buf tags;

	buf_init(&tags, SIZE_MAX);
	JSON_EACH (tag, json_object_get(server, "keys"))
		buf_printf(&tags, "%s%lld", tag_i ? "," : "", json_integer_value(tag));
	grid_cell(table, "%s", is_self ? "this GTM" : string_at(server, "name"));
	grid_cell(table, "%s", string_at(server, "address"));
	grid_cell(table, "%s",
		  is_self                         ? "-"
		  : !flag_at(server, "in_parent") ? "zone"
		  : flag_at(server, "in_zone")    ? "both"
						  : "parent");
	grid_cell(table, "%s", string_at(server, "udp"));
	grid_cell(table, "%s", string_at(server, "tcp"));
	if (json_object_get(server, "serial"))
		grid_cell(table, "%lld", number_at(server, "serial"));
	else
		grid_cell(table, "-");
	grid_cell(table, "%s", tags.len ? buf_text(&tags) ?: "" : "-");
	grid_cell(table, "%s", string_at(server, "dnssec"));
	grid_cell(table, "%s", !subnet ? "-" : json_is_true(subnet) ? "used" : "ignored");
}

static void zone_check_add_line(struct buf *out, const char *prefix, const char *text)
{
	text_add_after(out, prefix, text ?: "");
	buf_add_byte(out, '\n');
}

void zone_check_print(struct buf *out, const json_t *report)
{
	static const char *const headings[] = { "NAME SERVER", "ADDRESS", "LISTED BY",
						"UDP",         "TCP",     ">SERIAL",
						"KEYS",        "DNSSEC",  "CLIENT SUBNET" };
	struct grid *table;

	if (grid_new(headings, ARRAY_LEN(headings), &table) == 0) {
		JSON_EACH (server, json_object_get(report, "servers"))
			zone_check_add_row(table, server);
		out->failed |= grid_finish(table, out) < 0;
	}
	JSON_EACH (ds, json_object_get(report, "ds"))
		zone_check_add_line(out, "DS at the parent: ", json_string_value(ds));
	JSON_EACH (finding, json_object_get(report, "findings"))
		zone_check_add_line(
			out, has_text(finding, "severity", "critical") ? "critical: " : "warning: ",
			string_at(finding, "text"));
	JSON_EACH (entry, json_object_get(report, "withheld_ds")) {
		buf_printf(out, "The DS record of key %lld is not offered",
			   number_at(entry, "key"));
		zone_check_add_line(out, ", because ", string_at(entry, "reason"));
	}
	JSON_EACH (text, json_object_get(report, "unchecked"))
		zone_check_add_line(out, "Not checked: ", json_string_value(text));
}

int zone_check_run(struct ctl *ctl, int argc, char **argv)
{
	CLEANUP(json_drop) json_t *report = NULL;

	if (command_options(ctl, command_no_options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 3)
		return command_usage(ctl);
	int status = zone_check_fetch(ctl, argv[2], &report);
	if (status != COMMAND_OK)
		return status;
	if (ctl->as_json) {
		command_print_json(ctl, report);
	} else {
		zone_check_print(&ctl->out, report);
		zone_check_add_line(&ctl->out, "Result: ", string_at(report, "result"));
	}
	return has_text(report, "result", "ok")           ? COMMAND_OK
	       : has_text(report, "result", "incomplete") ? COMMAND_FAILED
							  : COMMAND_NO;
}
