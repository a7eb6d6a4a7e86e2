/* SPDX-License-Identifier: Apache-2.0
 *
 * privileges: switches to `process.user`, controls core dumps, and warns of unreadable files.
 * Capabilities are set by raw system calls, to avoid linking libcap.
 */
#include "core/process/privileges.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/process/process_conf.h"

enum { PASSWD_BYTES = 16 * 1024 };

int privileges_user_find(const char *name, struct process_user *ret_user)
{
	char text[PASSWD_BYTES];
	struct passwd entry, *found = NULL;

	if (!name) {
		*ret_user = (struct process_user){ .uid = geteuid(), .gid = getegid() };
		return 0;
	}
	int r = getpwnam_r(name, &entry, text, sizeof(text), &found);
	if (!found)
		return err_new(r > 0 ? -r : -ENOENT);
	*ret_user = (struct process_user){ .name = name, .uid = entry.pw_uid, .gid = entry.pw_gid };
	return 0;
}

int privileges_drop_capabilities(void)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct caps[_LINUX_CAPABILITY_U32S_3] = { 0 };

	if (syscall(SYS_capget, &header, caps) < 0)
		return err_new(-errno);
	const uint32_t kept = caps[0].permitted & (1u << CAP_NET_BIND_SERVICE);
	memset(caps, 0, sizeof(caps));
	caps[0].permitted = caps[0].effective = kept;
	if (syscall(SYS_capset, &header, caps) < 0)
		return err_new(-errno);
	return 0;
}

static int switch_user(const struct process_user *user)
{
	if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) < 0 || initgroups(user->name, user->gid) < 0 ||
	    setresgid(user->gid, user->gid, user->gid) < 0 ||
	    setresuid(user->uid, user->uid, user->uid) < 0 ||
	    prctl(PR_SET_KEEPCAPS, 0, 0, 0, 0) < 0)
		return err_new(-errno);
	int r = privileges_drop_capabilities();
	if (r < 0)
		return err_pass(r);
	MUST(geteuid() == user->uid && (user->uid == 0 || setuid(0) < 0));
	return 0;
}

int privileges_drop(const struct process_user *user)
{
	int r = user->uid != geteuid() ? switch_user(user) : 0;

	if (r < 0)
		return err_pass(r);
	return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ? err_new(-errno) : 0;
}

void privileges_set_core_dumps(bool allowed)
{
	struct rlimit limit;

	/* Both are needed, because a core_pattern with a pipe ignores the limit. */
	MUST(prctl(PR_SET_DUMPABLE, allowed, 0, 0, 0) == 0);
	MUST(getrlimit(RLIMIT_CORE, &limit) == 0);
	limit.rlim_cur = allowed ? limit.rlim_max : 0;
	MUST(setrlimit(RLIMIT_CORE, &limit) == 0);
}

/* `owner` may be NULL. */
static int make_owned_dir(const char *path, mode_t mode, const struct process_user *owner)
{
	struct stat st;

	if (stat(path, &st) == 0)
		return S_ISDIR(st.st_mode) ? 0 : err_new(-ENOTDIR);
	if (errno == EACCES &&
	    owner) /* as on NFS, where root has fewer permissions than the user */
		return 0;
	if (mkdir(path, mode) < 0) /* another process may be first, or it is a dangling link */
		return errno == EEXIST && stat(path, &st) == 0 ? 0 : err_new(-errno);
	return owner && lchown(path, owner->uid, owner->gid) < 0 ? err_new(-errno) : 0;
}

int privileges_make_dirs(const char *dir, mode_t mode, const char *user_name)
{
	struct process_user user;
	char path[PATH_MAX];
	bool is_for_other =
		geteuid() == 0 && privileges_user_find(user_name, &user) == 0 && user.uid;
	int r = 0;

	if (snprintf(path, sizeof(path), "%s/", dir) >= (int)sizeof(path))
		return err_new(-ENAMETOOLONG);
	for (char *at = strchr(path + 1, '/'); r == 0 && at; at = strchr(at + 1, '/')) {
		*at = '\0';
		r = make_owned_dir(path, mode, is_for_other ? &user : NULL);
		*at = '/';
	}
	return err_pass(r);
}

int privileges_make_private_dir(const char *dir, const char *user_name)
{
	char parent[PATH_MAX];

	snprintf(parent, sizeof(parent), "%s", dir);
	mode_t mask = umask(0022); /* the user must be able to enter the parents */
	int r = privileges_make_dirs(dirname(parent), 0755, NULL);
	umask(mask);
	if (r < 0 && r != -EACCES) /* as on NFS, where root has fewer permissions than the user */
		return err_pass(r);
	return err_pass(privileges_make_dirs(dir, 0700, user_name));
}

int find_process_user(const struct process_section *section, struct process_user *ret_user)
{
	int r = privileges_user_find(section->user, ret_user);

	if (r < 0)
		LOG_ERROR("process.user", kv_str("user", section->user),
			  kv_str("error", r == -ENOENT ? "no such user" : err_text(r)));
	return err_pass(r);
}

int become_process_user(const struct process_section *section, bool is_from_flags)
{
	struct process_user user = { 0 };
	int r = find_process_user(section, &user);

	if (r < 0)
		return err_pass(r);
	r = log_chown_file(user.uid, user.gid);
	if (r == 0)
		r = privileges_drop(&user);
	if (r < 0)
		LOG_ERROR("process.user", kv_str("user", section->user), kv_err(r));
	else if (user.uid == 0 && is_from_flags)
		LOG_WARN("process.root", kv_str("advice", "add --user NAME to drop privileges"));
	else if (user.uid == 0)
		LOG_WARN("process.root", kv_str("advice", "set process.user to drop privileges"));
	return err_pass(r);
}

void warn_if_unreadable(const char *path)
{
	struct stat stat_;
	int r = stat(path, &stat_);

	if (r == 0 && (S_ISREG(stat_.st_mode) || S_ISDIR(stat_.st_mode)))
		r = access(path, R_OK);
	if (r < 0 && errno == EACCES)
		LOG_WARN("process.unreadable", kv_str("file", path),
			 kv_str("advice", "give it to the group of process.user, and chmod 640 "
					  "(750 for a directory)"));
}
