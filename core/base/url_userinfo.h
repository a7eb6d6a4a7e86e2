/* SPDX-License-Identifier: Apache-2.0
 *
 * url_userinfo: the user and the password that may stand in a URL, to be left out wherever it is
 * written. Pure.
 */
#pragma once

#include "core/base/span.h"

/* Of "user:password@host…", which "//" stood before: how long `user:password` is; 0: there is none.
 */
size_t url_user_len(struct span text);

/* Puts three stars, or fewer, in their place, wherever in the text a URL stands. `is_cut`: the text
 * was longer, so that the "@" of its last URL may be missing. Returns the new length, never a
 * greater one; nothing is put behind it. */
size_t url_users_hide(char *text, size_t len, bool is_cut);
