/* SPDX-License-Identifier: Apache-2.0
 *
 * privileges: drops root once everything that needs it is open. Main thread.
 */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

struct process_user {
	const char *name; /* borrowed; NULL: the current user */
	uid_t uid;
	gid_t gid;
};

/* Looks up a user; NULL: the current one. Errors: -ENOENT (no such user), those of getpwnam_r(). */
int privileges_user_find(const char *name, struct process_user *ret_user);
/* Switches permanently to the user and its groups, keeping only CAP_NET_BIND_SERVICE if it is held.
 * Sets no_new_privs, which is all that happens for the current user. Errors: -EPERM. */
int privileges_drop(const struct process_user *user);
/* Drops all capabilities except CAP_NET_BIND_SERVICE, which ports such as 53 need, from this thread
 * and those that it starts later. Errors: those of capset(2). */
int privileges_drop_capabilities(void);
/* Allows or forbids core dumps, which would expose keys. Forbidding them also blocks ptrace by the
 * same user. Call it again after privileges_drop(). */
void privileges_set_core_dumps(bool allowed);

/* Creates `dir` and its missing parents. As root, it gives them to the user, who may be NULL. What
 * exists is left as it is. Errors: -ENOTDIR, those of mkdir(2) and lchown(2). */
int privileges_make_dirs(const char *dir, mode_t mode, const char *user_name);
/* The same for mode 0700, but other daemons may share the parents, so this process keeps them. */
int privileges_make_private_dir(const char *dir, const char *user_name);

/* These look up process.user, and switch to it. Both log their failures. */
struct process_section; /* core/process/process_conf.h */
int find_process_user(const struct process_section *section, struct process_user *ret_user);
int become_process_user(const struct process_section *section, bool is_from_flags);
/* Runs after privileges are dropped. A missing file is not reported. */
void warn_if_unreadable(const char *path);
