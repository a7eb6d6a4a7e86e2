/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog_thread: sends the process log to a syslog server. A separate thread waits for the server,
 * so logging never blocks. Lost lines are counted with log_lost().
 */
#pragma once

#include "core/log/log.h"

extern const struct log_sink syslog_thread_sink;
