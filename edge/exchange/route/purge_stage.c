/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_stage: PURGE has no standard. The conventions here are those of MediaWiki, of the WordPress
 * plugins for Varnish, and of nginx's purge modules.
 */
#include "edge/exchange/route/purge_stage.h"

#include <stdio.h>

#include "core/base/obj.h"

enum { PURGE_TIMEOUT_MS = 10000 };

/* A purge covers the host on every listener, so this listener need not serve it. A forwarded
 * request has its client's address only if it was accepted. */
bool purge_stage_applies(const struct exchange *x, enum close_reason reason)
{
	if (!x->config->n_purge_allow || !span_eq(x->request->method_text, SPAN_LIT("PURGE")))
		return false;
	if (x->from_edge)
		return reason == REASON_DONE && !x->peer_serve;
	return reason == REASON_DONE || reason == REASON_NO_SERVICE || reason == REASON_MISDIRECTED;
}

/* ---- what to purge ---- */

/* Such as X-Magento-Tags-Pattern. The URL alone would purge less than the client expects. */
static bool selects_other_responses(struct span name)
{
	static const char *const endings[] = {
		"-tag",          "-tags", "-pattern",   "-regex",
		"surrogate-key", "xkey",  "xkey-purge", "-softpurge"
	};

	if (span_ieq(name, SPAN_LIT("x-datadog-tags"))) /* a tracer adds it to every request */
		return false;
	for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
		struct span ending = span_str(endings[i]);

		if (name.len >= ending.len &&
		    span_ieq(span_from(name, name.len - ending.len), ending))
			return true;
	}
	return false;
}

/* Returns an error text, or NULL. */
static const char *parse_purge_pattern(struct span *target)
{
	bool is_prefix = span_ends(*target, SPAN_LIT("*"));

	target->len -= span_ends(*target, SPAN_LIT(".*")) ? 2 : is_prefix;
	for (size_t i = 0; i < target->len; i++)
		is_prefix &= !strchr("\\^$|?*+()[]{}", target->at[i]);
	return is_prefix ? NULL : "the only supported pattern is a path that ends in .* or *";
}

const char *purge_request_parse(const struct http_head *head, enum purge_kind *ret_kind,
				struct span *ret_target)
{
	struct span method = SPAN_LIT("default");
	bool is_pattern = span_ends(head->target, SPAN_LIT("*")) && !head->query.len;

	for (size_t i = 0; i < head->n_headers; i++) {
		const struct http_header *header = &head->headers[i];

		if (selects_other_responses(header->name))
			return "tags and patterns in headers are not supported; use meridianctl "
			       "purge";
		if (span_ieq(header->name, SPAN_LIT("X-Purge-Method")))
			method = header->value;
		/* Any visitor can make a wiki purge its page with the title "*". */
		if (span_ieq(header->name, SPAN_LIT("User-Agent")) &&
		    span_starts(header->value, SPAN_LIT("MediaWiki/")))
			is_pattern = false;
	}
	if (span_ieq(method, SPAN_LIT("regex")) || span_ieq(method, SPAN_LIT("exact")))
		is_pattern = span_ieq(method, SPAN_LIT("regex"));
	else if (!span_ieq(method, SPAN_LIT("default")))
		return "X-Purge-Method must be default, exact or regex";
	if (head->authority.len + head->target.len + strlen("https://:65535") > PURGE_MAX_BYTES)
		return "the URL is too long";
	*ret_kind = is_pattern ? PURGE_PREFIX : PURGE_URL;
	*ret_target = head->target;
	return is_pattern ? parse_purge_pattern(ret_target) : NULL;
}

/* ---- waiting for the control thread ---- */

static enum exchange_step respond_to_purge(struct exchange *x, enum close_reason reason,
					   const char *text)
{
	const char *body = arena_printf(x->arena, "%s\n", text);

	x->reason = reason;
	return exchange_respond(x, reason == REASON_DONE ? 200 : reason_status(reason),
				SPAN_LIT("text/plain; charset=utf-8"),
				body ? span_str(body) : SPAN_NONE);
}

void purge_request_unref(struct purge_request *request)
{
	if (atomic_fetch_sub(&request->n_refs, 1) == 1)
		free(request);
}

static void purge_request_detach(void *arg)
{
	struct purge_request *request = arg;

	request->x = NULL;
	loop_timer_stop(&request->timeout);
}

static void purge_request_release(void *arg)
{
	purge_request_detach(arg);
	purge_request_unref(arg);
}

static void on_purge_timeout(void *x)
{
	respond_to_purge(x, REASON_PURGE_FAILED, "the purge was not confirmed in time");
}

static void on_purge_reply(struct mail *mail, bool dropped)
{
	struct purge_request *request = CONTAINER_OF(mail, struct purge_request, mail);

	if (!dropped && request->x)
		respond_to_purge(request->x, request->reason,
				 request->reason == REASON_DONE ? "purged" : request->error);
	purge_request_unref(request);
}

void purge_request_reply(struct purge_request *request)
{
	atomic_fetch_sub(&request->inbox->n_pending, 1);
	request->mail.fn = on_purge_reply;
	mailbox_post(request->reply_to, &request->mail);
}

enum exchange_step step_purge(struct exchange *x)
{
	const struct http_head *head = x->request;
	struct purge_inbox *inbox = x->ctx->purge_inbox;
	struct purge_request *request = NULL;
	enum purge_kind kind = PURGE_URL;
	struct span target = SPAN_NONE;

	if (!prefixes_have(x->config->purge_allow, x->config->n_purge_allow, x->client.addr))
		return exchange_refuse(x, REASON_METHOD_REFUSED);
	const char *error = purge_request_parse(head, &kind, &target);
	if (error)
		return respond_to_purge(x, REASON_PURGE_INVALID, error);
	size_t size = head->authority.len + target.len + 1;
	if (atomic_fetch_add(&inbox->n_pending, 1) < PURGE_REQUESTS_MAX)
		request = malloc(sizeof(*request) + size);
	if (!request) {
		atomic_fetch_sub(&inbox->n_pending, 1);
		return respond_to_purge(x, REASON_PURGE_FAILED, "too many purges are waiting");
	}
	*request = (struct purge_request){
		.mail.fn = inbox->fn,
		.n_refs = 2,
		.inbox = inbox,
		.kind = kind,
		.reply_to = x->ctx->mailbox,
		.x = x,
		.cleanup = { .release = purge_request_release,
			     .cancel = purge_request_detach,
			     .arg = request },
	};
	struct span port = span_from(head->authority, head->host.len);
	port = span_from(port, span_find(port, ':')); /* a final dot may precede it */
	snprintf(request->text, size, "%.*s%.*s%.*s", SPAN_FMT(head->host), SPAN_FMT(port),
		 SPAN_FMT(target));
	request->host = span_of(request->text, head->host.len);
	request->port = span_of(request->text + head->host.len, port.len);
	request->target = request->text + head->host.len + port.len;
	exchange_add_cleanup(x, &request->cleanup);
	loop_timer_init(&request->timeout, x->ctx->loop, on_purge_timeout, x);
	loop_timer_set(&request->timeout, mono_add_ms(x->began_at, PURGE_TIMEOUT_MS));
	mailbox_post(inbox->mailbox, &request->mail);
	return STEP_WAIT;
}
