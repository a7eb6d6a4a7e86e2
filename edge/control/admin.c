/* SPDX-License-Identifier: Apache-2.0
 *
 * admin: the edge's admin routes /status and /purge. Strings from the configuration
 * are valid UTF-8, because libyaml checks them.
 */
#include "edge/control/control_priv.h"

#include "cluster/agent/cluster.h"
#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/obj.h"

static json_t *edge_services_json(const struct edge_control *control)
{
	json_t *services = json_array();

	for (size_t i = 0; i < control->config->edge->n_services; i++) {
		struct service_report report = edge_service_report(control, i);
		json_array_append_new(
			services, json_pack("{s:s, s:s, s:i, s:i, s:i}", "name", report.name,
					    "health", health_state_name(report.health), "share_pct",
					    (int)report.share_pct, "origins", (int)report.n_origins,
					    "origins_up", (int)report.n_origins_up));
	}
	return services;
}

/* The number of the last purge applied from each source. */
static json_t *purge_sources_json(const struct purge_sources *sources)
{
	json_t *all = json_object();

	for (size_t i = 0; all && i < sources->n; i++) {
		const struct purge_source *source = &sources->at[i];
		json_object_set_new(all, source->name, json_integer((json_int_t)source->number));
	}
	return all;
}

static json_t *stores_json(const struct edge_control *control)
{
	const struct edge_config *config = control->config;
	json_t *stores = json_array();

	for (size_t i = 0; i < config->edge->n_stores; i++) {
		struct cache_stats stats;
		cache_stats(config->caches[i], &stats);
		json_array_append_new(
			stores,
			json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "name",
				  config->edge->stores[i].name, "objects",
				  (json_int_t)stats.n_objects, "bytes", (json_int_t)stats.bytes,
				  "evicted", (json_int_t)stats.n_evicted, "flights",
				  (json_int_t)stats.n_inflight, "purges",
				  (json_int_t)stats.position, "sources",
				  purge_sources_json(cache_purge_sources(config->caches[i]))));
	}
	return stores;
}

static void on_edge_status_route(struct admin_request *request, void *arg)
{
	const struct edge_control *control = arg;
	const struct node_conf *node = &control->config->edge->node;
	const struct view *view = control->daemon.view;
	CLEANUP(json_drop)
	json_t *root = json_pack("{s:s, s:s, s:s, s:s, s:b, s:o, s:o}", "program", "meridian-edge",
				 "version", MERIDIAN_VERSION, "node", node->name, "region",
				 node->region, "draining", edge_is_draining(control), "pools",
				 edge_pools_json(control), "services", edge_services_json(control));

	if (root) {
		json_object_set_new(root, "stores", stores_json(control));
		json_object_set_new(root, "probes", prober_to_json(control->prober));
		json_object_set_new(root, "drill_fault",
				    fault_injector_to_json(control->daemon.faults));
		json_object_set_new(root, "busy_permille",
				    utilization_to_json(&control->utilization,
							&control->config->edge->node.capacity));
		json_object_set_new(root, "certificates", edge_certificates_json(control));
		json_object_set_new(root, "rescue", edge_rescue_json(control));
	}
	if (root && view)
		json_object_set_new(root, "view", view_to_json(view));
	admin_reply_json(request, TAKE(root));
}

/* False unless there is exactly one of url, prefix, tag and all. */
static bool parse_purge_query(const struct admin_request *request, struct edge_purge *ret_purge)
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
	ret_purge->how = soft && strcmp(soft, "1") == 0 ? PURGE_MODE_STALE : PURGE_MODE_DELETE;
	return n == 1;
}

/* Finds a parameter that would be ignored, so that less is purged than intended; NULL: none. */
static const char *purge_query_error(const struct admin_request *request,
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
static bool parse_purge_source(const struct admin_request *request, struct edge_purge *purge)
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

struct purge_reply {
	int r; /* of edge_purge_local() or edge_purge_cluster() */
	const struct purge_result *purged;
	const struct edge_control *control;
	const char *reterr;
};

static json_t *purge_ack_json(const char *name, const char *region, const char *state, bool done)
{
	return json_pack("{s:s, s:s, s:s, s:b}", "name", name, "region", region, "state", state,
			 "confirmed", done);
}

/* Edges whose names this member does not know share one entry, with a `count`. */
static void add_unnamed_acks(json_t *edges, uint32_t count, const char *state, bool done)
{
	json_t *many = purge_ack_json("edges", "other regions", state, done);

	json_object_set_new(many, "count", json_integer(count));
	json_array_append_new(edges, many);
}

static void add_remote_acks(json_t *edges, const struct view_ack_report *remote, uint64_t number)
{
	if (remote->number < number) {
		add_unnamed_acks(edges, remote->n_edges, "no word yet", false);
		return;
	}
	for (size_t i = 0; i < remote->n_laggards; i++) {
		const struct view_laggard *laggard = &remote->laggards[i];

		json_array_append_new(
			edges, purge_ack_json(laggard->name, laggard->region,
					      member_state_name(laggard->is_live ? MEMBER_ALIVE
										 : MEMBER_DEAD),
					      false));
	}
	if (remote->n_lagging > remote->n_laggards)
		add_unnamed_acks(edges, remote->n_lagging - (uint32_t)remote->n_laggards,
				 "not named", false);
	add_unnamed_acks(edges, remote->n_edges - remote->n_lagging, "not named", true);
}

/* Lists the edges that have not left, and whether each has confirmed this edge's purge `number`.
 * `done_here`: this edge has applied it, although the view may not show that yet. */
static json_t *purge_acks_json(const struct edge_control *control, uint64_t number, bool done_here)
{
	const struct view *view = control->daemon.view;
	json_t *edges = json_array();

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		bool done = member->confirmed >= number ||
			    (done_here && member == view_member_by_id(view, &view->self));
		if (!(member->roles & ROLE_EDGE) || member->state == MEMBER_LEFT)
			continue;
		json_array_append_new(edges,
				      purge_ack_json(member->name, member->region,
						     member_state_name(member->state), done));
	}
	if (view && view->is_regional)
		add_remote_acks(edges, &view->remote_acks, number);
	if (view && view->is_incomplete)
		add_unnamed_acks(edges, 0, "no word yet", false);
	if (view && view->is_joining)
		add_unnamed_acks(edges, 0, "this edge has not joined them yet", false);
	return edges;
}

