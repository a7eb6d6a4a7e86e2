/* SPDX-License-Identifier: Apache-2.0
 *
 * header_rules: removes, sets, appends and adds request or response headers for a service, a
 * route or a forward auth subrequest. Immutable once compiled; any thread.
 *
 * A value always stays on one line, so client input cannot inject a header. If a value expands to
 * nothing, `set` removes the header and `add` does nothing.
 */
#pragma once

#include "core/conf/variable_template.h"
#include "edge/http/host.h"
#include "edge/http/message.h"
#include "edge/log/request_info.h"

enum { HEADER_RULES_TEXT = 160 }; /* the size of an error message */

struct header_conf {
	const char *name, *value; /* the value may contain variables */
};

enum header_source { HEADER_SOURCE_ANY, HEADER_SOURCE_ORIGIN, HEADER_SOURCE_EDGE };

/* One section. Its operations are applied in this order. */
struct header_rules_conf {
	const char **remove; /* names, or prefixes such as "X-Debug-*" */
	size_t n_remove;
	struct header_conf *set, *append, *add;
	size_t n_set, n_append, n_add;
	bool on_errors; /* also applies to responses with status 400 or above */
	int source;     /* enum header_source; see request_info.is_from_origin */
	const struct header_rules_conf *next; /* the following section; NULL: none */
};

/* Counts the operations of this section and the following ones. */
size_t header_rules_count(const struct header_rules_conf *conf);

struct header_rules;

/* Borrows the configuration; an empty one yields NULL. `reterr` (HEADER_RULES_TEXT) describes the
 * invalid value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int header_rules_new(const struct header_rules_conf *conf, struct header_rules **ret_rules,
		     const void **ret_place, char *reterr);
void header_rules_free(struct header_rules *rules); /* accepts NULL */

/* Allocates from the head's arena. NULL rules change nothing. Errors: -ENOBUFS. */
int header_rules_apply(const struct header_rules *rules, struct request_info *info,
		       struct http_head *head);
/* Appends the variables of the values that the cache key must include. */
enum { KEY_VARS_MAX_BYTES = 32 << 10 };
void header_rules_key_vars(const struct header_rules *rules, struct buf *out);
/* Returns the new Host value, or NULL. Host is not in the header list (edge/http/message.h). */
const struct var_template *header_rules_host(const struct header_rules *rules);
/* Puts that value into *authority, unless it is empty or there is none. Returns the outcome of
 * http_host_parse(). Errors: -ENOBUFS. */
int header_rules_expand_host(const struct header_rules *rules, struct request_info *info,
			     struct arena *arena, struct span *authority);
