/* SPDX-License-Identifier: Apache-2.0
 *
 * syslog: lines to a syslog server, over UDP, TCP or a unix socket of either kind: the program's
 * own and those of an access log. The server may come later, or go and come back: who sends waits
 * some seconds for it, so that a restart of it costs nothing, and then no more until it is back. So
 * it is for threads that may wait. What it does not take meanwhile is lost, and counted.
 */
#pragma once

#include "core/base/addr.h"

enum syslog_transport { SYSLOG_UDP, SYSLOG_TCP }; /* a unix socket: of datagrams, or a stream */
enum syslog_format {
	SYSLOG_FORMAT_AUTO, /* RFC 5424, but to a unix socket as the machine's own logger reads it
			     */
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

enum { SYSLOG_LINE_BYTES = 16 * 1024, /* the rest is cut off */ SYSLOG_PATIENCE_MS = 3000 };

struct syslog;

bool syslog_conf_eq(const struct syslog_conf *a, const struct syslog_conf *b);

/* Nothing is opened yet. `patience_ms`: how long a server that is gone, or takes nothing, is waited
 * for. Errors: -ENOMEM. */
int syslog_new(const struct syslog_conf *conf, const char *program, int64_t patience_ms,
	       struct syslog **ret_syslog);
void syslog_free(struct syslog *syslog); /* NULL is fine */
/* A message a line; `id` says of what kind they are (RFC 5424 6.2.7). Returns how many were lost,
 * as far as can be known: what a server had taken when it died is not among them, nor is the last
 * one that went to nobody by UDP. One thread at a time. */
uint32_t syslog_send(struct syslog *syslog, enum syslog_severity severity, struct span id,
		     struct span lines);
