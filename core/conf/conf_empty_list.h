/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_empty_list: a list that restricts a rule cannot be empty. Without the key the rule applies
 * to everything, so an empty list would turn an allowlist into its opposite. Threads: as for
 * conf.h.
 */
#pragma once

#include "core/conf/conf.h"

/* Reports the list at `list` if it is written and has no items. Returns as conf_refuse() does. */
bool conf_refuse_empty(struct conf *conf, const void *list, size_t n, const char *effect);
/* As above, for a list of names. In a stored revision it gets one name that nothing has, so call
 * this after the names have been checked. */
void conf_refuse_empty_names(struct conf *conf, const char ***names, size_t *n);
