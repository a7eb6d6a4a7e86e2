/* SPDX-License-Identifier: Apache-2.0
 *
 * temp_tree: only the owner can enter the directory, because a bundle may contain secrets.
 */
#include "ctl/rollout/temp_tree.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "daemon/rollout/bundle_store.h"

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
	char dir[SMALL_FILE_PATH_MAX];
	int r = small_file_path(tree->dir, subdir, dir);

	return err_pass(r < 0 ? r : bundle_store_write_file(dir, strlen(tree->dir) + 1, file));
}

void temp_tree_remove(struct temp_tree *tree)
{
	if (tree->dir[0])
		bundle_store_remove_tree(tree->dir);
	tree->dir[0] = '\0';
}
