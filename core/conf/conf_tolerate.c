/* SPDX-License-Identifier: Apache-2.0 */
#include "core/conf/conf_tolerate.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/conf/conf_confine_paths.h"
#include "core/conf/conf_priv.h"

static size_t count_entries_at(const struct conf *conf, const char *file,
			       const struct conf_pos *pos)
{
	size_t n = 0;

	for (size_t i = 0; i < conf->tolerated.n; i++) {
		const struct conf_error *entry = &conf->tolerated.at[i];

		n += entry->line == pos->line && entry->column == pos->column &&
		     strcmp(entry->file, file) == 0;
	}
	return n;
}

static bool may_tolerate(const struct conf *conf, const void *value)
{
	if (conf->is_new_revision || !conf_is_from_bundle(conf, value))
		return false;
	if (conf_is_in_damaged_section(conf, value))
		return false;
	if (!conf->running)
		return true;
	/* A reload keeps the revision, so a further entry comes from an edit of a host's file. */
	if (conf->running->tolerated.more)
		return conf->n_tolerated < conf->running->n_tolerated;
	const struct conf_pos *pos = conf_pos_find(conf, value);
	const char *file = conf->files[pos->file_index]->name;

	return count_entries_at(conf, file, pos) < count_entries_at(conf->running, file, pos);
}

bool conf_refuse(struct conf *conf, const void *value, const char *effect, const char *fmt, ...)
{
	char text[sizeof(conf->tolerated.at[0].text)];
	va_list args;

	va_start(args, fmt);
	// NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it was started the line before
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	if (!may_tolerate(conf, value)) {
		conf_error(conf, value, "%s", text);
		return false;
	}
	conf->n_tolerated++;
	struct conf_error *entry = conf_report(conf, &conf->tolerated, *conf_pos_find(conf, value),
					       "%s. Until then, %s", text, effect);
	if (entry)
		entry->effect = arena_copy_str(&conf->arena, span_str(effect));
	return true;
}

bool conf_mark_is_stored(const struct conf *conf, yaml_mark_t mark)
{
	return conf->files && conf->files[mark.index]->is_bundle && !conf->is_new_revision;
}

void conf_tolerate_only(struct conf *conf, const struct conf *running)
{
	conf->running = running;
}

size_t conf_tolerate_count(const struct conf *conf)
{
	return conf->n_tolerated;
}

json_t *conf_tolerate_list(const struct conf *conf)
{
	CLEANUP(json_drop) json_t *escaped = json_object();
	json_t *list = json_array();

	for (size_t i = 0; i < conf->tolerated.n; i++) {
		const struct conf_error *entry = &conf->tolerated.at[i];
		char line[2 * sizeof(*entry)];

		snprintf(line, sizeof(line), "%s:%u:%u: %s", entry->file, entry->line,
			 entry->column, entry->text);
		if (json_set_span(escaped, "line", span_str(line)) == 0)
			json_array_append(list, json_object_get(escaped, "line"));
	}
	return list;
}
