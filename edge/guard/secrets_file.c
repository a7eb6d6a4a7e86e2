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

struct item {
	UT_hash_handle hh;
	struct named named;
	size_t line;
	bool is_trimmed; /* the name had blanks or a byte order mark */
};

struct list {
	struct kept_text kept;
	char *text; /* owned; the items point into it */
	struct item *items;
	size_t n;
	struct item *table;
};

static struct list *list_of(struct kept_text *text)
{
	return CONTAINER_OF(text, struct list, kept);
}

static void list_free(struct snapshot *snapshot)
{
	struct list *list = CONTAINER_OF(snapshot, struct list, kept.snapshot);
	struct item *item, *next;

	TABLE_FOREACH (list->table, item, next)
		TABLE_DELETE(list->table, item);
	free(list->items);
	free(list->text);
	free(list);
}

const struct named *named_find(struct kept_text *text, struct span name)
{
	struct item *item;

	TABLE_FIND(list_of(text)->table, name, item);
	return item ? &item->named : NULL;
}

static bool item_add(struct list *list, struct item *item)
{
	list->n++;
	return TABLE_ADD(list->table, item->named.name, item);
}

/* `htpasswd` does not find a name behind a byte order mark or blanks, and appends a second line for
 * it. That line has the current password. */
static const char *duplicate_resolve(struct list *list, struct item *first, const struct item *item)
{
	if (!first->is_trimmed && !item->is_trimmed)
		return "duplicate name; remove one of the lines";
	size_t ignored = item->is_trimmed ? item->line : first->line;

	if (!item->is_trimmed) {
		first->named.secret = item->named.secret;
		first->named.verbatim = item->named.verbatim;
		first->line = item->line;
		first->is_trimmed = false;
	}
	guard_warn(&list->kept.warnings, NULL,
		   "line %zu is ignored, because line %zu has the same name; remove one of them",
		   ignored, first->line);
	return NULL;
}

static const char *line_read(struct list *list, struct span line, size_t number,
			     const struct named_checks *checks)
{
	struct item *item = &list->items[list->n], *first;
	struct span content = span_trim(span_skip_bom(line)), name, secret;

	if (content.len == 0 || content.at[0] == '#')
		return NULL;
	if (!span_cut(&line, ':', &name) || !span_cut(&line, ':', &secret))
		return "expected NAME:SECRET";
	*item = (struct item){ .line = number,
			       .named = { .name = span_trim(span_skip_bom(name)),
					  .secret = span_trim(secret),
					  .verbatim = secret,
					  .has_remark = line.at != NULL } };
	item->is_trimmed = item->named.name.len != name.len;
	if (item->named.name.len == 0)
		return "expected NAME:SECRET";
	const char *error = checks->error(&item->named);
	if (error)
		return error;
	const char *warning = checks->warning(&item->named);
	if (warning)
		guard_warn(&list->kept.warnings, NULL, "line %zu: %s", number, warning);
	TABLE_FIND(list->table, item->named.name, first);
	if (first)
		return duplicate_resolve(list, first, item);
	return item_add(list, item) ? NULL : "out of memory";
}

static const char *lines_read(struct list *list, size_t len, const struct named_checks *checks,
			      size_t *ret_line)
{
	struct span rest = span_str(list->text), line;
	bool has_nul = rest.len < len;
	const char *wrong = NULL;

	for (*ret_line = 0; !wrong && lines_cut(&rest, &line);)
		wrong = line_read(list, line, ++*ret_line, checks);
	if (has_nul)
		guard_warn(
			&list->kept.warnings, NULL,
			"everything after the NUL byte at offset %zu is ignored; save the file as "
			"UTF-8 text",
			strlen(list->text));
	if (list->n == 0)
		guard_warn(&list->kept.warnings, NULL,
			   "the file has no entries, so every request is refused; add NAME:SECRET "
			   "lines");
	return wrong;
}

int named_read(struct span text, const struct named_checks *checks, struct kept_text **ret_made,
	       char *reterr)
{
	size_t n_lines = 1, line;

	if (lines_are_utf16(text)) {
		snprintf(reterr, KEPT_ERROR_BYTES, LINES_UTF16);
		return err_new(-EINVAL);
	}
	struct list *list = calloc(1, sizeof(*list));
	if (!list)
		return err_new(-ENOMEM);
	snapshot_init(&list->kept.snapshot, list_free);
	for (struct span rest = text, skipped; lines_cut(&rest, &skipped);)
		n_lines++;
	list->text = strndup(text.len ? (const char *)text.at : "", text.len);
	list->items = calloc(n_lines, sizeof(*list->items));
	if (!list->text || !list->items) {
		snapshot_unref(&list->kept.snapshot);
		return err_new(-ENOMEM);
	}
	const char *wrong = lines_read(list, text.len, checks, &line);
	if (wrong) {
		snprintf(reterr, KEPT_ERROR_BYTES, "line %zu: %s", line, wrong);
		snapshot_unref(&list->kept.snapshot);
		return err_new(-EINVAL);
	}
	*ret_made = &list->kept;
	return 0;
}

const struct named *named_any(struct kept_text *text, struct span name)
{
	const struct list *list = list_of(text);

	return list->n ? &list->items[hash_keyed(name) % list->n].named : NULL;
}
