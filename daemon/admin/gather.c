/* SPDX-License-Identifier: Apache-2.0
 *
 * gather: the GTM checks the client's permission, and then asks with its own. Edges do not get that
 * permission, so a compromised edge cannot read the others' requests.
 */
#include "daemon/admin/gather.h"

#include <math.h>

#include "core/base/json_fields.h"

enum {
	MAX_RUNNING = 16, /* half as many for clients without credentials */
	MAX_VALUE_BYTES = 512,
	MAX_TARGET_BYTES = 7000,
	MAX_PART_BYTES = 256 << 10,
	MAX_NAMED = 512,
};

struct gather {
	LIST_ENTRY(gather) link;
	struct gatherer *gatherer;
	const struct gather_route *route;
	struct admin_deferred *later;
	json_t *params, *parts, *missing;
	size_t n_missing, n_calls, n_pending;
	struct loop_timer timer;
	struct gather_call {
		struct gather *gather;
		struct rpc_call *call; /* NULL: it has ended */
		char member[VIEW_NAME_MAX], region[VIEW_NAME_MAX];
	} calls[GATHER_MAX_MEMBERS];
};

bool gather_list_has(struct span list, struct span name)
{
	return !list.len || span_list_has(list, name);
}

double gather_amount(const json_t *number)
{
	return fmin(fmax(json_number_value(number), 0), 1e15);
}

json_t *gather_params(struct admin_request *request, const char *names)
{
	struct span rest = span_str(strchr(request->target, '?')), pair;
	CLEANUP(json_drop) json_t *params = json_object();
	char key[32], error[128];

	for (rest = span_from(rest, 1); rest.len && span_cut(&rest, '&', &pair);) {
		snprintf(key, sizeof(key), "%.*s",
			 SPAN_FMT(span_first(pair, span_find(pair, '='))));
		struct span value = span_str(admin_query(request, key));
		bool is_known = gather_list_has(span_str(names), span_str(key)) ||
				strcmp(key, "local") == 0;

		if (gather_list_has(SPAN_LIT("at,via"), span_str(key)))
			continue;
		if (!is_known || value.len > MAX_VALUE_BYTES) {
			snprintf(error, sizeof(error), "%s: %s", key,
				 is_known ? "the value is too long"
					  : "this route has no such parameter");
			admin_fail(request, 400, error);
			return NULL;
		}
		if (value.len)
			json_set_span(params, key, value);
	}
	if (!params)
		admin_fail(request, 500, "out of memory");
	return TAKE(params);
}

static void gather_free(struct gather *gather)
{
	LIST_REMOVE(gather, link);
	for (size_t i = 0; i < gather->n_calls; i++)
		rpc_call_cancel(gather->calls[i].call);
	loop_timer_stop(&gather->timer);
	json_decref(gather->params);
	json_decref(gather->parts);
	json_decref(gather->missing);
	free(gather);
}

void gatherer_fini(struct gatherer *gatherer)
{
	struct gather *gather, *next;

	LIST_FOREACH_SAFE (gather, &gatherer->running, link, next)
		gather_free(gather);
}

static void gather_miss(struct gather *gather, const char *member, const char *region,
			const char *why)
{
	json_t *row = ++gather->n_missing <= MAX_NAMED
			      ? json_pack("{s:s, s:s}", "member", member, "region", region)
			      : NULL;

	json_set_span(row, "reason", span_first(span_str(why), MAX_VALUE_BYTES / 2));
	json_array_append_new(gather->missing, row);
}

/* Takes `part`. */
static void gather_add(struct gather *gather, const char *member, const char *region, json_t *part)
{
	if (!json_is_object(part) || json_object_get(part, "error")) {
		gather_miss(gather, member, region,
			    json_is_object(part) ? string_at(part, "error")
						 : "its response is invalid");
		json_decref(part);
		return;
	}
	json_object_set_new(part, "member", json_string(member));
	json_object_set_new(part, "region", json_string(region));
	json_array_append_new(gather->parts, part);
}

static void gather_respond(struct admin_request *request, void *arg)
{
	struct gather *gather = arg;
	json_t *json = gather->route->merge(gather->params, gather->parts, gather->gatherer->arg);

	json_object_update_new(json, json_pack("{s:I, s:O, s:I}", "members",
					       (json_int_t)json_array_size(gather->parts),
					       "missing", gather->missing, "missing_count",
					       (json_int_t)gather->n_missing));
	admin_reply_json(request, json);
}

static void on_gather_timer(void *arg)
{
	struct gather *gather = arg;

	for (const struct gather_call *each = gather->calls; each < gather->calls + gather->n_calls;
	     each++) {
		if (each->call)
			gather_miss(gather, each->member, each->region,
				    "it did not answer in time");
	}
	admin_complete(gather->later, gather_respond, gather);
	gather_free(gather);
}

static void on_gather_part(const struct rpc_response *response, void *arg)
{
	struct gather_call *call = arg;
	struct gather *gather = call->gather;
	char error[160];

	call->call = NULL;
	gather_add(gather, call->member, call->region,
		   json_from(response->body, MAX_PART_BYTES, error, sizeof(error)));
	if (--gather->n_pending == 0)
		on_gather_timer(gather);
}

