/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_purge: a purge is issued as a cluster event, which reaches every edge in order, including
 * this one. Each edge applies it with the issuing member as its source, so the stores themselves
 * record how far they have got with each member.
 */
#include "edge/purge/cluster_purge.h"

#include <stdio.h>

#include "cluster/events/purge_events.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/state/saved_state.h"
#include "daemon/problems/problem.h"

/* After a start, the wait for other members to report the purges that this edge has missed. */
struct purge_catch_up {
	char awaited[CLUSTER_AWAITED_BYTES]; /* empty: the wait is over */
	bool is_logged;                      /* with the current `awaited` */
	mono_t until;
	struct loop_timer timer;
	struct problem_source problems;
};

struct cluster_purge {
	const struct edge_env *env;
	struct upgrade_link *link;
	struct local_purge *local;
	LIST_HEAD(, pending_purge) pending;
	struct purge_sources positions; /* of each member */
	uint64_t horizon_us;            /* see cache_set_horizon() */
	int64_t booted_us; /* the wall time of MONO_ZERO, which later clock steps do not move */
	struct purge_catch_up catch_up;
};

/* ---- the event's format ---- */

/* The format is one letter for the kind, one for the mode, and the text. If the purge is limited to
 * services, a line with SCOPES_LETTER and the scopes comes first. */

enum { HEAD_BYTES = 2, SCOPES_LETTER = 's' };

/* Indexed by purge_kind and purge_mode. Journals and the wire hold them, so they never change. */
static const char kinds[] = "upta", hows[] = "gsd";

void purge_event_put(struct buf *out, const struct edge_purge *purge)
{
	if (purge->scopes.len) {
		buf_add_byte(out, SCOPES_LETTER);
		buf_add(out, purge->scopes);
		buf_add_byte(out, '\n');
	}
	buf_add_byte(out, (uint8_t)kinds[purge->kind]);
	buf_add_byte(out, (uint8_t)hows[purge->how]);
	buf_add(out, purge->text);
}

bool purge_event_read(struct span bytes, struct edge_purge *ret_purge)
{
	struct span scopes = SPAN_NONE;

	if (bytes.len && bytes.at[0] == SCOPES_LETTER) {
		bytes = span_from(bytes, 1);
		if (!span_cut(&bytes, '\n', &scopes) || scopes.len == 0 || scopes.len >= SCOPES_MAX)
			return false;
	}
	const char *kind =
		bytes.len >= HEAD_BYTES && bytes.at[0] ? strchr(kinds, bytes.at[0]) : NULL;
	const char *how = bytes.len >= HEAD_BYTES && bytes.at[1] ? strchr(hows, bytes.at[1]) : NULL;

	if (!kind || !how || bytes.len > HEAD_BYTES + PURGE_MAX_BYTES)
		return false;
	*ret_purge = (struct edge_purge){ .kind = (enum purge_kind)(kind - kinds),
					  .how = (enum purge_mode)(how - hows),
					  .text = span_from(bytes, HEAD_BYTES),
					  .scopes = scopes };
	return true;
}

/* ---- source names ---- */

enum { SOURCE_BYTES = sizeof(PURGE_SOURCE_MEMBER) + (size_t)2 * MEMBER_ID_BYTES };

static struct span member_source_name(const struct member_id *owner, char name[SOURCE_BYTES])
{
	memcpy(name, PURGE_SOURCE_MEMBER, sizeof(PURGE_SOURCE_MEMBER));
	hex_write(span_of(owner->bytes, MEMBER_ID_BYTES), name + sizeof(PURGE_SOURCE_MEMBER) - 1);
	return span_str(name);
}

static bool parse_member_source(const char *name, struct member_id *ret_owner)
{
	struct span text = span_str(name);

	return span_starts(text, SPAN_LIT(PURGE_SOURCE_MEMBER)) &&
	       hex_read(span_from(text, sizeof(PURGE_SOURCE_MEMBER) - 1), ret_owner->bytes,
			MEMBER_ID_BYTES);
}

