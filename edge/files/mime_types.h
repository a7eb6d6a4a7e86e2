/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types: maps a file extension to its Content-Type. Configured types take precedence over the
 * built-in mime_types.def, or a file that replaces it. Built once, then read by any thread.
 */
#pragma once

#include "core/base/span.h"

struct file_type_conf {
	const char *extension; /* without its dot */
	const char *type;
};

struct mime_types;

struct mime_types_conf {
	const char *file; /* a mime.types file; NULL: the built-in table */
	const struct file_type_conf *types;
	size_t n_types;
	const char *charset;      /* appended to text types that have none; may be NULL */
	const char *default_type; /* for unknown extensions; NULL: they get no type */
	bool skips_builtin;
};

enum { MIME_TYPES_ERROR_BYTES = 384 };

/* Blocks while it reads the file. Errors: -ENOMEM, and -EINVAL, which is about the file and is
 * described in `reterr` (MIME_TYPES_ERROR_BYTES). */
int mime_types_new(const struct mime_types_conf *conf, struct mime_types **ret_types, char *reterr);
void mime_types_free(struct mime_types *types); /* NULL is fine */
/* Case-insensitive. The result is borrowed from `types`. */
struct span mime_types_find(const struct mime_types *types, struct span extension);
