/* SPDX-License-Identifier: Apache-2.0
 *
 * exchange_priv: what exchange.c (the states) and relay.c (the way back to the client) share.
 */
#pragma once

#include "edge/exchange/exchange.h"
#include "edge/fetch/fetch.h"
#include "edge/http/body_buffer.h"

#define EXCHANGE_KIND OBJ_KIND('x', 'c', 'h', 'g')

/* What a step says to the driver. */
enum exchange_step { STEP_AGAIN, STEP_WAIT };

struct exchange {
	uint32_t kind;
	enum exchange_state state;
	enum close_reason reason; /* why it ends, or why we answer ourselves */
	SLIST_ENTRY(exchange) stocked;
	struct exchange_env *env;
	struct exchange_world *world; /* a reference */
	struct responder *responder;
	struct http_head *request;     /* in the arena */
	const struct http_head *asked; /* the same with the route's changes: what the cache sees */
	struct http_head *upstream;    /* the same as the origin gets it */
	struct span authority;         /* what Host says there; empty: what the client said */
	struct url_target to;          /* what it is asked for; .at NULL: likewise */
	struct arena *arena;           /* the responder's */
	const struct conn_info *conn;  /* the client's, as long as the responder */
	struct client client;
	const struct edge_peer *guest; /* the edge that has brought it, likewise; NULL: none has */
	const struct marker
		*marker;     /* what that one says; in the arena; NULL: nothing to believe */
	struct carry *carry; /* in the arena; NULL: there was no reason to take it elsewhere */
	const struct service *service; /* NULL: none was found */
	const struct route *route;
	uint32_t pool;                  /* that is asked, by its place in the world */
	uint32_t split_point;           /* of a route that splits */
	bool split_is_new;              /* the client does not know it */
	struct facts_captures captures; /* of the route's expressions; in the arena */
	struct map_view *maps;          /* in the arena; NULL: there are none */
	struct trace_context *trace;    /* in the arena; NULL: it is not traced */
	struct admission *admission;    /* in the arena; NULL: nothing guards the route */
	struct fetch *fetch;            /* a reference; NULL: none was begun */
	struct mirror *mirror;          /* that copies the request; NULL: none, or it has all */
	struct lookup *lookup;          /* in the arena; NULL: no cache was asked */
	struct file_send *file;         /* in the arena; NULL: the route has no files */
	struct http_head *response;     /* ours or the fetch's; NULL: none yet */
	struct send_coded *coded;       /* in the arena; NULL: the body leaves as it comes */
	bool own;                       /* the response is ours */
	bool begun;                     /* its head was sent */
	struct pace *pace;              /* in the arena; NULL: the body leaves as fast as it can */
	struct hold *hold;              /* in the arena; NULL: a slow client holds up its origin */
	struct span own_body;           /* what is left of it; arena or static */
	struct splice_pipe *pipe;       /* owned, lent to the responder; NULL: none */
	struct body_buffer *buffer;     /* in the arena; NULL: the request's body is not held */
	bool is_held;                   /* all of it, in `buffer` */
	const struct http_head *trailers; /* of the request, with `buffer`; NULL: none */
	struct span upgrade;              /* the protocol that the origin is asked for */
	uint64_t max_body_bytes;          /* of the request; 0: any */
	struct loop_task task;            /* runs the machine at the end of the turn */
	struct loop_timer total;          /* TUNNEL: when it has idled too long */
	struct loop_timer *stall;         /* in the arena; NULL: no drill has made it wait */
	struct outcome *outcome;          /* in the arena; NULL: it is not sampled */
	bool needs_origin;                /* it has waited for an origin of this region */
	mono_t began_at;
	int64_t first_byte_us;
	uint64_t request_bytes, response_bytes;
	uint64_t piped_bytes; /* of the response's */
};

