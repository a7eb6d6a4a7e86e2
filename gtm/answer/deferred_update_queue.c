/* SPDX-License-Identifier: Apache-2.0
 *
 * deferred_update_queue: a request travels to the control thread and back as one mail. It owns
 * copies of the packet and the key, so it keeps no zone version alive and survives a reload.
 * Meanwhile it stays in its transport's list, whose links only the worker touches.
 */
#include "gtm/answer/deferred_update_queue.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/answer/query_parse.h"

enum { MAX_ERROR_TEXT = 512, LENGTH_BYTES = 2, MAX_REJECTIONS_PER_S = 2 };

struct deferred_queue {
	struct snapshot refs; /* the worker's, and one per request */
	struct deferred_service service;
	pthread_mutex_t lock;
	struct mailbox *mailbox; /* under the lock; NULL: the worker has ended */
	/* Only for the worker's thread. */
	const struct answer_context *ctx;
	size_t n_requests, n_bytes;
};

struct deferred {
	uint32_t kind;
	struct mail mail;
	struct deferred_queue *queue; /* a reference */
	struct deferred_request request;
	struct dns_request question;

	/* The response, which the control thread writes. */
	uint8_t rcode;
	char text[MAX_ERROR_TEXT];
	struct buf messages; /* empty: the response is `rcode` and `text` */

	/* Only for the worker's thread. */
	TAILQ_ENTRY(deferred) link;
	struct deferred_list *list; /* NULL: the connection or socket has gone */
	bool has_response, is_written;
	size_t n_written; /* bytes of `messages` */
	struct tsig_session session;
	size_t route_len;
	_Alignas(struct cmsghdr) uint8_t route[DEFERRED_ROUTE_BYTES];

	uint8_t bytes[]; /* the packet, then the key's secret */
};

#define DEFERRED_KIND OBJ_KIND('d', 'f', 'e', 'r')

/* ---- access ---- */

int deferred_zone_compare(const void *a, const void *b)
{
	const struct deferred_zone *x = a, *y = b;

	if (x->name.len != y->name.len)
		return x->name.len < y->name.len ? -1 : 1;
	return memcmp(x->name.at, y->name.at, x->name.len);
}

static const struct deferred_zone *find_deferred_zone(const struct deferred_zones *zones,
						      struct span name)
{
	const struct deferred_zone sought = { .name = name };

	if (!zones || zones->n == 0)
		return NULL;
	return bsearch(&sought, zones->zones, zones->n, sizeof(sought), deferred_zone_compare);
}

static bool deferred_zone_lists_key(const struct deferred_zone *zone, struct span key)
{
	for (size_t i = 0; i < zone->n_keys; i++) {
		if (span_eq(zone->keys[i], key))
			return true;
	}
	return false;
}

struct deferred_refusal {
	uint8_t rcode; /* 0: the request is permitted */
	const char *text;
	enum gtm_metric metric;
};

static const struct deferred_refusal overloaded = {
	RCODE_SERVFAIL, "too many updates are in progress; try again later",
	GTM_METRIC_UPDATE_OVERLOAD
};

static struct deferred_refusal deferred_not_allowed(uint8_t rcode, const char *text)
{
	return (struct deferred_refusal){ rcode, text, GTM_METRIC_UPDATE_NOT_ALLOWED };
}

/* `key` is verified, or NULL. */
static struct deferred_refusal check_deferred_access(const struct answer_context *ctx,
						     const struct query *query,
						     const struct tsig_key *key)
{
	struct span name = span_of(query->name, query->name_len);
	const struct zone *served = zone_set_exact(ctx->zones, name);
	const struct deferred_zone *zone = find_deferred_zone(ctx->update_zones, name);

	if (!key)
		return (struct deferred_refusal){ RCODE_REFUSED,
						  "the request is unsigned; use a TSIG key",
						  GTM_METRIC_UPDATE_UNSIGNED };
	if (!served || (query->class != CLASS_IN && query->class != CLASS_REPLICATION))
		return deferred_not_allowed(RCODE_NOTAUTH,
					    "this server has no such zone; check the zone's name");
	if (!zone)
		return deferred_not_allowed(
			RCODE_REFUSED, "dynamic updates are off for this zone; set its `update`");
	if (span_eq(zone->replication_key, key->name))
		return (struct deferred_refusal){ 0 };
	if (query->class == CLASS_REPLICATION)
		return deferred_not_allowed(
			RCODE_REFUSED, "the key is not the zone's `update.replication_key`, or "
				       "another setting uses it too");
	if (!deferred_zone_lists_key(zone, key->name))
		return deferred_not_allowed(RCODE_REFUSED,
					    "the key may not update this zone; see `update.allow`");
	return (struct deferred_refusal){ 0 };
}

