/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog_thread: each log line is one mail.
 */
#include "core/event/syslog_thread.h"

#include <signal.h>
#include <stdatomic.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/event/loop_thread.h"
#include "core/log/log.h"
#include "core/log/syslog_failure.h"

enum { MAX_WAITING = 1024, RETEST_MS = 10000 };

static struct {
	struct loop_thread thread;
	struct syslog *syslog;
	struct loop_timer retest;
	_Atomic uint32_t n_waiting;
} sender;

struct line_mail {
	struct mail mail;
	enum syslog_severity severity;
	uint32_t n_reported;
	const char *event; /* a literal */
	size_t len;
	uint8_t line[];
};

/* Without a line, a quiet process would not notice that the server has returned. */
static void on_syslog_retest(void *arg)
{
	(void)arg;
	if (syslog_is_failing(sender.syslog))
		LOG_ERROR("log.syslog_failed",
			  kv_str("msg",
				 "the syslog server was failing; earlier lines may be missing"));
}

static void on_syslog_thread_end(void *arg)
{
	(void)arg;
	loop_timer_stop(&sender.retest);
}

static void on_syslog_line(struct mail *mail, bool dropped)
{
	struct line_mail *message = CONTAINER_OF(mail, struct line_mail, mail);
	uint32_t n_lost =
		dropped ? 0
			: syslog_send(sender.syslog, message->severity, span_str(message->event),
				      span_of(message->line, message->len));

	if (n_lost)
		log_lost(message->n_reported + n_lost);
	if (!dropped && syslog_is_failing(sender.syslog))
		loop_timer_set(&sender.retest, mono_add_ms(mono_read(), RETEST_MS));
	free(message);
	atomic_fetch_sub(&sender.n_waiting, 1);
}

static void syslog_thread_post(enum syslog_severity severity, const char *event, struct span line,
			       uint32_t n_reported)
{
	struct line_mail *message = NULL;

	if (atomic_fetch_add(&sender.n_waiting, 1) < MAX_WAITING)
		message = malloc(sizeof(*message) + line.len);
	if (!message) {
		atomic_fetch_sub(&sender.n_waiting, 1);
		log_lost(n_reported + 1);
		return;
	}
	message->mail.fn = on_syslog_line;
	message->severity = severity;
	message->n_reported = n_reported;
	message->event = event;
	message->len = line.len;
	memcpy(message->line, line.at, line.len);
	mailbox_post(&sender.thread.mailbox, &message->mail);
}

/* The thread starts before the process sets up signal handling. It blocks all signals except the
 * synchronous ones, so that the main thread receives them. */
static int syslog_thread_start(void)
{
	static const int synchronous[] = {
		SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS
	};
	sigset_t others, before;

	loop_timer_init(&sender.retest, sender.thread.loop, on_syslog_retest, NULL);
	sigfillset(&others);
	for (size_t i = 0; i < ARRAY_LEN(synchronous); i++)
		sigdelset(&others, synchronous[i]);
	MUST(pthread_sigmask(SIG_BLOCK, &others, &before) == 0);
	int r = loop_thread_start(&sender.thread);
	MUST(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
	return err_pass(r);
}

static void syslog_thread_close(void)
{
	if (!sender.syslog)
		return;
	loop_thread_stop(&sender.thread);
	loop_thread_fini(&sender.thread);
	syslog_free(TAKE(sender.syslog));
}

static int syslog_thread_open(const struct syslog_conf *conf, const char *program)
{
	syslog_thread_close();
	int r = syslog_new(conf, program, SYSLOG_TIMEOUT_MS, &sender.syslog);
	if (r == 0)
		r = loop_thread_init(&sender.thread, "log", on_syslog_thread_end, NULL);
	if (r == 0)
		r = syslog_thread_start();
	if (r < 0)
		syslog_thread_close();
	return err_pass(r);
}

const struct log_sink syslog_thread_sink = { syslog_thread_open, syslog_thread_post,
					     syslog_thread_close };
