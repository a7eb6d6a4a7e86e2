/* SPDX-License-Identifier: Apache-2.0
 *
 * header_rules: what a service or a route does to the fields of a head, of a request or of a
 * response. Compiled once, then only read: any thread.
 *
 * Whatever a variable holds, a value stays one line: what a stranger has written can begin no field
 * of its own. A value that comes out empty is none: "set" then takes away, "add" adds nothing.
 */
#pragma once

#include "core/conf/variables.h"
#include "edge/http/message.h"
#include "edge/log/request_info.h"

enum { FIELDS_TEXT = 160 }; /* of what is wrong with a value */

struct field_conf {
	const char *name, *value; /* the value may hold variables */
};

/* In the order in which it is done. */
struct fields_conf {
	const char **remove; /* names; "X-Debug-*" for all that begin so */
	size_t n_remove;
	struct field_conf *set, *append, *add;
	size_t n_set, n_append, n_add;
	bool on_errors; /* of responses: also where the status is 400 or more */
};

struct fields;

/* The configuration is borrowed; one that asks for nothing makes NULL. `reterr` (FIELDS_TEXT) says
 * what is wrong with the value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int fields_new(const struct fields_conf *conf, struct fields **ret_fields, const void **ret_place,
	       char *reterr);
void fields_free(struct fields *fields); /* NULL is fine */

/* Changes the head; what it makes is in the head's arena. NULL changes nothing. Errors: -ENOBUFS.
 */
int fields_apply(const struct fields *fields, struct facts *facts, struct http_head *head);
/* What edge_vars_choosing() says of its values. */
enum { CHOOSING_MAX_BYTES = 32 << 10 };
void fields_choosing(const struct fields *fields, struct buf *out);
/* What is to stand in Host, which is no field here (edge/http/message.h); NULL: nothing is said of
 * it. */
const struct var_template *fields_host(const struct fields *fields);
