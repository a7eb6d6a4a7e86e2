/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_queue: while a new process starts, the old one keeps purging. The new one asks it to pause
 * just before it opens the files. A new process without an upgrade link never asks, so purges wait
 * from the beginning of its start.
 */
#include "edge/purge/purge_queue.h"

#include "core/base/json_fields.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "edge/exchange/route/purge_stage.h"

enum {
	MAX_JOBS = 2 * PURGE_REQUESTS_MAX,
	RETRY_MS = 50, /* no event reports that an upgrade has failed */
	EVENT_BYTES = 2 * PURGE_MAX_BYTES,
};

struct purge_job {
	TAILQ_ENTRY(purge_job) link;
	struct purge_queue *queue;
	struct edge_purge purge; /* its spans are in `bytes` */
	bool only_here;
	purge_outcome_fn fn; /* NULL: the old process waits for the reply to `call_id` */
	void *arg;
	json_int_t call_id;
	uint8_t bytes[];
};
TAILQ_HEAD(purge_jobs, purge_job);

struct purge_queue {
	const struct edge_env *env;
	struct upgrade_link *link;
	struct local_purge *local;
	struct cluster_purge *cluster;
	struct purge_jobs waiting, running;
	size_t n_jobs;
	bool is_pausing; /* for the latest upgrade: running purges finish, and no other starts */
	json_int_t pause_id;
	struct loop_timer retry;
};

static bool purge_queue_is_upgrading(const struct purge_queue *queue)
{
	return sock_offer_has_successor(queue->env->daemon->offer);
}

/* ---- one purge ---- */

static json_t *purge_outcome_json(const struct purge_outcome *outcome)
{
	json_t *json = json_pack("{s:i, s:i, s:i, s:I}", "refusal", outcome->refusal, "r",
				 outcome->result.r, "records", (int)outcome->result.n_records,
				 "number", (json_int_t)outcome->result.number);

	json_set_span(json, "error", span_str(outcome->error));
	return json;
}

static void purge_job_report(const struct purge_job *job, const struct purge_outcome *outcome)
{
	if (job->fn)
		job->fn(job->queue->env, job->arg, outcome);
	else
		upgrade_link_reply(job->queue->link, UPGRADE_OLD, job->call_id,
				   purge_outcome_json(outcome));
}

static void purge_queue_run_soon(struct purge_queue *queue)
{
	loop_timer_set(&queue->retry, loop_now(queue->env->loop));
}

static void purge_job_finish(struct purge_job *job, const struct purge_outcome *outcome)
{
	TAILQ_REMOVE(&job->queue->running, job, link);
	job->queue->n_jobs--;
	purge_queue_run_soon(job->queue);
	purge_job_report(job, outcome);
	free(job);
}

/* It goes back to the front, and so keeps its order among those that have not started. */
static void purge_job_requeue(struct purge_job *job)
{
	TAILQ_REMOVE(&job->queue->running, job, link);
	TAILQ_INSERT_HEAD(&job->queue->waiting, job, link);
}

static void on_purge_job_done(void *arg, const struct purge_result *purged)
{
	struct purge_job *job = arg;

	/* An upgrade began before this edge had applied its own event. Repeating it is harmless. */
	if (purged->r == -EAGAIN && purge_queue_is_upgrading(job->queue)) {
		purge_job_requeue(job);
		purge_queue_run_soon(job->queue);
		return;
	}
	purge_job_finish(job, &(struct purge_outcome){ .error = "", .result = *purged });
}

static void purge_job_start_here(struct purge_job *job)
{
	struct purge_queue *queue = job->queue;
	char reterr[EDGE_PURGE_ERROR_MAX] = "";
	int r = job->only_here || !queue->env->daemon->cluster
			? local_purge_run(queue->local, &job->purge, reterr, on_purge_job_done, job)
			: cluster_purge_run(queue->cluster, &job->purge, reterr, on_purge_job_done,
					    job);

	if (r != EDGE_PURGE_DONE)
		purge_job_finish(job, &(struct purge_outcome){ .refusal = r, .error = reterr });
}

