/* SPDX-License-Identifier: Apache-2.0
 *
 * yaml_edit: changes one key of a block-style YAML text with two levels, and keeps all other lines
 * and comments. Another layout may give invalid YAML, so check the result.
 *
 * A `key` of NULL means the whole section. Errors set text->failed.
 */
#pragma once

#include "core/base/buf.h"

/* The text after the colon, with its continuation lines. `at` is NULL if the key is absent. */
struct span yaml_edit_get(struct span text, const char *section, const char *key);
/* Whether such a value is the scalar `item`, or a list with it. */
bool yaml_edit_has(struct span value, const char *item);
/* `value` is YAML. NULL removes the key. */
void yaml_edit_set(struct buf *text, const char *section, const char *key, const char *value);
/* Replaces an item of `list`, a value in `text`, and keeps its quotes. False: it is not there. */
bool yaml_edit_replace(struct buf *text, struct span list, const char *old, const char *item);
/* Adds a string at the start of a list, unless the list has it. */
void yaml_edit_add(struct buf *text, const char *section, const char *key, const char *item);
