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

void file_settle_begin(struct file_settle *settle)
{
	settle->stamp_before = settle->stamp;
	settle->stamp = 0;
}

void file_settle_add(struct file_settle *settle, const char *path)
{
	if (file_writer_is_open(path, INT_MAX))
		settle->n_same = 0;
	settle->stamp = hash_file_status(path, settle->stamp);
}

static bool has_include_pattern(const struct conf *conf, const char *pattern)
{
	const struct conf_include *item = conf ? conf_includes(conf) : NULL;

	while (item && strcmp(item->pattern, pattern) != 0)
		item = item->next;
	return item != NULL;
}

/* Expands the patterns at each poll, so that a new or deleted file counts as a change. */
void file_settle_add_includes(struct file_settle *settle, const struct conf *conf,
			      const struct conf *except)
{
	for (const struct conf_include *item = conf_includes(conf); item; item = item->next) {
		glob_t matches = { 0 };

		if (!has_include_pattern(except, item->pattern))
			(void)glob(item->pattern, GLOB_MARK, NULL, &matches);
		for (size_t i = 0; i < matches.gl_pathc; i++) {
			if (!span_ends(span_str(matches.gl_pathv[i]), SPAN_LIT("/")))
				file_settle_add(settle, matches.gl_pathv[i]);
		}
		globfree(&matches);
	}
}

bool file_settle_changed(struct file_settle *settle)
{
	settle->n_same = settle->stamp == settle->stamp_before ? settle->n_same + 1 : 0;
	return settle->n_same >= SETTLE_POLLS && settle->stamp != settle->stamp_accepted;
}

void file_settle_accept(struct file_settle *settle)
{
	settle->stamp_accepted = settle->stamp;
}
