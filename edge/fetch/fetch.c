/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch: the life cycle, the public functions, and delivery of the response to the subscriber.
 */
#include "core/base/error.h"
#include "edge/fetch/fetch_priv.h"
#include "edge/http/connection_auth.h"
#include "edge/http/edge_metrics.h"
#include "edge/http/grpc_status.h"

/* The arena holds the response head of every try. */
enum { ARENA_MAX_BYTES = 2 * HTTP_ARENA_BYTES, MAX_STOCKED = 256 };

/* ---- states ---- */

#define TO(NAME) (1u << FETCH_##NAME)
/* clang-format off */
const unsigned fetch_may_follow[FETCH_N_STATES] = {
	[FETCH_IDLE]    = TO(QUEUE) | TO(TRY) | TO(ENDED),
	[FETCH_QUEUE]   = TO(IDLE) | TO(ENDED),
	[FETCH_TRY]     = TO(IDLE) | TO(BODY) | TO(ENDED),
	[FETCH_BODY]    = TO(ENDED),
	[FETCH_ENDED]   = 0,
};
/* clang-format on */
#undef TO

const char *fetch_state_name(enum fetch_state state)
{
	static const char *const names[] = {
#define X(NAME) #NAME,
		FETCH_STATES(X)
#undef X
	};

	MUST((size_t)state < ARRAY_LEN(names));
	return names[state];
}

void fetch_goto(struct fetch *fetch, enum fetch_state next)
{
	MUST(fetch_may_follow[fetch->state] & (1u << next));
	fetch->state = next;
}

/* ---- life cycle ---- */

static void fetch_unref(struct fetch *fetch)
{
	struct exchange_env *env = fetch->env;

	MUST(fetch->n_refs > 0);
	if (--fetch->n_refs > 0)
		return;
	MUST(fetch->state == FETCH_ENDED);
	for (size_t i = 0; i < FETCH_MAX_TRIES; i++) {
		struct fetch_try *try = &fetch->tries[i];
		MUST(try->state == FETCH_TRY_NONE);
		origin_unref(try->origin);
		try->kind = 0;
	}
	exchange_world_unref(fetch->world);
	fetch->kind = 0;
	if (env->n_stocked_fetches >= MAX_STOCKED) {
		arena_fini(&fetch->arena);
		free(fetch);
		return;
	}
	arena_empty(&fetch->arena);
	SLIST_INSERT_HEAD(&env->fetches, fetch, stocked);
	env->n_stocked_fetches++;
}

static struct fetch *fetch_new(struct exchange_env *env)
{
	struct fetch *fetch = SLIST_FIRST(&env->fetches);

	if (fetch) {
		SLIST_REMOVE_HEAD(&env->fetches, stocked);
		env->n_stocked_fetches--;
		return fetch;
	}
	fetch = calloc(1, sizeof(*fetch));
	if (fetch)
		arena_init(&fetch->arena, ARENA_MAX_BYTES);
	return fetch;
}

/* Releases the fetch's own reference, which may free it. */
static void fetch_end(struct fetch *fetch)
{
	fetch_goto(fetch, FETCH_ENDED);
	fetch_try_end(fetch->try, POOL_LEFT);
	fetch_body_end(fetch);
	if (fetch->timer.loop)
		loop_timer_stop(&fetch->timer);
	if (fetch->alone)
		LIST_REMOVE(fetch, link);
	loop_undefer(fetch->env->loop, &fetch->task);
	fetch_unref(fetch);
}

void fetch_stock_free(struct exchange_env *env)
{
	struct fetch *fetch;

	while ((fetch = LIST_FIRST(&env->alone))) {
		fetch_try_drop(fetch->try, POOL_LEFT);
		fetch_end(fetch);
	}
	while ((fetch = SLIST_FIRST(&env->fetches))) {
		SLIST_REMOVE_HEAD(&env->fetches, stocked);
		arena_fini(&fetch->arena);
		free(fetch);
	}
	env->n_stocked_fetches = 0;
}

void fetch_fail(struct fetch *fetch, enum close_reason reason)
{
	const struct fetch_events *events = fetch->events;
	void *subscriber = fetch->subscriber;

	fetch_end(fetch); /* the subscriber's reference keeps it alive */
	if (subscriber)
		events->on_failed(subscriber, reason);
}

