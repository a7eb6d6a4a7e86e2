/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog: batches and frames messages, and sends them until done or timed out. After a broken
 * stream, sending resumes with the interrupted message. Datagram sockets are connected too, so that
 * an absent server causes an error.
 *
 * glibc's syslog(3) is not used: it has one destination per process, and only the local socket.
 */
#include "core/log/syslog.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <time.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/signal_text.h"
#include "core/log/dependency.h"
#include "core/log/log_crash.h"
#include "core/log/syslog_failure.h"

#define SYSLOG_KIND OBJ_KIND('s', 'l', 'o', 'g')

enum {
	HOST_BYTES = 256,
	IDENTITY_BYTES = 400,
	ID_BYTES = 32,                                 /* RFC 5424 6 */
	HEADER_BYTES = 64 + IDENTITY_BYTES + ID_BYTES, /* of a message */
	MESSAGE_BYTES = HEADER_BYTES + SYSLOG_LINE_BYTES + 8 /* with framing */,
	BATCH_BYTES = 64 * 1024,
	BATCH_MESSAGES = 256,
	RETRY_MS = 50,
	USER_TIMEOUT_MS = 10000, /* for unacknowledged TCP data */
	STALLED_BACKOFF = 4,     /* TCP timeouts in a row: about 3 s without progress */
};

enum send_result { SEND_OK, SEND_BLOCKED, SEND_FAILED };

struct syslog {
	uint32_t kind;
	struct syslog_conf conf;
	bool is_rfc5424, is_stream;
	int64_t timeout_ms;
	char identity[IDENTITY_BYTES]; /* host, program and PID */
	int fd;                        /* -1: none */
	bool is_connected;
	bool has_responded; /* on this connection, which no syslog server does */
	bool timed_out;     /* sends do not wait until the server is back */
	mono_t deadline;    /* of the current call */
	uint32_t n_lost;    /* in the current call */
	int error;          /* the last errno in the current call */
	int failure;        /* the errno that `server` reports; 0: none */
	struct dependency server;
	uint32_t n, next; /* messages in the batch; the first unsent one */
	size_t sent;      /* bytes of the batch already sent */
	bool has_rest;    /* the first message is the rest of a partly sent one */
	size_t ends[BATCH_MESSAGES];
	uint8_t batch[BATCH_BYTES];
};

/* Of local time. The crash handler cannot call localtime_r(), which takes a lock. */
static _Atomic long utc_offset_s;

bool syslog_conf_eq(const struct syslog_conf *a, const struct syslog_conf *b)
{
	return addr_eq(&a->server, &b->server) && a->facility == b->facility &&
	       a->transport == b->transport && a->format == b->format && a->framing == b->framing;
}

/* ---- messages ---- */

enum syslog_severity syslog_severity(enum log_level level)
{
	switch (level) {
	case LOG_LEVEL_ERROR:
		return SYSLOG_ERROR;
	case LOG_LEVEL_WARN:
		return SYSLOG_WARNING;
	case LOG_LEVEL_INFO:
		return SYSLOG_INFO;
	case LOG_LEVEL_DEBUG:
		return SYSLOG_DEBUG;
	}
	UNREACHABLE();
}

/* A local server adds the host name itself, and would read one as the program name. */
static void syslog_format_identity(struct syslog *syslog, const char *program, bool is_local)
{
	char host[HOST_BYTES] = "";

	if (gethostname(host, sizeof(host) - 1) < 0 || !host[0])
		snprintf(host, sizeof(host), "-");
	if (syslog->is_rfc5424) {
		snprintf(syslog->identity, sizeof(syslog->identity), "%s %.48s %d", host, program,
			 (int)getpid());
		return;
	}
	host[strcspn(host, ".")] = '\0';
	snprintf(syslog->identity, sizeof(syslog->identity), "%s%s%.48s[%d]:", is_local ? "" : host,
		 is_local ? "" : " ", program, (int)getpid());
}

static void update_utc_offset(const struct syslog *syslog)
{
	time_t now = time(NULL);
	struct tm tm;

	if (!syslog->is_rfc5424 && localtime_r(&now, &tm))
		utc_offset_s = tm.tm_gmtoff;
}

