/* SPDX-License-Identifier: Apache-2.0
 *
 * dependency: a list of the failing ones. Without memory for its text, a failure is not listed.
 */
#include "core/log/dependency.h"

#include <ctype.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/url_redact.h"

static pthread_mutex_t failing_lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, dependency) failing;

void dependency_strip_timing(char *text)
{
	char *timing = strstr(text, " after ");

	if (!timing || !isdigit((unsigned char)timing[strlen(" after ")]))
		return;
	const char *rest = timing + strcspn(timing, ":");
	memmove(timing, rest, strlen(rest) + 1);
}

/* Takes ownership of the text. */
static void dependency_set(struct dependency *dependency, char *text)
{
	pthread_mutex_lock(&failing_lock);
	if (dependency->text)
		LIST_REMOVE(dependency, link);
	free(dependency->text);
	dependency->text = text;
	if (text)
		LIST_INSERT_HEAD(&failing, dependency, link);
	pthread_mutex_unlock(&failing_lock);
}

void dependency_fail(struct dependency *dependency, const char *fmt, ...)
{
	char *text;
	va_list args;

	va_start(args, fmt);
	int len = vasprintf(&text, fmt, args);
	va_end(args);
	if (len < 0)
		return;
	text[url_redact(text, (size_t)len, false)] = '\0';
	dependency_strip_timing(text);
	dependency_set(dependency, text);
}

void dependency_clear(struct dependency *dependency)
{
	dependency_set(dependency, NULL);
}

void dependency_renew(struct dependency *dependency, int64_t ms)
{
	pthread_mutex_lock(&failing_lock);
	dependency->expires_at = mono_add_ms(mono_read(), ms);
	pthread_mutex_unlock(&failing_lock);
}

void dependency_set_in_use(struct dependency *dependency, bool is_in_use)
{
	pthread_mutex_lock(&failing_lock);
	dependency->expires_at = is_in_use ? MONO_ZERO : mono_read();
	pthread_mutex_unlock(&failing_lock);
}

void dependency_each_failing(void (*fn)(const struct dependency *dependency, void *arg), void *arg)
{
	const mono_t now = mono_read();
	const struct dependency *dependency;

	pthread_mutex_lock(&failing_lock);
	LIST_FOREACH (dependency, &failing, link) {
		if (!dependency->expires_at.ns || mono_before(now, dependency->expires_at))
			fn(dependency, arg);
	}
	pthread_mutex_unlock(&failing_lock);
}
