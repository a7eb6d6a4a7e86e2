/* SPDX-License-Identifier: Apache-2.0
 *
 * meridianctl top: how requests fare in each region, live.
 */
#include "core/error.h"
#include "ctl/glance.h"
#include "ctl/watch.h"

static int print_top(struct buf *out, const json_t *overview)
{
	if (!json_is_object(json_object_get(overview, "regions")))
		return err_new(-ENOENT);
	int r = glance_traffic(out, overview);
	glance_notices(out, overview);
	return err_pass(r);
}

static int show(struct ctl *ctl, void *arg)
{
	static const struct command_view view = { print_top, "its answer has no regions" };

	(void)arg;
	return command_show(ctl, &(struct ask){ .path = "/overview" }, &view);
}

static int run(struct ctl *ctl, int argc, char **argv)
{
	struct watch watch = { .redraws = true, .round = show };
	const struct command_option options[] = {
		{ "every", &watch.every, NULL },
		{ "count", &watch.count, NULL },
		{ .name = NULL },
	};

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	return argc == 1 ? watch_run(ctl, &watch) : command_usage(ctl);
}

/* clang-format off */
const struct command command_top = {
	.name = "top",
	.summary = "requests, hit ratio and latency by region, live",
	.forms = COMMAND_FORMS(
		{ "[--every DURATION] [--count N]",
		  "Shows how requests have fared in the last five seconds, each second or as often as "
		  "is said, until it is interrupted or has done so N times. P50, P90 and P99 are of "
		  "the time that requests take at the edges; RTT is the median round trip of clients." }),
	.run = run,
};
/* clang-format on */
