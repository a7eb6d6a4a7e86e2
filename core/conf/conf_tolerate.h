/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_tolerate: the invalid entries of a stored revision, which conf_refuse() records. The daemon
 * runs with them, and reports them until a rollout corrects them. Threads: as for conf.h.
 */
#pragma once

#include "core/base/json.h"
#include "core/conf/conf.h"

/* Call it before the checks of a reload. An entry is then an error unless `running` has it too.
 * `running` must outlive the checks. */
void conf_tolerate_only(struct conf *conf, const struct conf *running);
size_t conf_tolerate_count(const struct conf *conf);
/* The first CONF_MAX_ERRORS entries, as "file:line:column: text". NULL: out of memory. */
json_t *conf_tolerate_list(const struct conf *conf);
