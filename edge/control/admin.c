/* SPDX-License-Identifier: Apache-2.0
 *
 * admin: the edge's admin routes /status and /purge. Strings from the configuration are valid
 * UTF-8, because libyaml checks them.
 */
#include "edge/control/control_priv.h"

#include "cluster/agent/cluster.h"
#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/obj.h"

static json_t *services_json(const struct control *control)
{
	json_t *services = json_array();

	for (size_t i = 0; i < control->plan->edge->n_services; i++) {
		struct service_report report = control_service_report(control, i);
		json_array_append_new(
			services, json_pack("{s:s, s:s, s:i, s:i, s:i}", "name", report.name,
					    "health", health_state_name(report.health), "share_pct",
					    (int)report.share_pct, "origins", (int)report.n_origins,
					    "origins_up", (int)report.n_origins_up));
	}
	return services;
}

/* The number of the last purge applied from each source. */
static json_t *sources_json(const struct purge_sources *sources)
{
	json_t *all = json_object();

	for (size_t i = 0; all && i < sources->n; i++) {
		const struct purge_source *source = &sources->at[i];
		json_object_set_new(all, source->name, json_integer((json_int_t)source->number));
	}
	return all;
}

static json_t *stores_json(const struct control *control)
{
	const struct edge_plan *plan = control->plan;
	json_t *stores = json_array();

	for (size_t i = 0; i < plan->edge->n_stores; i++) {
		struct cache_stats stats;
		cache_stats(plan->caches[i], &stats);
		json_array_append_new(
			stores,
			json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "name",
				  plan->edge->stores[i].name, "objects",
				  (json_int_t)stats.n_objects, "bytes", (json_int_t)stats.bytes,
				  "evicted", (json_int_t)stats.n_evicted, "flights",
				  (json_int_t)stats.n_flights, "purges", (json_int_t)stats.position,
				  "sources", sources_json(cache_purge_sources(plan->caches[i]))));
	}
	return stores;
}

static void on_status(struct admin_request *request, void *arg)
{
	const struct control *control = arg;
	const struct node_conf *node = &control->plan->edge->node;
	const struct view *view = control->daemon.view;
	CLEANUP(json_drop)
	json_t *root =
		json_pack("{s:s, s:s, s:s, s:s, s:b, s:o, s:o}", "program", "meridian-edge",
			  "version", MERIDIAN_VERSION, "node", node->name, "region", node->region,
			  "draining", control_is_draining(control), "pools",
			  edge_admin_pools_json(control), "services", services_json(control));

	if (root) {
		json_object_set_new(root, "stores", stores_json(control));
		json_object_set_new(root, "probes", prober_to_json(control->prober));
		json_object_set_new(root, "drill_fault",
				    fault_point_to_json(control->daemon.faults));
		json_object_set_new(
			root, "busy_permille",
			busy_to_json(&control->busy, &control->plan->edge->node.capacity));
		json_object_set_new(root, "certificates", control_certificates_json(control));
		json_object_set_new(root, "rescue", control_rescue_json(control));
	}
	if (root && view)
		json_object_set_new(root, "view", view_to_json(view));
	admin_say(request, TAKE(root));
}

/* False unless there is exactly one of url, prefix, tag and all. */
static bool purge_read(const struct admin_request *request, struct edge_purge *ret_purge)
{
	const char *soft = admin_query(request, "soft");
	unsigned n = 0;

	for (unsigned kind = 0; kind < PURGE_N_KINDS; kind++) {
		const char *value = admin_query(request, purge_kind_names[kind]);
		if (!value || !value[0])
			continue;
		ret_purge->kind = (enum purge_kind)kind;
		ret_purge->text = span_str(value);
		n++;
	}
	ret_purge->how = soft && strcmp(soft, "1") == 0 ? PURGE_STALE : PURGE_GONE;
	return n == 1;
}