/* `error` is 0 if the TSIG record could not be read. */
static struct deferred_refusal tsig_refusal(uint16_t error)
{
	switch (error) {
	case TSIG_BADKEY:
		return (struct deferred_refusal){
			RCODE_NOTAUTH,
			"`dns.keys` has no key with this name and algorithm (BADKEY); check both",
			GTM_METRIC_UPDATE_BAD_KEY
		};
	case TSIG_BADTIME:
		return (struct deferred_refusal){
			RCODE_NOTAUTH,
			"the clocks differ too much (BADTIME); check NTP on both hosts",
			GTM_METRIC_UPDATE_BAD_TIME
		};
	case TSIG_BADSIG:
		return (struct deferred_refusal){
			RCODE_NOTAUTH, "the signature is wrong (BADSIG); check the key's secret",
			GTM_METRIC_UPDATE_BAD_SIGNATURE
		};
	default:
		return (struct deferred_refusal){ RCODE_FORMERR, "the TSIG record is malformed",
						  GTM_METRIC_UPDATE_BAD_SIGNATURE };
	}
}

static struct deferred_refusal authenticate_deferred(const struct answer_context *ctx,
						     const struct query *query,
						     struct tsig_session *session)
{
	if (!query->signature_at)
		return check_deferred_access(ctx, query, NULL);
	if (!tsig_verify_query(ctx->keys, query->packet, query->signature_at,
			       loop_wall_s(ctx->loop), session) ||
	    session->error)
		return tsig_refusal(session->error);
	return check_deferred_access(ctx, query, session->key);
}

/* Any host can cause these lines, so each reason has a low rate limit of its own. A stream of
 * unsigned updates then cannot hide a client with a wrong key. */
static void log_rejected_request(const struct query *query, const struct addr *from,
				 const struct tsig_session *session,
				 const struct deferred_refusal *refusal)
{
	enum { N_REASONS = GTM_METRIC_UPDATE_OVERLOAD - GTM_METRIC_UPDATE_UNSIGNED + 1 };
	static struct log_site sites[2][N_REASONS] = { [0 ... 1][0 ... N_REASONS - 1].max_per_s =
							       MAX_REJECTIONS_PER_S };
	bool is_update = query->opcode == OPCODE_UPDATE;
	struct log_site *site = &sites[is_update][refusal->metric - GTM_METRIC_UPDATE_UNSIGNED];
	char name[ZONE_MAX_NAME * 4] = "", key[ZONE_MAX_NAME * 4] = "";

	if (!log_wants(LOG_LEVEL_INFO))
		return;
	if (query->name_len)
		zone_name_to_text(span_of(query->name, query->name_len), name, sizeof(name));
	if (session->name_len)
		zone_name_to_text(span_of(session->name, session->name_len), key, sizeof(key));
	const struct log_field fields[] = { kv_str(is_update ? "zone" : "name", name),
					    kv_str("key", key), kv_client("client", from),
					    kv_str("rcode", dns_rcode_text(refusal->rcode)),
					    kv_str("reason", refusal->text) };
	if (is_update)
		log_write(site, LOG_LEVEL_INFO, "update.refused", fields, ARRAY_LEN(fields));
	else
		log_write(site, LOG_LEVEL_INFO, "tsig.failed", fields, ARRAY_LEN(fields));
}

