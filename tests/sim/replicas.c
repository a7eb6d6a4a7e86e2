/* SPDX-License-Identifier: Apache-2.0
 *
 * replicas: a host that has everything only serves requests, and builds no more views.
 */
#include "replicas.h"

#include "cluster/rollout/bundle_fetch.h"
#include "cluster/rollout/log_pull.h"
#include "cluster/rpc/rpc_client.h"
#include "core/base/obj.h"
#include "links.h"

enum {
	OLD_DIGEST = 1,
	NEW_DIGEST = 2,
	VIEW_MS = 100, /* as in cluster/agent/view_publish.c, plus 1 ms for every ten members */
	SAVE_MS = 50,
	CHECK_MS = 100,
	LOG_MESSAGE_BYTES = 1700, /* the marks of a full log, or one entry */
	SMALL_MESSAGE_BYTES = 250,
	N_CALLS = FETCH_SLOTS + LOG_PULL_SLOTS, /* the pulls come last */
};

struct replica {
	struct rollout_record record;
	struct view *view;
	mono_t next_view_at, wake_at;
	bool is_view_due, is_fetching;
	struct log_pull pull;
	struct bundle_fetch fetch;
	uint64_t calls[N_CALLS]; /* serial numbers; 0: not in flight */
	int64_t serve_full_at_ns;
	mono_t log_at, bundle_at; /* when it had them */
};

struct replicas {
	struct bundle_id bundle;
	mono_t published_at; /* zero: not yet */
	size_t coordinator, n_confirmed;
	uint64_t n_calls, n_chunk_bytes;
	struct replica all[];
};

static void advance_replica(struct world *world, size_t host);

static void schedule_script(struct world *world, size_t host, mono_t at, struct script script)
{
	net_push(world, &(struct coming){
				.at = at, .kind = COMING_SCRIPT, .host = host, .script = script });
}

static void publish_record(struct world *world, size_t host)
{
	uint8_t bytes[SUMMARY_RECORD_MAX_BYTES];
	const struct swim_event event = {
		.kind = SWIM_PUBLISH,
		.key = fact_record_key(RECORD_ROLLOUT),
		.bytes = rollout_record_pack(&world->replicas->all[host].record, bytes),
	};

	world_step(world, host, &event);
}

static bool replica_is_behind(const struct replicas *replicas, size_t host)
{
	const struct replica *replica = &replicas->all[host];

	return replicas->published_at.ns != 0 && (replica->log_at.ns == 0 || replica->is_fetching);
}

/* ---- progress ---- */

static void on_bundle_checked(struct world *world, size_t host, const struct script *script)
{
	(void)script;
	world->replicas->all[host].record.result = RESULT_CHECKED;
	publish_record(world, host);
}

static void on_bundle_saved(struct world *world, size_t host, const struct script *script)
{
	struct replica *replica = &world->replicas->all[host];

	(void)script;
	replica->bundle_at = world->now;
	replica->record.bundles[0] = bundle_id_short(&world->replicas->bundle);
	publish_record(world, host);
	schedule_script(world, host, mono_add_ms(world->now, CHECK_MS),
			(struct script){ .fn = on_bundle_checked });
}

static void merge_new_log(struct world *world, size_t host)
{
	struct replica *replica = &world->replicas->all[host];

	replica->log_at = world->now;
	replica->record.log_digest = NEW_DIGEST;
	replica->is_fetching = world->replicas->bundle.n_bytes > 0;
	if (replica->is_fetching)
		bundle_fetch_init(&replica->fetch, &world->replicas->bundle, &world->rng);
	publish_record(world, host);
}

/* ---- RPCs ---- */

static void send_rpc_message(struct world *world, size_t from, size_t to, size_t n_bytes,
			     struct script script)
{
	if (!world->hosts[to].running || net_apart(world, from, to))
		return;
	mono_t at = links_stream(world, from, to, n_bytes);

	script.peer = from;
	if (at.ns != MONO_NEVER.ns)
		schedule_script(world, to, at, script);
}

