/* SPDX-License-Identifier: Apache-2.0
 *
 * remote_observer: results are numbered and stored in a ring, so a lost response loses none.
 */
#include "daemon/drill/remote_observer.h"

#include <stdio.h>

#include "cluster/model/view.h"
#include "core/base/error.h"
#include "core/log/log.h"
#include "daemon/drill/synthetic_clients.h"

#define HANDLER_KIND  OBJ_KIND('c', 'l', 'p', 'g')
#define OBSERVER_KIND OBJ_KIND('o', 'b', 's', 'v')

enum {
	LEASE_MS = 10000,
	MAX_FOR_MS = 6 * 3600 * 1000,
	RING_SIZE = SCRIPT_MAX_CLIENTS * LEASE_MS / 1000,
	NAME_BYTES = 128,
};

struct observer {
	uint32_t kind;
	LIST_ENTRY(observer) link;
	char name[NAME_BYTES];
	json_t *script; /* the clients borrow from it */
	uint32_t n_clients;
	struct synthetic_clients *clients;
	struct loop_timer lease;
	mono_t began, until; /* renewals do not extend `until` */
	uint64_t n_requests;
	struct synthetic_request results[RING_SIZE];
};

static void observer_end(void *arg)
{
	struct observer *observer = OBJ_CAST(struct observer, arg, OBSERVER_KIND);

	LOG_INFO("drill.clients_ended", kv_str("observer", observer->name),
		 kv_uint("visits", observer->n_requests));
	LIST_REMOVE(observer, link);
	loop_timer_stop(&observer->lease);
	clients_free(observer->clients);
	json_decref(observer->script);
	OBJ_FREE(observer);
}

static void observer_renew(struct observer *observer, mono_t now)
{
	loop_timer_set(&observer->lease, mono_min(observer->until, mono_add_ms(now, LEASE_MS)));
}

static void store_observer_result(const struct synthetic_request *req, void *arg)
{
	struct observer *observer = OBJ_CAST(struct observer, arg, OBSERVER_KIND);

	observer->results[observer->n_requests++ % RING_SIZE] = *req;
}

static int observer_begin(struct remote_observer_api *handler, const char *name, json_t *json,
			  const struct script *script, int64_t for_ms)
{
	CLEANUP(free_drop) struct observer *made = OBJ_NEW(struct observer, OBSERVER_KIND);

	if (!made)
		return err_new(-ENOMEM);
	struct loop *loop = rpc_get_conf(handler->hooks->calls)->loop;
	int r = clients_new(loop, script, store_observer_result, made, &made->clients);
	if (r < 0)
		return err_pass(r);
	struct observer *observer = TAKE(made);
	snprintf(observer->name, sizeof(observer->name), "%s", name);
	observer->script = json_incref(json);
	observer->n_clients = script->n_clients;
	observer->began = loop_now(loop);
	observer->until = mono_add_ms(observer->began, for_ms);
	loop_timer_init(&observer->lease, loop, observer_end, observer);
	observer_renew(observer, loop_now(loop));
	LIST_INSERT_HEAD(&handler->observers, observer, link);
	LOG_INFO("drill.clients_began", kv_str("observer", name), kv_str("url", script->url),
		 kv_uint("clients", script->n_clients));
	return 0;
}

static uint32_t n_free_clients(const struct remote_observer_api *handler)
{
	const struct observer *observer;
	uint32_t n_free = SCRIPT_MAX_CLIENTS;

	LIST_FOREACH (observer, &handler->observers, link)
		n_free -= observer->n_clients;
	return n_free;
}

static void serve_observer_start(struct remote_observer_api *handler, struct admin_request *request,
				 const char *name)
{
	char error[160];
	CLEANUP(json_drop)
	json_t *json = json_from(request->body, SCRIPT_MAX_BYTES, error, sizeof(error));
	struct script script;
	uint64_t for_ms;

	if (!name || strlen(name) >= NAME_BYTES || !script_from_json(json, &script) ||
	    !span_to_u64(span_str(admin_query(request, "for_ms")), MAX_FOR_MS, &for_ms))
		admin_fail(request, 400,
			   "expected ?observer=NAME&for_ms=N, and the clients' settings as a JSON "
			   "body");
	else if (script.n_clients > n_free_clients(handler))
		admin_fail(request, 409, "a member runs at most 50 synthetic clients");
	else if (observer_begin(handler, name, json, &script, (int64_t)for_ms) < 0)
		admin_fail(request, 400,
			   "cannot start the clients: the resolver list is invalid, or memory ran "
			   "out");
	else
		admin_reply_json(request, json_object());
}

static void serve_observer_results(struct observer *observer, struct admin_request *request,
				   mono_t now)
{
	json_t *results = json_array();
	uint64_t from = 0;

	span_to_u64(span_str(admin_query(request, "from")), UINT64_MAX, &from);
	from = MAX(from, observer->n_requests - MIN(observer->n_requests, RING_SIZE));
	for (uint64_t i = from; i < observer->n_requests; i++)
		json_array_append_new(results,
				      synthetic_to_json(&observer->results[i % RING_SIZE], now));
	observer_renew(observer, now);
	admin_reply_json(request, json_pack("{s:I, s:I, s:o}", "clock_ms",
					    (json_int_t)mono_diff_ms(now, observer->began), "next",
					    (json_int_t)observer->n_requests, "visits", results));
}

static void on_drill_clients_route(struct admin_request *request, void *arg)
{
	struct remote_observer_api *handler =
		OBJ_CAST(struct remote_observer_api, arg, HANDLER_KIND);
	const char *name = admin_query(request, "observer");
	struct observer *observer;

	LIST_FOREACH (observer, &handler->observers, link) {
		if (name && strcmp(observer->name, name) == 0)
			break;
	}
	if (!handler->hooks->conf(handler->hooks->arg)->allow)
		admin_fail(
			request, 403,
			"this member does not allow drills; set drills.allow to true and reload");
	else if (request->method == ADMIN_PUT && !observer)
		serve_observer_start(handler, request, name);
	else if (!name)
		admin_reply_json(request, json_pack("{s:i}", "room", (int)n_free_clients(handler)));
	else if (!observer)
		admin_fail(request, 404, "no observer with that name is running on this member");
	else if (request->method == ADMIN_DELETE)
		observer_end(observer);
	else
		serve_observer_results(observer, request, mono_read());
}

void remote_observer_api_init(struct remote_observer_api *handler, const struct fault_hooks *hooks)
{
	struct admin *admin = rpc_get_conf(hooks->calls)->admin;

	*handler = (struct remote_observer_api){ .kind = HANDLER_KIND, .hooks = hooks };
	admin_route_add(admin, "/drill/clients", ADMIN_GET | ADMIN_PUT | ADMIN_DELETE,
			on_drill_clients_route, handler,
			"the synthetic clients that this member runs for `meridianctl drill`");
	admin_route_share(admin, "/drill/clients", ROLE_GTM);
}

void remote_observer_api_fini(struct remote_observer_api *handler)
{
	struct observer *observer, *next;

	LIST_FOREACH_SAFE (observer, &handler->observers, link, next)
		observer_end(observer);
}
