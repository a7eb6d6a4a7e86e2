/* SPDX-License-Identifier: Apache-2.0
 *
 * temp_tree: only the owner can enter the directory, because a bundle may contain secrets.
 */
#include "ctl/rollout/temp_tree.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { TEMP_WALK_FDS = 16 };

int temp_tree_create(struct temp_tree *tree)
{
	const char *base = getenv("TMPDIR");
	int r = small_file_path(base && base[0] ? base : "/tmp", "meridianctl-XXXXXX", tree->dir);

	if (r == 0 && !mkdtemp(tree->dir))
		r = err_new(-errno);
	if (r < 0)
		tree->dir[0] = '\0';
	return err_pass(r);
}

int temp_tree_add(const struct temp_tree *tree, const char *subdir, const struct bundle_file *file)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%.63s/%.511s", tree->dir, subdir, file->path);
	int r = make_parent_dirs(path, strlen(tree->dir) + 1, 0700);
	if (r < 0)
		return err_pass(r);
	CLEANUP(fd_drop) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return fd < 0 ? err_new(-errno) : err_pass(fd_write_all(fd, file->content));
}

static int remove_temp_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st;
	(void)type;
	(void)walk;
	(void)remove(path);
	return 0;
}

void temp_tree_remove(struct temp_tree *tree)
{
	if (tree->dir[0])
		(void)nftw(tree->dir, remove_temp_entry, TEMP_WALK_FDS, FTW_DEPTH | FTW_PHYS);
	tree->dir[0] = '\0';
}