/* ---- applying events ---- */

/* A purge in progress, issued here or by another edge. Those left at shutdown are freed then. */
struct pending_purge {
	LIST_ENTRY(pending_purge) link;
	struct cluster_purge *purges;
	purge_done_fn fn; /* NULL: no request is waiting */
	void *arg;
	struct member_id owner;
	uint64_t number;
};

static struct pending_purge *pending_purge_new(struct cluster_purge *purges, purge_done_fn fn,
					       void *arg)
{
	struct pending_purge *pending = calloc(1, sizeof(*pending));

	if (!pending)
		return NULL;
	pending->purges = purges;
	pending->fn = fn;
	pending->arg = arg;
	LIST_INSERT_HEAD(&purges->pending, pending, link);
	return pending;
}

static void pending_purge_free(struct pending_purge *pending)
{
	LIST_REMOVE(pending, link);
	free(pending);
}

static void pending_purge_reply(const struct pending_purge *pending,
				const struct purge_result *purged)
{
	struct purge_result result = *purged;

	result.number = pending->number;
	if (pending->fn)
		pending->fn(pending->arg, &result);
}

/* An edge without a disk cache starts empty, and has nothing to revalidate. */
static bool may_have_cached(const struct edge_config *config)
{
	struct cache_stats stats;

	for (size_t i = 0; i < config->edge->n_stores; i++) {
		cache_stats(config->caches[i], &stats);
		if (stats.n_objects || config->edge->stores[i].disk.set)
			return true;
	}
	return false;
}

/* Marks everything for revalidation. That replaces all purges of `source` up to `number`. */
static int revalidate_stores(const struct edge_config *config, struct span source, uint64_t number)
{
	const struct edge_purge all = {
		.kind = PURGE_ALL, .how = PURGE_MODE_REVALIDATE, .source = source, .number = number
	};
	char reterr[EDGE_PURGE_ERROR_MAX];
	unsigned n;

	return err_pass(MIN(edge_purge(config, &all, &n, reterr), 0));
}

static void log_revalidation(const struct edge_config *config, const char *why)
{
	if (may_have_cached(config))
		LOG_WARN("cache.doubted", kv_str("why", why),
			 kv_str("then", "every cached object is revalidated before it is served"));
}

/* A store that was added since the last purge has missed the earlier ones, so its contents are
 * revalidated. So is everything if a URL's cache key is too long for a purge record: that purge
 * would fail for ever, and block those after it. */
static int apply_cluster_purge(const struct edge_config *config, const struct edge_purge *purge,
			       unsigned *ret_n)
{
	char reterr[EDGE_PURGE_ERROR_MAX];
	int r = edge_purge(config, purge, ret_n, reterr);

	if (r == EDGE_PURGE_GAP) {
		r = revalidate_stores(config, purge->source, purge->after);
		if (r >= 0)
			r = edge_purge(config, purge, ret_n, reterr);
	}
	if (r == -EINVAL) /* its host is not served here */
		r = edge_purge_skip(config, purge);
	if (r == -EMSGSIZE) {
		log_revalidation(config, "too_long");
		r = revalidate_stores(config, purge->source, purge->number);
	}
	return r == EDGE_PURGE_GAP ? err_new(-EAGAIN) : err_pass(MIN(r, 0));
}

/* An event from a later version. A purge that cannot be parsed may refer to any cached response. */
static int apply_unknown_event(struct cluster_purge *purges, const struct cluster_task *task,
			       const struct edge_purge *purge)
{
	const struct edge_config *config = purges->env->config;

	LOG_WARN("cluster.event_unknown", kv_uint("kind", task->kind));
	if (task->kind != CLUSTER_PURGE)
		return err_pass(edge_purge_skip(config, purge));
	log_revalidation(config, "unknown");
	upgrade_link_relay(purges->link, NULL, 0);
	return err_pass(revalidate_stores(config, purge->source, purge->number));
}

