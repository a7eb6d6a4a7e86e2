/* SPDX-License-Identifier: Apache-2.0
 *
 * privileges: what a program gives up once it has opened all that needs root. Main thread.
 */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

struct rights_user {
	const char *name; /* borrowed; NULL: we stay who we are */
	uid_t uid;
	gid_t gid;
};

/* The user of that name; NULL: who we are. Errors: -ENOENT (no such user), those of the user
 * database. */
int rights_user_find(const char *name, struct rights_user *ret_user);
/* Becomes the user, with all his groups and none of ours, for good, keeping CAP_NET_BIND_SERVICE
 * if we have it; sets no_new_privs. Who we are already: only no_new_privs. Errors: -EPERM. */
int rights_become(const struct rights_user *user);
/* Whether a crash may leave our memory, with all its keys, in a file. Without: no other process of
 * our user may look into this one either. To be said again after rights_become(). */
void rights_set_core_dumps(bool allowed);
