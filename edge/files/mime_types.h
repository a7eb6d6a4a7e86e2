/* SPDX-License-Identifier: Apache-2.0
 *
 * mime_types: what a file is, by the end of its name: what the configuration says, then our own
 * table (mime_types.def). Any thread.
 */
#pragma once

#include "core/base/span.h"

struct file_type_conf {
	const char *extension; /* without its dot */
	const char *type;
};

/* Content-Type for files by extensions. Made once, then read by any thread. */
struct file_types;

/* `charset` goes behind types that are text; NULL: none does. `initial`: of what has no other; may
 * be NULL: nothing is said. Errors: -ENOMEM. */
int file_types_new(const struct file_type_conf *confs, size_t n_confs, const char *charset,
		   const char *initial, struct file_types **ret_types);
void file_types_free(struct file_types *types); /* NULL is fine */
/* Borrowed from the types; case does not count. */
struct span file_type_find(const struct file_types *types, struct span extension);
