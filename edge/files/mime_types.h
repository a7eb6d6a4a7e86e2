/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types: maps a file extension to its Content-Type. Configured types take precedence over the
 * built-in mime_types.def. Built once, then read by any thread.
 */
#pragma once

#include "core/base/span.h"

struct file_type_conf {
	const char *extension; /* without its dot */
	const char *type;
};

struct mime_types;

/* `charset`, unless NULL, is appended to text types. `default_type` applies to unknown extensions;
 * with NULL they get no type. Errors: -ENOMEM. */
int mime_types_new(const struct file_type_conf *confs, size_t n_confs, const char *charset,
		   const char *default_type, struct mime_types **ret_types);
void mime_types_free(struct mime_types *types); /* NULL is fine */
/* Case-insensitive. The result is borrowed from `types`. */
struct span mime_types_find(const struct mime_types *types, struct span extension);
