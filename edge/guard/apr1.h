/* SPDX-License-Identifier: Apache-2.0
 *
 * apr1: the hash that `htpasswd` and `openssl passwd -apr1` make when nobody asks for a better one:
 * a thousand rounds of MD5. crypt(3) does not know it. Pure.
 */
#pragma once

#include "core/base/span.h"

enum { APR1_BYTES = 64 };

bool apr1_is(const char *hash); /* $apr1$SALT$… */
/* `like`: one whose salt is taken. Errors: -EIO (there is no MD5 here). */
int apr1_make(struct span password, const char *like, char ret_hash[APR1_BYTES]);
