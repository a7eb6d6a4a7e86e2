/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_tolerate: entries are compared by their text without numbers, because an unrelated edit
 * changes line numbers and totals. Their count catches a second entry with the same text.
 */
#include "core/conf/conf_tolerate.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/base/url_redact.h"
#include "core/conf/conf_confine_paths.h"
#include "core/conf/conf_layers.h"
#include "core/conf/conf_priv.h"

#define BEFORE_EFFECT ". Until then, "

/* Any of them may be the one that was added. */
static void refuse_tolerated(struct conf *conf)
{
	for (size_t i = 0; i < conf->tolerated.n; i++) {
		const struct conf_error *entry = &conf->tolerated.at[i];
		const char *effect = strstr(entry->text, BEFORE_EFFECT);
		const struct conf_pos pos = { .line = entry->line,
					      .column = entry->column,
					      .file_index = (uint16_t)entry->file_index };

		conf_report(conf, &conf->errors, pos, "%.*s",
			    effect ? (int)(effect - entry->text) : (int)strlen(entry->text),
			    entry->text);
	}
	conf->tolerated.n = 0;
}

static const char *after_char_and_number(const char *at)
{
	return at + 1 + (*at == ' ' || *at == ':' ? strspn(at + 1, "0123456789") : 0);
}

/* A stored text also has the effect, and either text may be truncated. */
static bool is_running_entry(const struct conf *running, const char *text)
{
	for (size_t i = 0; i < running->tolerated.n; i++) {
		const char *a = running->tolerated.at[i].text, *b = text;

		while (*a && *a == *b) {
			a = after_char_and_number(a);
			b = after_char_and_number(b);
		}
		if (!*a || !*b)
			return true;
	}
	return running->tolerated.more;
}

bool conf_tolerate(struct conf *conf, const void *value, const char *effect, const char *fmt, ...)
{
	char text[sizeof(conf->tolerated.at[0].text)];
	bool is_over_limit = conf->n_tolerated == conf->max_tolerated;
	va_list args;

	va_start(args, fmt);
	// NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it was started the line before
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	size_t len = url_redact(text, strlen(text), strlen(text) + 1 == sizeof(text));

	text[conf_shorten_paths(conf, text, len)] = '\0'; /* as it is stored */
	if (is_over_limit)
		refuse_tolerated(conf);
	if (is_over_limit || (conf->running && !is_running_entry(conf->running, text)) ||
	    (conf->is_new_revision && conf_is_from_bundle(conf, value))) {
		conf_error(conf, value, "%s", text);
		return false;
	}
	const struct conf_pos *pos =
		conf->n_tolerated++ < CONF_MAX_ERRORS ? conf_pos_find(conf, value) : NULL;

	conf_report(conf, &conf->tolerated, pos ? *pos : (struct conf_pos){ 0 },
		    "%s" BEFORE_EFFECT "%s", text, effect);
	return true;
}

bool conf_refuse(struct conf *conf, const void *value, const char *effect, const char *fmt, ...)
{
	char text[sizeof(conf->tolerated.at[0].text)];
	va_list args;

	va_start(args, fmt);
	// NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it was started the line before
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	if (conf_is_from_bundle(conf, value) && !conf_is_in_damaged_section(conf, value))
		return conf_tolerate(conf, value, effect, "%s", text);
	conf_error(conf, value, "%s", text);
	return false;
}

bool conf_mark_is_stored(const struct conf *conf, yaml_mark_t mark)
{
	return conf->files && conf->files[mark.index]->is_bundle && !conf->is_new_revision;
}

void conf_tolerate_only(struct conf *conf, const struct conf *running)
{
	conf->running = running;
	conf->max_tolerated = running ? running->n_tolerated : 0;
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
