/* SPDX-License-Identifier: Apache-2.0
 *
 * problem: the registry of sources, which are polled in the order of their registration.
 */
#include "daemon/problems/problem.h"

#include <stdarg.h>
#include <stdio.h>

#include "daemon/problems/problem_list.h"

static struct problem_source *sources;

void problem_add(struct problem_list *list, enum problem_severity severity, const char *kind,
		 const char *fmt, ...)
{
	char text[PROBLEM_MAX_TEXT_BYTES];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	json_array_append_new(list->items, json_pack("[i, s, s]", severity, kind, text));
}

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