void deferred_log_tsig_failure(const struct query *query, const struct addr *from,
			       const struct tsig_session *session)
{
	const struct deferred_refusal refusal = tsig_refusal(session->error);

	if (query->opcode != OPCODE_UPDATE)
		log_rejected_request(query, from, session, &refusal);
}

static void set_deferred_error(struct dns_response *a, uint8_t rcode, const char *text)
{
	a->rcode = rcode;
	a->ede_text = text;
	if (text && rcode == RCODE_REFUSED)
		a->ede = EDE_PROHIBITED;
	if (text && rcode == RCODE_NOTAUTH)
		a->ede = EDE_NOT_AUTHORITATIVE;
}

void answer_not_deferred(struct dns_response *a)
{
	struct deferred_refusal refusal =
		check_deferred_access(a->ctx, &a->question->query, a->key);
	if (!refusal.rcode)
		refusal = overloaded;
	set_deferred_error(a, refusal.rcode, refusal.text);
}

/* ---- life cycle ---- */

static void deferred_queue_destroy(struct snapshot *refs)
{
	struct deferred_queue *queue = CONTAINER_OF(refs, struct deferred_queue, refs);

	pthread_mutex_destroy(&queue->lock);
	free(queue);
}

int deferred_queue_new(const struct deferred_service *service, struct mailbox *mailbox,
		       const struct answer_context *ctx, struct deferred_queue **ret_queue)
{
	struct deferred_queue *queue = calloc(1, sizeof(*queue));

	if (!queue)
		return err_new(-ENOMEM);
	snapshot_init(&queue->refs, deferred_queue_destroy);
	pthread_mutex_init(&queue->lock, NULL);
	queue->service = *service;
	queue->mailbox = mailbox;
	queue->ctx = ctx;
	*ret_queue = queue;
	return 0;
}

void deferred_queue_close(struct deferred_queue *queue)
{
	if (!queue)
		return;
	pthread_mutex_lock(&queue->lock);
	queue->mailbox = NULL;
	pthread_mutex_unlock(&queue->lock);
	snapshot_unref(&queue->refs);
}

/* Any thread. */
static void deferred_free(struct deferred *deferred)
{
	explicit_bzero(deferred->bytes + deferred->question.query.packet.len,
		       deferred->request.key.secret.len);
	buf_fini(&deferred->messages);
	snapshot_unref(&deferred->queue->refs);
	OBJ_FREE(deferred);
}

static void log_deferred(const struct deferred *deferred, struct span response)
{
	const struct answer_context *ctx = deferred->queue->ctx;

	if (ctx->sinks)
		log_query(ctx, &deferred->question, &deferred->request.from,
			  deferred->request.transport, response, ZONE_NO_STEER);
}

static void detach_deferred(struct deferred *deferred)
{
	struct deferred_list *list = TAKE(deferred->list);

	TAILQ_REMOVE(&list->requests, deferred, link);
	list->n--;
}

/* Ends a detached request that is back on the worker's thread. */
static void retire_deferred(struct deferred *deferred)
{
	if (!deferred->is_written && deferred->n_written == 0)
		log_deferred(deferred, SPAN_NONE);
	deferred->queue->n_requests--;
	deferred->queue->n_bytes -= deferred->question.query.packet.len;
	deferred_free(deferred);
}

void deferred_list_init(struct deferred_list *list,
			void (*on_response)(struct deferred_list *list, struct deferred *deferred))
{
	*list = (struct deferred_list){ .on_response = on_response };
	TAILQ_INIT(&list->requests);
}

void deferred_list_clear(struct deferred_list *list)
{
	for (struct deferred *deferred; (deferred = TAILQ_FIRST(&list->requests));) {
		detach_deferred(deferred);
		if (deferred->has_response)
			retire_deferred(deferred);
	}
}

/* ---- the response's way back ---- */

static void on_deferred_response_mail(struct mail *mail, bool dropped)
{
	struct deferred *deferred = CONTAINER_OF(mail, struct deferred, mail);

	if (dropped) {
		deferred_free(deferred);
		return;
	}
	deferred->has_response = true;
	if (deferred->list)
		deferred->list->on_response(deferred->list, deferred);
	else
		retire_deferred(deferred);
}

