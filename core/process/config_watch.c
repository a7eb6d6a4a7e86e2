/* SPDX-License-Identifier: Apache-2.0
 *
 * config_watch: unlike core/event/file_watch.h, it waits without a time limit, because half of a
 * configuration may be valid. A poll is one disk call, because a GTM may have thousands of files.
 */
#include "core/process/config_watch.h"

#include <glob.h>
#include <limits.h>

#include "core/base/disk_call.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/conf/conf_layers.h"
#include "core/event/file_writer.h"

enum { ENTRY_FILE = 'f', ENTRY_PATTERN = 'p' }; /* the first byte of an entry in `files` */

void config_watch_begin(struct config_watch *watch)
{
	buf_init(&watch->files, SIZE_MAX);
}

void config_watch_add(struct config_watch *watch, const char *path)
{
	buf_printf(&watch->files, "%c%s%c", ENTRY_FILE, path, '\0');
}

static bool has_include_pattern(const struct conf *conf, const char *pattern)
{
	const struct conf_include *item = conf ? conf_includes(conf) : NULL;

	while (item && strcmp(item->pattern, pattern) != 0)
		item = item->next;
	return item != NULL;
}

void config_watch_add_includes(struct config_watch *watch, const struct conf *conf,
			       const struct conf *except)
{
	for (const struct conf_include *item = conf_includes(conf); item; item = item->next) {
		if (!has_include_pattern(except, item->pattern))
			buf_printf(&watch->files, "%c%s%c", ENTRY_PATTERN, item->pattern, '\0');
	}
}

/* Returns whether the file has a writer. */
static bool stamp_watched_file(const char *path, uint64_t *stamp)
{
	bool has_writer = file_writer_is_open(path, INT_MAX);

	*stamp = hash_file_status(path, *stamp);
	return has_writer;
}

/* Expands the patterns at each poll, so that a new or deleted file counts as a change. */
static int stamp_watched_files(const struct disk_op *op)
{
	struct span rest = op->in, entry;
	uint64_t stamp = 0;
	bool has_writer = false;

	while (rest.len && span_cut(&rest, '\0', &entry)) {
		const char *path = (const char *)entry.at + 1;
		glob_t matches = { 0 };

		if (entry.at[0] == ENTRY_FILE)
			has_writer |= stamp_watched_file(path, &stamp);
		else
			(void)glob(path, GLOB_MARK, NULL, &matches);
		for (size_t i = 0; i < matches.gl_pathc; i++) {
			if (!span_ends(span_str(matches.gl_pathv[i]), SPAN_LIT("/")))
				has_writer |= stamp_watched_file(matches.gl_pathv[i], &stamp);
		}
		globfree(&matches);
	}
	buf_add(op->out, span_of(&stamp, sizeof(stamp)));
	return has_writer;
}

/* A poll that fails keeps the previous stamp. */
static void end_config_poll(struct config_watch *watch)
{
	CLEANUP(buf_fini) struct buf stamp;
	uint64_t before = watch->stamp;

	buf_init(&stamp, sizeof(watch->stamp));
	if (!watch->files.len)
		return;
	int r = disk_call((struct disk_op){ stamp_watched_files, "the watched configuration files",
					    buf_span(&watch->files), .out = &stamp });
	if (stamp.len && !watch->files.failed)
		memcpy(&watch->stamp, stamp.at, stamp.len);
	watch->n_same = r == 0 && watch->stamp == before ? watch->n_same + 1 : 0;
	buf_fini(&watch->files);
}

bool config_watch_changed(struct config_watch *watch)
{
	end_config_poll(watch);
	return watch->n_same >= SETTLE_POLLS && watch->stamp != watch->stamp_accepted;
}

void config_watch_accept(struct config_watch *watch)
{
	end_config_poll(watch);
	watch->stamp_accepted = watch->stamp;
}
