/* SPDX-License-Identifier: Apache-2.0
 *
 * log_message: composes in fixed buffers, because the error to report may be a lack of memory.
 */
#include "core/log/log_message.h"

#include <pthread.h>

#include "core/base/addr.h"
#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum { REMINDER_MS = 10 * 60 * 1000, MAX_REMINDERS = 256 };

static const struct message_row {
	const char *event, *text;
	bool is_summary;
} rows[] = {
#define MESSAGE(event, text) { event, text, false },
#define SUMMARY(event, text) { event, text, true },
#define DESCRIPTION(event, text)
#include "core/log/log_messages.def"
#undef DESCRIPTION
#undef MESSAGE
#undef SUMMARY
};

struct message_text {
	char at[LOG_MESSAGE_BYTES];
	size_t len;
};

/* This thread's last error line, for a summary that follows it. */
static _Thread_local struct {
	struct message_text text;
	int r;
} last_error;

static void message_add_span(struct message_text *text, struct span more)
{
	more = span_first(more, sizeof(text->at) - 1 - text->len);
	if (more.len)
		memcpy(text->at + text->len, more.at, more.len);
	text->len += more.len;
	text->at[text->len] = '\0';
}

static const struct message_row *message_row_find(const char *event)
{
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		if (strcmp(rows[i].event, event) == 0)
			return &rows[i];
	}
	return NULL;
}

struct log_fields {
	const struct log_field *all;
	size_t n;
};

static const struct log_field *log_field_find(struct log_fields fields, struct span key)
{
	for (size_t i = 0; i < fields.n && fields.all[i].type != LOG_FIELD_END; i++) {
		if (span_eq(span_str(fields.all[i].key), key))
			return &fields.all[i];
	}
	return NULL;
}

/* Empty unless the field is a string. */
static struct span log_field_text(const struct log_field *field)
{
	if (field && field->type == LOG_FIELD_STR)
		return span_str(field->str);
	return field && field->type == LOG_FIELD_SPAN ? field->span : SPAN_NONE;
}

static void message_add_expanded(struct message_text *text, struct span pattern,
				 struct log_fields fields)
{
	char addr[ADDR_TEXT_MAX];
	struct span part;

	while (pattern.len && span_cut(&pattern, '{', &part)) {
		message_add_span(text, part);
		if (!pattern.len || !span_cut(&pattern, '}', &part))
			return;
		const struct log_field *field = log_field_find(fields, part);
		if (field && field->type == LOG_FIELD_ADDR && field->addr)
			message_add_span(text, span_str(addr_text(field->addr, addr)));
		else
			message_add_span(text, log_field_text(field));
	}
}

/* Modules return -EINVAL for input that they reject, and give the real cause as `reason`. */
static struct span cause_of(int r, struct log_fields fields)
{
	struct span reason = log_field_text(log_field_find(fields, SPAN_LIT("reason")));

	if (r == -EINVAL && reason.len)
		return span_first(reason, span_find(reason, '\n'));
	return span_str(err_text(r));
}

/* An earlier error that the process survived must not be blamed for a lack of resources. */
static bool last_error_explains(int r)
{
	bool is_resource = r == -ENOMEM || r == -EMFILE || r == -ENFILE || r == -EAGAIN;

	return last_error.text.len && (last_error.r == r || (last_error.r == 0 && !is_resource));
}

void log_message_compose(enum log_level level, const char *event, const struct log_field *fields,
			 size_t n_fields, char ret_text[LOG_MESSAGE_BYTES])
{
	const struct log_fields all = { fields, n_fields };
	const struct log_field *error = log_field_find(all, SPAN_LIT("error"));
	struct span pattern = log_field_text(log_field_find(all, SPAN_LIT("msg")));
	const struct message_row *row = pattern.len ? NULL : message_row_find(event);
	int r = error && error->type == LOG_FIELD_ERR ? (int)error->i : 0;
	struct message_text text = { .len = 0 };

	if (!pattern.len)
		pattern = span_str(row ? row->text : r < 0 ? event : "");
	size_t cut = span_find(pattern, ';');
	if (row)
		message_add_expanded(&text, span_first(pattern, cut), all);
	else
		message_add_span(&text, span_first(pattern, cut));
	if (r < 0) {
		message_add_span(&text, SPAN_LIT(": "));
		message_add_span(&text, row && row->is_summary && last_error_explains(r)
						? span_str(last_error.text.at)
						: cause_of(r, all));
	}
	if (row)
		message_add_expanded(&text, span_from(pattern, cut), all);
	else
		message_add_span(&text, span_from(pattern, cut));
	if (level == LOG_LEVEL_ERROR) {
		last_error.text = text;
		last_error.r = r;
	}
	memcpy(ret_text, text.at, text.len + 1);
}

const char *log_error_name(int r)
{
	const char *name = r == -EINVAL ? "invalid input" : strerrordesc_np(-r);

	return name && r != -FORMAT_ENEWER ? name : err_text(r);
}

/* ---- reminders ---- */

static pthread_mutex_t reminders_lock = PTHREAD_MUTEX_INITIALIZER;
static struct reminder {
	uint64_t subject;
	mono_t due_at;
} reminders[MAX_REMINDERS];

bool log_reminder_is_due(uint64_t subject)
{
	struct reminder *slot = &reminders[0];
	mono_t now = mono_read();

	pthread_mutex_lock(&reminders_lock);
	for (size_t i = 1; i < MAX_REMINDERS && slot->subject != subject; i++) {
		if (reminders[i].subject == subject ||
		    mono_before(reminders[i].due_at, slot->due_at))
			slot = &reminders[i];
	}
	bool is_due = slot->subject != subject || !mono_before(now, slot->due_at);
	if (is_due)
		*slot = (struct reminder){ subject, mono_add_ms(now, REMINDER_MS) };
	pthread_mutex_unlock(&reminders_lock);
	return is_due;
}

void log_reminders_reset(void)
{
	pthread_mutex_lock(&reminders_lock);
	memset(reminders, 0, sizeof(reminders));
	pthread_mutex_unlock(&reminders_lock);
}
