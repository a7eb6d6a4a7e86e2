/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_tcp_client: a DNS client over TCP. It sends one request, and passes on each message of the
 * response after checking its ID and TSIG signature. The loop's thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/event/loop.h"
#include "gtm/answer/tsig.h"

struct dns_exchange_end {
	const char *error; /* static text; NULL: the response is complete and verified */
	bool was_sent;     /* false: the server cannot have acted on the request */
	bool has_timed_out;
};

/* Holds a connection between the exchanges of a burst. It starts zeroed, and must not move. The
 * server may close the connection at any time, so retry an exchange that fails on it. */
struct dns_keepalive {
	struct conn *conn; /* owned; NULL: none is idle */
	mono_t until;
};
void dns_keepalive_close(struct dns_keepalive *keepalive);

struct dns_exchange_conf {
	struct loop *loop;
	struct addr server;
	struct addr source;         /* as in struct conn_target; may be empty */
	const struct tsig_key *key; /* copied; NULL: nothing is signed or verified */
	bool is_signed; /* the request has a TSIG record of `key` already, and is sent as it is */
	int64_t timeout_ms;              /* for the whole exchange; 0: none */
	int64_t idle_timeout_ms;         /* without progress; 0: none */
	struct dns_keepalive *keepalive; /* may be NULL */
	/* Gets each message, with any rcode and at least a header. Returns true if no more are
	 * wanted. It must not cancel the exchange. A later signature may cover the message (RFC
	 * 8945 5.3.1), so act on its contents only in on_end. */
	bool (*on_message)(struct span message, void *arg);
	/* Runs once, never inside dns_exchange_start(). The exchange is already freed. */
	void (*on_end)(const struct dns_exchange_end *end, void *arg);
	void *arg;
};

struct dns_exchange;

/* `request` is a complete message with its ID; it is copied. Errors: -ENOMEM, -EMSGSIZE, -EINVAL
 * (no header, or no TSIG record despite `is_signed`), -EIO (signing), those of connect(). */
int dns_exchange_start(const struct dns_exchange_conf *conf, struct span request,
		       struct dns_exchange **ret_exchange);
/* Sends another request on the same connection. Only in on_message, which then returns false. A
 * failure is reported to on_end. */
void dns_exchange_continue(struct dns_exchange *exchange, struct span request);
void dns_exchange_cancel(struct dns_exchange *exchange); /* NULL is fine; no on_end */

/* Returns the data of the first such EDNS option that has at least `min_len` bytes, or nothing. */
struct span dns_exchange_option(struct span message, uint16_t code, size_t min_len);
/* Copies the text of a response's extended error (RFC 8914), with "?" for unprintable bytes.
 * Returns `text`, which is empty if there is none. */
const char *dns_exchange_error_text(struct span message, char *text, size_t text_len);
