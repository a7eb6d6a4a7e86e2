/* SPDX-License-Identifier: Apache-2.0
 *
 * url_userinfo: redacts the user name and password of URLs in logs and other output. Pure.
 */
#pragma once

#include "core/base/span.h"

/* `text` starts after "//". Returns the length of `user:password`, or 0 if there is none. */
size_t url_userinfo_len(struct span text);

/* Replaces the userinfo of every URL in the text with up to three stars. `is_cut`: the text was
 * truncated, so its last URL may lack the "@". Returns the new length, which is never greater. No
 * NUL is added. */
size_t url_userinfo_redact(char *text, size_t len, bool is_cut);
