/* SPDX-License-Identifier: Apache-2.0
 *
 * config_watch: unlike core/event/file_watch.h, it waits without a time limit, because half of a
 * configuration may be valid.
 */
#include "core/process/config_watch.h"

#include <glob.h>
#include <limits.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/conf/conf_layers.h"
#include "core/event/file_writer.h"

void config_watch_begin(struct config_watch *watch)
{
	watch->stamp_before = watch->stamp;
	watch->stamp = 0;
}

void config_watch_add(struct config_watch *watch, const char *path)
{
	if (file_writer_is_open(path, INT_MAX))
		watch->n_same = 0;
	watch->stamp = hash_file_status(path, watch->stamp);
}

static bool has_include_pattern(const struct conf *conf, const char *pattern)
{
	const struct conf_include *item = conf ? conf_includes(conf) : NULL;

	while (item && strcmp(item->pattern, pattern) != 0)
		item = item->next;
	return item != NULL;
}

/* Expands the patterns at each poll, so that a new or deleted file counts as a change. */
void config_watch_add_includes(struct config_watch *watch, const struct conf *conf,
			       const struct conf *except)
{
	for (const struct conf_include *item = conf_includes(conf); item; item = item->next) {
		glob_t matches = { 0 };

		if (!has_include_pattern(except, item->pattern))
			(void)glob(item->pattern, GLOB_MARK, NULL, &matches);
		for (size_t i = 0; i < matches.gl_pathc; i++) {
			if (!span_ends(span_str(matches.gl_pathv[i]), SPAN_LIT("/")))
				config_watch_add(watch, matches.gl_pathv[i]);
		}
		globfree(&matches);
	}
}

bool config_watch_changed(struct config_watch *watch)
{
	watch->n_same = watch->stamp == watch->stamp_before ? watch->n_same + 1 : 0;
	return watch->n_same >= SETTLE_POLLS && watch->stamp != watch->stamp_accepted;
}

void config_watch_accept(struct config_watch *watch)
{
	watch->stamp_accepted = watch->stamp;
}
