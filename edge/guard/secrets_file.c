/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_file: the items point into a copy of the text.
 */
#include "edge/guard/secrets_file.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "edge/guard/lines.h"

struct secret_item {
	UT_hash_handle hh;
	struct secret_entry entry;
	size_t line;
	bool is_trimmed; /* the name had blanks or a byte order mark */
};

struct secrets_file {
	struct cred_data data;
	char *text; /* owned; the items point into it */
	struct secret_item *items;
	size_t n;
	struct secret_item *table;
};

static struct secrets_file *secrets_file_of(struct cred_data *data)
{
	return CONTAINER_OF(data, struct secrets_file, data);
}

static void secrets_file_free(struct snapshot *snapshot)
{
	struct secrets_file *list = CONTAINER_OF(snapshot, struct secrets_file, data.snapshot);
	struct secret_item *item, *next;

	TABLE_FOREACH (list->table, item, next)
		TABLE_DELETE(list->table, item);
	free(list->items);
	free(list->text);
	free(list);
}

const struct secret_entry *secrets_file_find(struct cred_data *data, struct span name)
{
	struct secret_item *item;

	TABLE_FIND(secrets_file_of(data)->table, name, item);
	return item ? &item->entry : NULL;
}

static bool secrets_file_add(struct secrets_file *list, struct secret_item *item)
{
	list->n++;
	return TABLE_ADD(list->table, item->entry.name, item);
}

/* `htpasswd` does not find a name behind a byte order mark or blanks, and appends a second line for
 * it. That line has the current password. */
static const char *duplicate_resolve(struct secrets_file *list, struct secret_item *first,
				     const struct secret_item *item)
{
	if (!first->is_trimmed && !item->is_trimmed)
		return "duplicate name; remove one of the lines";
	size_t ignored = item->is_trimmed ? item->line : first->line;

	if (!item->is_trimmed) {
		first->entry.secret = item->entry.secret;
		first->entry.verbatim = item->entry.verbatim;
		first->line = item->line;
		first->is_trimmed = false;
	}
	guard_warn(&list->data.warnings, NULL,
		   "line %zu is ignored, because line %zu has the same name; remove one of them",
		   ignored, first->line);
	return NULL;
}

static const char *secrets_file_parse_line(struct secrets_file *list, struct span line,
					   size_t number, const struct secret_checks *checks)
{
	struct secret_item *item = &list->items[list->n], *first;
	struct span content = span_trim(span_skip_bom(line)), name, secret;

	if (content.len == 0 || content.at[0] == '#')
		return NULL;
	if (!span_cut(&line, ':', &name) || !span_cut(&line, ':', &secret))
		return "expected NAME:SECRET";
	*item = (struct secret_item){ .line = number,
				      .entry = { .name = span_trim(span_skip_bom(name)),
						 .secret = span_trim(secret),
						 .verbatim = secret,
						 .has_remark = line.at != NULL } };
	item->is_trimmed = item->entry.name.len != name.len;
	if (item->entry.name.len == 0)
		return "expected NAME:SECRET";
	const char *error = checks->error(&item->entry);
	if (error)
		return error;
	const char *warning = checks->warning(&item->entry);
	if (warning)
		guard_warn(&list->data.warnings, NULL, "line %zu: %s", number, warning);
	TABLE_FIND(list->table, item->entry.name, first);
	if (first)
		return duplicate_resolve(list, first, item);
	return secrets_file_add(list, item) ? NULL : "out of memory";
}

static const char *secrets_file_parse(struct secrets_file *list, size_t len,
				      const struct secret_checks *checks, size_t *ret_line)
{
	struct span rest = span_str(list->text), line;
	bool has_nul = rest.len < len;
	const char *error = NULL;

	for (*ret_line = 0; !error && lines_cut(&rest, &line);)
		error = secrets_file_parse_line(list, line, ++*ret_line, checks);
	if (has_nul)
		guard_warn(
			&list->data.warnings, NULL,
			"everything after the NUL byte at offset %zu is ignored; save the file as "
			"UTF-8 text",
			strlen(list->text));
	if (list->n == 0)
		guard_warn(&list->data.warnings, NULL,
			   "the file has no entries, so every request is refused; add NAME:SECRET "
			   "lines");
	return error;
}

int secrets_file_read(struct span text, const struct secret_checks *checks,
		      struct cred_data **ret_data, char *reterr)
{
	size_t n_lines = 1, line;

	if (lines_are_utf16(text)) {
		snprintf(reterr, CRED_ERROR_BYTES, LINES_UTF16);
		return err_new(-EINVAL);
	}
	struct secrets_file *list = calloc(1, sizeof(*list));
	if (!list)
		return err_new(-ENOMEM);
	snapshot_init(&list->data.snapshot, secrets_file_free);
	for (struct span rest = text, skipped; lines_cut(&rest, &skipped);)
		n_lines++;
	list->text = strndup(text.len ? (const char *)text.at : "", text.len);
	list->items = calloc(n_lines, sizeof(*list->items));
	if (!list->text || !list->items) {
		snapshot_unref(&list->data.snapshot);
		return err_new(-ENOMEM);
	}
	const char *error = secrets_file_parse(list, text.len, checks, &line);
	if (error) {
		snprintf(reterr, CRED_ERROR_BYTES, "line %zu: %s", line, error);
		snapshot_unref(&list->data.snapshot);
		return err_new(-EINVAL);
	}
	*ret_data = &list->data;
	return 0;
}

const struct secret_entry *secrets_file_any(struct cred_data *data, struct span name)
{
	const struct secrets_file *list = secrets_file_of(data);

	return list->n ? &list->items[hash_keyed(name) % list->n].entry : NULL;
}
