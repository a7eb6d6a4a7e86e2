/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/import_report.h"

#include <stdarg.h>

#include "ctl/import/config_tree.h"

enum { MAX_MESSAGE_BYTES = 600 };

void import_report(struct import *import, const struct directive *directive, enum finding_kind kind,
		   const char *fmt, ...)
{
	static const char *const kinds[] = { "ignored", "warning", "error" };
	char message[MAX_MESSAGE_BYTES], line[MAX_MESSAGE_BYTES + 512];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(message, sizeof(message), fmt, args);
	va_end(args);
	(void)snprintf(line, sizeof(line), "%.400s:%u: %s: %.60s%s%s", directive->file,
		       directive->line, kinds[kind], directive->name,
		       directive->name[0] ? ": " : "", message);
	/* The line goes to a terminal and into a YAML comment. */
	for (char *at = line; *at; at++)
		*at = (char)(*at >= ' ' && *at <= '~' ? *at : '?');
	import->n_errors += kind == FINDING_ERROR;
	if (import_step(import, 1) &&
	    json_object_set_new(import->findings, line, json_integer(kind)) < 0)
		import->exhausted = true;
}

void import_report_forwarded_for(struct import *import, const struct directive *directive)
{
	if (!import->has_warned_of_forwarded_for && !tree_get(import->config, "forwarded.trusted"))
		import_report(import, directive, FINDING_WARNING,
			      "the edge drops a client's own X-Forwarded-For; behind a load "
			      "balancer or CDN, list its addresses in `forwarded.trusted`");
	import->has_warned_of_forwarded_for = true;
}

/* Whether two findings differ only in their line. */
static bool is_repeated_finding(const char *a, const char *b)
{
	size_t len = strcspn(a, ":");

	return strncmp(a, b, len + 1) == 0 &&
	       span_eq(span_str(strchr(a + len + 1, ':')), span_str(strchr(b + len + 1, ':')));
}

static int compare_findings(const void *a, const void *b)
{
	return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

void import_report_print(const struct import *import, enum finding_kind kind, const char *prefix,
			 struct buf *out)
{
	const char **lines = calloc(json_object_size(import->findings) + 1, sizeof(*lines)), *line;
	size_t n = 0;
	json_t *value;

	if (!lines) {
		out->failed = true;
		return;
	}
	json_object_foreach (import->findings, line, value) {
		if (json_integer_value(value) == kind)
			lines[n++] = line;
	}
	qsort(lines, n, sizeof(*lines), compare_findings);
	for (size_t i = 0, end = 1; i < n; i = end++) {
		while (kind == FINDING_IGNORED && end < n &&
		       is_repeated_finding(lines[i], lines[end]))
			end++;
		buf_printf(out, "%s%s", prefix, lines[i]);
		if (end - i > 1)
			buf_printf(out, " (%zu times)", end - i);
		buf_add_byte(out, '\n');
	}
	free(lines);
}