static void turn_or_fail(struct fetch *fetch)
{
	struct fetch_detour detour;

	fetch->pool->is_failing |= retry_was_unsent(fetch->reason);
	if (fetch->events->on_stuck && !fetch->spoken && !fetch->body.lost &&
	    fetch->events->on_stuck(fetch->subscriber, fetch->reason, !fetch->touched, &detour))
		fetch_turn(fetch, &detour);
	else
		fetch_fail(fetch, fetch->reason);
}

static void on_task(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);

	MUST(fetch->subscriber); /* otherwise the fetch would have ended */
	if (fetch->state == FETCH_IDLE)
		turn_or_fail(fetch);
	else if (fetch->try->requester)
		fetch_body_pump(fetch);
}

/* ---- the response ---- */

static void on_interim(void *arg, const struct http_head *head)
{
	struct fetch *fetch = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND)->fetch;

	if (head->status == 100 || fetch_other_try(fetch->try))
		return;
	fetch->spoken = true;
	fetch->events->on_interim(fetch->subscriber, head);
}

static void answer_note(struct fetch_try *try, unsigned status)
{
	mono_t now = loop_now(try->fetch->env->loop);

	pool_heard(&try->pick, status, mono_diff_us(now, try->sent_at), now);
}

static void on_head(void *arg, struct http_head *head, bool end)
{
	struct fetch_try *try = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND);
	struct fetch *fetch = try->fetch;
	unsigned status = end ? grpc_status_meant(head) : head->status;

	if (fetch->pool->is_of_edges && http_head_find(head, HTTP_NAME_MERIDIAN_RESCUE)) {
		fetch_try_declined(try);
		return;
	}
	fetch->pool->is_failing = false;
	answer_note(try, status);
	if (fetch->pool->retry.repeats && fetch_passes_on(try, status))
		return;
	if (fetch->pool->latencies)
		fetch_hedge_settle(try);
	/* The challenge may belong to this connection, which therefore leaves the shared pool. */
	if (!fetch_is_private(fetch) && connection_auth_in_response(head) != CONNECTION_AUTH_NONE &&
	    !fetch_try_pin(try)) {
		fetch_try_drop(try, POOL_LEFT);
		fetch_fail(fetch, REASON_MEMORY);
		return;
	}
	fetch_goto(fetch, FETCH_BODY);
	fetch_try_goto(try, FETCH_TRY_BODY);
	try->reusable_until = origin_reusable_until(try->origin, head);
	fetch_body_settle(fetch);
	fetch->tunnel = head->body == HTTP_BODY_TUNNEL;
	fetch->events->on_head(fetch->subscriber, head, end);
}

static void on_body(void *arg, struct chain *body, bool end)
{
	struct fetch *fetch = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND)->fetch;

	MUST(fetch->state == FETCH_BODY && !fetch->alone);
	fetch->response_ended = end;
	fetch->events->on_body(fetch->subscriber, body, end);
}

static void on_pipe(void *arg, struct splice_pipe *pipe)
{
	struct fetch *fetch = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND)->fetch;

	MUST(fetch->state == FETCH_BODY);
	fetch->events->on_pipe(fetch->subscriber, pipe);
}

static void on_trailers(void *arg, const struct http_head *trailers)
{
	struct fetch *fetch = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND)->fetch;

	MUST(fetch->state == FETCH_BODY);
	fetch->events->on_trailers(fetch->subscriber, trailers);
}

static void on_writable(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND)->fetch;

	if (fetch->subscriber)
		fetch_body_pump(fetch);
}

static void on_failed(void *arg, enum close_reason reason, bool untouched)
{
	struct fetch_try *try = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND);

	try->requester = NULL;
	if (try->state == FETCH_TRY_HEAD) {
		fetch_try_failed(try, reason, untouched);
		return;
	}
	fetch_try_end(try, fetch_try_result(reason));
	fetch_fail(try->fetch, reason);
}

static void on_done(void *arg)
{
	struct fetch_try *try = OBJ_CAST(struct fetch_try, arg, FETCH_TRY_KIND);

	try->requester = NULL;
	fetch_end(try->fetch);
}

const struct response_events fetch_response_events = {
	.on_interim = on_interim,
	.on_head = on_head,
	.on_body = on_body,
	.on_pipe = on_pipe,
	.on_trailers = on_trailers,
	.on_writable = on_writable,
	.on_failed = on_failed,
	.on_done = on_done,
};

/* ---- public functions ---- */

