/* SPDX-License-Identifier: Apache-2.0
 *
 * failback_conf: rejects the settings that would send clients of a name with `failback: manual` to
 * a passive region. Any thread.
 */
#pragma once

#include "gtm/conf/gtm_conf.h"

/* Adds to conf's errors and warnings. `steer` is compiled from `gtm`, with its services. */
void failback_conf_check(struct conf *conf, const struct gtm_conf *gtm,
			 const struct steer_conf *steer);