/* Finds a parameter that would be ignored, so that less is purged than intended; NULL: none. */
static const char *purge_query_fault(const struct admin_request *request,
				     const struct edge_purge *purge)
{
	static const char *const options[] = { "soft", "here", "source", "number", "at" };
	struct span target = span_str(request->target), pair;
	struct span rest = span_from(target, span_find(target, '?') + 1);
	/* A second literal ? shows that the caller has not encoded the URL. */
	bool has_query = purge->kind == PURGE_URL && span_find(rest, '?') < rest.len;
	unsigned n_subjects = 0;

	while (span_cut(&rest, '&', &pair)) {
		struct span name = span_first(pair, span_find(pair, '='));
		bool is_known = span_ieq(name, span_str(purge_kind_names[purge->kind]));

		n_subjects += is_known;
		for (size_t i = 0; i < ARRAY_LEN(options); i++)
			is_known |= span_ieq(name, span_str(options[i]));
		if (!is_known && has_query && pair.len > name.len + 1)
			return "the URL ends at an unencoded &; percent-encode the whole URL, so "
			       "that "
			       "& becomes %26";
	}
	return n_subjects > 1 ? "expected one URL, prefix or tag; send one purge for each" : NULL;
}

/* `source` and `number` must come together. A member's name is reserved for cluster purges. */
static bool source_read(const struct admin_request *request, struct edge_purge *purge)
{
	const char *source = admin_query(request, "source");
	const char *number = admin_query(request, "number");

	purge->source = source ? span_str(source) : SPAN_NONE;
	purge->number = 0;
	if (!source && !number)
		return true;
	if (!source || !source[0] || !number ||
	    !span_to_u64(span_str(number), INT64_MAX, &purge->number) || purge->number == 0 ||
	    span_starts(purge->source, SPAN_LIT(PURGE_SOURCE_MEMBER)))
		return false;
	purge->after = purge->number - 1;
	return true;
}

struct purge_said {
	int r; /* of edge_purge_local() or edge_purge_cluster() */
	const struct control_purged *purged;
	const struct control *control;
	const char *reterr;
};

static json_t *edge_json(const char *name, const char *region, const char *state, bool done)
{
	return json_pack("{s:s, s:s, s:s, s:b}", "name", name, "region", region, "state", state,
			 "confirmed", done);
}

/* Edges whose names this member does not know share one entry, with a `count`. */
static void add_unnamed(json_t *edges, uint32_t count, const char *state, bool done)
{
	json_t *many = edge_json("edges", "other regions", state, done);

	json_object_set_new(many, "count", json_integer(count));
	json_array_append_new(edges, many);
}

static void add_beyond(json_t *edges, const struct view_report *beyond, uint64_t number)
{
	if (beyond->number < number) {
		add_unnamed(edges, beyond->n_edges, "no word yet", false);
		return;
	}
	for (size_t i = 0; i < beyond->n_laggards; i++) {
		const struct view_laggard *laggard = &beyond->laggards[i];

		json_array_append_new(
			edges,
			edge_json(laggard->name, laggard->region,
				  member_state_name(laggard->is_live ? MEMBER_ALIVE : MEMBER_DEAD),
				  false));
	}
	if (beyond->n_lagging > beyond->n_laggards)
		add_unnamed(edges, beyond->n_lagging - (uint32_t)beyond->n_laggards, "not named",
			    false);
	add_unnamed(edges, beyond->n_edges - beyond->n_lagging, "not named", true);
}

/* Lists the edges that have not left, and whether each has confirmed this edge's purge `number`.
 * `done_here`: this edge has applied it, although the view may not show that yet. */
static json_t *edges_json(const struct control *control, uint64_t number, bool done_here)
{
	const struct view *view = control->daemon.view;
	json_t *edges = json_array();

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		bool done = member->confirmed >= number ||
			    (done_here && member == view_member_by_id(view, &view->self));
		if (!(member->roles & ROLE_EDGE) || member->state == MEMBER_LEFT)
			continue;
		json_array_append_new(edges, edge_json(member->name, member->region,
						       member_state_name(member->state), done));
	}
	if (view && view->is_regional)
		add_beyond(edges, &view->beyond, number);
	if (view && view->is_incomplete)
		add_unnamed(edges, 0, "no word yet", false);
	if (view && view->is_joining)
		add_unnamed(edges, 0, "this edge has not joined them yet", false);
	return edges;
}

