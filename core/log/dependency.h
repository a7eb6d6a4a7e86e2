/* SPDX-License-Identifier: Apache-2.0
 *
 * dependency: the outside services that are failing, such as a resolver or a syslog server. Each is
 * a line in `meridianctl status`. Its owner must keep retrying, so that the line can clear. Any
 * thread; a short lock is taken.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "core/base/clock.h"

/* Zeroed: it works. Call dependency_clear() before it is freed. */
struct dependency {
	bool is_minor; /* its failure raises no alert; set by the owner */
	LIST_ENTRY(dependency) link;
	char *text;        /* NULL: it is not failing */
	mono_t expires_at; /* zero: never */
};

/* The text names the service and the effect, in the style of problem.h, and ends with the cause.
 * Secrets in URLs and libcurl's timings are removed from it. */
__attribute__((format(printf, 2, 3))) void dependency_fail(struct dependency *dependency,
							   const char *fmt, ...);
void dependency_clear(struct dependency *dependency);
/* For an owner that may outlive its use: a failure is listed only for `ms` from the last call. */
void dependency_renew(struct dependency *dependency, int64_t ms);
/* For an owner that knows when its use ends: a failure is listed only while it is in use. */
void dependency_set_in_use(struct dependency *dependency, bool is_in_use);
void dependency_each_failing(void (*fn)(const struct dependency *dependency, void *arg), void *arg);

/* Removes libcurl's "after 3 ms", which would give each attempt and member a line of its own. */
void dependency_strip_timing(char *text);