static void on_purge_job_reply(const json_t *reply, void *job)
{
	const struct purge_outcome outcome = {
		.refusal = reply ? (int)number_at(reply, "refusal") : -EAGAIN,
		.error = reply ? string_at(reply, "error") : DAEMON_UNSETTLED,
		.result = { .n_records = (unsigned)number_at(reply, "records"),
			    .r = (int)number_at(reply, "r"),
			    .number = (uint64_t)number_at(reply, "number") },
	};

	purge_job_finish(job, &outcome);
}

/* A URL or a tag need not be UTF-8. */
static json_t *hex_json(struct span bytes)
{
	char text[2 * EVENT_BYTES + 1];

	MUST(bytes.len <= EVENT_BYTES);
	hex_write(bytes, text);
	return json_stringn(text, 2 * bytes.len);
}

static struct span hex_at(const json_t *call, const char *key, uint8_t bytes[EVENT_BYTES])
{
	struct span text = span_at(call, key);

	return text.len / 2 <= EVENT_BYTES && hex_read(text, bytes, text.len / 2)
		       ? span_of(bytes, text.len / 2)
		       : SPAN_NONE;
}

static void purge_job_forward(struct purge_job *job)
{
	struct purge_queue *queue = job->queue;
	const struct edge_purge *purge = &job->purge;
	CLEANUP(buf_fini) struct buf event;

	buf_init(&event, EVENT_BYTES);
	purge_event_put(&event, purge);
	json_t *call = json_pack("{s:s, s:o, s:o, s:I, s:b}", "call", "purge", "event",
				 event.failed ? NULL : hex_json(buf_span(&event)), "source",
				 hex_json(span_first(purge->source, PURGE_SOURCE_BYTES + 1)),
				 "number", (json_int_t)purge->number, "here", job->only_here);
	if (!upgrade_link_call(queue->link, UPGRADE_NEW, call, on_purge_job_reply, job))
		on_purge_job_reply(NULL, job);
}

/* ---- the queue ---- */

static bool purge_queue_may_start(const struct purge_queue *queue)
{
	const struct purge_job *job;
	size_t n_running = 0;

	if (!queue->env->daemon->has_successor)
		return upgrade_link_may_purge(queue->link) &&
		       (!queue->is_pausing || !purge_queue_is_upgrading(queue));
	TAILQ_FOREACH (job, &queue->running, link)
		n_running++;
	return n_running < UPGRADE_MAX_CALLS;
}

static void on_purge_files_synced(void *arg, const struct purge_result *purged)
{
	const struct purge_queue *queue = arg;

	(void)purged; /* the upgrade may be the way out of a hung disk */
	upgrade_link_reply(queue->link, UPGRADE_NEW, queue->pause_id, json_object());
}

/* Starts the purges that need not wait any more. */
static void purge_queue_run(void *arg)
{
	struct purge_queue *queue = arg;
	struct purge_job *job;

	while ((job = TAILQ_FIRST(&queue->waiting)) && purge_queue_may_start(queue)) {
		TAILQ_REMOVE(&queue->waiting, job, link);
		TAILQ_INSERT_TAIL(&queue->running, job, link);
		if (queue->env->daemon->has_successor)
			purge_job_forward(job);
		else
			purge_job_start_here(job);
	}
	if (queue->is_pausing && TAILQ_EMPTY(&queue->running)) {
		queue->is_pausing = false;
		upgrade_link_pause(queue->link);
		local_purge_sync(queue->local, 0, on_purge_files_synced, queue);
	}
	if (job)
		loop_timer_set(&queue->retry, mono_add_ms(loop_now(queue->env->loop), RETRY_MS));
}

static struct span purge_job_keep(uint8_t **at, struct span bytes)
{
	struct span copy = span_of(*at, bytes.len);

