/* SPDX-License-Identifier: Apache-2.0
 *
 * apr1: the default password hash of `htpasswd`, also made by `openssl passwd -apr1`: 1,000 rounds
 * of MD5. crypt(3) does not support it. Pure.
 */
#pragma once

#include "core/base/span.h"

enum { APR1_BYTES = 64 };

bool apr1_is_hash(const char *hash); /* $apr1$SALT$… */
/* Uses the salt of the hash in `setting`. Errors: -EIO (MD5 is not available). */
int apr1_hash(struct span password, const char *setting, char ret_hash[APR1_BYTES]);
