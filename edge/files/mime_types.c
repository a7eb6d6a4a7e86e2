/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types: a sorted array of complete Content-Type values.
 */
#include "edge/files/mime_types.h"

#include <stdio.h>

#include "core/base/arena.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "edge/files/mime_types_file.h"

enum { TABLE_MAX_BYTES = 64 << 20 };

struct mime_entry {
	const char *extension; /* "": the default type */
	const char *type;
	size_t position;
};

struct mime_types {
	size_t n;
	const struct mime_entry *entries; /* in `table` */
	struct buf table;
	struct arena arena; /* the strings */
	const char *charset;
};

static const struct file_type_conf builtin_types[] = {
#define X(extension, type) { extension, type },
#include "edge/files/mime_types.def"
#undef X
};

/* Of equal extensions, the one that was added last comes first. */
static int mime_entry_compare(const void *a, const void *b)
{
	const struct mime_entry *left = a, *right = b;
	int r = strcasecmp(left->extension, right->extension);

	return r ? r : (left->position < right->position) - (left->position > right->position);
}

/* RFC 6838 4.2.1, plus XML types outside text/. */
static bool mime_is_text(struct span type)
{
	return span_starts(type, SPAN_LIT("text/")) || span_ends(type, SPAN_LIT("/xml")) ||
	       span_ends(type, SPAN_LIT("+xml"));
}

static int mime_add(struct span extension, struct span type, void *arg)
{
	struct mime_types *types = arg;
	bool has_charset = types->charset && mime_is_text(type) &&
			   !memmem(type.at, type.len, "charset=", strlen("charset="));
	const struct mime_entry entry = {
		.extension = arena_printf(&types->arena, "%.*s", SPAN_FMT(extension)),
		.type = arena_printf(&types->arena, "%.*s%s%s", SPAN_FMT(type),
				     has_charset ? "; charset=" : "",
				     has_charset ? types->charset : ""),
		.position = types->n++,
	};

	buf_add(&types->table, span_of(&entry, sizeof(entry)));
	return entry.extension && entry.type && !types->table.failed ? 0 : err_new(-ENOMEM);
}

static int mime_add_confs(struct mime_types *types, const struct file_type_conf *confs, size_t n)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < n; i++)
		r = mime_add(span_str(confs[i].extension), span_str(confs[i].type), types);
	return err_pass(r);
}

static int mime_add_file(struct mime_types *types, const char *path, char *reterr)
{
	char cause[MIME_FILE_ERROR_BYTES] = "out of memory";
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MIME_FILE_MAX_BYTES);
	int r = small_file_check_regular(path);

	if (r == 0)
		r = small_file_read(path, &text);
	if (r < 0)
		snprintf(cause, sizeof(cause), "%s",
			 r == -EFBIG     ? "it is larger than 1 MiB"
			 : r == -ENOTSUP ? "it is not a regular file"
					 : err_text(r));
	else
		r = mime_file_parse(buf_span(&text), mime_add, types, cause);
	if (r < 0)
		snprintf(reterr, MIME_TYPES_ERROR_BYTES,
			 "cannot load MIME types from %.140s: %s; fix the file, or remove "
			 "`types_file`",
			 path, cause);
	return r < 0 && r != -ENOMEM ? err_new(-EINVAL) : err_pass(r);
}

static void mime_types_sort(struct mime_types *types)
{
	struct mime_entry *entries = (void *)types->table.at;
	size_t n = 1;

	qsort(entries, types->n, sizeof(*entries), mime_entry_compare);
	for (size_t i = 1; i < types->n; i++) {
		if (strcasecmp(entries[i].extension, entries[n - 1].extension) != 0)
			entries[n++] = entries[i];
	}
	types->entries = entries;
	types->n = n;
}

int mime_types_new(const struct mime_types_conf *conf, struct mime_types **ret_types, char *reterr)
{
	struct mime_types *types = calloc(1, sizeof(*types));

	if (!types)
		return err_new(-ENOMEM);
	arena_init(&types->arena, TABLE_MAX_BYTES);
	buf_init(&types->table, TABLE_MAX_BYTES);
	types->charset = conf->charset;
	int r = conf->file ? mime_add_file(types, conf->file, reterr)
			   : mime_add_confs(types, builtin_types,
					    conf->skips_builtin ? 0 : ARRAY_LEN(builtin_types));

	if (r == 0)
		r = mime_add_confs(types, conf->types, conf->n_types);
	if (r == 0)
		r = mime_add(SPAN_LIT(""), span_str(conf->default_type ? conf->default_type : ""),
			     types);
	if (r < 0) {
		mime_types_free(types);
		return err_pass(r);
	}
	mime_types_sort(types);
	*ret_types = types;
	return 0;
}

void mime_types_free(struct mime_types *types)
{
	if (!types)
		return;
	arena_fini(&types->arena);
	buf_fini(&types->table);
	free(types);
}

static int extension_compare(struct span text, const char *extension)
{
	int r = strncasecmp((const char *)text.at, extension, text.len);

	return r ? r : -(extension[text.len] != '\0');
}

struct span mime_types_find(const struct mime_types *types, struct span extension)
{
	size_t from = 1, to = types->n;

	while (extension.len && from < to) {
		size_t middle = from + (to - from) / 2;
		int r = extension_compare(extension, types->entries[middle].extension);
		if (r == 0)
			return span_str(types->entries[middle].type);
		if (r < 0)
			to = middle;
		else
			from = middle + 1;
	}
	return span_str(types->entries[0].type);
}
