/* SPDX-License-Identifier: Apache-2.0
 *
 * htpasswd: checks passwords against an htpasswd file. It accepts the strong hashes of crypt(5),
 * and Apache's $apr1$. Any thread.
 */
#pragma once

#include "edge/guard/credential_source.h"

enum { USERS_MAX_PASSWORD = 512 }; /* bytes of name and password together */

/* A cred_setup's read(). */
int users_read(struct span text, int arg, struct kept_text **ret_made, char *reterr);

/* Returns a number that changes with the user's hash, or 0 for an unknown user. */
uint64_t users_basis(struct kept_text *users, struct span name);

enum users_outcome { USERS_RIGHT = 0, USERS_WRONG = 1 };
/* Takes as long as the hash requires, even for an unknown user. Errors: -ENOMEM, -EIO. */
int users_check(struct kept_text *users, struct span name, struct span password);
