/* SPDX-License-Identifier: Apache-2.0
 *
 * deferred_update_queue: requests that a worker cannot answer from its snapshot: UPDATE (RFC 2136),
 * and queries in CLASS_REPLICATION. The worker verifies TSIG and the key's access to the
 * zone, and mails a copy to the control thread. It signs and sends the response that comes back.
 */
#pragma once

#include "core/event/mailbox.h"
#include "gtm/answer/answer.h"

enum {
	DEFERRED_MAX_REQUESTS = 1024,  /* in flight per worker; more get SERVFAIL */
	DEFERRED_MAX_BYTES = 16 << 20, /* of those requests */
	DEFERRED_MAX_PIPELINED = 128,  /* per connection; more wait unread */
	DEFERRED_MAX_MESSAGE = ANSWER_MAX - TSIG_MAX_RECORD,
};

/* ---- configuration: answer_context.update_zones ---- */

/* Names are in wire form, lower case. */
struct deferred_zone {
	struct span name;
	const struct span *keys; /* the TSIG keys that may send an UPDATE in class IN */
	size_t n_keys;
	struct span replication_key; /* may do that too, and use CLASS_REPLICATION; may be empty */
};
struct deferred_zones {
	const struct deferred_zone *zones; /* sorted by deferred_zone_compare() */
	size_t n;
};
int deferred_zone_compare(const void *a, const void *b); /* for qsort() */

/* ---- the control thread ---- */

/* Read-only, and valid until the response is supplied. A reload may have removed the zone or the
 * key since the worker checked them. */
struct deferred_request {
	const struct query *query; /* .packet is the whole message, with its TSIG record */
	struct span zone;          /* wire form, lower case */
	struct tsig_key key;       /* a copy */
	struct addr from;
	enum answer_transport transport;
};

struct deferred_service {
	struct mailbox *mailbox; /* the control thread's */
	/* Gets the requests of one connection in order. Each needs exactly one response, now or
	 * later. A connection sends its responses in the order of the requests. */
	void (*on_request)(struct deferred_request *request, void *arg);
	void *arg;
};

/* These consume the request. Any thread, at any time, even after the worker has been freed. */

/* `text` (may be NULL) is copied. A client with EDNS gets it as an extended error (RFC 8914). */
void deferred_respond(struct deferred_request *request, uint8_t rcode, const char *text);
/* `messages` has complete, unsigned messages of at most DEFERRED_MAX_MESSAGE bytes, each after its
 * length in two bytes. It is moved, leaving an empty buffer. The message IDs are set here. If the
 * buffer is empty or has failed, the response is SERVFAIL. Over UDP, anything but one message that
 * fits becomes a truncated response. */
void deferred_respond_messages(struct deferred_request *request, struct buf *messages);

/* ---- the worker: answer_context.deferred ---- */

struct deferred_queue;

/* `service` is copied. `mailbox` and `ctx` are the worker's. Errors: -ENOMEM. */
int deferred_queue_new(const struct deferred_service *service, struct mailbox *mailbox,
		       const struct answer_context *ctx, struct deferred_queue **ret_queue);
/* Call it after freeing the transports and before closing the mailbox. NULL is fine. */
void deferred_queue_close(struct deferred_queue *queue);

/* ---- the worker's transports ---- */

enum { DEFERRED_ROUTE_BYTES = 64 };

struct deferred;

/* The requests in flight of one connection or UDP socket. It must not move in memory. */
struct deferred_list {
	TAILQ_HEAD(, deferred) requests;
	size_t n;
	void (*on_response)(struct deferred_list *list, struct deferred *deferred);
};

struct deferred_source {
	const struct addr *from;
	enum answer_transport transport;
	struct span route; /* the control data for sendmsg(); at most DEFERRED_ROUTE_BYTES */
};

void deferred_list_init(struct deferred_list *list,
			void (*on_response)(struct deferred_list *list, struct deferred *deferred));
/* Drops the responses to the list's requests. The list can be used again. */
void deferred_list_clear(struct deferred_list *list);
/* Defers a request whose outcome is QUERY_DEFERRED. If it returns false, it has logged and counted
 * a rejected UPDATE, and answer_write() makes the error response. */
bool deferred_start(struct deferred_list *list, const struct answer_context *ctx,
		    const struct dns_request *question, const struct deferred_source *source);
/* Logs a failed TSIG check of a message other than an UPDATE. Clients such as certbot send a signed
 * query first, and with a wrong key never get as far as the update. */
void deferred_log_tsig_failure(const struct query *query, const struct addr *from,
			       const struct tsig_session *session);
/* Returns the oldest request if its response has arrived, or NULL. */
struct deferred *deferred_list_ready(const struct deferred_list *list);
struct deferred_source deferred_source_of(const struct deferred *deferred);
/* Writes the next message of the response into `out`, which holds DNS_MAX_UDP bytes for UDP and
 * ANSWER_MAX otherwise. Returns its length, or 0 if signing fails. `is_closing` is as in a query.
 */
size_t deferred_write(struct deferred *deferred, bool is_closing, uint8_t *out);
/* Frees the request if its last message has been written. */
void deferred_finish(struct deferred *deferred);
