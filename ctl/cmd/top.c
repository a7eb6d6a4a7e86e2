/* SPDX-License-Identifier: Apache-2.0
 *
 * top: `meridianctl top` shows live traffic, errors and latency for each region.
 */
#include "core/base/error.h"
#include "ctl/cmd/overview_tables.h"
#include "ctl/cmd/status_problems.h"
#include "ctl/lib/command.h"

static bool is_standalone(const json_t *overview)
{
	JSON_EACH (warning, json_object_get(overview, "warnings")) {
		if (json_is_string(warning) &&
		    strstr(json_string_value(warning), "is in no cluster"))
			return true;
	}
	return false;
}

static int print_top(struct buf *out, const json_t *overview)
{
	if (!json_is_object(json_object_get(overview, "regions")))
		return err_new(-ENOENT);
	int r = json_object_size(json_object_get(overview, "regions")) || !is_standalone(overview)
			? overview_print_traffic(out, overview)
			: 0;
	if (is_standalone(overview))
		buf_add_str(out, "This member is standalone, and top shows traffic only in a "
				 "cluster. Use its /metrics or its logs.\n");
	CLEANUP(json_drop) json_t *problems = status_problems_get(NULL, overview);
	status_problems_print(out, problems, false);
	return err_pass(r);
}

static int show_top(struct ctl *ctl, void *arg)
{
	static const struct command_view view = { print_top, "the response lists no regions" };

	(void)arg;
	return command_show(ctl, &(struct api_request){ .path = "/overview" }, &view);
}

static int cmd_top(struct ctl *ctl, int argc, char **argv)
{
	struct watch watch = { .redraws = true, .round = show_top };
	const struct command_option options[] = {
		{ "every", &watch.every, NULL },
		{ "count", &watch.count, NULL },
		{ .name = NULL },
	};

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	return argc == 1 ? ctl_watch(ctl, &watch) : command_usage(ctl);
}

/* clang-format off */
const struct command command_top = {
	.name = "top",
	.summary = "show live traffic, cache hits and latency by region",
	.forms = COMMAND_FORMS(
		{ "[--every DURATION] [--count N]",
		  "Shows each region's traffic over the last 5 seconds, and refreshes until "
		  "interrupted. P50, P90 and P99 are percentiles of the request duration at the edges. "
		  "CLIENT RTT is the median round-trip time of clients." }),
	.options = COMMAND_FORMS(
		{ "--every DURATION",
		  "The refresh interval, from 100ms to 1h. The default is 1s." },
		{ "--count N",
		  "Exits after N refreshes." }),
	.local = LOCAL_EITHER,
	.run = cmd_top,
};
/* clang-format on */
