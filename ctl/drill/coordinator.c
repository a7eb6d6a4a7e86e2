/* SPDX-License-Identifier: Apache-2.0
 *
 * coordinator: a request that cannot be started gets the same callback as one that failed.
 */
#include "ctl/drill/coordinator.h"

#include "core/base/error.h"

enum {
	MAX_OUT = 24,
	QUEUE_MS = 20,
	OWN_TIMEOUT_MS = 3000, /* for the coordinating GTM: a lease allows two attempts */
};

int64_t conductor_now_ms(const struct conductor *conductor)
{
	return mono_diff_ms(mono_read(), conductor->began);
}

void conductor_abort(struct conductor *conductor, const char *fmt, ...)
{
	va_list args;

	if (conductor->record.aborted[0])
		return;
	va_start(args, fmt);
	vsnprintf(conductor->record.aborted, sizeof(conductor->record.aborted), fmt, args);
	va_end(args);
}

static void on_answer(const struct ask_answer *answer, void *arg)
{
	struct talk *talk = arg;

	talk->conductor->n_out--;
	talk->asking = NULL;
	talk->is_busy = false;
	if (talk->fn)
		talk->fn(talk, answer);
}

static void on_due(void *arg)
{
	struct talk *talk = arg;
	struct conductor *conductor = talk->conductor;
	struct ask_answer failure = { .r = -E2BIG };

	if (talk->can_wait && conductor->n_out >= MAX_OUT) {
		talk_later(talk, QUEUE_MS);
		return;
	}
	conductor->n_out++;
	talk->ask.path = buf_text(&talk->path);
	talk->ask.body = buf_span(&talk->body);
	if (talk->ask.path && !talk->body.failed)
		failure.r = ask_start(conductor->fetcher, conductor->door, &talk->ask, on_answer,
				      talk, &talk->asking);
	if (failure.r < 0) {
		snprintf(failure.error, sizeof(failure.error), "%s", err_text(failure.r));
		on_answer(&failure, talk);
	}
}

void talk_init(struct talk *talk, struct conductor *conductor, const char *member)
{
	*talk = (struct talk){ .conductor = conductor,
			       .ask = { .at = member, .timeout_ms = member ? 0 : OWN_TIMEOUT_MS } };
	buf_init(&talk->path, COMMAND_MAX_PATH_BYTES);
	buf_init(&talk->body, SCRIPT_MAX_BYTES);
	loop_timer_init(&talk->timer, conductor->loop, on_due, talk);
}

static void talk_cancel(struct talk *talk)
{
	if (talk->asking)
		talk->conductor->n_out--;
	ask_cancel(TAKE(talk->asking));
	loop_timer_stop(&talk->timer);
}

void talk_fini(struct talk *talk)
{
	talk_cancel(talk);
	buf_fini(&talk->path);
	buf_fini(&talk->body);
}

void talk_ask(struct talk *talk, talk_fn fn, const char *method, const char *path_fmt, ...)
{
	char path[COMMAND_MAX_PATH_BYTES];
	va_list args;

	va_start(args, path_fmt);
	vsnprintf(path, sizeof(path), path_fmt, args);
	va_end(args);
	buf_empty(&talk->path);
	buf_empty(&talk->body);
	buf_add_str(&talk->path, path);
	talk->ask.method = method;
	talk->fn = fn;
	talk_later(talk, 0);
}

void talk_later(struct talk *talk, int64_t pause_ms)
{
	talk_cancel(talk);
	talk->is_busy = true;
	loop_timer_set(&talk->timer, mono_add_ms(loop_now(talk->conductor->loop), pause_ms));
}
