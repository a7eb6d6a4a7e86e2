/* SPDX-License-Identifier: Apache-2.0
 *
 * drift_conf: the `drift` section of both daemons, which declares intentional differences.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/conf/conf.h"

struct drift_conf {
	const char *group; /* may be NULL */
	const char **ignore;
	size_t n_ignore;
};
extern const struct conf_section drift_section;

void drift_section_check(struct conf *conf, const struct drift_conf *drift, enum member_role role,
			 bool has_cluster);
/* Whether an entry of `ignore` names a zone. It has a dot, so a top-level domain ends with one. */
static inline bool drift_entry_is_zone(const char *entry)
{
	return strchr(entry, '.') != NULL;
}
