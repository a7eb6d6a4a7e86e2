/* SPDX-License-Identifier: Apache-2.0
 *
 * htpasswd: names and their hashed passwords. Hashes are those of crypt(5) that are worth it, and
 * Apache's own $apr1$. Any thread.
 */
#pragma once

#include "edge/guard/credential_source.h"

enum { USERS_MAX_PASSWORD = 512 }; /* bytes of a name and its password */

/* A kept_setup's read(). */
int users_read(struct span text, int arg, struct kept_text **ret_made, char *reterr);

/* Another number when this name's hash is another; 0: nobody has it. */
uint64_t users_basis(struct kept_text *users, struct span name);

enum users_outcome { USERS_RIGHT = 0, USERS_WRONG = 1 };
/* Takes as long as its hash wants; no less for a name that nobody has. Errors: -ENOMEM, -EIO. */
int users_check(struct kept_text *users, struct span name, struct span password);
