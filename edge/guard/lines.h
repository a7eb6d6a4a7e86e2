/* SPDX-License-Identifier: Apache-2.0
 *
 * lines: splits text files that may have byte order marks and any kind of line ending. Pure.
 */
#pragma once

#include "core/base/span.h"

#define LINES_UTF16 "the file is encoded as UTF-16; save it as UTF-8"

static inline bool lines_are_utf16(struct span text)
{
	return span_starts(text, SPAN_LIT("\xff\xfe")) || span_starts(text, SPAN_LIT("\xfe\xff"));
}

/* Like span_cut(), at LF, CRLF or CR. Concatenated files can have a byte order mark on any line, so
 * the caller skips it. */
static inline bool lines_cut(struct span *rest, struct span *ret_line)
{
	size_t len = 0;

	if (rest->len == 0)
		return false;
	while (len < rest->len && rest->at[len] != '\n' && rest->at[len] != '\r')
		len++;
	*ret_line = span_first(*rest, len);
	*rest = span_from(*rest, len);
	*rest = span_from(*rest, span_starts(*rest, SPAN_LIT("\r\n")) ? 2 : 1);
	return true;
}
