/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_purge: parses the query, starts the purge, and reports which edges have confirmed it.
 */
#include "edge/purge/admin_purge.h"

#include "cluster/agent/cluster.h"
#include "core/admin/route_scopes.h"
#include "core/base/error.h"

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

/* Limits the purge to the services of the caller's key. False: the request has been refused. */
static bool limit_purge_to_scopes(struct admin_request *request, const struct edge_config *config,
				  struct edge_purge *purge)
{
	char text[EDGE_PURGE_ERROR_MAX] = "out of memory";

	if (scopes_cover(request->caller.scopes, SCOPE_PURGE, SPAN_NONE))
		return true;
	purge->scopes = request->caller.scopes;
	/* Advancing another sender's number would make the edge skip that sender's purges. */
	if (purge->source.len && !scopes_cover(purge->scopes, SCOPE_PURGE, purge->source)) {
		route_scopes_refuse(request, SCOPE_PURGE, NULL,
				    "with this key, the source must be the name of its service");
		return false;
	}
	int r = edge_purge_check(config, purge, text);
	if (r == -EACCES)
		route_scopes_refuse(request, SCOPE_PURGE, text, NULL);
	else if (r < 0)
		admin_fail(request, r == -EINVAL ? 400 : 500, text);
	return r == 0;
}

struct purge_reply {
	const struct purge_outcome *outcome;
	const struct view *view;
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
static json_t *purge_acks_json(const struct view *view, uint64_t number, bool done_here)
{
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
	const struct purge_result *purged = &reply->outcome->result;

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
					   purge_acks_json(reply->view, purged->number, true)));
	} else {
		request->content_type = "application/json";
		buf_printf(request->out, "{\"records\":%u}", purged->n_records);
	}
}

static void reply_purge_refused(struct admin_request *request, void *arg)
{
	const struct purge_outcome *outcome = ((const struct purge_reply *)arg)->outcome;

	if (outcome->refusal == EDGE_PURGE_KNOWN) {
		request->content_type = "application/json";
		buf_add_str(request->out, "{\"records\":0,\"known\":true}");
		return;
	}
	admin_fail(request,
		   outcome->refusal == EDGE_PURGE_GAP ? 409
		   : outcome->refusal == -EAGAIN      ? 503
		   : outcome->refusal == -ENOMEM      ? 500
						      : 400,
		   outcome->error[0] ? outcome->error
				     : "the purge is too long, or the edge is out of memory");
}

static void on_admin_purge_done(const struct edge_env *env, void *arg,
				const struct purge_outcome *outcome)
{
	struct purge_reply reply = { outcome, env->daemon->view };

	admin_complete(arg, outcome->refusal ? reply_purge_refused : reply_purge_done, &reply);
}

static void on_purge_post(struct admin_request *request, const struct admin_purge *route)
{
	char reterr[EDGE_PURGE_ERROR_MAX] = "";
	const char *here = admin_query(request, "here");
	struct edge_purge purge = { .scopes = SPAN_NONE };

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
	/* A caller that numbers its purges sends them to each edge itself. */
	bool only_here = !route->env->daemon->conf.cluster || purge.source.len ||
			 (here && strcmp(here, "1") == 0);
	if (!limit_purge_to_scopes(request, route->env->config, &purge))
		return;
	struct admin_deferred *later = admin_defer(request);
	if (!later) {
		admin_fail(request, 500, "out of memory");
		return;
	}
	purge_queue_add(route->queue, &purge, only_here, on_admin_purge_done, later);
}

/* GET reports which edges have confirmed a purge that was issued here. */
static void on_purge_route(struct admin_request *request, void *arg)
{
	const struct admin_purge *route = arg;
	const char *text = admin_query(request, "number");
	uint64_t number;

	if (request->method != ADMIN_GET)
		on_purge_post(request, route);
	else if (!text || !span_to_u64(span_str(text), INT64_MAX, &number))
		admin_fail(request, 400, "expected ?number=, from the response to a purge");
	else
		admin_reply_json(
			request,
			json_pack("{s:I, s:o}", "number", (json_int_t)number, "edges",
				  purge_acks_json(route->env->daemon->view, number, false)));
}

void admin_purge_add_route(struct admin_purge *route)
{
	struct admin *admin = route->env->daemon->admin;
	admin_route_add(admin, "/purge", ADMIN_GET | ADMIN_POST, on_purge_route, route,
			"?url=, ?prefix=, ?tag= or ?all=1, and &soft=1: purges cached "
			"responses on all edges, or marks them stale; &here=1: only this "
			"edge; &source= and &number=: only this edge, exactly once. GET "
			"?number=: which edges have confirmed");
	admin_route_share(admin, "/purge", ROLE_EDGE);
}
