/* SPDX-License-Identifier: Apache-2.0
 *
 * crash_loop: counts consecutive crashes in a file that exists only while the edge runs. A clean
 * stop, a binary upgrade and a run of FAULT_MEMORY_S each reset the count. Control thread
 * only. An empty path means that nothing is counted.
 */
#pragma once

/* The number of crashes in a row before this start. Removes the file. */
unsigned crash_loop_count(const char *path);
void crash_loop_mark_running(const char *path, unsigned n_crashes);
void crash_loop_mark_stopped(const char *path);
