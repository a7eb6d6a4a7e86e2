/* SPDX-License-Identifier: Apache-2.0
 *
 * log_bundle_replication: makes the RPCs that log_pull and bundle_fetch ask for. Every event only
 * schedules the timer, which advances both.
 */
#include "daemon/rollout/log_bundle_replication.h"

#include <stdio.h>

#include "cluster/rollout/bundle_fetch.h"
#include "cluster/rollout/log_pull.h"
#include "core/base/error.h"
#include "core/log/log.h"
#include "daemon/rollout/bundle_upload_download.h"

#define REPLICATION_KIND      OBJ_KIND('r', 'e', 'p', 'l')
#define REPLICATION_CALL_KIND OBJ_KIND('r', 'e', 'p', 'c')

enum { MARKS_MAX_BYTES = ROLLOUT_LOG_MAX_ENTRIES * ROLLOUT_LOG_MARK_BYTES };

struct replication_call {
	uint32_t kind;
	struct replication *replication;
	struct rpc_call *rpc; /* NULL: not in flight */
	char source[VIEW_NAME_MAX];
	size_t slot, offset, n_bytes;
};

enum want_state {
	WANT_NOTHING, /* or the wanted bundle is in the store */
	WANT_WAITING, /* until `start_at` */
	WANT_FETCHING,
	WANT_SAVING,
};

struct replication {
	uint32_t kind;
	struct replication_setup setup;
	struct rng rng;
	struct loop_timer timer;
	struct thread_pool *pool;
	struct bundle_route *route;

	struct log_pull pull;
	struct replication_call pulls[LOG_PULL_SLOTS];
	bool was_synced;     /* as the caller last saw it */
	size_t n_kept_bytes; /* of the last view's retirement */

	struct bundle_id wanted, failed;
	enum want_state state;
	mono_t start_at, failed_until;
	struct bundle_fetch fetch;
	struct replication_call chunks[FETCH_SLOTS];
	struct buf bytes; /* chunks are written at their offsets */
	struct bundle_save *save;
};

static mono_t replication_now(const struct replication *replication)
{
	return loop_now(replication->setup.env->loop);
}

static void wake_replication(struct replication *replication)
{
	loop_timer_set(&replication->timer, replication_now(replication));
}

/* False: the call could not start. */
static bool start_replication_call(struct replication *replication, struct replication_call *call,
				   const struct view_member *source, const char *target, rpc_fn fn)
{
	struct rpc_peer peer = { .id = source->id, .addr = source->gossip_addr };
	const struct rpc_request request = {
		.at = peer.name, .method = ADMIN_GET, .target = target, .peer = &peer
	};

	snprintf(peer.name, sizeof(peer.name), "%s", source->name);
	memcpy(call->source, peer.name, sizeof(call->source));
	call->kind = REPLICATION_CALL_KIND;
	call->replication = replication;
	return rpc_call_start(replication->setup.env->rpc, &request, fn, call, &call->rpc) == 0;
}

/* ---- the log ---- */

static void serve_rollout_log(struct admin_request *request, void *arg)
{
	struct replication *replication = OBJ_CAST(struct replication, arg, REPLICATION_KIND);
	struct span text = span_str(admin_query(request, "marks"));
	uint8_t marks[MARKS_MAX_BYTES];
	size_t n_bytes = text.len / 2;

	if (!rollout_route_is_ready(replication->setup.env, request))
		return;
	if (n_bytes > sizeof(marks) || n_bytes % ROLLOUT_LOG_MARK_BYTES != 0 ||
	    (text.len > 0 && !hex_read(text, marks, n_bytes)))
		admin_fail(request, 400,
			   "marks must be the marks of a rollout log, in hexadecimal");
	else if (rollout_log_pack(replication->setup.log, span_of(marks, n_bytes),
				  replication_now(replication), request->out) < 0)
		admin_fail(request, 500, "out of memory");
	else
		request->content_type = "application/octet-stream";
}

static void on_log_pulled(const struct rpc_response *response, void *arg)
{
	struct replication_call *call =
		OBJ_CAST(struct replication_call, arg, REPLICATION_CALL_KIND);
	struct replication *replication = call->replication;
	const struct replication_setup *setup = &replication->setup;
	const struct view *view = *setup->env->view;
	const struct rollout_context context = {
		.now = replication_now(replication),
		.wall_s = loop_wall_s(setup->env->loop),
		.evicted = view ? view->evicted : SPAN_NONE,
		.retirement = view ? view->retirement : (struct retirement){ .keys.len = 0 }
	};
	bool is_answer = view && response->status == 200;
	char error[ROLLOUT_ERROR_MAX] = "";
	size_t n_changes =
		is_answer ? rollout_log_merge(setup->log, &context, response->body, error) : 0;

	call->rpc = NULL;
	if (error[0])
		LOG_WARN("rollout.log_refused",
			 kv_str("msg", "refused a rollout log entry; if this repeats, check the "
				       "member for a compromise"),
			 kv_str("member", call->source), kv_str("error", error));
	log_pull_done(&replication->pull, call->slot, is_answer && !error[0], context.now);
	replication_update(replication);
	if (n_changes > 0)
		setup->log_changed(setup->arg);
}

