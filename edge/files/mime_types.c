/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types: a sorted array of complete Content-Type values.
 */
#include "edge/files/mime_types.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"

struct mime_entry {
	const char *extension; /* borrowed; "": the default type */
	char *type;
};

struct mime_types {
	size_t n;
	struct mime_entry entries[];
};

static const struct file_type_conf builtin_types[] = {
#define X(extension, type) { extension, type },
#include "edge/files/mime_types.def"
#undef X
};

static int mime_entry_compare(const void *a, const void *b)
{
	return strcasecmp(((const struct mime_entry *)a)->extension,
			  ((const struct mime_entry *)b)->extension);
}

/* RFC 6838 4.2.1, plus XML types outside text/. */
static bool mime_is_text(struct span type)
{
	return span_starts(type, SPAN_LIT("text/")) || span_ends(type, SPAN_LIT("/xml")) ||
	       span_ends(type, SPAN_LIT("+xml"));
}

static char *mime_with_charset(const char *type, const char *charset)
{
	char *text = NULL;

	if (!charset || !mime_is_text(span_str(type)))
		return strdup(type);
	return asprintf(&text, "%s; charset=%s", type, charset) < 0 ? NULL : text;
}

static bool mime_add(struct mime_types *types, const struct file_type_conf *conf,
		     const char *charset)
{
	struct mime_entry *entry = &types->entries[types->n];

	entry->extension = conf->extension;
	entry->type = mime_with_charset(conf->type, charset);
	types->n += entry->type != NULL;
	return entry->type;
}

static bool mime_is_configured(const struct file_type_conf *confs, size_t n_confs,
			       const char *extension)
{
	for (size_t i = 0; i < n_confs; i++) {
		if (strcasecmp(confs[i].extension, extension) == 0)
			return true;
	}
	return false;
}

int mime_types_new(const struct file_type_conf *confs, size_t n_confs, const char *charset,
		   const char *default_type, struct mime_types **ret_types)
{
	size_t max = ARRAY_LEN(builtin_types) + n_confs + 1;
	struct mime_types *types = calloc(1, sizeof(*types) + max * sizeof(struct mime_entry));
	const struct file_type_conf rest = { "", default_type ? default_type : "" };
	bool ok = types && mime_add(types, &rest, charset);

	for (size_t i = 0; ok && i < n_confs; i++)
		ok = mime_add(types, &confs[i], charset);
	for (size_t i = 0; ok && i < ARRAY_LEN(builtin_types); i++)
		ok = mime_is_configured(confs, n_confs, builtin_types[i].extension) ||
		     mime_add(types, &builtin_types[i], charset);
	if (!ok) {
		mime_types_free(types);
		return err_new(-ENOMEM);
	}
	qsort(types->entries, types->n, sizeof(struct mime_entry), mime_entry_compare);
	*ret_types = types;
	return 0;
}

void mime_types_free(struct mime_types *types)
{
	for (size_t i = 0; types && i < types->n; i++)
		free(types->entries[i].type);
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