static struct deferred *deferred_of(struct deferred_request *request)
{
	return OBJ_CAST(struct deferred, CONTAINER_OF(request, struct deferred, request),
			DEFERRED_KIND);
}

void deferred_respond(struct deferred_request *request, uint8_t rcode, const char *text)
{
	struct deferred *deferred = deferred_of(request);
	struct deferred_queue *queue = deferred->queue;

	deferred->rcode = rcode;
	snprintf(deferred->text, sizeof(deferred->text), "%s", text ? text : "");
	deferred->mail.fn = on_deferred_response_mail;
	/* While the mailbox is set, the worker's reference keeps the queue alive. */
	pthread_mutex_lock(&queue->lock);
	bool is_open = queue->mailbox;
	if (is_open)
		mailbox_post(queue->mailbox, &deferred->mail);
	pthread_mutex_unlock(&queue->lock);
	if (!is_open)
		deferred_free(deferred);
}

void deferred_respond_messages(struct deferred_request *request, struct buf *messages)
{
	struct buf moved = *messages;

	buf_init(messages, moved.max_bytes);
	if (moved.failed || moved.len == 0) {
		buf_fini(&moved);
		deferred_respond(request, RCODE_SERVFAIL, "the server is out of memory");
		return;
	}
	for (struct cursor c = cursor_over(buf_span(&moved)); c.rest.len;) {
		struct span message = cursor_bytes(&c, cursor_u16(&c));
		MUST(message.len >= DNS_HEAD && message.len <= DEFERRED_MAX_MESSAGE);
	}
	deferred_of(request)->messages = moved;
	deferred_respond(request, moved.at[LENGTH_BYTES + 3] & 15, NULL);
}

/* ---- the request's way out ---- */

static void on_deferred_request_mail(struct mail *mail, bool dropped)
{
	struct deferred *deferred = CONTAINER_OF(mail, struct deferred, mail);
	const struct deferred_service *service = &deferred->queue->service;

	if (dropped)
		deferred_respond(&deferred->request, RCODE_SERVFAIL, "the server is stopping");
	else
		service->on_request(&deferred->request, service->arg);
}

static struct deferred *copy_deferred(struct span packet, const struct tsig_session *session,
				      const struct deferred_source *source)
{
	const struct tsig_key *key = session->key;
	struct deferred *deferred = calloc(1, sizeof(*deferred) + packet.len + key->secret.len);

	if (!deferred)
		return NULL;
	struct query *query = &deferred->question.query;
	deferred->kind = DEFERRED_KIND;
	memcpy(deferred->bytes, packet.at, packet.len);
	memcpy(deferred->bytes + packet.len, key->secret.at, key->secret.len);
	deferred->question.outcome = query_parse(span_of(deferred->bytes, packet.len), query);
	deferred->session = *session;
	deferred->request = (struct deferred_request){
		.query = query,
		.zone = span_of(query->name, query->name_len),
		.key = { .name = span_of(deferred->session.name, session->name_len),
			 .algorithm = key->algorithm,
			 .secret = span_of(deferred->bytes + packet.len, key->secret.len) },
		.from = *source->from,
		.transport = source->transport,
	};
	deferred->session.key = &deferred->request.key;
	deferred->session.algorithm = key->algorithm->name;
	MUST(source->route.len <= sizeof(deferred->route));
	deferred->route_len = source->route.len;
	if (source->route.len)
		memcpy(deferred->route, source->route.at, source->route.len);
	return deferred;
}

