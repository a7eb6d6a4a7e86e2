/* SPDX-License-Identifier: Apache-2.0
 *
 * local_purge: purges this edge's cache, and waits until the purge is on disk. The control
 * thread does not block, because it runs health checks; each disk store sends a mail instead. A
 * hung disk times out after 5 s, and later purges then do not wait for it at all.
 */
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/purge_log_file.h"
#include "edge/control/purge_queue.h"

enum { SYNC_TIMEOUT_MS = 5000 };

struct purge_part {
	struct purge_sync sync;
	struct purge_wait *wait;
};

struct purge_wait {
	TAILQ_ENTRY(purge_wait) link;
	struct edge_control *control;
	mono_t until;
	purge_done_fn fn; /* NULL: it has run or was dropped */
	void *arg;
	unsigned n_records;
	int r;
	uint32_t n_left; /* atomic: any thread may drop a mail */
	struct purge_part parts[];
};

static void finish_purge_wait(struct purge_wait *wait, int r)
{
	const struct purge_result purged = { .n_records = wait->n_records, .r = r };
	purge_done_fn fn = TAKE(wait->fn);

	if (fn)
		fn(wait->control, wait->arg, &purged);
}

static void on_purge_synced(struct mail *mail, bool dropped)
{
	struct purge_part *part = CONTAINER_OF(mail, struct purge_part, sync.mail);
	struct purge_wait *wait = part->wait;

	if (!dropped && part->sync.r < 0)
		wait->r = part->sync.r;
	if (__atomic_sub_fetch(&wait->n_left, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	if (!dropped) {
		TAILQ_REMOVE(&wait->control->purge_waits, wait, link);
		finish_purge_wait(wait, wait->r);
	}
	free(wait);
}

void edge_purge_expire(struct edge_control *control)
{
	struct purge_wait *wait;

	TAILQ_FOREACH (wait, &control->purge_waits, link) {
		if (mono_before(loop_now(control->env.loop), wait->until))
			return;
		finish_purge_wait(wait, -ETIMEDOUT);
	}
}

void edge_purge_cancel(struct edge_control *control)
{
	struct purge_wait *wait;

	TAILQ_FOREACH (wait, &control->purge_waits, link)
		wait->fn = NULL;
	cluster_purge_cancel(control);
}

/* The oldest purge has timed out, and its disk has not answered since. */
static bool purge_disk_hangs(const struct edge_control *control)
{
	const struct purge_wait *oldest = TAILQ_FIRST(&control->purge_waits);

	return oldest && !oldest->fn;
}

void edge_purge_sync(struct edge_control *control, unsigned n_records, purge_done_fn fn, void *arg)
{
	const struct purge_result hangs = { .n_records = n_records, .r = -ETIMEDOUT };
	const struct edge_config *config = control->env.config;
	size_t n = config->edge->n_stores;
	struct purge_wait *wait = purge_disk_hangs(control)
					  ? NULL
					  : calloc(1, sizeof(*wait) + n * sizeof(wait->parts[0]));

	if (!wait) {
		fn(control, arg, &hangs);
		return;
	}
	wait->control = control;
	wait->until = mono_add_ms(loop_now(control->env.loop), SYNC_TIMEOUT_MS);
	wait->fn = fn;
	wait->arg = arg;
	wait->n_records = n_records;
	wait->n_left = 1; /* released after the loop */
	TAILQ_INSERT_TAIL(&control->purge_waits, wait, link);
	for (size_t i = 0; i < n; i++) {
		struct purge_part *part = &wait->parts[i];
		part->wait = wait;
		part->sync.mail.fn = on_purge_synced;
		part->sync.mailbox = &control->daemon.mailbox;
		__atomic_add_fetch(&wait->n_left, 1, __ATOMIC_RELAXED);
		if (!cache_purge_sync(config->caches[i], &part->sync))
			__atomic_sub_fetch(&wait->n_left, 1, __ATOMIC_RELAXED);
	}
	if (__atomic_sub_fetch(&wait->n_left, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	TAILQ_REMOVE(&control->purge_waits, wait, link);
	finish_purge_wait(wait, 0);
	free(wait);
}

int edge_purge_refuse(char *reterr)
{
	snprintf(reterr, EDGE_PURGE_ERROR_MAX, DAEMON_UNSETTLED);
	return err_new(-EAGAIN);
}

void edge_purge_log(const struct edge_control *control, const struct edge_purge *purge,
		    unsigned n_records)
{
	const struct redact redact = { .names = control->env.config->edge->secret_names };
	const char *kind = purge_kind_names[purge->kind];
	bool is_soft = purge->how != PURGE_MODE_DELETE;
	CLEANUP(arena_fini) struct arena arena;

	arena_init(&arena, 4 * (size_t)PURGE_MAX_BYTES);
	struct span what = redact_text(&redact, purge->text, &arena);
	if (purge->source.len)
		LOG_INFO("cache.purge", kv_str("kind", kind), kv_span("what", what),
			 kv_bool("soft", is_soft), kv_span("source", purge->source),
			 kv_uint("number", purge->number), kv_uint("records", n_records));
	else
		LOG_INFO("cache.purge", kv_str("kind", kind), kv_span("what", what),
			 kv_bool("soft", is_soft), kv_uint("records", n_records));
}

int edge_purge_local(struct edge_control *control, const struct edge_purge *purge, char *reterr,
		     purge_done_fn fn, void *arg)
{
	unsigned n;

	if (!purge_queue_may_write(control->purge_queue))
		return err_pass(edge_purge_refuse(reterr));
	int r = edge_purge(control->env.config, purge, &n, reterr);

	if (r != EDGE_PURGE_DONE)
		return r;
	purge_relay_send(control, purge, n);
	edge_purge_log(control, purge, n);
	edge_purge_sync(control, n, fn, arg);
	return 0;
}