int fetch_begin(const struct fetch_setup *setup, struct fetch **ret_fetch)
{
	struct fetch *fetch = fetch_new(setup->env);

	if (!fetch)
		return err_new(-ENOMEM);
	MUST(setup->pool < setup->world->n_pools && setup->subscriber);
	const struct arena arena = fetch->arena; /* avoids a temporary copy of the whole fetch */
	*fetch = (struct fetch){
		.kind = FETCH_KIND,
		.n_refs = 2,
		.state = FETCH_IDLE,
		.env = setup->env,
		.world = exchange_world_ref(setup->world),
		.pool = &setup->world->pools[setup->pool],
		.choice = setup->choice,
		.request = setup->request,
		.from = setup->from,
		.to = setup->to,
		.client = setup->client,
		.events = setup->events,
		.subscriber = setup->subscriber,
		.tries = { { .kind = FETCH_TRY_KIND, .fetch = fetch },
			   { .kind = FETCH_TRY_KIND, .fetch = fetch } },
		.try = &fetch->tries[0],
		.task = { .fn = on_task, .arg = fetch },
		.arena = arena,
	};
	*ret_fetch = fetch;
	fetch_body_begin(fetch, setup);
	if (setup->detour)
		fetch_turn(fetch, setup->detour);
	else
		fetch_next(fetch);
	return 0;
}

/* Returns true if only a tunnel's last bytes remain to be sent. They must be delivered, whereas the
 * rest of an ordinary request is useless after a complete response. */
static bool ends_alone(const struct fetch *fetch)
{
	return fetch->tunnel && fetch->state == FETCH_BODY && fetch->body_ended &&
	       fetch->response_ended;
}

void fetch_leave(struct fetch *fetch)
{
	if (!fetch)
		return;
	MUST(fetch->kind == FETCH_KIND && fetch->subscriber);
	fetch->subscriber = NULL;
	if (ends_alone(fetch)) {
		fetch->alone = true;
		LIST_INSERT_HEAD(&fetch->env->alone, fetch, link);
	} else if (fetch->state != FETCH_ENDED) {
		for (size_t i = 0; i < FETCH_MAX_TRIES; i++)
			fetch_try_drop(&fetch->tries[i], POOL_LEFT);
		if (fetch->state == FETCH_QUEUE)
			fetch_wait_end(fetch);
		fetch_end(fetch);
	}
	fetch_unref(fetch);
}

void fetch_hand_over(struct fetch *fetch, const struct http_head *request,
		     const struct fetch_events *events, void *subscriber)
{
	MUST(fetch->kind == FETCH_KIND && fetch->subscriber && fetch->state >= FETCH_BODY);
	fetch->request = request;
	fetch->events = events;
	fetch->subscriber = subscriber;
}

bool fetch_takes_body(const struct fetch *fetch)
{
	bool holds = fetch->body.held && !fetch->body.whole && fetch->state < FETCH_BODY;

	return fetch->try->requester || holds;
}

int fetch_send_body(struct fetch *fetch, struct chain *body, bool end)
{
	MUST(fetch->kind == FETCH_KIND && fetch_takes_body(fetch));
	fetch->body_ended |= end;
	return err_pass(fetch_body_send(fetch, body, end));
}

void fetch_set_trailers(struct fetch *fetch, const struct http_head *trailers)
{
	MUST(fetch->kind == FETCH_KIND && fetch_takes_body(fetch));
	fetch->body.trailers = trailers;
	if (fetch->try->requester)
		fetch->try->requester->ops->set_trailers(fetch->try->requester, trailers);
}

void fetch_want_body(struct fetch *fetch)
{
	MUST(fetch->kind == FETCH_KIND);
	if (fetch->try->requester && fetch->state == FETCH_BODY)
		fetch->try->requester->ops->want_body(fetch->try->requester);
}

void fetch_use_pipes(struct fetch *fetch, struct splice_pool *pool)
{
	MUST(fetch->kind == FETCH_KIND);
	if (fetch->try->requester && fetch->try->requester->ops->use_pipes)
		fetch->try->requester->ops->use_pipes(fetch->try->requester, pool);
}

struct arena *fetch_arena(struct fetch *fetch)
{
	return &fetch->arena;
}

const struct origin *fetch_origin(const struct fetch *fetch)
{
	return fetch->try->origin;
}

uint64_t fetch_sticky(const struct fetch *fetch)
{
	return fetch->try->pick.sticky;
}

bool fetch_has_ended(const struct fetch *fetch)
{
	return fetch->state == FETCH_ENDED;
}

uint32_t fetch_n_tries(const struct fetch *fetch)
{
	return fetch->n_tries_before + fetch->n_tries;
}
