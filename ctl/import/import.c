/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/import.h"

#include <stdarg.h>

enum { BYTES_PER_STEP = 64 };

void import_init(struct import *import, const char *directory)
{
	*import = (struct import){ .directory = directory,
				   .config = json_object(),
				   .findings = json_object(),
				   .names = json_object() };
	arena_init(&import->arena, IMPORT_MAX_MEMORY_BYTES);
	import->exhausted = !import->config || !import->findings || !import->names;
}

void import_fini(struct import *import)
{
	json_decref(import->config);
	json_decref(import->findings);
	json_decref(import->names);
	arena_fini(&import->arena);
}

bool import_step(struct import *import, size_t n)
{
	import->n_steps += n;
	import->exhausted |= import->n_steps > IMPORT_MAX_STEPS;
	return !import->exhausted;
}

/* ---- strings ---- */

void *import_alloc(struct import *import, size_t len)
{
	void *memory =
		import_step(import, len / BYTES_PER_STEP) ? arena_take(&import->arena, len) : NULL;

	import->exhausted |= !memory;
	return memory ? memset(memory, 0, len) : NULL;
}

const char *import_copy(struct import *import, struct span text)
{
	char *copy = import_alloc(import, text.len + 1);

	if (copy && text.len)
		memcpy(copy, text.at, text.len);
	return copy ? copy : "";
}

const char *import_printf(struct import *import, const char *fmt, ...)
{
	char *text = NULL;
	va_list args;

	va_start(args, fmt);
	int len = import->exhausted ? -1 : vasprintf(&text, fmt, args);
	va_end(args);
	if (len < 0) {
		import->exhausted = true;
		return "";
	}
	const char *copy = import_copy(import, span_of(text, (size_t)len));
	free(text);
	return copy;
}

const char *import_absolute_path(struct import *import, const char *path)
{
	if (path[0] == '/' || !import->directory)
		return path;
	return import_printf(import, "%s/%s", import->directory,
			     path + (strncmp(path, "./", 2) == 0 ? 2 : 0));
}

bool word_list_has(const char *list, const char *word)
{
	struct span rest = span_str(list), wanted = span_str(word), item;

	while (list && span_cut(&rest, ' ', &item)) {
		if (span_ieq(item, wanted))
			return true;
	}
	return false;
}

void import_print_row(struct buf *out, const char *names, const char *text)
{
	struct span rest = span_str(names), name;
	const char *separator = "| ";

	while (span_cut(&rest, strchr(names, ',') ? ',' : ' ', &name)) {
		if (name.len)
			buf_printf(out, "%s`%.*s`", separator, SPAN_FMT(span_trim(name)));
		separator = ", ";
	}
	buf_printf(out, " | %s |\n", text);
}