/* An edge that has applied the event after the gap has also dealt with the gap, so its objects need
 * no revalidation here (edge/cache/coherence.h). */
static int revalidate_for_gap(const struct cluster_purge *purges, const struct cluster_task *task)
{
	const struct edge_config *config = purges->env->config;
	struct purge all = { .kind = PURGE_ALL, .mode = PURGE_MODE_REVALIDATE };
	char name[SOURCE_BYTES];
	uint64_t number;
	int r = 0;

	if (strcmp(task->revalidate, "isolated") == 0 &&
	    !purges->env->initial->edge->purge.strict_ms) {
		for (size_t i = 0; i < config->edge->n_stores; i++)
			cache_doubt(config->caches[i]);
		return 0;
	}
	/* If the issuer lost its log, another edge may have seen no gap at all. */
	if (task->number && strcmp(task->revalidate, "behind") == 0)
		all.mark = purge_marks_make(member_source_name(&task->issuer, name), task->number);
	for (size_t i = 0; r == 0 && i < config->edge->n_stores; i++)
		r = cache_purge(config->caches[i], &all, &number);
	return err_pass(r);
}

static int apply_cluster_task(struct cluster_purge *purges, const struct cluster_task *task,
			      unsigned *ret_n)
{
	char name[SOURCE_BYTES];
	struct edge_purge purge = { .kind = PURGE_ALL };
	int r = 0;

	*ret_n = 0;
	if (!upgrade_link_may_purge(purges->link))
		return err_new(-EAGAIN);
	if (task->revalidate) {
		log_revalidation(purges->env->config, task->revalidate);
		upgrade_link_relay(purges->link, NULL, 0);
		r = revalidate_for_gap(purges, task);
	}
	if (r < 0 || task->number == 0)
		return err_pass(r);
	bool known = task->kind == CLUSTER_PURGE && purge_event_read(task->bytes, &purge);
	purge.source = member_source_name(&task->issuer, name);
	purge.number = task->number;
	purge.after = task->previous;
	if (!known)
		return err_pass(apply_unknown_event(purges, task, &purge));
	r = apply_cluster_purge(purges->env->config, &purge, ret_n);
	upgrade_link_relay(purges->link, &purge, *ret_n);
	edge_purge_log(purges->env->config, &purge, *ret_n);
	return err_pass(r);
}

static void confirm_cluster_task(const struct cluster_purge *purges, const struct member_id *owner,
				 uint64_t number, int r)
{
	if (purges->env->daemon->cluster &&
	    cluster_done(purges->env->daemon->cluster, owner, number, r) < 0)
		LOG_ERROR("cluster.event_untold", kv_uint("number", number));
}

/* A failed disk write does not hold up later purges. The position is stored on the same disk, so
 * the purge is requested again after a restart. */
static void on_cluster_purge_synced(void *arg, const struct purge_result *purged)
{
	struct pending_purge *pending = arg;

	confirm_cluster_task(pending->purges, &pending->owner, pending->number, 0);
	pending_purge_reply(pending, purged);
	pending_purge_free(pending);
}

/* After a failure, a new store finds the gap with that member's next purge. */
static void remember_purge_position(struct cluster_purge *purges, const struct member_id *issuer,
				    uint64_t number)
{
	char name[SOURCE_BYTES];

	if (number)
		(void)purge_sources_update(&purges->positions, member_source_name(issuer, name),
					   number);
}