/* RFC 5424 6 or RFC 3164 4.1. */
static size_t syslog_format_header(const struct syslog *syslog, enum syslog_severity severity,
				   struct span id, char *header)
{
	int priority = syslog->conf.facility << 3 | (int)severity;
	struct timespec now;
	struct signal_text text = signal_text_in(header, HEADER_BYTES);

	clock_gettime(CLOCK_REALTIME, &now);
	signal_text_number(&text, "<", (uint64_t)priority, 10, 1);
	if (syslog->is_rfc5424) {
		signal_text_str(&text, ">1 ");
		signal_text_rfc3339(&text, now.tv_sec);
		signal_text_number(&text, ".", (uint64_t)now.tv_nsec / 1000, 10, 6);
		signal_text_str(&text, "Z ");
		signal_text_str(&text, syslog->identity);
		signal_text_str(&text, " ");
		signal_text_span(&text, id.len ? span_first(id, ID_BYTES) : SPAN_LIT("-"));
		signal_text_str(&text, " - ");
	} else {
		signal_text_str(&text, ">");
		signal_text_rfc3164(&text, now.tv_sec + utc_offset_s);
		signal_text_str(&text, " ");
		signal_text_str(&text, syslog->identity);
		signal_text_str(&text, " ");
	}
	return text.len;
}

static void syslog_batch_add(struct syslog *syslog, struct span bytes)
{
	size_t *end = &syslog->ends[syslog->n];

	memcpy(syslog->batch + *end, bytes.at, bytes.len);
	*end += bytes.len;
}

static void message_add(struct syslog *syslog, struct span header, struct span line)
{
	bool has_length = syslog->is_stream && syslog->conf.framing == SYSLOG_FRAMING_LENGTH;
	char length[16];

	line = span_first(line, SYSLOG_LINE_BYTES);
	syslog->ends[syslog->n] = syslog->n ? syslog->ends[syslog->n - 1] : 0;
	if (has_length) {
		struct signal_text text = signal_text_in(length, sizeof(length));

		signal_text_number(&text, "", header.len + line.len, 10, 1);
		signal_text_str(&text, " ");
		syslog_batch_add(syslog, span_str(length));
	}
	syslog_batch_add(syslog, header);
	syslog_batch_add(syslog, line);
	if (syslog->is_stream && !has_length)
		syslog_batch_add(syslog, SPAN_LIT("\n"));
	syslog->n++;
}

/* ---- the socket ---- */

static void syslog_disconnect(struct syslog *syslog)
{
	fd_drop(&syslog->fd);
	syslog->is_connected = syslog->has_responded = false;
	if (syslog->has_rest && syslog->next == 0) {
		syslog->next = 1;
		syslog->n_lost++;
	}
	syslog->has_rest = false;
	/* A partly sent message is sent again from its start. */
	syslog->sent = syslog->next ? syslog->ends[syslog->next - 1] : 0;
}

static int ms_left(const struct syslog *syslog)
{
	int64_t ms = mono_diff_ms(syslog->deadline, mono_read());

	return ms > 0 ? (int)ms : 0;
}

static bool syslog_wait_writable(const struct syslog *syslog)
{
	struct pollfd io = { .fd = syslog->fd, .events = POLLOUT };

	return poll(&io, 1, ms_left(syslog)) > 0;
}

/* Sleeps before the next attempt. False if the deadline has passed. */
static bool syslog_backoff(const struct syslog *syslog)
{
	int ms = ms_left(syslog);

	return ms > 0 && poll(NULL, 0, MIN(ms, RETRY_MS)) == 0;
}

static void syslog_set_keepalive(int fd, bool is_tcp)
{
	const int on = 1, user_timeout_ms = USER_TIMEOUT_MS;

	if (!is_tcp)
		return;
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_timeout_ms,
			 sizeof(user_timeout_ms));
}

