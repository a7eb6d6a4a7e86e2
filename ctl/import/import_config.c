/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/import_config.h"

#include <ctype.h>

#include "core/conf/conf.h"
#include "ctl/import/config_tree.h"
#include "ctl/import/import_report.h"
#include "ctl/import/import_value.h"

enum { MAX_NAME_BYTES = 48 };

void import_config_raise_header_limit(struct import *import, const struct directive *directive,
				      const char *key, uint64_t bytes)
{
	enum { DEFAULT_LINE_BYTES = 8 << 10, DEFAULT_BYTES = 32 << 10, MAX_BYTES = 64 << 10 };
	uint64_t limit = strstr(key, "line") ? DEFAULT_LINE_BYTES : DEFAULT_BYTES;

	if (bytes > MAX_BYTES)
		import_report(import, directive, FINDING_WARNING,
			      "the edge accepts at most 64KiB of %s headers",
			      strstr(key, "request") ? "request" : "response");
	if (tree_get(import->config, key))
		(void)conf_parse_size(span_str(tree_text(import->config, key)), &limit);
	if (bytes > limit)
		tree_set_text(import->config, key,
			      import_value_size(import, MIN(bytes, (uint64_t)MAX_BYTES)));
}

json_t *import_config_node(struct import *import, const struct directive *directive)
{
	json_t *node = json_object();

	tree_set_text(node, TREE_SOURCE,
		      import_printf(import, "%s:%u", directive->file, directive->line));
	import->exhausted |= !node;
	return node;
}

/* Keeps what is safe in logs, metrics and variable names. */
static const char *plain_name(struct import *import, const char *name)
{
	char plain[MAX_NAME_BYTES + 1];
	size_t len = 0;

	for (; *name && len < MAX_NAME_BYTES; name++) {
		if (isalnum((unsigned char)*name) || (len && strchr("._-", *name)))
			plain[len++] = *name;
		else if (len && plain[len - 1] != '-')
			plain[len++] = '-';
	}
	while (len && !isalnum((unsigned char)plain[len - 1]))
		len--;
	return len ? import_copy(import, span_of(plain, len)) : "default";
}

const char *import_config_add_named(struct import *import, const char *list, const char *name,
				    json_t *item)
{
	CLEANUP(json_drop) json_t *owned = item;
	const char *base = plain_name(import, name), *unique = base;
	const char *key = import_printf(import, "%s\n%s\n%s", list, name, tree_flow(import, item));
	const char *known = json_string_value(json_object_get(import->names, key));

	if (known)
		return known;
	for (unsigned n = 2; import_step(import, 1); n++) {
		const char *taken = import_printf(import, "%s %s", list, unique);
		if (!json_object_get(import->names, taken)) {
			(void)json_object_set_new_nocheck(import->names, taken, json_true());
			break;
		}
		unique = import_printf(import, "%s_%u", base, n);
	}
	(void)json_object_set_new_nocheck(import->names, key, json_string_nocheck(unique));
	tree_set_text(item, "name", unique);
	tree_append(import->config, list, json_incref(owned));
	return unique;
}

bool import_config_header_is_discarded(const char *name)
{
	return word_list_has("connection keep_alive proxy_connection te http2_settings", name);
}
