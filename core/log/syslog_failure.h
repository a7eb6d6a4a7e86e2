/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog_failure: the part of syslog.c for a sender that tests a failing server again.
 */
#pragma once

#include "core/log/syslog.h"

/* Whether the server is listed as a failing dependency. Only a send changes that. */
bool syslog_is_failing(const struct syslog *syslog);
