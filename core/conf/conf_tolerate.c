/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_tolerate: the limit is a count, because an unrelated edit changes the line numbers, paths
 * and totals in an entry's text.
 */
#include "core/conf/conf_tolerate.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/conf/conf_confine_paths.h"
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

bool conf_tolerate(struct conf *conf, const void *value, const char *effect, const char *fmt, ...)
{
	char text[sizeof(conf->tolerated.at[0].text)];
	bool is_over_limit = conf->n_tolerated == conf->max_tolerated;
	va_list args;

	va_start(args, fmt);
	// NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it was started the line before
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	if (is_over_limit)
		refuse_tolerated(conf);
	if (is_over_limit || (conf->refuses_bundle && conf_is_from_bundle(conf, value))) {
		conf_error(conf, value, "%s", text);
		return false;
	}
	const struct conf_pos *pos =
		conf->n_tolerated++ < CONF_MAX_ERRORS ? conf_pos_find(conf, value) : NULL;

	conf_report(conf, &conf->tolerated, pos ? *pos : (struct conf_pos){ 0 },
		    "%s" BEFORE_EFFECT "%s", text, effect);
	return true;
}

void conf_tolerate_at_most(struct conf *conf, size_t max, bool refuses_bundle)
{
	conf->max_tolerated = max;
	conf->refuses_bundle = refuses_bundle;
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
