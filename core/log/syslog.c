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

#define SYSLOG_KIND OBJ_KIND('s', 'l', 'o', 'g')

enum {
	HOST_BYTES = 256,
	WHO_BYTES = 400,
	ID_BYTES = 32,                          /* RFC 5424 6 */
	HEAD_BYTES = 64 + WHO_BYTES + ID_BYTES, /* of a message */
	MESSAGE_BYTES = HEAD_BYTES + SYSLOG_LINE_BYTES + 8 /* with framing */,
	BATCH_BYTES = 64 * 1024,
	BATCH_MESSAGES = 256,
	RETRY_MS = 50,
	VANISHED_MS = 10000, /* for unacknowledged TCP data */
};

enum sent { SENT, SENT_NOT_NOW, SENT_BROKEN };

struct syslog {
	uint32_t kind;
	struct syslog_conf conf;
	bool is_rfc5424, is_stream;
	int64_t patience_ms;
	char who[WHO_BYTES]; /* host, program and PID */
	int fd;              /* -1: none */
	bool stands;
	bool given_up;    /* sends do not wait until the server is back */
	mono_t deadline;  /* of the current call */
	uint32_t n_lost;  /* in the current call */
	uint32_t n, next; /* messages in the batch; the first unsent one */
	size_t sent;      /* bytes of the batch already sent */
	bool has_rest;    /* the first message is the rest of a partly sent one */
	size_t ends[BATCH_MESSAGES];
	uint8_t batch[BATCH_BYTES];
};

bool syslog_conf_eq(const struct syslog_conf *a, const struct syslog_conf *b)
{
	return addr_eq(&a->server, &b->server) && a->facility == b->facility &&
	       a->transport == b->transport && a->format == b->format && a->framing == b->framing;
}

/* ---- messages ----------------------------------------------------------------------------------
 */

/* A local server adds the host name itself, and would read one as the program name. */
static void who_write(struct syslog *syslog, const char *program, bool is_local)
{
	char host[HOST_BYTES] = "";

	if (gethostname(host, sizeof(host) - 1) < 0 || !host[0])
		snprintf(host, sizeof(host), "-");
	if (syslog->is_rfc5424) {
		snprintf(syslog->who, sizeof(syslog->who), "%s %.48s %d", host, program,
			 (int)getpid());
		return;
	}
	host[strcspn(host, ".")] = '\0';
	snprintf(syslog->who, sizeof(syslog->who), "%s%s%.48s[%d]:", is_local ? "" : host,
		 is_local ? "" : " ", program, (int)getpid());
}

/* RFC 5424 6 or RFC 3164 4.1. */
static size_t head_write(const struct syslog *syslog, enum syslog_severity severity, struct span id,
			 char *head)
{
	int priority = syslog->conf.facility << 3 | (int)severity;
	struct timespec now;
	char second[32];
	struct tm tm;
	int len;

	clock_gettime(CLOCK_REALTIME, &now);
	if (syslog->is_rfc5424) {
		gmtime_r(&now.tv_sec, &tm);
		strftime(second, sizeof(second), "%Y-%m-%dT%H:%M:%S", &tm);
		id = id.len ? span_first(id, ID_BYTES) : SPAN_LIT("-");
		len = snprintf(head, HEAD_BYTES, "<%d>1 %s.%06ldZ %s %.*s - ", priority, second,
			       now.tv_nsec / 1000, syslog->who, SPAN_FMT(id));
	} else {
		localtime_r(&now.tv_sec, &tm);
		strftime(second, sizeof(second), "%b %e %H:%M:%S", &tm);
		len = snprintf(head, HEAD_BYTES, "<%d>%s %s ", priority, second, syslog->who);
	}
	MUST(len > 0 && len < HEAD_BYTES);
	return (size_t)len;
}

static void batch_add(struct syslog *syslog, struct span bytes)
{
	size_t *end = &syslog->ends[syslog->n];

	memcpy(syslog->batch + *end, bytes.at, bytes.len);
	*end += bytes.len;
}

static void message_add(struct syslog *syslog, struct span head, struct span line)
{
	bool has_length = syslog->is_stream && syslog->conf.framing == SYSLOG_FRAMING_LENGTH;
	char length[16];

	line = span_first(line, SYSLOG_LINE_BYTES);
	syslog->ends[syslog->n] = syslog->n ? syslog->ends[syslog->n - 1] : 0;
	if (has_length) {
		snprintf(length, sizeof(length), "%zu ", head.len + line.len);
		batch_add(syslog, span_str(length));
	}
	batch_add(syslog, head);
	batch_add(syslog, line);
	if (syslog->is_stream && !has_length)
		batch_add(syslog, SPAN_LIT("\n"));
	syslog->n++;
}

/* ---- the socket --------------------------------------------------------------------------------
 */

static void hang_up(struct syslog *syslog)
{
	fd_drop(&syslog->fd);
	syslog->stands = false;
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

static bool wait_writable(const struct syslog *syslog)
{
	struct pollfd io = { .fd = syslog->fd, .events = POLLOUT };

	return poll(&io, 1, ms_left(syslog)) > 0;
}

/* Sleeps before the next attempt. False if the deadline has passed. */
static bool wait_some(const struct syslog *syslog)
{
	int ms = ms_left(syslog);

	return ms > 0 && poll(NULL, 0, MIN(ms, RETRY_MS)) == 0;
}

static void stream_set(int fd, bool is_tcp)
{
	const int on = 1, vanished_ms = VANISHED_MS;

	if (!is_tcp)
		return;
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &vanished_ms, sizeof(vanished_ms));
}

