/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog_thread: lines of the log on their way to a syslog server. A thread of their own waits for
 * the server when it has to; who logs never does. What is lost is given to log_lost().
 */
#pragma once

#include "core/log/log.h"

extern const struct log_sink log_mail_sink;
