/* SPDX-License-Identifier: Apache-2.0
 *
 * import_value: spells values in the syntax of Meridian's configuration. A result is never NULL,
 * and lives as long as the import.
 */
#pragma once

#include "ctl/import/import.h"

/* Of a variable's name. */
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* Concatenates texts with variables. A variable that ends `a` gets braces if `b` would extend it.
 */
const char *import_value_join(struct import *import, const char *a, const char *b);
/* Doubles each `$`, so that the text is literal in a value that takes variables. */
const char *import_value_literal(struct import *import, const char *text);
/* A regular expression that matches the text, unanchored. */
const char *import_value_regex_literal(struct import *import, const char *text);
/* Clears the host bits of a prefix such as 10.1.2.3/8. Other text is returned as it is. */
const char *import_value_network(struct import *import, const char *text);
/* The shortest exact spelling, such as 90s or 16MiB. */
const char *import_value_duration(struct import *import, uint64_t ms);
const char *import_value_size(struct import *import, uint64_t bytes);
