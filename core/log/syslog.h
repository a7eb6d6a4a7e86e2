/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog: a syslog client for the process log and access logs, over UDP, TCP or a unix socket. A
 * send waits up to timeout_ms for an absent server, so that a server restart loses nothing. After a
 * timeout, sends do not wait until the server is back, and lost lines are counted. Only for threads
 * that may block.
 */
#pragma once

#include "core/base/addr.h"
#include "core/log/log_level.h"

enum syslog_transport { SYSLOG_UDP, SYSLOG_TCP }; /* on unix: datagram, stream */
enum syslog_format {
	SYSLOG_FORMAT_AUTO, /* RFC 5424, but RFC 3164 on a unix socket */
	SYSLOG_FORMAT_RFC5424,
	SYSLOG_FORMAT_RFC3164,
};
enum syslog_framing { SYSLOG_FRAMING_LENGTH, SYSLOG_FRAMING_NEWLINE }; /* RFC 6587 3.4.1, 3.4.2 */

struct syslog_conf {
	struct addr server; /* host and port, or a unix socket */
	int facility;       /* RFC 5424 6.2.1: 0 to 23 */
	int transport, format, framing;
};

/* RFC 5424 6.2.1 */
enum syslog_severity { SYSLOG_ERROR = 3, SYSLOG_WARNING = 4, SYSLOG_INFO = 6, SYSLOG_DEBUG = 7 };

enum { SYSLOG_LINE_BYTES = 16 * 1024, /* longer lines are truncated */ SYSLOG_TIMEOUT_MS = 3000 };

struct syslog;

enum syslog_severity syslog_severity(enum log_level level);
bool syslog_conf_eq(const struct syslog_conf *a, const struct syslog_conf *b);

/* Does not connect yet. `timeout_ms` limits the wait for an absent or stalled server. Errors:
 * -ENOMEM. */
int syslog_new(const struct syslog_conf *conf, const char *program, int64_t timeout_ms,
	       struct syslog **ret_syslog);
void syslog_free(struct syslog *syslog); /* NULL is fine */
/* Sends one message per line, with `id` as MSGID (RFC 5424 6.2.7). Returns the number known to be
 * lost. That omits messages that a server had accepted when it died, and the last UDP message to a
 * closed port. One thread at a time. */
uint32_t syslog_send(struct syslog *syslog, enum syslog_severity severity, struct span id,
		     struct span lines);