static void purge_done(struct admin_request *request, void *arg)
{
	const struct purge_said *said = arg;
	const struct control_purged *purged = said->purged;

	if (purged->r == -EAGAIN || purged->r == -ENOMEM) {
		admin_fail(request, 503,
			   purged->number ? "the purge was sent to all edges, but this edge has "
					    "not applied it yet"
					  : "out of memory: nothing was purged");
	} else if (purged->r < 0) {
		admin_fail(request, 503,
			   "purged, but the disk cache could not record the purge; the responses "
			   "may return after a restart");
	} else if (purged->number) {
		admin_say(request, json_pack("{s:i, s:I, s:o}", "records", (int)purged->n_records,
					     "number", (json_int_t)purged->number, "edges",
					     edges_json(said->control, purged->number, true)));
	} else {
		request->content_type = "application/json";
		buf_printf(request->out, "{\"records\":%u}", purged->n_records);
	}
}

static void purge_refused(struct admin_request *request, void *arg)
{
	const struct purge_said *said = arg;

	if (said->r == EDGE_PURGE_KNOWN) {
		request->content_type = "application/json";
		buf_add_str(request->out, "{\"records\":0,\"known\":true}");
		return;
	}
	admin_fail(request,
		   said->r == EDGE_PURGE_GAP ? 409
		   : said->r == -EAGAIN      ? 503
		   : said->r == -ENOMEM      ? 500
					     : 400,
		   said->reterr[0] ? said->reterr
				   : "the purge is too long, or the edge is out of memory");
}

static void on_purged(struct control *control, void *arg, const struct control_purged *purged)
{
	struct purge_said said = { .purged = purged, .control = control };

	admin_answer(arg, purge_done, &said);
}

static void on_purge(struct admin_request *request, void *arg)
{
	struct control *control = arg;
	char reterr[EDGE_PURGE_ERROR_MAX] = "";
	const char *here = admin_query(request, "here");
	struct edge_purge purge;

	if (!purge_read(request, &purge)) {
		admin_fail(request, 400, "expected one of ?url=, ?prefix=, ?tag= and ?all=1");
		return;
	}
	const char *fault = purge_query_fault(request, &purge);
	if (fault || edge_purge_normalize(&purge, reterr) < 0) {
		admin_fail(request, 400, fault ? fault : reterr);
		return;
	}
	if (!source_read(request, &purge)) {
		admin_fail(request, 400,
			   "expected both &source= and &number=, or neither; the number starts at "
			   "1, and the source must not be a member");
		return;
	}
	struct admin_later *later = admin_later(request);
	if (!later) {
		admin_fail(request, 500, "out of memory");
		return;
	}
	/* A caller that numbers its purges sends them to each edge itself. */
	bool only_here =
		!control->daemon.cluster || purge.source.len || (here && strcmp(here, "1") == 0);
	struct purge_said said = {
		.r = (only_here ? control_purge : control_purge_all)(control, &purge, reterr,
								     on_purged, later),
		.reterr = reterr,
	};
	if (said.r != EDGE_PURGE_DONE)
		admin_answer(later, purge_refused, &said);
}

/* GET reports which edges have confirmed a purge that was issued here. */
static void on_purge_page(struct admin_request *request, void *arg)
{
	const char *text = admin_query(request, "number");
	uint64_t number;

	if (request->method != ADMIN_GET)
		on_purge(request, arg);
	else if (!text || !span_to_u64(span_str(text), INT64_MAX, &number))
		admin_fail(request, 400, "expected ?number=, from the response to a purge");
	else
		admin_say(request, json_pack("{s:I, s:o}", "number", (json_int_t)number, "edges",
					     edges_json(arg, number, false)));
}

int edge_admin_pages(struct admin *admin, struct control *control)
{
	int r = admin_page(admin, "/status", ADMIN_GET, on_status, control,
			   "this edge, its origins and the cluster, as JSON");

	if (r == 0)
		r = edge_admin_pools(admin, control);
	if (r == 0)
		r = admin_page(admin, "/purge", ADMIN_GET | ADMIN_POST, on_purge_page, control,
			       "?url=, ?prefix=, ?tag= or ?all=1, and &soft=1: purges cached "
			       "responses on all edges, or marks them stale; &here=1: only this "
			       "edge; &source= and &number=: only this edge, exactly once. GET "
			       "?number=: which edges have confirmed");
	if (r < 0)
		return err_pass(r);
	admin_share(admin, "/status", 0);
	admin_share(admin, "/pools", 0);
	admin_share(admin, "/purge", ROLE_EDGE);
	return 0;
}
