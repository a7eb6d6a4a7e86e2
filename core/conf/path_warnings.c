/* SPDX-License-Identifier: Apache-2.0
 *
 * path_warnings: warns about missing directories, keywords in place of paths, and secrets with
 * unsafe permissions. A missing directory is not an error, because --check may run before the
 * directories are created, or on another host.
 */
#include "core/conf/path_warnings.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <unistd.h>

#include "core/base/disk_call.h"
#include "core/base/small_file.h"
#include "core/conf/conf_priv.h"

static bool matches_extglob(const char *extended_glob, const char *text)
{
	return fnmatch(extended_glob, text, FNM_EXTMATCH) == 0;
}

bool word_means_off(const char *text)
{
	return fnmatch("@(off|no|false|none|disable|disabled)", text,
		       FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

bool word_means_on(const char *text)
{
	return fnmatch("@(on|yes|true|enable|enabled)", text, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static struct span without_final_slashes(struct span path)
{
	while (span_ends(path, SPAN_LIT("/")))
		path.len--;
	return path;
}

static bool dir_is_missing(struct span directory)
{
	/* systemd creates these when it starts the units in deploy/systemd. */
	static const char of_units[] = "/@(run|var/run|var/lib|var/log)/meridian-@(edge|gtm)/";
	char text[SMALL_FILE_PATH_MAX];

	snprintf(text, sizeof(text), "%.*s/", SPAN_FMT(without_final_slashes(directory)));
	if (matches_extglob(of_units, text) || strcmp(text, "/var/cache/meridian-edge/") == 0)
		return false;
	return access(text, F_OK) < 0 && (errno == ENOENT || errno == ENOTDIR);
}

void path_parent_warn(struct conf *conf, const void *pos, const char *path)
{
	struct span parent = without_final_slashes(span_str(path));

	while (parent.len && !span_ends(parent, SPAN_LIT("/")))
		parent.len--;
	if (dir_is_missing(parent))
		conf_warn_host(
			conf, pos,
			"cannot create %s, because the directory %.*s does not exist: create the "
			"directory, or correct the path",
			path, SPAN_FMT(without_final_slashes(parent)));
}

/* A relative path as it was written; else the whole path. */
static const char *as_written(const struct conf *conf, const char *const *path)
{
	const struct conf_pos *pos = conf->files ? conf_pos_find(conf, (const void *)path) : NULL;
	const char *below =
		conf_path_below(*path, pos ? conf->files[pos->file_index]->dir : conf->dir);

	return below ? below : *path;
}

void path_output_warn(struct conf *conf, const char *const *path, const char *key)
{
	if (!*path)
		return;
	const char *word = as_written(conf, path);
	if (word_means_off(word))
		conf_refuse(
			conf, path, "that file is written",
			"\"%s\" is not a keyword here, but the file %s: remove `%s` to turn this "
			"off",
			word, *path, key);
	else if (word_means_on(word))
		conf_refuse(conf, path, "that file is written",
			    "\"%s\" is not a keyword here, but the file %s: write a path", word,
			    *path);
	else if (matches_extglob("@(stdout|stderr|-)", word))
		conf_refuse(
			conf, path, "that file is written",
			"\"%s\" is not a keyword here, but the file %s: write /dev/%s; `log` and "
			"`access_log` use standard error by default",
			word, *path, word[0] == '-' ? "stdout" : word);
	else if (matches_extglob("syslog?(:*)", word))
		conf_refuse(
			conf, path, "that file is written",
			"\"%s\" is not a keyword here, but the file %s: use `access_log.syslog` "
			"or `log.target: syslog`",
			word, *path);
	else
		path_parent_warn(conf, path, *path);
}

static int find_non_directory(const struct disk_op *op)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%.*s", SPAN_FMT(without_final_slashes(span_str(op->path))));
	if (lstat(path, &st) < 0)
		return -errno;
	if (stat(path, &st) < 0)
		return errno == ENOENT ? -ENOTDIR : -errno;
	return S_ISDIR(st.st_mode) ? 0 : -ENOTDIR;
}

void path_dir_check(struct conf *conf, const char *const *path)
{
	if (*path && disk_call((struct disk_op){ find_non_directory, .path = *path }) == -ENOTDIR)
		conf_error(conf, path,
			   "%s cannot be a directory: a file or a dangling link is in its place",
			   *path);
}

void secret_file_check(struct conf *conf, const char *const *path)
{
	if (*path && small_file_check_private(*path) == -EPERM)
		conf_warn(conf, path,
			  "the secret in %s is world-readable or writable by others: give it to "
			  "the group of process.user, and chmod 640",
			  *path);
}
