/* SPDX-License-Identifier: Apache-2.0
 *
 * problem: the registry of sources, which are polled in the order of their registration.
 */
#include "daemon/problems/problem.h"

#include <stddef.h>

#include "core/base/must.h"

static struct problem_source *sources;

/* The link that points to `source`, or the last link. */
static struct problem_source **problem_source_link(const struct problem_source *source)
{
	struct problem_source **link = &sources;

	while (*link && *link != source)
		link = &(*link)->next;
	return link;
}

void problem_source_add(struct problem_source *source)
{
	struct problem_source **link = problem_source_link(source);

	MUST(!*link);
	source->next = NULL;
	*link = source;
}

void problem_source_remove(struct problem_source *source)
{
	struct problem_source **link = problem_source_link(source);

	if (*link)
		*link = source->next;
}

void problem_poll_sources(struct problem_list *list)
{
	for (const struct problem_source *source = sources; source; source = source->next)
		source->fn(list, source->arg);
}