static bool syslog_connect(struct syslog *syslog)
{
	const struct addr *server = &syslog->conf.server;
	int family = server->any.sa_family;
	int type = syslog->is_stream ? SOCK_STREAM : SOCK_DGRAM;

	syslog->fd = socket(family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (syslog->fd < 0)
		return false;
	syslog_set_keepalive(syslog->fd, syslog->is_stream && family != AF_UNIX);
	if (connect(syslog->fd, &server->any, server->len) == 0)
		syslog->is_connected = true;
	return syslog->is_connected || errno == EINPROGRESS;
}

static enum send_result send_failed(struct syslog *syslog, int error)
{
	syslog->error = error;
	return SEND_FAILED;
}

/* A connect that is still in progress continues in the next call. */
static enum send_result syslog_await_connect(struct syslog *syslog)
{
	int error = 0;
	socklen_t len = sizeof(error);

	if (syslog->fd < 0 && !syslog_connect(syslog))
		return send_failed(syslog, errno);
	if (syslog->is_connected)
		return SEND_OK;
	if (!syslog_wait_writable(syslog))
		return SEND_BLOCKED;
	if (getsockopt(syslog->fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0 || error)
		return send_failed(syslog, error);
	syslog->is_connected = true;
	return SEND_OK;
}

static enum send_result send_result_of(struct syslog *syslog, int error)
{
	return error == EAGAIN || error == ENOBUFS ? SEND_BLOCKED : send_failed(syslog, error);
}

/* ---- sending ---- */

/* After the server has closed, one more write would succeed and be lost. */
static bool has_closed(struct syslog *syslog)
{
	uint8_t nothing[64];
	ssize_t n = recv(syslog->fd, nothing, sizeof(nothing), MSG_DONTWAIT);

	syslog->has_responded |= n > 0;
	return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
}

static enum send_result send_stream(struct syslog *syslog)
{
	if (has_closed(syslog))
		return send_failed(syslog, ECONNRESET);
	ssize_t n = send(syslog->fd, syslog->batch + syslog->sent,
			 syslog->ends[syslog->n - 1] - syslog->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (n < 0)
		return errno == EINTR ? SEND_OK : send_result_of(syslog, errno);
	syslog->sent += (size_t)n;
	while (syslog->next < syslog->n && syslog->ends[syslog->next] <= syslog->sent)
		syslog->next++;
	return SEND_OK;
}

static enum send_result send_datagram(struct syslog *syslog)
{
	size_t end = syslog->ends[syslog->next];
	ssize_t n = send(syslog->fd, syslog->batch + syslog->sent, end - syslog->sent,
			 MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n < 0 && errno == EINTR)
		return SEND_OK;
	if (n < 0 && errno == ECONNREFUSED && syslog->conf.server.any.sa_family != AF_UNIX) {
		syslog->n_lost++; /* the error is for the previous message */
		syslog->error = errno;
		return SEND_OK;
	}
	if (n < 0 && errno != EMSGSIZE)
		return send_result_of(syslog, errno);
	syslog->n_lost += n < 0;
	syslog->sent = end;
	syslog->next++;
	return SEND_OK;
}

/* False if the caller should give up. */
static bool syslog_send_some(struct syslog *syslog)
{
	enum send_result result = syslog_await_connect(syslog);

	if (result == SEND_OK)
		result = syslog->is_stream ? send_stream(syslog) : send_datagram(syslog);
	switch (result) {
	case SEND_OK:
		return true;
	case SEND_BLOCKED:
		return syslog->is_connected && syslog_wait_writable(syslog);
	case SEND_FAILED:
		syslog_disconnect(syslog);
		return syslog_backoff(syslog);
	}
	UNREACHABLE();
}

/* Discards the unsent messages, except the rest of a partly sent one. */
static void syslog_batch_end(struct syslog *syslog)
{
	size_t begin = syslog->next ? syslog->ends[syslog->next - 1] : 0;

	syslog->has_rest = syslog->next < syslog->n && syslog->sent > begin;
	syslog->n_lost += syslog->n - syslog->next - syslog->has_rest;
	syslog->n = syslog->has_rest;
	if (syslog->has_rest) {
		syslog->ends[0] = syslog->ends[syslog->next] - syslog->sent;
		memmove(syslog->batch, syslog->batch + syslog->sent, syslog->ends[0]);
	}
	syslog->next = 0;
	syslog->sent = 0;
}

static void syslog_batch_send(struct syslog *syslog)
{
	if (syslog->n == 0)
		return;
	while (syslog->next < syslog->n && syslog_send_some(syslog))
		continue;
	syslog->timed_out = syslog->next < syslog->n;
	syslog_batch_end(syslog);
}

uint32_t syslog_send_signal_safe(struct syslog *syslog, enum syslog_severity severity,
				 struct span id, struct span lines)
{
	char header[HEADER_BYTES];
	struct span line;

	MUST(syslog->kind == SYSLOG_KIND);
	size_t header_len = syslog_format_header(syslog, severity, id, header);
	syslog->n_lost = 0;
	syslog->error = 0;
	syslog->deadline = mono_add_ms(mono_read(), syslog->timed_out ? 0 : syslog->timeout_ms);
	while (span_cut(&lines, '\n', &line)) {
		if (line.len)
			message_add(syslog, span_of(header, header_len), line);
		bool is_full =
			syslog->n == BATCH_MESSAGES ||
			(syslog->n && BATCH_BYTES - syslog->ends[syslog->n - 1] < MESSAGE_BYTES);
		if (is_full)
			syslog_batch_send(syslog);
	}
	syslog_batch_send(syslog);
	return syslog->n_lost;
}

/* The socket accepts megabytes while the server reads nothing. */
static bool syslog_is_stalled(const struct syslog *syslog)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	return syslog->is_stream &&
	       getsockopt(syslog->fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
	       info.tcpi_backoff >= STALLED_BACKOFF;
}

/* A server of another protocol accepts the first message of each connection. */
static void syslog_report(struct syslog *syslog, bool was_connected)
{
	char server[ADDR_TEXT_MAX];

	if (syslog->has_responded)
		syslog->failure = EPROTO;
	else if (syslog->n_lost && syslog->error)
		syslog->failure = syslog->error;
	else if (syslog->timed_out || syslog_is_stalled(syslog))
		syslog->failure = ETIMEDOUT;
	else if (syslog->failure != EPROTO || (was_connected && !syslog->error))
		syslog->failure = 0;
	if (!syslog->failure)
		dependency_clear(&syslog->server);
	else
		dependency_fail(&syslog->server,
				"The syslog server %s fails, so log lines are lost: %s",
				addr_text(&syslog->conf.server, server),
				syslog->failure == EPROTO ? "it responds in another protocol"
							  : err_text(-syslog->failure));
}

void syslog_set_in_use(struct syslog *syslog, bool is_in_use)
{
	dependency_set_in_use(&syslog->server, is_in_use);
}

bool syslog_is_failing(const struct syslog *syslog)
{
	return syslog->failure;
}

uint32_t syslog_send(struct syslog *syslog, enum syslog_severity severity, struct span id,
		     struct span lines)
{
	bool was_connected = syslog->is_connected;

	update_utc_offset(syslog);
	uint32_t n_lost = syslog_send_signal_safe(syslog, severity, id, lines);
	syslog_report(syslog, was_connected);
	return n_lost;
}

/* ---- life cycle ---- */

int syslog_new(const struct syslog_conf *conf, const char *program, int64_t timeout_ms,
	       struct syslog **ret_syslog)
{
	struct syslog *syslog = OBJ_NEW(struct syslog, SYSLOG_KIND);
	bool is_local = conf->server.any.sa_family == AF_UNIX;

	if (!syslog)
		return err_new(-ENOMEM);
	syslog->conf = *conf;
	syslog->timeout_ms = timeout_ms;
	syslog->fd = -1;
	syslog->is_stream = conf->transport == SYSLOG_TCP;
	syslog->is_rfc5424 = conf->format == SYSLOG_FORMAT_RFC5424 ||
			     (conf->format == SYSLOG_FORMAT_AUTO && !is_local);
	syslog_format_identity(syslog, program, is_local);
	update_utc_offset(syslog);
	*ret_syslog = syslog;
	return 0;
}

void syslog_free(struct syslog *syslog)
{
	if (!syslog)
		return;
	dependency_clear(&syslog->server);
	fd_drop(&syslog->fd);
	OBJ_FREE(syslog);
}
