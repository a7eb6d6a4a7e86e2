/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_standard_names: follows the key tables, because a name is an alias only in its own section.
 * The tables bound the recursion depth.
 */
#include "core/conf/conf_standard_names.h"

#include <fnmatch.h>
#include <stdio.h>

#include "core/base/json_fields.h"
#include "core/conf/conf_priv.h"

struct key_scope {
	const struct conf_section *section; /* NULL: no keys follow */
	bool is_map;                        /* the next name is the user's */
};

/* Moves the scope to the value of `name`, and returns the name to display. */
static struct span enter_key_scope(struct key_scope *scope, struct span name)
{
	const struct conf_section *section = scope->section;

	if (scope->is_map || !section) {
		scope->is_map = false;
		return name;
	}
	const struct conf_key *key = conf_key_find(section, name);
	*scope = (struct key_scope){ key ? key->section : NULL, key && key->type == CONF_TYPE_MAP };
	return key ? span_str(conf_key_name(section, key)) : name;
}

static json_t *standard_value(struct key_scope scope, json_t *value)
{
	if (!scope.section || !(json_is_array(value) || json_is_object(value)))
		return json_incref(value);
	CLEANUP(json_drop) json_t *copy = json_is_array(value) ? json_array() : json_object();
	const char *name;
	json_t *item;

	for (size_t i = 0; (item = json_array_get(value, i)); i++) {
		if (json_array_append_new(copy, standard_value(scope, item)) < 0)
			return NULL;
	}
	json_object_foreach (value, name, item) {
		struct key_scope inner = scope;
		struct span shown = enter_key_scope(&inner, span_str(name));

		if (json_object_setn_new(copy, (const char *)shown.at, shown.len,
					 standard_value(inner, item)) < 0)
			return NULL;
	}
	return TAKE(copy);
}

/* Leaves the scope at the path's value. */
static json_t *standard_path(struct key_scope *scope, const char *path)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, SIZE_MAX);
	while (*path) {
		size_t name_len = strcspn(path, ".[]");
		struct span part = span_of(path, name_len ?: *path == '[' ? strcspn(path, "]") : 1);

		buf_add(&text, name_len ? enter_key_scope(scope, part) : part);
		path += part.len;
	}
	return json_string(buf_text(&text));
}

json_t *conf_standard_tree(const struct conf_section *root, json_t *tree)
{
	return standard_value((struct key_scope){ .section = root }, tree);
}

json_t *conf_standard_paths(const struct conf_section *root, const json_t *paths)
{
	CLEANUP(json_drop) json_t *copy = json_array();

	JSON_EACH (path, paths) {
		struct key_scope scope = { .section = root };

		if (json_array_append_new(copy, standard_path(&scope, json_string_value(path))) < 0)
			return NULL;
	}
	return TAKE(copy);
}

json_t *conf_standard_changes(const struct conf_section *root, const json_t *changes)
{
	CLEANUP(json_drop) json_t *copy = json_array();

	JSON_EACH (change, changes) {
		struct key_scope scope = { .section = root };
		json_t *key =
			standard_path(&scope, json_string_value(json_object_get(change, "key")));
		json_t *shown =
			json_pack("{s:o, s:o*, s:o*, s:O*}", "key", key, "from",
				  standard_value(scope, json_object_get(change, "from")), "to",
				  standard_value(scope, json_object_get(change, "to")), "order",
				  json_object_get(change, "order"));

		if (json_array_append_new(copy, shown) < 0)
			return NULL;
	}
	return TAKE(copy);
}

/* ---- changed keys ---- */

/* A key of the schema, without the names of items or a map's entries. */
struct key_name {
	struct key_scope scope;
	char shown[128], bare[128]; /* with and without "[]" */
};

static struct key_name key_name_below(struct key_name at, struct span name)
{
	const struct conf_section *section = at.scope.is_map ? NULL : at.scope.section;
	const struct conf_key *key = section ? conf_key_find(section, name) : NULL;
	size_t n_shown = strlen(at.shown), n_bare = strlen(at.bare);

	if (at.scope.is_map && at.scope.section->keys[0].section &&
	    !at.scope.section->keys[0].name[0])
		at.scope.section = at.scope.section->keys[0].section; /* each entry is a list */
	at.scope.is_map = false;
	if (!key) /* a map's entry, whose name may have dots */
		return at;
	name = enter_key_scope(&at.scope, name);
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
		struct key_name at = { .scope.section = root };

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
