/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_changed_keys: follows the key tables, which bound the recursion depth.
 */
#include "core/conf/conf_changed_keys.h"

#include <fnmatch.h>
#include <stdio.h>

#include "core/base/json_fields.h"
#include "core/conf/conf_priv.h"

/* A key of the schema, without the names of items or a map's entries. */
struct key_name {
	const struct conf_section *section; /* NULL: no keys follow */
	bool is_map;                        /* the next name is the user's */
	char shown[128], bare[128];         /* with and without "[]" */
};

static struct key_name key_name_below(struct key_name at, struct span name)
{
	const struct conf_section *section = at.is_map ? NULL : at.section;
	const struct conf_key *key = section ? conf_key_find(section, name) : NULL;
	size_t n_shown = strlen(at.shown), n_bare = strlen(at.bare);

	if (at.is_map && at.section->keys[0].section && !at.section->keys[0].name[0])
		at.section = at.section->keys[0].section; /* each entry is a list */
	at.is_map = false;
	if (!key) /* a map's entry, whose name may have dots */
		return at;
	at.section = key->section;
	at.is_map = key->type == CONF_TYPE_MAP;
	snprintf(at.shown + n_shown, sizeof(at.shown) - n_shown, ".%.*s%s", SPAN_FMT(name),
		 key->type == CONF_TYPE_LIST && key->section ? "[]" : "");
	snprintf(at.bare + n_bare, sizeof(at.bare) - n_bare, ".%.*s", SPAN_FMT(name));
	return at;
}

static void add_key_names(json_t *names, const struct key_name *at, json_t *value)
{
	const char *name;
	json_t *member;

	JSON_EACH (item, value)
		add_key_names(names, at, item);
	json_object_foreach (value, name, member) {
		const struct key_name below = key_name_below(*at, span_str(name));

		add_key_names(names, &below, member);
	}
	if (value && !json_array_size(value) && !json_object_size(value))
		json_object_set_new(names, at->bare + 1, json_string(at->shown + 1));
}

json_t *conf_changed_keys_except(const struct conf_section *root, const json_t *changes,
				 const char *const *patterns)
{
	CLEANUP(json_drop) json_t *names = json_object();
	json_t *keys = json_array(), *shown;
	const char *bare;

	JSON_EACH (change, changes) {
		struct key_name at = { .section = root };

		for (const char *path = string_at(change, "key"); *path;) {
			size_t len = strcspn(path, ".[]");

			at = len ? key_name_below(at, span_of(path, len)) : at;
			path += len ?: *path == '[' ? strcspn(path, "]") : 1;
		}
		add_key_names(names, &at, json_object_get(change, "from"));
		add_key_names(names, &at, json_object_get(change, "to"));
	}
	json_object_foreach (names, bare, shown) {
		const char *const *pattern = patterns;

		while (*pattern && fnmatch(*pattern, bare, FNM_EXTMATCH) != 0)
			pattern++;
		if (!*pattern)
			json_array_append(keys, shown);
	}
	return keys;
}
