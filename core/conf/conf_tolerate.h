/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_tolerate: the severity between an error and a warning, for an invalid entry that a release
 * started with. The daemon starts, and reports the entry until it is fixed. A reload or a rollout
 * may treat it as an error. Threads: as for conf.h.
 */
#pragma once

#include "core/base/json.h"
#include "core/conf/conf.h"

/* Follows the position in the output of conf_print_warnings(). */
#define CONF_TOLERATED_LABEL "warning: invalid entry: "
#define CONF_SKIPPED         "it is skipped"

/* As conf_error(). `effect` says what the caller does with the entry, usually CONF_SKIPPED. That
 * must never loosen an access rule or a geofence. False: the entry was reported as an error. */
__attribute__((format(printf, 4, 5))) bool conf_tolerate(struct conf *conf, const void *value,
							 const char *effect, const char *fmt, ...);
/* Call it before the checks. An entry is then an error unless `running` has it, which may
 * be NULL and must outlive the checks. One in a new revision is always an error. */
void conf_tolerate_only(struct conf *conf, const struct conf *running);
size_t conf_tolerate_count(const struct conf *conf);
/* The first CONF_MAX_ERRORS entries, as "file:line:column: text". NULL: out of memory. */
json_t *conf_tolerate_list(const struct conf *conf);
