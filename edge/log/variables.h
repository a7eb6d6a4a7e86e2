/* SPDX-License-Identifier: Apache-2.0
 *
 * variables: the edge's variables, such as $client_address, in one table for headers, cache keys,
 * logs, limits and rewrites. Their subject is a struct request_info.
 */
#pragma once

#include "core/conf/variable_template.h"
#include "edge/log/request_info.h"

extern const struct var_def edge_vars[]; /* ends with .name NULL */

/* variable_escape.c: redacts, truncates and escapes an untrusted value, as `info` specifies. */
struct span sanitize_value(const struct request_info *info, struct span value, struct arena *arena);

/* Appends, as one template line each, the variables of `template` that the URL does not determine
 * and on which an origin's response may depend: headers, cookies and the certificate's identity.
 * Addresses and values that are the same for all requests are omitted. */
void edge_vars_vary_key(const struct var_template *template, struct buf *out);
/* Compiles that text. Leaves *ret_template unchanged if the text is empty. Errors: -ENOMEM. */
int edge_vars_vary_key_new(const struct buf *text, struct var_template **ret_template);