static bool start_log_pull(struct replication *replication, const struct view_member *source,
			   size_t slot)
{
	char hex[2 * MARKS_MAX_BYTES + 1], target[sizeof(hex) + 32];
	CLEANUP(buf_fini) struct buf marks;

	buf_init(&marks, MARKS_MAX_BYTES);
	rollout_log_marks(replication->setup.log, &marks);
	hex_write(buf_span(&marks), hex);
	snprintf(target, sizeof(target), "/rollout/log?marks=%s", hex);
	replication->pulls[slot].slot = slot;
	return start_replication_call(replication, &replication->pulls[slot], source, target,
				      on_log_pulled);
}

/* ---- the wanted bundle ---- */

static void cancel_chunk_calls(struct replication *replication)
{
	for (size_t i = 0; i < FETCH_SLOTS; i++)
		rpc_call_cancel(TAKE(replication->chunks[i].rpc));
}

static void set_want_state(struct replication *replication, enum want_state state)
{
	cancel_chunk_calls(replication);
	bundle_save_abandon(TAKE(replication->save));
	buf_fini(&replication->bytes);
	buf_init(&replication->bytes, BUNDLE_MAX_BYTES);
	replication->state = state;
	replication->start_at = bundle_id_equal(&replication->wanted, &replication->failed)
					? replication->failed_until
					: MONO_ZERO;
	wake_replication(replication);
}

static void report_bundle_done(struct replication *replication, struct bundle_id id,
			       const char *error)
{
	if (bundle_id_equal(&id, &replication->wanted)) {
		if (error) {
			replication->failed = id;
			replication->failed_until =
				mono_add_ms(replication_now(replication), REPLICATION_RETRY_MS);
		}
		set_want_state(replication, error ? WANT_WAITING : WANT_NOTHING);
	}
	replication->setup.bundle_done(&id, error, replication->setup.arg);
}

static void report_fetch_no_memory(struct replication *replication)
{
	report_bundle_done(replication, replication->wanted,
			   "cannot fetch the bundle: the member is out of memory or threads");
}

static void begin_bundle_transfer(struct replication *replication)
{
	set_want_state(replication, WANT_FETCHING);
	if (buf_reserve(&replication->bytes, replication->wanted.n_bytes))
		buf_grew(&replication->bytes, replication->wanted.n_bytes);
	else
		report_fetch_no_memory(replication);
}

static void on_uploaded_bundle(const struct bundle_id *id, int r, const char *error, void *arg)
{
	if (r != -EBADMSG)
		report_bundle_done(OBJ_CAST(struct replication, arg, REPLICATION_KIND), *id, error);
}

static void on_fetched_bundle(const struct bundle_id *id, int r, const char *error, void *arg)
{
	struct replication *replication = OBJ_CAST(struct replication, arg, REPLICATION_KIND);
	const struct bundle_fetch *fetch = &replication->fetch;
	const struct view *view = *replication->setup.env->view;

	replication->save = NULL;
	if (r != -EBADMSG) {
		report_bundle_done(replication, *id, error);
		return;
	}
	const struct member_id *supplier = bundle_fetch_supplier(fetch);
	const struct view_member *member =
		view && supplier ? view_member_by_id(view, supplier) : NULL;
	LOG_WARN("rollout.bundle_corrupt",
		 kv_str("msg", "a fetched bundle does not match its hash, and is fetched again; "
			       "check the member that sent it for a damaged disk or a compromise"),
		 kv_str("member", member ? member->name : "unknown"));
	bundle_fetch_reject(&replication->fetch, replication_now(replication));
	begin_bundle_transfer(replication);
}

static void on_chunk_fetched(const struct rpc_response *response, void *arg)
{
	struct replication_call *call =
		OBJ_CAST(struct replication_call, arg, REPLICATION_CALL_KIND);
	struct replication *replication = call->replication;
	bool is_chunk = response->status == 200 && response->body.len == call->n_bytes;
	enum chunk_outcome outcome = is_chunk                                 ? CHUNK_OK
				     : response->status == BUNDLE_STATUS_BUSY ? CHUNK_BUSY
									      : CHUNK_FAILED;

	call->rpc = NULL;
	if (bundle_fetch_done(&replication->fetch, call->slot, outcome,
			      replication_now(replication)))
		memcpy(replication->bytes.at + call->offset, response->body.at, call->n_bytes);
	wake_replication(replication);
	if (!bundle_fetch_is_complete(&replication->fetch))
		return;
	cancel_chunk_calls(replication);
	replication->state = WANT_SAVING;
	replication->save = bundle_save_start(replication->pool, replication->setup.env->state_dir,
					      &replication->wanted, &replication->bytes,
					      on_fetched_bundle, replication);
	if (!replication->save)
		report_fetch_no_memory(replication);
}