/* `value` is a digest or 0 for a pull, and an enum chunk_outcome for a chunk. */
static void on_rpc_result(struct world *world, size_t host, const struct script *result)
{
	struct replica *replica = &world->replicas->all[host];

	if (replica->calls[result->slot] != result->serial)
		return;
	replica->calls[result->slot] = 0;
	if (result->slot >= FETCH_SLOTS) {
		log_pull_done(&replica->pull, result->slot - FETCH_SLOTS, result->value != 0,
			      world->now);
		if (result->value > replica->record.log_digest)
			merge_new_log(world, host);
	} else if (bundle_fetch_done(&replica->fetch, result->slot,
				     (enum chunk_outcome)result->value, world->now) &&
		   bundle_fetch_is_complete(&replica->fetch)) {
		replica->is_fetching = false;
		memset(replica->calls, 0, sizeof(replica->calls));
		schedule_script(world, host, mono_add_ms(world->now, SAVE_MS),
				(struct script){ .fn = on_bundle_saved });
	}
	advance_replica(world, host);
}

/* For a chunk, `value` is its size. */
static void on_rpc_request(struct world *world, size_t host, const struct script *request)
{
	struct replica *replica = &world->replicas->all[host];
	struct script result = { on_rpc_result, .slot = request->slot, .serial = request->serial };
	size_t n_bytes = SMALL_MESSAGE_BYTES;

	if (request->slot >= FETCH_SLOTS) {
		result.value = replica->record.log_digest;
		n_bytes = LOG_MESSAGE_BYTES;
	} else if (bundle_fetch_may_serve(&replica->serve_full_at_ns, request->value, world->now)) {
		MUST(replica->bundle_at.ns != 0);
		result.value = CHUNK_OK;
		n_bytes += request->value;
		world->replicas->n_chunk_bytes += request->value;
	} else {
		result.value = CHUNK_BUSY;
	}
	send_rpc_message(world, host, request->peer, n_bytes, result);
}

static void start_rpc(struct world *world, size_t host, const struct view_member *source,
		      size_t slot, size_t n_chunk_bytes)
{
	uint64_t serial = world->replicas->all[host].calls[slot] = ++world->replicas->n_calls;

	send_rpc_message(world, host, world_host_of(world, &source->id),
			 n_chunk_bytes ? SMALL_MESSAGE_BYTES : LOG_MESSAGE_BYTES,
			 (struct script){ on_rpc_request, 0, slot, serial, n_chunk_bytes });
	schedule_script(world, host, mono_add_ms(world->now, RPC_TIMEOUT_MS),
			(struct script){ on_rpc_result, 0, slot, serial,
					 n_chunk_bytes ? CHUNK_FAILED : 0 });
}

/* ---- timers and views ---- */

static void on_replica_timer(struct world *world, size_t host, const struct script *script)
{
	(void)script;
	if (world->replicas->all[host].wake_at.ns == world->now.ns)
		advance_replica(world, host);
}

static void advance_replica(struct world *world, size_t host)
{
	struct replica *replica = &world->replicas->all[host];
	const struct view_member *source;
	struct chunk_request request;
	size_t slot;

	if (!replica_is_behind(world->replicas, host)) {
		view_unref(TAKE(replica->view));
		return;
	}
	log_pull_update(&replica->pull, replica->view, replica->record.log_digest, world->now);
	while ((source = log_pull_next(&replica->pull, replica->view, world->now, &slot)))
		start_rpc(world, host, source, FETCH_SLOTS + slot, 0);
	while (replica->is_fetching &&
	       bundle_fetch_next(&replica->fetch, replica->view, world->now, &request))
		start_rpc(world, host, request.source, request.slot, request.n_bytes);
	replica->wake_at = replica->pull.wake_at;
	if (replica->is_fetching)
		replica->wake_at =
			mono_min(replica->wake_at, mono_add_ms(world->now, FETCH_TICK_MS));
	if (replica->wake_at.ns != MONO_NEVER.ns)
		schedule_script(world, host, replica->wake_at,
				(struct script){ .fn = on_replica_timer });
}

