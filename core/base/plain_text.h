/* SPDX-License-Identifier: Apache-2.0
 *
 * plain_text: durations and untrusted strings as printable ASCII. Any thread.
 */
#pragma once

#include "core/base/buf.h"

enum { DURATION_TEXT_MAX = 48 };
/* In the two largest units: "45s", "1h 30m". Returns `text`. */
const char *duration_text(long long seconds, char text[DURATION_TEXT_MAX]);

/* Appends text, replacing bytes that are not printable ASCII with '?'. */
void text_add_plain(struct buf *out, const char *text);
void text_add_after(struct buf *out, const char *prefix, const char *text); /* prefix: unfiltered */
