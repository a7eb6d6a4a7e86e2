/* SPDX-License-Identifier: Apache-2.0
 *
 * path_warnings: warnings about configured paths: outputs and secrets. `path` is the address of the
 * bound value, which may be NULL.
 */
#pragma once

#include "core/conf/conf.h"

/* Warns if the directory that is to contain the path is missing. */
void path_parent_warn(struct conf *conf, const void *pos, const char *path);
/* For a file that the program creates: a missing directory, or a keyword such as `off` in place of
 * a name. `key` is what to remove to turn the file off. */
void path_output_warn(struct conf *conf, const char *const *path, const char *key);
/* An error if a file or a dangling link is in the place of the directory, or of a parent. */
void path_dir_check(struct conf *conf, const char *const *path);
/* Warns if a secret's file is world-readable or writable by others. NULL or missing: no warning. */
void secret_file_check(struct conf *conf, const char *const *path);

/* Whether the text is `off` or a synonym, or `on` or a synonym. */
bool word_means_off(const char *text);
bool word_means_on(const char *text);