static void on_replica_view(struct world *world, size_t host, const struct script *script)
{
	struct replica *replica = &world->replicas->all[host];

	(void)script;
	replica->is_view_due = false;
	view_unref(replica->view);
	replica->view = groups_view(world->hosts[host].groups, NULL);
	MUST(replica->view);
	replica->next_view_at =
		mono_add_ms(world->now, VIEW_MS + (int64_t)replica->view->n_members / 10);
	advance_replica(world, host);
}

static void on_replica_view_changed(struct world *world, size_t host)
{
	struct replica *replica = &world->replicas->all[host];

	if (replica->is_view_due || !replica_is_behind(world->replicas, host))
		return;
	replica->is_view_due = true;
	schedule_script(world, host, mono_max(world->now, replica->next_view_at),
			(struct script){ .fn = on_replica_view });
}

/* ---- the interface ---- */

void replicas_open(struct world *world)
{
	world->replicas =
		calloc(1, sizeof(struct replicas) + world->n_hosts * sizeof(struct replica));
	MUST(world->replicas);
	world->view_changed = on_replica_view_changed;
	for (size_t i = 0; i < world->n_hosts; i++) {
		log_pull_init(&world->replicas->all[i].pull, &world->rng);
		world->replicas->all[i].record.log_digest = OLD_DIGEST;
		publish_record(world, i);
	}
}

void replicas_close(struct world *world)
{
	for (size_t i = 0; i < world->n_hosts; i++) {
		log_pull_fini(&world->replicas->all[i].pull);
		view_unref(world->replicas->all[i].view);
	}
	world->view_changed = NULL;
	free(TAKE(world->replicas));
}

void replicas_publish(struct world *world, size_t coordinator, uint32_t n_bytes)
{
	struct replicas *replicas = world->replicas;

	replicas->bundle = (struct bundle_id){ .hash = { 1 }, .n_bytes = n_bytes };
	replicas->coordinator = coordinator;
	replicas->published_at = replicas->all[coordinator].log_at = world->now;
	replicas->all[coordinator].record.log_digest = NEW_DIGEST;
	if (n_bytes > 0)
		on_bundle_saved(world, coordinator, NULL);
	else
		publish_record(world, coordinator);
}

static int64_t later_progress(int64_t ms, mono_t at, mono_t since)
{
	return ms < 0 || at.ns == 0 ? -1 : MAX(ms, mono_diff_ms(at, since));
}

static bool coordinator_has_all_records(struct world *world)
{
	struct replicas *replicas = world->replicas;
	struct host *coordinator = &world->hosts[replicas->coordinator];

	if (!coordinator->view)
		coordinator->view = groups_view(coordinator->groups, NULL);
	for (; replicas->n_confirmed < world->n_hosts; replicas->n_confirmed++) {
		const struct host *host = &world->hosts[replicas->n_confirmed];
		const struct view_member *member = view_member_by_id(coordinator->view, &host->id);
		struct rollout_record record;

		if (host_up(host) &&
		    !(member && rollout_record_read(member, &record) &&
		      record.log_digest == NEW_DIGEST &&
		      (replicas->bundle.n_bytes == 0 || record.result == RESULT_CHECKED)))
			return false;
	}
	return true;
}

struct replicas_progress replicas_progress(struct world *world)
{
	const struct replicas *replicas = world->replicas;
	struct replicas_progress progress = { .n_chunk_bytes = replicas->n_chunk_bytes };

	for (size_t i = 0; i < world->n_hosts; i++) {
		if (!host_up(&world->hosts[i]))
			continue;
		progress.log_ms = later_progress(progress.log_ms, replicas->all[i].log_at,
						 replicas->published_at);
		progress.bundle_ms = later_progress(progress.bundle_ms, replicas->all[i].bundle_at,
						    replicas->published_at);
	}
	progress.is_confirmed =
		(replicas->bundle.n_bytes > 0 ? progress.bundle_ms : progress.log_ms) >= 0 &&
		coordinator_has_all_records(world);
	return progress;
}
