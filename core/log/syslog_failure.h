/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog_failure: the part of syslog.c that lists a failing server as a dependency.
 */
#pragma once

#include "core/log/syslog.h"

/* Whether the server is listed as a failing dependency. Only a send changes that. */
bool syslog_is_failing(const struct syslog *syslog);
/* False: the configuration lacks the server, so it is not listed. Any thread. */
void syslog_set_in_use(struct syslog *syslog, bool is_in_use);
