/* SPDX-License-Identifier: Apache-2.0
 *
 * log_queue: a thread that uses the process log's file for the others, so that a hung disk blocks
 * only this one. A caller still waits for its entry, so a crash loses nothing on a working disk.
 * After a timeout, no caller waits until the queue is empty again.
 */
#pragma once

#include "core/base/span.h"

/* Main thread, after it has dropped privileges and blocked signals. */
void log_queue_start(void);
/* Main thread. False: the thread is blocked in an entry, and was left behind. */
bool log_queue_stop(void);
/* Runs `fn` with a copy of `arg`, in order; without the thread, at once. Any thread. False: the
 * entry was dropped. */
bool log_queue_run(void (*fn)(const void *arg), struct span arg);
