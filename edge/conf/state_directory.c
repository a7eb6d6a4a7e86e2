/* SPDX-License-Identifier: Apache-2.0
 *
 * state_directory: an edge that cannot store its certificate would order one at every start, until
 * it reaches the CA's rate limit. So it does not start.
 */
#include "edge/conf/state_directory.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/error.h"
#include "core/base/small_file.h"
#include "core/process/privileges.h"
#include "edge/conf/edge_conf.h"

/* The owner of a directory that exists is never changed. */
static int make_owned_directory(const char *dir, const struct process_user *user)
{
	char path[PATH_MAX];
	size_t len = strlen(dir);
	bool is_other = user->uid != geteuid();
	struct stat st;

	while (len > 1 && dir[len - 1] == '/')
		len--;
	if (snprintf(path, sizeof(path), "%.*s", (int)len, dir) >= (int)sizeof(path))
		return err_new(-ENAMETOOLONG);
	int r = make_parent_dirs(path, 0, is_other ? 0755 : 0700);
	if (r < 0)
		return err_pass(r);
	if (mkdir(path, 0700) == 0)
		return is_other && lchown(path, user->uid, user->gid) < 0 ? err_new(-errno) : 0;
	if (errno != EEXIST || stat(path, &st) < 0)
		return err_new(-errno);
	if (!S_ISDIR(st.st_mode))
		return err_new(-ENOTDIR);
	if (is_other && st.st_uid != user->uid)
		return err_new(-EACCES);
	return access(path, W_OK | X_OK) < 0 ? err_new(-errno) : 0;
}

bool state_directory_create(const struct conf *conf, struct buf *error)
{
	const struct edge_conf *edge = conf_root(conf);
	struct process_user user;

	/* The start reports an unknown user. */
	if (!edge->state_folder || privileges_user_find(edge->process.user, &user) < 0)
		return true;
	int r = make_owned_directory(edge->state_folder, &user);
	if (r < 0)
		buf_printf(error,
			   "cannot use the state directory %s: %s; set --state-directory to a "
			   "directory that %s owns",
			   edge->state_folder, err_text(r), user.name ? user.name : "this user");
	return r == 0;
}
