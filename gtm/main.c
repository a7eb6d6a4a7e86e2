/* SPDX-License-Identifier: Apache-2.0
 *
 * main: the entry point of meridian-gtm.
 */
#include "cluster/channel/member_cache.h"
#include "core/process/cli.h"
#include "gtm/conf/compiled.h"
#include "gtm/control/control.h"
#include "gtm/steer/warnings.h"

enum { DNSTAP_END_MS = 2000 };

static int read_plan(const char *path, struct buf *errors, void **ret_plan)
{
	struct gtm_plan *plan = NULL;
	int r = gtm_plan_read(path, NULL, errors, &plan);

	*ret_plan = plan;
	return r;
}

/* Compares the configuration with the edges that this GTM last saved. */
static void check_plan(const void *arg, const char *path, struct buf *warnings)
{
	const struct gtm_plan *plan = arg;
	struct view *view =
		plan->gtm->cluster.set ? remembered_view_read(&plan->gtm->cluster.conf) : NULL;

	steer_warnings_print(&plan->steering.conf, view, path, warnings);
	view_unref(view);
}

static const struct log_section *log_of(const void *plan)
{
	return &((const struct gtm_plan *)plan)->gtm->log;
}

static void unref_plan(void *plan)
{
	gtm_plan_unref(plan);
}

static enum process_exit serve(const struct program_start *start)
{
	return daemon_main(&gtm_daemon_ops, start);
}

int main(int argc, char **argv)
{
	static const struct program program = {
		.name = "meridian-gtm",
		.section = &gtm_section,
		.read = read_plan,
		.check = check_plan,
		.log = log_of,
		.unref = unref_plan,
		.serve = serve,
	};

	int status = program_main(&program, argc, argv);
	dnstap_wait_for_ends(DNSTAP_END_MS);
	return status;
}