/* For a GTM, `region` is that of its answers. */
static bool gather_selects(const struct gather *gather, const char *name, const char *region)
{
	return gather_list_has(span_at(gather->params, "edge"), span_str(name)) &&
	       (gather->route->role == ROLE_GTM ||
		gather_list_has(span_at(gather->params, "region"), span_str(region)));
}

/* Returns NULL, or why the member is not asked. */
static const char *gather_ask(struct gather *gather, const struct view_member *member,
			      const char *target)
{
	const struct feature_env *env = gather->gatherer->env;
	const struct rpc_request request = { member->name, ADMIN_GET, .target = target };
	struct gather_call *call = &gather->calls[gather->n_calls];

	if (!member_is_live(member->state))
		return "it is dead";
	if (env->role != ROLE_GTM)
		return "only a GTM can ask other members; connect to one, or use an operator key "
		       "without --at";
	if (gather->n_calls == GATHER_MAX_MEMBERS)
		return "too many members are selected; select a region or an edge";
	if (!target || rpc_call_start(env->rpc, &request, on_gather_part, call, &call->call) < 0)
		return "the GTM cannot send the request; try again";
	call->gather = gather;
	snprintf(call->member, sizeof(call->member), "%s", member->name);
	snprintf(call->region, sizeof(call->region), "%s", member->region);
	gather->n_pending = ++gather->n_calls;
	return NULL;
}

/* Names each entry of the list `key` that selects no member, such as a misspelt one. */
static void gather_miss_unknown(struct gather *gather, const struct view *view, const char *key)
{
	struct span rest = span_at(gather->params, key), name;
	char text[VIEW_NAME_MAX];

	while (rest.len && span_cut(&rest, ',', &name)) {
		size_t i = 0;

		while (i < view->n_members &&
		       !span_eq(name, span_str(strcmp(key, "edge") == 0 ? view->members[i].name
									: view->members[i].region)))
			i++;
		snprintf(text, sizeof(text), "%.*s", SPAN_FMT(name));
		if (i == view->n_members && name.len)
			gather_miss(gather, text, "",
				    "no member is selected by this name; meridianctl status --all "
				    "lists them");
	}
}

static void gather_ask_all(struct gather *gather, const struct view *view)
{
	CLEANUP(buf_fini) struct buf target;
	const json_t *value;
	const char *key;

	buf_init(&target, MAX_TARGET_BYTES);
	buf_printf(&target, "%s?local=1", gather->route->path);
	json_object_foreach (gather->params, key, value) {
		buf_printf(&target, "&%s=", key);
		buf_add_percent(&target, span_str(json_string_value(value)));
	}
	for (const struct view_member *member = view->members;
	     member < view->members + view->n_members; member++) {
		if (!(member->roles & gather->route->role) || member->state == MEMBER_LEFT ||
		    member_id_equal(&member->id, &view->self) ||
		    !gather_selects(gather, member->name, member->region))
			continue;
		const char *why = gather_ask(gather, member, buf_text(&target));
		if (why)
			gather_miss(gather, member->name, member->region, why);
	}
	if (view->is_regional) {
		gather_miss(gather, "the members of other regions", "",
			    "this edge knows only its own region; connect to a GTM");
		return;
	}
	gather_miss_unknown(gather, view, "edge");
	if (gather->route->role == ROLE_EDGE)
		gather_miss_unknown(gather, view, "region");
}

static struct gather *gather_new(struct gatherer *gatherer, const struct gather_route *route,
				 const struct admin_request *request, json_t *params)
{
	struct gather *gather;
	size_t n = 0;

	LIST_FOREACH (gather, &gatherer->running, link)
		n++;
	if (n >= (request->caller.may_change ? MAX_RUNNING : MAX_RUNNING / 2) ||
	    !(gather = calloc(1, sizeof(*gather))))
		return NULL;
	gather->gatherer = gatherer;
	gather->route = route;
	gather->params = json_incref(params);
	gather->parts = json_array();
	gather->missing = json_array();
	loop_timer_init(&gather->timer, gatherer->env->loop, on_gather_timer, gather);
	LIST_INSERT_HEAD(&gatherer->running, gather, link);
	return gather;
}

void gather_start(struct gatherer *gatherer, const struct gather_route *route,
		  struct admin_request *request, json_t *params)
{
	const struct feature_env *env = gatherer->env;
	const char *name = env->node->name ?: "", *region = env->node->region ?: "";
	bool has_part = env->role == route->role;

	if (json_object_get(params, "local")) {
		admin_reply_json(request, has_part ? route->part(params, gatherer->arg)
						   : json_pack("{s:s}", "error", "it has no part"));
		return;
	}
	struct gather *gather = gather_new(gatherer, route, request, params);
	if (!gather) {
		admin_fail(request, 503, "too many such requests are running; try again");
		return;
	}
	if (*env->view)
		gather_ask_all(gather, *env->view);
	if (has_part && gather_selects(gather, name, region))
		gather_add(gather, name, region, route->part(params, gatherer->arg));
	if (gather->n_pending && (gather->later = admin_defer(request))) {
		loop_timer_set(&gather->timer, mono_add_ms(mono_read(), GATHER_TIMEOUT_MS));
		return;
	}
	gather_respond(request, gather);
	gather_free(gather);
}