static bool start_chunk_request(struct replication *replication,
				const struct chunk_request *request)
{
	struct replication_call *call = &replication->chunks[request->slot];
	char hash[BUNDLE_HASH_TEXT], target[256];

	hex_write(span_of(replication->wanted.hash, CRYPTO_HASH_BYTES), hash);
	snprintf(target, sizeof(target),
		 "/rollout/bundle?hash=%s&size=%" PRIu32 "&offset=%zu&length=%zu", hash,
		 replication->wanted.n_bytes, request->offset, request->n_bytes);
	call->slot = request->slot;
	call->offset = request->offset;
	call->n_bytes = request->n_bytes;
	return start_replication_call(replication, call, request->source, target, on_chunk_fetched);
}

static void start_wanted_bundle(struct replication *replication)
{
	if (bundle_store_has(replication->setup.env->state_dir, &replication->wanted)) {
		report_bundle_done(replication, replication->wanted, NULL);
		return;
	}
	bundle_fetch_init(&replication->fetch, &replication->wanted, &replication->rng);
	begin_bundle_transfer(replication);
}

void replication_want(struct replication *replication, const struct bundle_id *id)
{
	const struct bundle_id wanted = id ? *id : (struct bundle_id){ .n_bytes = 0 };

	if (bundle_id_equal(&wanted, &replication->wanted))
		return;
	replication->wanted = wanted;
	set_want_state(replication, wanted.n_bytes > 0 ? WANT_WAITING : WANT_NOTHING);
}

/* ---- both ---- */

/* Returns when to call it again. */
static mono_t send_replication_requests(struct replication *replication, const struct view *view,
					mono_t now)
{
	const struct view_member *source;
	struct chunk_request request;
	size_t slot;

	while ((source = log_pull_next(&replication->pull, view, now, &slot))) {
		if (!start_log_pull(replication, source, slot))
			log_pull_done(&replication->pull, slot, false, now);
	}
	if (replication->state == WANT_WAITING)
		return mono_min(replication->pull.wake_at, replication->start_at);
	if (replication->state != WANT_FETCHING)
		return replication->pull.wake_at;
	while (bundle_fetch_next(&replication->fetch, view, now, &request)) {
		if (!start_chunk_request(replication, &request)) {
			(void)bundle_fetch_done(&replication->fetch, request.slot, CHUNK_FAILED,
						now);
			break;
		}
	}
	return mono_min(replication->pull.wake_at, mono_add_ms(now, FETCH_TICK_MS));
}

static void on_replication_timer(void *arg)
{
	struct replication *replication = OBJ_CAST(struct replication, arg, REPLICATION_KIND);
	const struct view *view = *replication->setup.env->view;
	mono_t now = replication_now(replication);

	if (!view)
		return;
	if (replication->state == WANT_WAITING && !mono_before(now, replication->start_at))
		start_wanted_bundle(replication);
	replication_update(replication);
	loop_timer_set(&replication->timer, send_replication_requests(replication, view, now));
	if (!replication->was_synced && replication_is_synced(replication)) {
		replication->was_synced = true;
		replication->setup.log_changed(replication->setup.arg);
	}
}

void replication_update(struct replication *replication)
{
	const struct view *view = *replication->setup.env->view;

	if (!view)
		return;
	/* Refused entries may have become valid, so the backoff ends. */
	if (replication->n_kept_bytes != view->retirement.kept.len)
		log_pull_fini(&replication->pull);
	replication->n_kept_bytes = view->retirement.kept.len;
	log_pull_update(&replication->pull, view, rollout_log_digest(replication->setup.log),
			replication_now(replication));
	replication->was_synced &= replication_is_synced(replication);
	wake_replication(replication);
}

bool replication_is_synced(const struct replication *replication)
{
	return log_pull_is_synced(&replication->pull);
}

int replication_new(const struct replication_setup *setup, struct replication **ret_replication)
{
	struct replication *replication = OBJ_NEW(struct replication, REPLICATION_KIND);
	const struct feature_env *env = setup->env;

	if (!replication)
		return err_new(-ENOMEM);
	replication->setup = *setup;
	rng_seed_os(&replication->rng);
	log_pull_init(&replication->pull, &replication->rng);
	buf_init(&replication->bytes, BUNDLE_MAX_BYTES);
	loop_timer_init(&replication->timer, env->loop, on_replication_timer, replication);
	int r = thread_pool_new(env->mailbox, &replication->pool);
	if (r == 0)
		r = bundle_route_new(env, replication->pool, on_uploaded_bundle, replication,
				     &replication->route);
	if (r < 0) {
		replication_free(replication);
		return err_pass(r);
	}
	admin_route_add(env->admin, "/rollout/log", ADMIN_GET, serve_rollout_log, replication,
			"the signed rollout log, for other members");
	admin_route_share(env->admin, "/rollout/log", 0);
	*ret_replication = replication;
	return 0;
}

void replication_free(struct replication *replication)
{
	if (!replication)
		return;
	set_want_state(replication, WANT_NOTHING);
	loop_timer_stop(&replication->timer);
	for (size_t i = 0; i < LOG_PULL_SLOTS; i++)
		rpc_call_cancel(replication->pulls[i].rpc);
	bundle_route_free(replication->route);
	thread_pool_free(replication->pool);
	log_pull_fini(&replication->pull);
	OBJ_FREE(replication);
}
