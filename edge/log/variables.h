/* SPDX-License-Identifier: Apache-2.0
 *
 * variables: the edge's variables, $client_address and the rest: one table for headers, keys, logs,
 * limits and rewrites. The subject is a struct facts.
 */
#pragma once

#include "core/conf/variables.h"
#include "edge/log/request_info.h"

extern const struct var_def edge_vars[]; /* ends with .name NULL */

/* Of what such a template puts into a request, that which an origin's answer may hang on and which
 * the URL does not say: fields, cookies, who a certificate says it is; not an address, nor what is
 * the same for all. Appended as text of a template: a line for each. */
void edge_vars_choosing(const struct var_template *template, struct buf *out);
/* That text as a template; NULL when it is empty. Errors: -ENOMEM. */
int edge_vars_choosing_new(const struct buf *text, struct var_template **ret_template);
