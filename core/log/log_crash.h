/* SPDX-License-Identifier: Apache-2.0
 *
 * log_crash: the async-signal-safe entry points of log.c and syslog.c, for the crash handler.
 */
#pragma once

#include "core/base/crash.h"
#include "core/log/syslog.h"

/* Logs process.crashed to standard error, and to the configured file or syslog server. It waits
 * at most 0.5 s for each. */
void log_crash(const struct crash_report *report);
/* As syslog_send(), with the UTC offset that the last syslog_new() or syslog_send() found. */
uint32_t syslog_send_signal_safe(struct syslog *syslog, enum syslog_severity severity,
				 struct span id, struct span lines);
