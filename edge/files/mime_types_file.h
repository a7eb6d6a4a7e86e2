/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types_file: parses a mime.types file in nginx's format (`types { TYPE EXT...; }`, also
 * without the block) or Apache's (`TYPE EXT...` on each line). Pure.
 */
#pragma once

#include "core/base/span.h"

enum { MIME_FILE_MAX_BYTES = 1 << 20, MIME_FILE_ERROR_BYTES = 160 };

/* Both spans point into the text. `type` is a valid header value. An error ends the parse. */
typedef int (*mime_file_fn)(struct span extension, struct span type, void *arg);

/* Calls `fn` for each extension, in the order of the file. Errors: those of `fn`, and -EINVAL with
 * the line and the cause in `reterr` (MIME_FILE_ERROR_BYTES). */
int mime_file_parse(struct span text, mime_file_fn fn, void *arg, char *reterr);
