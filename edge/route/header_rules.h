/* SPDX-License-Identifier: Apache-2.0
 *
 * header_rules: removes, sets, appends and adds request or response headers for a service or a
 * route. Immutable once compiled; any thread.
 *
 * A value always stays on one line, so client input cannot inject a header. If a value expands to
 * nothing, `set` removes the header and `add` does nothing.
 */
#pragma once

#include "core/conf/variables.h"
#include "edge/http/message.h"
#include "edge/log/request_info.h"

enum { FIELDS_TEXT = 160 }; /* the size of an error message */

struct field_conf {
	const char *name, *value; /* the value may contain variables */
};

/* The operations are applied in this order. */
struct fields_conf {
	const char **remove; /* names, or prefixes such as "X-Debug-*" */
	size_t n_remove;
	struct field_conf *set, *append, *add;
	size_t n_set, n_append, n_add;
	bool on_errors; /* also applies to responses with status 400 or above */
};

struct fields;

/* Borrows the configuration; an empty one yields NULL. `reterr` (HEADER_RULES_TEXT) describes the
 * invalid value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int fields_new(const struct fields_conf *conf, struct fields **ret_fields, const void **ret_place,
	       char *reterr);
void fields_free(struct fields *fields); /* accepts NULL */

/* Allocates from the head's arena. NULL rules change nothing. Errors: -ENOBUFS. */
int fields_apply(const struct fields *fields, struct facts *facts, struct http_head *head);
/* Appends the variables of the values that the cache key must include. */
enum { CHOOSING_MAX_BYTES = 32 << 10 };
void fields_choosing(const struct fields *fields, struct buf *out);
/* Returns the new Host value, or NULL. Host is not in the header list (edge/http/message.h). */
const struct var_template *fields_host(const struct fields *fields);
