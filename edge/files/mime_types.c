/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types: a sorted array of complete Content-Type values.
 */
#include "edge/files/mime_types.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"

struct entry {
	const char *extension; /* borrowed; "": the default type */
	char *type;
};

struct file_types {
	size_t n;
	struct entry entries[];
};

static const struct file_type_conf own[] = {
#define X(extension, type) { extension, type },
#include "edge/files/mime_types.def"
#undef X
};

static int compare(const void *a, const void *b)
{
	return strcasecmp(((const struct entry *)a)->extension,
			  ((const struct entry *)b)->extension);
}

/* RFC 6838 4.2.1, plus XML types outside text/. */
static bool is_text(struct span type)
{
	return span_starts(type, SPAN_LIT("text/")) || span_ends(type, SPAN_LIT("/xml")) ||
	       span_ends(type, SPAN_LIT("+xml"));
}

static char *type_compose(const char *type, const char *charset)
{
	char *text = NULL;

	if (!charset || !is_text(span_str(type)))
		return strdup(type);
	return asprintf(&text, "%s; charset=%s", type, charset) < 0 ? NULL : text;
}

static bool add(struct file_types *types, const struct file_type_conf *conf, const char *charset)
{
	struct entry *entry = &types->entries[types->n];

	entry->extension = conf->extension;
	entry->type = type_compose(conf->type, charset);
	types->n += entry->type != NULL;
	return entry->type;
}

static bool is_named(const struct file_type_conf *confs, size_t n_confs, const char *extension)
{
	for (size_t i = 0; i < n_confs; i++) {
		if (strcasecmp(confs[i].extension, extension) == 0)
			return true;
	}
	return false;
}

int file_types_new(const struct file_type_conf *confs, size_t n_confs, const char *charset,
		   const char *initial, struct file_types **ret_types)
{
	size_t max = ARRAY_LEN(own) + n_confs + 1;
	struct file_types *types = calloc(1, sizeof(*types) + max * sizeof(struct entry));
	const struct file_type_conf rest = { "", initial ? initial : "" };
	bool ok = types && add(types, &rest, charset);

	for (size_t i = 0; ok && i < n_confs; i++)
		ok = add(types, &confs[i], charset);
	for (size_t i = 0; ok && i < ARRAY_LEN(own); i++)
		ok = is_named(confs, n_confs, own[i].extension) || add(types, &own[i], charset);
	if (!ok) {
		file_types_free(types);
		return err_new(-ENOMEM);
	}
	qsort(types->entries, types->n, sizeof(struct entry), compare);
	*ret_types = types;
	return 0;
}

void file_types_free(struct file_types *types)
{
	for (size_t i = 0; types && i < types->n; i++)
		free(types->entries[i].type);
	free(types);
}

static int compare_text(struct span text, const char *extension)
{
	int r = strncasecmp((const char *)text.at, extension, text.len);

	return r ? r : -(extension[text.len] != '\0');
}

struct span file_type_find(const struct file_types *types, struct span extension)
{
	size_t from = 1, to = types->n;

	while (extension.len && from < to) {
		size_t middle = from + (to - from) / 2;
		int r = compare_text(extension, types->entries[middle].extension);
		if (r == 0)
			return span_str(types->entries[middle].type);
		if (r < 0)
			to = middle;
		else
			from = middle + 1;
	}
	return span_str(types->entries[0].type);
}