static void on_cluster_purge_task(const struct cluster_task *task, void *arg)
{
	struct cluster_purge *purges = arg;
	struct pending_purge *pending =
		task->token ? task->token : pending_purge_new(purges, NULL, NULL);
	struct purge_result failed = { .r = -ENOMEM };
	unsigned n = 0;

	if (pending && (task->number || !task->token)) {
		pending->owner = task->issuer;
		pending->number = task->number;
		failed.r = apply_cluster_task(purges, task, &n);
	}
	if (pending && failed.r == 0) {
		remember_purge_position(purges, &task->issuer, task->number);
		local_purge_sync(purges->local, n, on_cluster_purge_synced, pending);
		return;
	}
	if (task->number || !task->token)
		confirm_cluster_task(purges, &task->issuer, task->number,
				     failed.r); /* it is delivered again */
	if (pending) {
		pending_purge_reply(pending, &failed);
		pending_purge_free(pending);
	}
}

void cluster_purge_cancel(struct cluster_purge *purges)
{
	struct pending_purge *pending;

	LIST_FOREACH (pending, &purges->pending, link)
		pending->fn = NULL;
}

struct cluster_purge *cluster_purge_new(const struct edge_env *env, struct upgrade_link *link,
					struct local_purge *local)
{
	struct cluster_purge *purges = malloc(sizeof(*purges));

	if (purges)
		*purges = (struct cluster_purge){ .env = env, .link = link, .local = local };
	return purges;
}

void cluster_purge_free(struct cluster_purge *purges)
{
	struct pending_purge *pending;

	if (!purges)
		return;
	while ((pending = LIST_FIRST(&purges->pending)))
		pending_purge_free(pending);
	purge_sources_fini(&purges->positions);
	loop_timer_stop(&purges->catch_up.timer);
	problem_source_remove(&purges->catch_up.problems);
	free(purges);
}

/* ---- issuing ---- */

int cluster_purge_run(struct cluster_purge *purges, const struct edge_purge *purge, char *reterr,
		      purge_done_fn fn, void *arg)
{
	if (!upgrade_link_may_purge(purges->link))
		return err_pass(edge_purge_refuse(reterr));
	int r = edge_purge_check(purges->env->config, purge, reterr);
	return err_pass(r < 0 ? r : cluster_purge_issue(purges, purge, fn, arg));
}

int cluster_purge_issue(struct cluster_purge *purges, const struct edge_purge *purge,
			purge_done_fn fn, void *arg)
{
	struct pending_purge *pending = pending_purge_new(purges, fn, arg);
	struct buf bytes;

	if (!pending)
		return err_new(-ENOMEM);
	buf_init(&bytes, CLUSTER_EVENT_BYTES);
	purge_event_put(&bytes, purge);
	int r = bytes.failed ? err_new(-ENOMEM)
			     : cluster_issue(purges->env->daemon->cluster, CLUSTER_PURGE,
					     buf_span(&bytes), pending);
	buf_fini(&bytes);
	if (r < 0)
		pending_purge_free(pending);
	return err_pass(r);
}

/* ---- the horizon (cluster/events/purge_horizon.c) ---- */

/* Responses from before the horizon are revalidated. If that fails, the client gets an error while
 * the edge waits for other members, and the stored response afterwards. */

enum { CATCH_UP_MAX_MS = 30000, CATCH_UP_LOG_MS = 1000 };

static void set_store_horizons(const struct cluster_purge *purges)
{
	bool is_strict = purges->catch_up.awaited[0] || purges->env->initial->edge->purge.strict_ms;

	for (size_t i = 0; i < purges->env->config->edge->n_stores; i++)
		cache_set_horizon(purges->env->config->caches[i], purges->horizon_us,
				  is_strict ? CACHE_HOLD_STRICT : CACHE_HOLD_FALLBACK);
}

static bool has_restored_store(const struct cluster_purge *purges)
{
	bool has_disk = false;

	for (size_t i = 0; i < purges->env->config->edge->n_stores; i++)
		has_disk |= cache_is_restored(purges->env->config->caches[i]);
	return has_disk;
}

static bool catch_up_affects_clients(const struct cluster_purge *purges)
{
	return has_restored_store(purges) && purges->catch_up.awaited[0];
}

