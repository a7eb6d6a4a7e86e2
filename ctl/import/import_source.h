/* SPDX-License-Identifier: Apache-2.0
 *
 * import_source: reads the files to import, and checks that they are text.
 */
#pragma once

#include "ctl/import/import.h"

/* Reads a regular file within the limits, without its byte order mark. Returns NULL, or why it
 * failed. */
const char *import_source_read(struct import *import, const char *path, struct span *ret_text);
/* Whether a word is valid UTF-8, without control characters other than tab, CR and LF. */
bool import_source_is_text(struct span word);