	if (bytes.len)
		memcpy(*at, bytes.at, bytes.len);
	*at += bytes.len;
	return copy;
}

static void purge_queue_add_job(struct purge_queue *queue, const struct purge_job *wanted)
{
	const struct edge_purge *purge = &wanted->purge;
	size_t size = purge->text.len + purge->scopes.len + purge->source.len;
	struct purge_job *job = queue->n_jobs < MAX_JOBS ? malloc(sizeof(*job) + size) : NULL;

	if (!job) {
		purge_job_report(wanted,
				 &(struct purge_outcome){ .refusal = -EAGAIN,
							  .error = "too many purges are waiting" });
		return;
	}
	*job = *wanted;
	uint8_t *at = job->bytes;
	job->purge.text = purge_job_keep(&at, purge->text);
	job->purge.scopes = purge_job_keep(&at, purge->scopes);
	job->purge.source = purge_job_keep(&at, purge->source);
	TAILQ_INSERT_TAIL(&queue->waiting, job, link);
	queue->n_jobs++;
	purge_queue_run(queue);
}

void purge_queue_add(struct purge_queue *queue, const struct edge_purge *purge, bool only_here,
		     purge_outcome_fn fn, void *arg)
{
	MUST(fn);
	purge_queue_add_job(queue, &(struct purge_job){ .queue = queue,
							.purge = *purge,
							.only_here = only_here,
							.fn = fn,
							.arg = arg });
}

void purge_queue_serve(struct purge_queue *queue, json_int_t id, const json_t *call)
{
	uint8_t event[EVENT_BYTES], source[EVENT_BYTES];
	struct purge_job job = { .queue = queue,
				 .only_here = flag_at(call, "here"),
				 .call_id = id };

	if (!purge_event_read(hex_at(call, "event", event), &job.purge)) {
		purge_job_report(&job,
				 &(struct purge_outcome){ .refusal = -EMSGSIZE, .error = "" });
		return;
	}
	job.purge.source = hex_at(call, "source", source);
	job.purge.number = (uint64_t)number_at(call, "number");
	job.purge.after = job.purge.number ? job.purge.number - 1 : 0;
	purge_queue_add_job(queue, &job);
}

bool purge_queue_is_empty(const struct purge_queue *queue)
{
	return queue->n_jobs == 0;
}

/* ---- binary upgrade ---- */

void purge_queue_upgrade_begins(struct purge_queue *queue)
{
	queue->is_pausing = false;
}

void purge_queue_pause(struct purge_queue *queue, json_int_t id)
{
	queue->is_pausing = true;
	queue->pause_id = id;
	purge_queue_run(queue);
}

void purge_queue_upgrade_complete(struct purge_queue *queue)
{
	struct purge_job *job;

	local_purge_cancel(queue->local);
	cluster_purge_cancel(queue->cluster);
	queue->is_pausing = false;
	while ((job = TAILQ_LAST(&queue->running, purge_jobs)))
		purge_job_requeue(job);
	purge_queue_run_soon(queue);
}

struct purge_queue *purge_queue_new(const struct edge_env *env, struct upgrade_link *link,
				    struct local_purge *local, struct cluster_purge *cluster)
{
	struct purge_queue *queue = malloc(sizeof(*queue));

	if (!queue)
		return NULL;
	*queue = (struct purge_queue){
		.env = env, .link = link, .local = local, .cluster = cluster
	};
	TAILQ_INIT(&queue->waiting);
	TAILQ_INIT(&queue->running);
	loop_timer_init(&queue->retry, env->loop, purge_queue_run, queue);
	return queue;
}

void purge_queue_free(struct purge_queue *queue)
{
	struct purge_job *job, *next;

	if (!queue)
		return;
	loop_timer_stop(&queue->retry);
	TAILQ_CONCAT(&queue->waiting, &queue->running, link);
	TAILQ_FOREACH_SAFE (job, &queue->waiting, link, next)
		free(job);
	free(queue);
}
