/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_request: the response body is read and discarded, so that the connection can be kept alive.
 * A deferred task ends the subrequest, never one of the fetch's callbacks.
 */
#include "edge/exchange/guard/auth_request.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/route/sticky.h"

#define INQUIRY_KIND OBJ_KIND('i', 'n', 'q', 'u')

enum { MAX_ANSWER_BYTES = 64 * 1024 };

struct inquiry {
	uint32_t kind;
	struct exchange_env *env;
	struct guard_visit *visit;
	guard_judge_fn judge;
	struct http_head request;
	struct fetch *fetch;            /* a reference */
	const struct http_head *answer; /* in the fetch's arena; NULL: none */
	uint64_t n_answered;
	struct loop_task task;
	struct loop_timer timer;
};

/* ---- fetch events ---- */

static void end_soon(struct inquiry *inquiry, const struct http_head *answer)
{
	inquiry->answer = answer;
	loop_defer_soon(inquiry->env->loop, &inquiry->task);
}

static void on_interim(void *arg, const struct http_head *head)
{
	(void)arg;
	(void)head;
}

static void on_head(void *arg, struct http_head *head, bool end)
{
	struct inquiry *inquiry = OBJ_CAST(struct inquiry, arg, INQUIRY_KIND);

	inquiry->answer = head;
	if (end)
		end_soon(inquiry, head);
	else
		fetch_want_body(inquiry->fetch);
}

static void on_body(void *arg, struct chain *body, bool end)
{
	struct inquiry *inquiry = OBJ_CAST(struct inquiry, arg, INQUIRY_KIND);

	inquiry->n_answered += body->bytes;
	chain_clear(body);
	if (end || inquiry->n_answered > MAX_ANSWER_BYTES)
		end_soon(inquiry, inquiry->answer);
}

static void on_pipe(void *arg, struct splice_pipe *pipe)
{
	(void)arg;
	(void)pipe;
	UNREACHABLE(); /* it uses no pipes */
}

static void on_trailers(void *arg, const struct http_head *trailers)
{
	(void)arg;
	(void)trailers;
}

static void on_ready(void *arg)
{
	(void)arg; /* there is no body */
}

static void on_failed(void *arg, enum close_reason reason)
{
	(void)reason;
	end_soon(OBJ_CAST(struct inquiry, arg, INQUIRY_KIND), NULL);
}

static const struct fetch_events inquiry_events = {
	.on_interim = on_interim,
	.on_head = on_head,
	.on_body = on_body,
	.on_pipe = on_pipe,
	.on_trailers = on_trailers,
	.on_ready = on_ready,
	.on_failed = on_failed,
};

/* ---- completion ---- */

static void tell(struct inquiry *inquiry, const struct http_head *answer)
{
	struct guard_visit *visit = inquiry->visit;
	enum guard_outcome outcome = inquiry->judge(visit, answer);

	inquiry_stop(inquiry);
	guard_resume(visit, outcome); /* this may free the exchange, and with it `auth` */
}

static void on_task(void *arg)
{
	struct inquiry *inquiry = OBJ_CAST(struct inquiry, arg, INQUIRY_KIND);

	tell(inquiry, inquiry->answer);
}

static void on_timeout(void *arg)
{
	tell(OBJ_CAST(struct inquiry, arg, INQUIRY_KIND), NULL);
}

void inquiry_stop(struct inquiry *inquiry)
{
	loop_undefer(inquiry->env->loop, &inquiry->task);
	loop_timer_stop(&inquiry->timer);
	fetch_leave(TAKE(inquiry->fetch));
}

/* ---- the request ---- */

/* These headers would change the meaning of the subrequest. */
static void fields_drop(struct http_head *head)
{
	static const enum http_name names[] = {
		HTTP_NAME_RANGE,         HTTP_NAME_IF_RANGE,          HTTP_NAME_IF_MATCH,
		HTTP_NAME_IF_NONE_MATCH, HTTP_NAME_IF_MODIFIED_SINCE, HTTP_NAME_IF_UNMODIFIED_SINCE,
		HTTP_NAME_CONTENT_TYPE,
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		http_head_remove(head, names[i]);
}

static int field_set(struct http_head *head, struct span name, struct span value)
{
	http_head_remove_other(head, name);
	return err_pass(http_head_add_other(head, name, value));
}

static int request_make(struct exchange *x, struct span target, struct http_head *ret_head)
{
	int r = forward_request(x->world->forward, x->request, &x->client, x->conn, x->arena,
				ret_head);

	if (r < 0)
		return err_pass(r);
	fields_drop(ret_head);
	r = field_set(ret_head, SPAN_LIT("X-Forwarded-Method"), x->request->method_text);
	if (r == 0)
		r = field_set(ret_head, SPAN_LIT("X-Forwarded-Uri"), x->request->target);
	ret_head->method = HTTP_METHOD_GET;
	ret_head->method_text = http_method_text(HTTP_METHOD_GET);
	ret_head->target = target;
	ret_head->path = span_first(target, span_find(target, '?'));
	ret_head->query = span_from(target, MIN(ret_head->path.len + 1, target.len));
	ret_head->upgrade = SPAN_NONE;
	ret_head->expects_continue = false;
	ret_head->takes_trailers = false;
	ret_head->body = HTTP_BODY_NONE;
	ret_head->has_length = false;
	ret_head->body_length = 0;
	return err_pass(r);
}

/* The configuration check guarantees that the pool exists. */
static uint32_t pool_find(const struct exchange_world *world, const char *name)
{
	uint32_t at = 0;

	while (strcmp(world->pools[at].conf->name, name) != 0) {
		at++;
		MUST(at < world->n_pools);
	}
	return at;
}

int inquiry_begin(struct exchange *x, struct guard_visit *visit,
		  const struct guard_question *question, struct inquiry **ret_inquiry)
{
	struct inquiry *inquiry = ARENA_NEW(x->arena, struct inquiry);

	if (!inquiry)
		return err_new(-ENOBUFS);
	*inquiry = (struct inquiry){ .kind = INQUIRY_KIND,
				     .env = x->env,
				     .visit = visit,
				     .judge = question->judge,
				     .task = { .fn = on_task, .arg = inquiry } };
	int r = request_make(x, question->target, &inquiry->request);
	if (r < 0)
		return err_pass(r);
	uint32_t pool = pool_find(x->world, question->pool);
	const struct fetch_setup setup = {
		.env = x->env,
		.world = x->world,
		.pool = pool,
		.choice = choice_make(x, pool),
		.request = &inquiry->request,
		.events = &inquiry_events,
		.subscriber = inquiry,
		.from = x->client.addr,
		.to = conn_local(x->conn),
		.client = exchange_pin_client(x),
	};
	r = fetch_begin(&setup, &inquiry->fetch);
	if (r < 0)
		return err_pass(r);
	loop_timer_init(&inquiry->timer, x->env->loop, on_timeout, inquiry);
	loop_timer_set(&inquiry->timer, mono_add_ms(loop_now(x->env->loop), question->timeout_ms));
	*ret_inquiry = inquiry;
	return 0;
}
