/* SPDX-License-Identifier: Apache-2.0
 *
 * explain: `meridianctl explain` prints the steps of a GTM's steering decision for one client.
 */
#include "core/base/addr.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "ctl/lib/command.h"
#include "ctl/lib/text_table.h"

/* Without a region, the answer is the name's fallback, or SERVFAIL if that has no address. */
static void print_dns_answer(struct buf *out, const json_t *answer)
{
	const json_t *addresses = json_object_get(answer, "addresses");
	const char *region = json_string_value(json_object_get(answer, "region"));
	bool is_fenced = strcmp(string_at(answer, "reason"), "geofence-refused") == 0;

	if (strcmp(string_at(answer, "reason"), "no-rule") == 0) {
		buf_add_str(out, "Answer:  NODATA\n");
		return;
	}
	if (is_fenced || (!region && json_array_size(addresses) == 0)) {
		buf_printf(out, "Answer:  %s\n",
			   is_fenced
				   ? "no usable address (EDE 18, Prohibited): the geofence has none"
				   : "SERVFAIL");
		return;
	}
	text_add_after(out, "Region:  ", region ? region : "none (fallback addresses)");
	buf_add_str(out, "\nAnswer: ");
	if (json_is_string(json_object_get(answer, "cname")))
		text_add_after(out, " CNAME ", json_string_value(json_object_get(answer, "cname")));
	else if (json_array_size(addresses) == 0)
		buf_add_str(out, " NODATA");
	JSON_EACH (address, addresses) {
		text_add_after(out, " ",
			       json_string_value(address) ? json_string_value(address) : "-");
	}
	buf_printf(out, " (TTL %lld s, ECS scope /%lld)\n", number_at(answer, "ttl_s"),
		   number_at(answer, "scope"));
}

/* `path` is NULL unless the name nests others. */
static void print_nested_path(struct buf *out, const char *label, const json_t *path)
{
	JSON_EACH (hop, path) {
		text_add_after(out, label, string_at(hop, "name"));
		text_add_after(out, " (",
			       json_string_value(json_object_get(hop, "region")) ?: "no region");
		text_add_after(out, ", ", string_at(hop, "reason"));
		buf_add_byte(out, ')');
		label = " -> ";
	}
	if (json_array_size(path))
		buf_add_byte(out, '\n');
}

/* The step names in JSON are a stable interface. Two of them are shown under the standard term. */
static const char *step_label(const char *step)
{
	if (strcmp(step, "room") == 0)
		return "capacity";
	return strcmp(step, "outside") == 0 ? "probe" : step;
}

static int print_explanation(struct buf *out, const json_t *root)
{
	static const char *const headings[] = { "STEP", "DETAIL" };
	struct grid *table;

	if (!json_is_array(json_object_get(root, "steps")))
		return err_new(-ENOENT);
	int r = grid_new(headings, ARRAY_LEN(headings), &table);
	if (r < 0)
		return err_pass(r);
	text_add_after(out, "Name:    ", string_at(root, "name"));
	if (json_object_get(root, "alias")) {
		text_add_after(out, "\nAlias:   ", string_at(root, "alias"));
		buf_add_str(out, " leads to this steered name, whose own answer follows");
	}
	text_add_after(out, "\nClient:  ", string_at(root, "client"));
	if (json_object_get(root, "resolver"))
		text_add_after(out, "\nVia:     ", string_at(root, "resolver"));
	buf_add_byte(out, '\n');
	const json_t *answer = json_object_get(root, "answer");
	if (json_is_object(answer))
		print_dns_answer(out, answer);
	if (json_object_get(answer, "reason")) {
		text_add_after(out, "Reason:  ", string_at(answer, "reason"));
		buf_add_byte(out, '\n');
	}
	print_nested_path(out, "Path:    ", json_object_get(root, "path"));
	print_nested_path(out, "IPv6:    ", json_object_get(root, "path_ipv6"));
	buf_add_byte(out, '\n');
	JSON_EACH (step, json_object_get(root, "steps")) {
		grid_cell(table, "%s", step_label(string_at(step, "step")));
		grid_cell(table, "%s", string_at(step, "text"));
	}
	return grid_finish(table, out);
}

static const struct command_view explanation_view = {
	print_explanation, "the response has no explanation: is this a GTM?"
};

static bool is_ip_or_prefix(const char *text, unsigned min_bits)
{
	struct prefix prefix;
	struct addr addr;

	return addr_parse_ip(span_str(text), &addr) ||
	       (prefix_parse(span_str(text), &prefix) && prefix.bits >= min_bits);
}

static int cmd_explain(struct ctl *ctl, int argc, char **argv)
{
	const char *client = NULL, *resolver = NULL;
	struct addr addr;
	const struct command_option options[] = { { "client", &client, NULL },
						  { "resolver", &resolver, NULL },
						  { .name = NULL } };
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (!client && !resolver)
		command_warn(ctl, "--client is required: the client's IP address or prefix, such "
				  "as 198.51.100.0/24; or give --resolver ADDRESS");
	if (argc != 2 || (!client && !resolver))
		return command_usage(ctl);
	if (resolver && !addr_parse_ip(span_str(resolver), &addr))
		return command_fail(ctl, COMMAND_FAILED,
				    "--resolver expects an IP address without a port, such as "
				    "192.0.2.53, not '%s'",
				    resolver);
	if (client && !is_ip_or_prefix(client, resolver ? 0 : 1))
		return command_fail(ctl, COMMAND_FAILED,
				    "--client expects an IP address or prefix, such as "
				    "198.51.100.0/24, not '%s'",
				    client);
	buf_add_str(&path, "/explain");
	path_add(&path, "name", argv[1]);
	if (client)
		path_add(&path, "client", client);
	if (resolver)
		path_add(&path, "resolver", resolver);
	return command_show(ctl, &(struct api_request){ .path = buf_text(&path), .at = "@gtm" },
			    &explanation_view);
}

/* clang-format off */
const struct command command_explain = {
	.name = "explain",
	.summary = "show which region a client gets, and why",
	.forms = COMMAND_FORMS(
		{ "NAME --client PREFIX",
		  "Shows the DNS answer that a client gets for a steered name, and each step of the decision: "
		  "location, latency, ranking, health and capacity. PREFIX is the client's subnet, such as "
		  "198.51.100.0/24, or the address of a resolver." },
		{ "NAME --resolver ADDRESS [--client PREFIX]",
		  "Shows the same for a query from the resolver at ADDRESS. PREFIX is the EDNS Client Subnet "
		  "in that query; without --client, the query has none." }),
	.run = cmd_explain,
};
/* clang-format on */
