/* SPDX-License-Identifier: Apache-2.0
 *
 * main: the entry point of meridian-edge.
 */
#include "core/process/cli.h"
#include "edge/conf/compiled.h"
#include "edge/control/control.h"
#include "edge/log/variables.h"

static int read_plan(const char *path, struct buf *errors, void **ret_plan)
{
	struct edge_plan *plan = NULL;
	int r = edge_plan_read(path, NULL, errors, &plan);

	*ret_plan = plan;
	return r;
}

static const struct log_section *log_of(const void *plan)
{
	return &((const struct edge_plan *)plan)->edge->log;
}

static void unref_plan(void *plan)
{
	edge_plan_unref(plan);
}

static enum process_exit serve(const struct program_start *start)
{
	return daemon_main(&edge_daemon_ops, start);
}

int main(int argc, char **argv)
{
	static const struct program program = {
		.name = "meridian-edge",
		.section = &edge_section,
		.variables = edge_vars,
		.read = read_plan,
		.log = log_of,
		.unref = unref_plan,
		.serve = serve,
	};

	return program_main(&program, argc, argv);
}