bool deferred_start(struct deferred_list *list, const struct answer_context *ctx,
		    const struct dns_request *question, const struct deferred_source *source)
{
	const struct query *query = &question->query;
	struct deferred_queue *queue = ctx->deferred;
	struct tsig_session session = { 0 };

	if (!queue)
		return false;
	const struct deferred_refusal refusal = authenticate_deferred(ctx, query, &session);
	bool fits = queue->n_requests < DEFERRED_MAX_REQUESTS &&
		    queue->n_bytes + query->packet.len <= DEFERRED_MAX_BYTES;
	struct deferred *deferred =
		!refusal.rcode && fits ? copy_deferred(query->packet, &session, source) : NULL;
	if (!deferred) {
		const struct deferred_refusal *cause = refusal.rcode ? &refusal : &overloaded;

		if (query->opcode == OPCODE_UPDATE) {
			metric_add(ctx->metrics, cause->metric, 1);
			log_rejected_request(query, source->from, &session, cause);
		}
		return false;
	}
	snapshot_ref(&queue->refs);
	deferred->queue = queue;
	queue->n_requests++;
	queue->n_bytes += query->packet.len;
	deferred->list = list;
	TAILQ_INSERT_TAIL(&list->requests, deferred, link);
	list->n++;
	deferred->mail.fn = on_deferred_request_mail;
	mailbox_post(queue->service.mailbox, &deferred->mail);
	return true;
}

/* ---- writing the response ---- */

struct deferred *deferred_list_ready(const struct deferred_list *list)
{
	struct deferred *first = TAILQ_FIRST(&list->requests);

	return first && first->has_response ? first : NULL;
}

struct deferred_source deferred_source_of(const struct deferred *deferred)
{
	return (struct deferred_source){ &deferred->request.from, deferred->request.transport,
					 span_of(deferred->route, deferred->route_len) };
}

/* Returns false if the supplied messages do not fit into a datagram. */
static bool copy_next_message(struct deferred *deferred, struct dns_response *a, size_t max_len)
{
	struct cursor c =
		cursor_over(span_from(buf_span(&deferred->messages), deferred->n_written));
	struct span message = cursor_bytes(&c, cursor_u16(&c));

	MUST(message.at);
	if (a->transport == ANSWER_UDP && (c.rest.len || message.len > max_len))
		return false;
	memcpy(a->out, message.at, message.len);
	wire_put_u16(a->out, a->question->query.id);
	a->len = message.len;
	deferred->n_written += cursor_offset(&c);
	deferred->is_written = c.rest.len == 0;
	return true;
}

static void compose_deferred_response(struct deferred *deferred, struct dns_response *a,
				      size_t max_len)
{
	a->truncated = deferred->messages.len > 0;
	a->flags = a->truncated ? FLAG_TC : 0;
	add_question(a);
	a->max_len = MAX(max_len, a->len + answer_opt_max_len(a)) - answer_opt_max_len(a);
	answer_add_opt(a);
	write_dns_header(a);
	deferred->is_written = true;
}

/* There is no rate limiting: the client has proved that it knows the key. */
// NOLINTNEXTLINE(readability-non-const-parameter): `out` is written, through a.out
size_t deferred_write(struct deferred *deferred, bool is_closing, uint8_t *out)
{
	struct query *query = &deferred->question.query;
	struct dns_response a = { .ctx = deferred->queue->ctx,
				  .question = &deferred->question,
				  .from = &deferred->request.from,
				  .transport = deferred->request.transport,
				  .out = out };
	size_t max_len = a.transport == ANSWER_UDP ? query->udp_bytes : ANSWER_MAX;
	bool is_first = deferred->n_written == 0;

	MUST(deferred->has_response && !deferred->is_written);
	max_len -= tsig_max_len(&deferred->session);
	query->is_closing = is_closing;
	set_deferred_error(&a, deferred->rcode, deferred->text[0] ? deferred->text : NULL);
	if (deferred->messages.len == 0 || !copy_next_message(deferred, &a, max_len))
		compose_deferred_response(deferred, &a, max_len);
	size_t len = tsig_sign(&deferred->session, out, a.len, loop_wall_s(a.ctx->loop));
	if (is_first) {
		count_response(&a);
		log_deferred(deferred, span_of(out, len));
	}
	return len;
}

void deferred_finish(struct deferred *deferred)
{
	if (!deferred->is_written)
		return;
	detach_deferred(deferred);
	retire_deferred(deferred);
}