static void catch_up_report(struct problem_list *list, void *arg)
{
	const struct cluster_purge *purges = arg;

	if (catch_up_affects_clients(purges))
		problem_add(
			list, PROBLEM_WARNING, "cache",
			"Edge {member} has restarted, and waits up to %d s for %s to report "
			"missed purges. Meanwhile, it serves responses from its disk only after "
			"revalidation",
			CATCH_UP_MAX_MS / 1000, purges->catch_up.awaited);
}

static void on_catch_up_timer(void *arg)
{
	struct cluster_purge *purges = arg;
	struct purge_catch_up *catch_up = &purges->catch_up;
	mono_t now = loop_now(purges->env->loop);

	if (!mono_before(now, catch_up->until)) {
		if (catch_up_affects_clients(purges))
			LOG_WARN("cache.purge_wait_timeout",
				 kv_str("waits_for", catch_up->awaited));
		catch_up->awaited[0] = '\0';
		set_store_horizons(purges);
		return;
	}
	if (!catch_up->is_logged && catch_up_affects_clients(purges))
		LOG_WARN("cache.purge_wait", kv_str("waits_for", catch_up->awaited));
	catch_up->is_logged = true;
	loop_timer_set(&catch_up->timer,
		       mono_min(mono_add_ms(now, CATCH_UP_LOG_MS), catch_up->until));
}

static void catch_up_start(struct cluster_purge *purges)
{
	struct purge_catch_up *catch_up = &purges->catch_up;

	*catch_up = (struct purge_catch_up){
		.awaited = "the cluster",
		.until = mono_add_ms(mono_read(), CATCH_UP_MAX_MS),
		.problems = { .fn = catch_up_report, .arg = purges },
	};
	problem_source_add(&catch_up->problems);
	loop_timer_init(&catch_up->timer, purges->env->loop, on_catch_up_timer, purges);
	loop_timer_set(&catch_up->timer, mono_add_ms(mono_read(), CATCH_UP_LOG_MS));
}

static void on_purge_horizon(mono_t horizon, const char *awaited, void *arg)
{
	struct cluster_purge *purges = arg;
	struct purge_catch_up *catch_up = &purges->catch_up;
	uint64_t horizon_us =
		(uint64_t)MAX(purges->booted_us + mono_diff_us(horizon, MONO_ZERO), 0);

	if (catch_up->awaited[0] && strcmp(catch_up->awaited, awaited) != 0) {
		snprintf(catch_up->awaited, sizeof(catch_up->awaited), "%s", awaited);
		catch_up->is_logged = false;
	}
	if (horizon_us < purges->horizon_us) {
		purges->horizon_us = horizon_us;
		LOG_INFO("cache.purge_horizon", kv_uint("revalidate_before", horizon_us / 1000000));
	}
	set_store_horizons(purges);
}

static const struct state_file horizon_file = {
	.format = &format_plain, .mode = 0600, .no_sync = true, .no_retry = true, .is_shared = true
};

const struct purge_sources *cluster_purge_hand_over(const struct cluster_purge *purges)
{
	const uint64_t *horizon_us = &purges->horizon_us;
	char path[SMALL_FILE_PATH_MAX];

	if (purges->env->daemon->cluster && saved_path(SAVED_BESIDE_SOCKET, "horizon", path) == 0 &&
	    state_file_save(&horizon_file, path, span_of(horizon_us, sizeof(*horizon_us))) < 0 &&
	    *horizon_us)
		(void)revalidate_stores(purges->env->config, SPAN_NONE, 0);
	return &purges->positions;
}

/* Issuers keep waiting for an edge during its binary upgrade, so the old horizon stays valid.
 * Without a file, this edge trusts its disk as the old process did, but vouches for nothing. */
static uint64_t initial_horizon_us(const struct cluster_purge *purges, bool *ret_is_inherited)
{
	uint64_t horizon_us = (uint64_t)wall_read_us();
	char path[SMALL_FILE_PATH_MAX];

	*ret_is_inherited = false;
	if (!purges->env->daemon->predecessor ||
	    saved_path(SAVED_BESIDE_SOCKET, "horizon", path) < 0)
		return horizon_us;
	CLEANUP(buf_fini) struct buf saved;
	buf_init(&saved, SMALL_FILE_PATH_MAX);
	int r = state_file_load(&horizon_file, path, &saved);
	*ret_is_inherited = r == 0 && saved.len == sizeof(horizon_us);
	if (*ret_is_inherited)
		memcpy(&horizon_us, saved.at, saved.len);
	(void)state_file_remove(&horizon_file, path);
	return r == -ENOENT ? 0 : horizon_us;
}

/* ---- positions ---- */

static struct cluster_position *find_purge_position(struct cluster_position *all, size_t n,
						    const struct member_id *owner)
{
	for (size_t i = 0; i < n; i++) {
		if (member_id_equal(&all[i].issuer, owner))
			return &all[i];
	}
	return NULL;
}

/* A store that is behind revalidates its contents, and those of edges that are also behind. */
void cluster_purge_align(const struct cluster_purge *purges)
{
	const struct purge_sources *positions = &purges->positions;

	set_store_horizons(purges);
	for (size_t i = 0; i < positions->n; i++)
		(void)revalidate_stores(purges->env->config, span_str(positions->at[i].name),
					positions->at[i].number);
}

/* A crash may have come between two stores, so the lowest position counts and later purges are
 * repeated. */
static size_t read_purge_positions(const struct cluster_purge *purges, struct cluster_position *all)
{
	const struct edge_config *config = purges->env->config;
	size_t n = 0;

	for (size_t i = 0; i < config->edge->n_stores; i++) {
		const struct purge_sources *sources = cache_purge_sources(config->caches[i]);

		for (size_t k = 0; k < sources->n; k++) {
			struct cluster_position at = { .number = sources->at[k].number };
			if (!parse_member_source(sources->at[k].name, &at.issuer))
				continue;
			struct cluster_position *known = find_purge_position(all, n, &at.issuer);
			if (known)
				known->number = MIN(known->number, at.number);
			else if (n < PURGE_SOURCES_MAX)
				all[n++] = at;
		}
	}
	return n;
}

int cluster_purge_start(struct cluster_purge *purges, struct cluster_event_handler *ret_handler,
			struct cluster_position **ret_positions)
{
	struct cluster_position *positions = calloc(PURGE_SOURCES_MAX, sizeof(*positions));

	if (!positions)
		return err_new(-ENOMEM);
	size_t n = read_purge_positions(purges, positions);
	for (size_t i = 0; i < n; i++)
		remember_purge_position(purges, &positions[i].issuer, positions[i].number);
	purges->booted_us = wall_read_us() - mono_diff_us(mono_read(), MONO_ZERO);
	bool is_inherited;
	purges->horizon_us = initial_horizon_us(purges, &is_inherited);
	if (!purges->env->daemon->predecessor) /* a binary upgrade must not fail requests again */
		catch_up_start(purges);
	cluster_purge_align(purges);
	*ret_handler = (struct cluster_event_handler){
		.mailbox = &purges->env->daemon->mailbox,
		.fn = on_cluster_purge_task,
		.on_horizon = on_purge_horizon,
		.arg = purges,
		.positions = positions,
		.n_positions = n,
		/* Other edges rely on a horizon together with its positions, which only a disk
		   keeps. */
		.has_horizon = is_inherited && has_restored_store(purges),
		.horizon = purges->horizon_us
				   ? mono_add_ms(MONO_ZERO,
						 ((int64_t)purges->horizon_us - purges->booted_us) /
								 1000 +
							 1)
				   : HORIZON_UNLIMITED,
		.keep_ms = purges->env->initial->edge->purge.keep_ms,
		.strict_ms = (uint32_t)purges->env->initial->edge->purge.strict_ms,
	};
	*ret_positions = positions;
	return 0;
}
