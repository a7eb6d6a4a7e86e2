/* SPDX-License-Identifier: Apache-2.0
 *
 * htpasswd: checks passwords against an htpasswd file. It accepts the strong hashes of crypt(5),
 * and Apache's $apr1$. Any thread.
 */
#pragma once

#include "edge/guard/credential_source.h"

enum { HTPASSWD_MAX_PASSWORD = 512 }; /* bytes of name and password together */

/* A cred_setup's read(). */
int htpasswd_read(struct span text, int arg, struct cred_data **ret_data, char *reterr);

/* Returns a number that changes with the user's hash, or 0 for an unknown user. */
uint64_t htpasswd_version(struct cred_data *users, struct span name);

enum htpasswd_outcome { HTPASSWD_MATCH = 0, HTPASSWD_MISMATCH = 1 };
/* Takes as long as the hash requires, even for an unknown user. Errors: -ENOMEM, -EIO. */
int htpasswd_check(struct cred_data *users, struct span name, struct span password);