static void reply_purge_done(struct admin_request *request, void *arg)
{
	const struct purge_reply *reply = arg;
	const struct purge_result *purged = reply->purged;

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
		admin_reply_json(request,
				 json_pack("{s:i, s:I, s:o}", "records", (int)purged->n_records,
					   "number", (json_int_t)purged->number, "edges",
					   purge_acks_json(reply->control, purged->number, true)));
	} else {
		request->content_type = "application/json";
		buf_printf(request->out, "{\"records\":%u}", purged->n_records);
	}
}

static void reply_purge_refused(struct admin_request *request, void *arg)
{
	const struct purge_reply *reply = arg;

	if (reply->r == EDGE_PURGE_KNOWN) {
		request->content_type = "application/json";
		buf_add_str(request->out, "{\"records\":0,\"known\":true}");
		return;
	}
	admin_fail(request,
		   reply->r == EDGE_PURGE_GAP ? 409
		   : reply->r == -EAGAIN      ? 503
		   : reply->r == -ENOMEM      ? 500
					      : 400,
		   reply->reterr[0] ? reply->reterr
				    : "the purge is too long, or the edge is out of memory");
}

static void on_admin_purge_done(struct edge_control *control, void *arg,
				const struct purge_result *purged)
{
	struct purge_reply reply = { .purged = purged, .control = control };

	admin_complete(arg, reply_purge_done, &reply);
}

static void on_purge_post(struct admin_request *request, void *arg)
{
	struct edge_control *control = arg;
	char reterr[EDGE_PURGE_ERROR_MAX] = "";
	const char *here = admin_query(request, "here");
	struct edge_purge purge;

	if (!parse_purge_query(request, &purge)) {
		admin_fail(request, 400, "expected one of ?url=, ?prefix=, ?tag= and ?all=1");
		return;
	}
	const char *error = purge_query_error(request, &purge);
	if (error || edge_purge_normalize(&purge, reterr) < 0) {
		admin_fail(request, 400, error ? error : reterr);
		return;
	}
	if (!parse_purge_source(request, &purge)) {
		admin_fail(request, 400,
			   "expected both &source= and &number=, or neither; the number starts at "
			   "1, and the source must not be a member");
		return;
	}
	struct admin_deferred *later = admin_defer(request);
	if (!later) {
		admin_fail(request, 500, "out of memory");
		return;
	}
	/* A caller that numbers its purges sends them to each edge itself. */
	bool only_here =
		!control->daemon.cluster || purge.source.len || (here && strcmp(here, "1") == 0);
	struct purge_reply reply = {
		.r = (only_here ? edge_purge_local : edge_purge_cluster)(
			control, &purge, reterr, on_admin_purge_done, later),
		.reterr = reterr,
	};
	if (reply.r != EDGE_PURGE_DONE)
		admin_complete(later, reply_purge_refused, &reply);
}

/* GET reports which edges have confirmed a purge that was issued here. */
static void on_purge_route(struct admin_request *request, void *arg)
{
	const char *text = admin_query(request, "number");
	uint64_t number;

	if (request->method != ADMIN_GET)
		on_purge_post(request, arg);
	else if (!text || !span_to_u64(span_str(text), INT64_MAX, &number))
		admin_fail(request, 400, "expected ?number=, from the response to a purge");
	else
		admin_reply_json(request, json_pack("{s:I, s:o}", "number", (json_int_t)number,
						    "edges", purge_acks_json(arg, number, false)));
}

int edge_admin_add_routes(struct admin *admin, struct edge_control *control)
{
	int r = admin_route_add(admin, "/status", ADMIN_GET, on_edge_status_route, control,
				"this edge, its origins and the cluster, as JSON");

	if (r == 0)
		r = edge_pools_add_routes(admin, control);
	if (r == 0)
		r = admin_route_add(
			admin, "/purge", ADMIN_GET | ADMIN_POST, on_purge_route, control,
			"?url=, ?prefix=, ?tag= or ?all=1, and &soft=1: purges cached "
			"responses on all edges, or marks them stale; &here=1: only this "
			"edge; &source= and &number=: only this edge, exactly once. GET "
			"?number=: which edges have confirmed");
	if (r < 0)
		return err_pass(r);
	admin_route_share(admin, "/status", 0);
	admin_route_share(admin, "/pools", 0);
	admin_route_share(admin, "/purge", ROLE_EDGE);
	return 0;
}
