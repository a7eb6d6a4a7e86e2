/* SPDX-License-Identifier: Apache-2.0
 *
 * log_level: the levels of the process log, most severe first.
 */
#pragma once

enum log_level { LOG_LEVEL_ERROR, LOG_LEVEL_WARN, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG };
