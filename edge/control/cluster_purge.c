/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_purge: cluster-wide cache purges. A purge is issued as a cluster event, which reaches
 * every edge in order, including this one. Each edge applies it with the issuing member as its
 * source, so the stores themselves record how far they have got with each member.
 */
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "edge/control/control_priv.h"
#include "edge/control/purge_event.h"

enum { SOURCE_BYTES = sizeof(PURGE_SOURCE_MEMBER) + (size_t)2 * MEMBER_ID_BYTES };

static struct span source_name(const struct member_id *owner, char name[SOURCE_BYTES])
{
	memcpy(name, PURGE_SOURCE_MEMBER, sizeof(PURGE_SOURCE_MEMBER));
	hex_write(span_of(owner->bytes, MEMBER_ID_BYTES), name + sizeof(PURGE_SOURCE_MEMBER) - 1);
	return span_str(name);
}

static bool source_read(const char *name, struct member_id *ret_owner)
{
	struct span text = span_str(name);

	return span_starts(text, SPAN_LIT(PURGE_SOURCE_MEMBER)) &&
	       hex_read(span_from(text, sizeof(PURGE_SOURCE_MEMBER) - 1), ret_owner->bytes,
			MEMBER_ID_BYTES);
}

/* ---- applying events ---- */

/* A purge in progress, issued here or by another edge. Those left at shutdown are freed then. */
struct deed {
	LIST_ENTRY(deed) link;
	struct control *control;
	control_purged_fn fn; /* NULL: no request is waiting */
	void *arg;
	struct member_id owner;
	uint64_t number;
};

static struct deed *deed_new(struct control *control, control_purged_fn fn, void *arg)
{
	struct deed *deed = calloc(1, sizeof(*deed));

	if (!deed)
		return NULL;
	deed->control = control;
	deed->fn = fn;
	deed->arg = arg;
	LIST_INSERT_HEAD(&control->deeds, deed, link);
	return deed;
}

static void deed_free(struct deed *deed)
{
	LIST_REMOVE(deed, link);
	free(deed);
}

static void deed_answer(const struct deed *deed, const struct control_purged *purged)
{
	struct control_purged said = *purged;

	said.number = deed->number;
	if (deed->fn)
		deed->fn(deed->control, deed->arg, &said);
}

/* An edge without a disk cache starts empty, and has nothing to revalidate. */
static bool has_stored(const struct edge_plan *plan)
{
	struct cache_stats stats;

	for (size_t i = 0; i < plan->edge->n_stores; i++) {
		cache_stats(plan->caches[i], &stats);
		if (stats.n_objects || plan->edge->stores[i].disk.set)
			return true;
	}
	return false;
}

/* Marks everything for revalidation. That replaces all purges of `source` up to `number`; SPAN_NONE
 * means of any source. */
static int doubt(const struct edge_plan *plan, struct span source, uint64_t number)
{
	const struct edge_purge all = {
		.kind = PURGE_ALL, .how = PURGE_DOUBTED, .source = source, .number = number
	};
	char reterr[EDGE_PURGE_ERROR_MAX];
	unsigned n;

	return err_pass(MIN(edge_purge(plan, &all, &n, reterr), 0));
}

static void say_doubt(const struct edge_plan *plan, const char *why)
{
	if (has_stored(plan))
		LOG_WARN("cache.doubted", kv_str("why", why),
			 kv_str("then", "every cached object is revalidated before it is served"));
}

/* A store that was added since the last purge has missed the earlier ones, so its contents are
 * revalidated. So is everything if a URL's cache key is too long for a purge record: that purge
 * would fail for ever, and block those after it. */
static int purge_follow(const struct edge_plan *plan, const struct edge_purge *purge,
			unsigned *ret_n)
{
	char reterr[EDGE_PURGE_ERROR_MAX];
	int r = edge_purge(plan, purge, ret_n, reterr);

	if (r == EDGE_PURGE_GAP) {
		r = doubt(plan, purge->source, purge->after);
		if (r >= 0)
			r = edge_purge(plan, purge, ret_n, reterr);
	}
	if (r == -EINVAL) /* its host is not served here */
		r = edge_purge_pass(plan, purge);
	if (r == -EMSGSIZE) {
		say_doubt(plan, "too_long");
		r = doubt(plan, purge->source, purge->number);
	}
	return r == EDGE_PURGE_GAP ? err_new(-EAGAIN) : err_pass(MIN(r, 0));
}

/* An event from a later version. A purge that cannot be parsed may refer to any cached response. */
static int unknown_follow(const struct edge_plan *plan, const struct cluster_todo *todo,
			  const struct edge_purge *purge)
{
	LOG_WARN("cluster.event_unknown", kv_uint("kind", todo->kind));
	if (todo->kind != CLUSTER_PURGE)
		return err_pass(edge_purge_pass(plan, purge));
	say_doubt(plan, "unknown");
	return err_pass(doubt(plan, purge->source, purge->number));
}

static int todo_do(struct control *control, const struct cluster_todo *todo, unsigned *ret_n)
{
	char name[SOURCE_BYTES];
	struct edge_purge purge = { .kind = PURGE_ALL };
	int r = 0;

	*ret_n = 0;
	if (!daemon_is_settled(&control->daemon))
		return err_new(-EAGAIN);
	if (todo->doubt) {
		say_doubt(control->plan, todo->doubt);
		r = doubt(control->plan, SPAN_NONE, 0);
	}
	if (r < 0 || todo->number == 0)
		return err_pass(r);
	bool known = todo->kind == CLUSTER_PURGE && purge_event_read(todo->bytes, &purge);
	purge.source = source_name(&todo->owner, name);
	purge.number = todo->number;
	purge.after = todo->after;
	if (!known)
		return err_pass(unknown_follow(control->plan, todo, &purge));
	r = purge_follow(control->plan, &purge, ret_n);
	LOG_INFO("cache.purge", kv_str("kind", purge_kind_names[purge.kind]),
		 kv_span("what", purge.text), kv_bool("soft", purge.how != PURGE_GONE),
		 kv_span("source", purge.source), kv_uint("number", purge.number),
		 kv_uint("records", *ret_n));
	return err_pass(r);
}

static void tell(const struct control *control, const struct member_id *owner, uint64_t number,
		 int r)
{
	if (control->daemon.cluster && cluster_done(control->daemon.cluster, owner, number, r) < 0)
		LOG_ERROR("cluster.event_untold", kv_uint("number", number));
}

/* A failed disk write does not hold up later purges. The position is stored on the same disk, so
 * the purge is requested again after a restart. */
static void on_lasting(struct control *control, void *arg, const struct control_purged *purged)
{
	struct deed *deed = arg;

	tell(control, &deed->owner, deed->number, 0);
	deed_answer(deed, purged);
	deed_free(deed);
}

static void on_todo(const struct cluster_todo *todo, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct deed *deed = todo->token ? todo->token : deed_new(control, NULL, NULL);
	struct control_purged failed = { .r = -ENOMEM };
	unsigned n = 0;

	if (deed && (todo->number || !todo->token)) {
		deed->owner = todo->owner;
		deed->number = todo->number;
		failed.r = todo_do(control, todo, &n);
	}
	if (deed && failed.r == 0) {
		control_purge_last(control, n, on_lasting, deed);
		return;
	}
	if (todo->number || !todo->token)
		tell(control, &todo->owner, todo->number, failed.r); /* it is delivered again */
	if (deed) {
		deed_answer(deed, &failed);
		deed_free(deed);
	}
}

void control_events_forget(struct control *control)
{
	struct deed *deed;

	LIST_FOREACH (deed, &control->deeds, link)
		deed->fn = NULL;
}

void control_events_stop(struct control *control)
{
	struct deed *deed;

	while ((deed = LIST_FIRST(&control->deeds)))
		deed_free(deed);
}

/* ---- issuing ---- */

int control_purge_all(struct control *control, const struct edge_purge *purge, char *reterr,
		      control_purged_fn fn, void *arg)
{
	struct buf bytes;

	if (!daemon_is_settled(&control->daemon))
		return err_pass(control_purge_refuse(reterr));
	int r = edge_purge_check(control->plan, purge, reterr);
	if (r < 0)
		return err_pass(r);
	struct deed *deed = deed_new(control, fn, arg);
	if (!deed)
		return err_new(-ENOMEM);
	buf_init(&bytes, CLUSTER_EVENT_BYTES);
	purge_event_put(&bytes, purge);
	r = bytes.failed
		    ? err_new(-ENOMEM)
		    : cluster_issue(control->daemon.cluster, CLUSTER_PURGE, buf_span(&bytes), deed);
	buf_fini(&bytes);
	if (r < 0)
		deed_free(deed);
	return err_pass(r);
}

/* ---- positions ---- */

static struct cluster_position *find(struct cluster_position *all, size_t n,
				     const struct member_id *owner)
{
	for (size_t i = 0; i < n; i++) {
		if (member_id_equal(&all[i].owner, owner))
			return &all[i];
	}
	return NULL;
}

/* A crash may have come between two stores, so the lowest position counts and later purges are
 * repeated. A store without a position for an owner is empty, or is revalidated from now on. */
static void positions_settle(const struct control *control, const struct cluster_position *all,
			     size_t n)
{
	for (size_t i = 0; i < n; i++) {
		char name[SOURCE_BYTES];

		(void)doubt(control->plan, source_name(&all[i].owner, name), all[i].number);
	}
}

static size_t positions_read(const struct control *control, struct cluster_position *all)
{
	const struct edge_plan *plan = control->plan;
	size_t n = 0;

	for (size_t i = 0; i < plan->edge->n_stores; i++) {
		const struct purge_sources *sources = cache_purge_sources(plan->caches[i]);

		for (size_t k = 0; k < sources->n; k++) {
			struct cluster_position at = { .number = sources->at[k].number };
			if (!source_read(sources->at[k].name, &at.owner))
				continue;
			struct cluster_position *known = find(all, n, &at.owner);
			if (known)
				known->number = MIN(known->number, at.number);
			else if (n < PURGE_SOURCES_MAX)
				all[n++] = at;
		}
	}
	return n;
}

int control_events_start(struct control *control, struct cluster_doer *ret_doer,
			 struct cluster_position **ret_positions)
{
	struct cluster_position *positions = calloc(PURGE_SOURCES_MAX, sizeof(*positions));

	if (!positions)
		return err_new(-ENOMEM);
	size_t n = positions_read(control, positions);
	positions_settle(control, positions, n);
	*ret_doer = (struct cluster_doer){
		.mailbox = &control->daemon.mailbox,
		.fn = on_todo,
		.arg = control,
		.positions = positions,
		.n_positions = n,
		.keep_ms = control->first->edge->purge.keep_ms,
		.strict_ms = (uint32_t)control->first->edge->purge.strict_ms,
	};
	*ret_positions = positions;
	return 0;
}
