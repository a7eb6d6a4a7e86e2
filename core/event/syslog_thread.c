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

enum { MAX_WAITING = 1024 };

static struct {
	struct loop_thread thread;
	struct syslog *syslog;
	_Atomic uint32_t n_waiting;
} post;

struct line_mail {
	struct mail mail;
	enum syslog_severity severity;
	uint32_t n_told;
	const char *event; /* a literal */
	size_t len;
	uint8_t line[];
};

static void on_line(struct mail *mail, bool dropped)
{
	struct line_mail *letter = CONTAINER_OF(mail, struct line_mail, mail);
	uint32_t n_lost =
		dropped ? 0
			: syslog_send(post.syslog, letter->severity, span_str(letter->event),
				      span_of(letter->line, letter->len));

	if (n_lost)
		log_lost(letter->n_told + n_lost);
	free(letter);
	atomic_fetch_sub(&post.n_waiting, 1);
}

static void log_mail_post(enum syslog_severity severity, const char *event, struct span line,
			  uint32_t n_told)
{
	struct line_mail *letter = NULL;

	if (atomic_fetch_add(&post.n_waiting, 1) < MAX_WAITING)
		letter = malloc(sizeof(*letter) + line.len);
	if (!letter) {
		atomic_fetch_sub(&post.n_waiting, 1);
		log_lost(n_told + 1);
		return;
	}
	letter->mail.fn = on_line;
	letter->severity = severity;
	letter->n_told = n_told;
	letter->event = event;
	letter->len = line.len;
	memcpy(letter->line, line.at, line.len);
	mailbox_post(&post.thread.mailbox, &letter->mail);
}

/* The thread starts before the process sets up signal handling. It blocks all signals except the
 * synchronous ones, so that the main thread receives them. */
static int thread_start(void)
{
	static const int own[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS };
	sigset_t others, before;

	sigfillset(&others);
	for (size_t i = 0; i < ARRAY_LEN(own); i++)
		sigdelset(&others, own[i]);
	MUST(pthread_sigmask(SIG_BLOCK, &others, &before) == 0);
	int r = loop_thread_start(&post.thread);
	MUST(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
	return err_pass(r);
}

static void log_mail_close(void)
{
	if (!post.syslog)
		return;
	loop_thread_stop(&post.thread);
	loop_thread_fini(&post.thread);
	syslog_free(TAKE(post.syslog));
}

static int log_mail_open(const struct syslog_conf *conf, const char *program)
{
	log_mail_close();
	int r = syslog_new(conf, program, SYSLOG_PATIENCE_MS, &post.syslog);
	if (r == 0)
		r = loop_thread_init(&post.thread, "log", NULL, NULL);
	if (r == 0)
		r = thread_start();
	if (r < 0)
		log_mail_close();
	return err_pass(r);
}

const struct log_sink log_mail_sink = { log_mail_open, log_mail_post, log_mail_close };
