/* SPDX-License-Identifier: Apache-2.0
 *
 * log_message: the `msg` field of a warning or an error: what failed, the cause and the remedy.
 * The text is the call site's kv_str("msg", "what failed; remedy"), or else the event's row in
 * log_messages.def. The cause from kv_err() is inserted before the first semicolon. Any thread.
 */
#pragma once

#include "core/log/log.h"

enum { LOG_MESSAGE_BYTES = 1024 };

/* Empty if the event has no message. */
void log_message_compose(enum log_level level, const char *event, const struct log_field *fields,
			 size_t n_fields, char ret_text[LOG_MESSAGE_BYTES]);
/* The value of the `error` field: the short name of -errno, without a remedy. */
const char *log_error_name(int r);

/* True at most once in ten minutes for each subject: for a lasting condition that would otherwise
 * fill the log. */
bool log_reminder_is_due(uint64_t subject);
void log_reminders_reset(void);
