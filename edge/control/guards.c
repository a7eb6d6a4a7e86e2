/* SPDX-License-Identifier: Apache-2.0
 *
 * guards: refreshes the files and URLs from which guards read users, keys and IP lists.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/control/control_priv.h"

static bool on_look(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct edge_plan *plan = control->plan;
	bool soon = false;

	for (size_t i = 0; i < plan->edge->n_guards; i++)
		soon |= guard_tend(plan->guards[i], &control->guard_care);
	return soon;
}

static void on_outlast(struct snapshot *snapshot, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	for (size_t i = 0; i < control->daemon.n_workers; i++)
		worker_outlast(control->daemon.workers[i], snapshot);
}

/* Runs once a second, and after a reload. */
void control_guards_share(const struct control *control)
{
	const struct edge_plan *plan = control->plan;
	uint32_t share = region_share(control->daemon.view);

	for (size_t i = 0; i < plan->edge->n_guards; i++)
		guard_share(plan->guards[i], share);
}

int control_guards_start(struct control *control)
{
	struct kept_care *care = &control->guard_care;

	care->loop = control->loop;
	care->readers = control->readers;
	care->outlast = on_outlast;
	care->arg = control;
	int r = fetcher_new(control->loop, &care->fetcher);
	if (r == 0)
		r = file_watch_new(control->loop, on_look, control, &care->watch);
	if (r == 0)
		on_look(control);
	return err_pass(r);
}

void control_guards_stop(struct control *control)
{
	struct kept_care *care = &control->guard_care;

	file_watch_free(care->watch);
	kept_care_end(care);
	fetcher_free(care->fetcher);
}