/* Its service's place in the configuration. */
static inline size_t exchange_service_at(const struct exchange *x)
{
	return (size_t)(x->service->conf - x->world->service_confs);
}
/* Where its response and its time are counted. */
static inline struct metric_block *exchange_service_metrics(const struct exchange *x)
{
	size_t at = x->service ? exchange_service_at(x) : SIZE_MAX;

	return at < x->world->n_service_metrics ? x->world->service_metrics[at] : x->env->metrics;
}
/* The client, as the owner of private origin connections. Not x->conn, which for a rescued request
 * only describes a connection to another edge. */
static inline struct pin_client exchange_pin_client(const struct exchange *x)
{
	return (struct pin_client){ x->responder->ops->conn(x->responder), x->client.addr };
}
/* Does the request log in with NTLM, Negotiate or Kerberos, or may it rely on such a login? */
bool exchange_has_connection_auth(const struct exchange *x);
/* Does the request come from a GTM's `probe`, or claim to? */
bool exchange_is_probe(const struct exchange *x);
/* What routes are chosen by. */
struct match_request exchange_match_request(const struct exchange *x);
void exchange_goto(struct exchange *x, enum exchange_state next);
/* What is known of it by now; borrowed from it. */
void exchange_facts(const struct exchange *x, struct facts *ret_facts);
void exchange_run(struct exchange *x);
/* The request as an origin is to get it; text of the client's head is borrowed. Errors: -ENOBUFS.
 */
int exchange_forwarded_make(struct exchange *x, struct http_head *ret_head);
/* x->upstream: what an origin is to get. Errors: -ENOBUFS. */
int exchange_upstream_make(struct exchange *x);

/* The request's body is to be read whole first; a larger one is refused, if no rule of a guard
 * takes it. */
enum exchange_step exchange_hold_body(struct exchange *x, uint64_t max_bytes);
/* It has its route: guards are asked, if there are any. */
enum exchange_step exchange_admit(struct exchange *x);
/* It may pass: what the route says is done. */
enum exchange_step exchange_act(struct exchange *x);
/* An origin is to answer. */
enum exchange_step exchange_proxy(struct exchange *x);
/* ---- send.c ------------------------------------------------------------------------------------
 */

/* The head that the client gets, once, and from now on x->response. `end`: no body follows. Errors:
 * -ENOBUFS, -ENOMEM. */
int exchange_send_head(struct exchange *x, struct http_head *head, bool end);
/* Body, in order: takes what there is room for, and exchange_pump() is called when there is more.
 * `end`: nothing comes behind what is in `body`; said again until it is empty. Errors: -ENOMEM,
 * -EMSGSIZE. */
int exchange_send_body(struct exchange *x, struct chain *body, bool end);

/* ---- relay.c ---------------------------------------------------------------------------------
 */

extern const struct fetch_events exchange_fetch_events;

/* Prepares an answer of ours; it is sent at the end of the turn. What a fetch still
 * says comes too late. */
void exchange_answer(struct exchange *x, unsigned status, struct span content_type,
		     struct span body);
/* The same without a body, for who is to ask there. */
void exchange_redirect(struct exchange *x, unsigned status, struct span location);
/* The same with a short text page that names the reason. */
void exchange_refuse(struct exchange *x, enum close_reason reason);
/* With another status than the reason's own. */
void exchange_refuse_as(struct exchange *x, enum close_reason reason, unsigned status);
/* The client gets no answer, but the end of its connection or stream. */
void exchange_drop(struct exchange *x, enum close_reason reason);
/* The exchange cannot go on: a page if nothing was sent yet, else the client sees a broken end. */
void exchange_fail(struct exchange *x, enum close_reason reason);
/* TUNNEL: bytes have moved. */
void exchange_stir(struct exchange *x);
/* Is this error of an origin's, whose body was not begun, one whose page is ours? Then that is the
 * answer. */
bool exchange_intercept(struct exchange *x, const struct http_head *head);
enum exchange_step step_deliver(struct exchange *x);
/* What every response of the service says, and what the configuration changes: the last before it
 * is sent. Errors: -ENOBUFS. */
int exchange_head_finish(const struct exchange *x, struct http_head *head);
/* The responder has room again. */
void exchange_pump(struct exchange *x);
/* The responder has given the pipe back; what is still in it was not sent. */
void exchange_pipe_drop(struct exchange *x);