static bool begin(struct syslog *syslog)
{
	const struct addr *server = &syslog->conf.server;
	int family = server->any.sa_family;
	int type = syslog->is_stream ? SOCK_STREAM : SOCK_DGRAM;

	syslog->fd = socket(family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (syslog->fd < 0)
		return false;
	stream_set(syslog->fd, syslog->is_stream && family != AF_UNIX);
	if (connect(syslog->fd, &server->any, server->len) == 0)
		syslog->stands = true;
	return syslog->stands || errno == EINPROGRESS;
}

/* A connect that is still in progress continues in the next call. */
static enum sent reach(struct syslog *syslog)
{
	int error = 0;
	socklen_t len = sizeof(error);

	if (syslog->fd < 0 && !begin(syslog))
		return SENT_BROKEN;
	if (syslog->stands)
		return SENT;
	if (!wait_writable(syslog))
		return SENT_NOT_NOW;
	if (getsockopt(syslog->fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0 || error)
		return SENT_BROKEN;
	syslog->stands = true;
	return SENT;
}

static enum sent outcome_of(int error)
{
	return error == EAGAIN || error == ENOBUFS ? SENT_NOT_NOW : SENT_BROKEN;
}

/* ---- sending -----------------------------------------------------------------------------------
 */

/* After the server has closed, one more write would succeed and be lost. */
static bool has_closed(const struct syslog *syslog)
{
	uint8_t nothing[64];
	ssize_t n = recv(syslog->fd, nothing, sizeof(nothing), MSG_DONTWAIT);

	return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
}

static enum sent send_stream(struct syslog *syslog)
{
	if (has_closed(syslog))
		return SENT_BROKEN;
	ssize_t n = send(syslog->fd, syslog->batch + syslog->sent,
			 syslog->ends[syslog->n - 1] - syslog->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (n < 0)
		return errno == EINTR ? SENT : outcome_of(errno);
	syslog->sent += (size_t)n;
	while (syslog->next < syslog->n && syslog->ends[syslog->next] <= syslog->sent)
		syslog->next++;
	return SENT;
}

static enum sent send_datagram(struct syslog *syslog)
{
	size_t end = syslog->ends[syslog->next];
	ssize_t n = send(syslog->fd, syslog->batch + syslog->sent, end - syslog->sent,
			 MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n < 0 && errno == EINTR)
		return SENT;
	if (n < 0 && errno == ECONNREFUSED && syslog->conf.server.any.sa_family != AF_UNIX) {
		syslog->n_lost++; /* the error is for the previous message */
		return SENT;
	}
	if (n < 0 && errno != EMSGSIZE)
		return outcome_of(errno);
	syslog->n_lost += n < 0;
	syslog->sent = end;
	syslog->next++;
	return SENT;
}

/* False if the caller should give up. */
static bool send_some(struct syslog *syslog)
{
	enum sent sent = reach(syslog);

	if (sent == SENT)
		sent = syslog->is_stream ? send_stream(syslog) : send_datagram(syslog);
	switch (sent) {
	case SENT:
		return true;
	case SENT_NOT_NOW:
		return syslog->stands && wait_writable(syslog);
	case SENT_BROKEN:
		hang_up(syslog);
		return wait_some(syslog);
	}
	UNREACHABLE();
}

/* Discards the unsent messages, except the rest of a partly sent one. */
static void batch_end(struct syslog *syslog)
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

static void batch_send(struct syslog *syslog)
{
	if (syslog->n == 0)
		return;
	while (syslog->next < syslog->n && send_some(syslog))
		continue;
	syslog->given_up = syslog->next < syslog->n;
	batch_end(syslog);
}

uint32_t syslog_send(struct syslog *syslog, enum syslog_severity severity, struct span id,
		     struct span lines)
{
	char head[HEAD_BYTES];
	struct span line;

	MUST(syslog->kind == SYSLOG_KIND);
	size_t head_len = head_write(syslog, severity, id, head);
	syslog->n_lost = 0;
	syslog->deadline = mono_add_ms(mono_read(), syslog->given_up ? 0 : syslog->patience_ms);
	while (span_cut(&lines, '\n', &line)) {
		if (line.len)
			message_add(syslog, span_of(head, head_len), line);
		bool is_full =
			syslog->n == BATCH_MESSAGES ||
			(syslog->n && BATCH_BYTES - syslog->ends[syslog->n - 1] < MESSAGE_BYTES);
		if (is_full)
			batch_send(syslog);
	}
	batch_send(syslog);
	return syslog->n_lost;
}

/* ---- life cycle ---- */

int syslog_new(const struct syslog_conf *conf, const char *program, int64_t patience_ms,
	       struct syslog **ret_syslog)
{
	struct syslog *syslog = OBJ_NEW(struct syslog, SYSLOG_KIND);
	bool is_local = conf->server.any.sa_family == AF_UNIX;

	if (!syslog)
		return err_new(-ENOMEM);
	syslog->conf = *conf;
	syslog->patience_ms = patience_ms;
	syslog->fd = -1;
	syslog->is_stream = conf->transport == SYSLOG_TCP;
	syslog->is_rfc5424 = conf->format == SYSLOG_FORMAT_RFC5424 ||
			     (conf->format == SYSLOG_FORMAT_AUTO && !is_local);
	who_write(syslog, program, is_local);
	*ret_syslog = syslog;
	return 0;
}

void syslog_free(struct syslog *syslog)
{
	if (!syslog)
		return;
	fd_drop(&syslog->fd);
	OBJ_FREE(syslog);
}
