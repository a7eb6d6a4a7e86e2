/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_clients: results are numbered and stored in a ring, so a lost response loses none.
 */
#include "daemon/drill/admin_clients.h"

#include <stdio.h>

#include "cluster/model/view.h"
#include "core/base/error.h"
#include "core/log/log.h"
#include "daemon/drill/synthetic_clients.h"

#define PAGE_KIND     OBJ_KIND('c', 'l', 'p', 'g')
#define OBSERVER_KIND OBJ_KIND('o', 'b', 's', 'v')

enum {
	LEASE_MS = 10000,
	MAX_FOR_MS = 6 * 3600 * 1000,
	N_KEPT = SCRIPT_MAX_CLIENTS * LEASE_MS / 1000,
	NAME_BYTES = 128,
};

struct observer {
	uint32_t kind;
	LIST_ENTRY(observer) link;
	char name[NAME_BYTES];
	json_t *script; /* the clients borrow from it */
	uint32_t n_clients;
	struct clients *clients;
	struct loop_timer lease;
	mono_t began, until; /* renewals do not extend `until` */
	uint64_t n_visits;
	struct visit visits[N_KEPT];
};

struct clients_page {
	uint32_t kind;
	struct loop *loop;
	bool (*is_allowed)(void *arg);
	void *arg;
	LIST_HEAD(, observer) observers;
};

static void observer_end(void *arg)
{
	struct observer *observer = OBJ_CAST(struct observer, arg, OBSERVER_KIND);

	LOG_INFO("drill.clients_ended", kv_str("observer", observer->name),
		 kv_uint("visits", observer->n_visits));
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

static void on_visit(const struct visit *visit, void *arg)
{
	struct observer *observer = OBJ_CAST(struct observer, arg, OBSERVER_KIND);

	observer->visits[observer->n_visits++ % N_KEPT] = *visit;
}

static int observer_begin(struct clients_page *page, const char *name, json_t *json,
			  const struct script *script, int64_t for_ms)
{
	CLEANUP(free_drop) struct observer *made = OBJ_NEW(struct observer, OBSERVER_KIND);

	if (!made)
		return err_new(-ENOMEM);
	int r = clients_new(page->loop, script, on_visit, made, &made->clients);
	if (r < 0)
		return err_pass(r);
	struct observer *observer = TAKE(made);
	snprintf(observer->name, sizeof(observer->name), "%s", name);
	observer->script = json_incref(json);
	observer->n_clients = script->n_clients;
	observer->began = loop_now(page->loop);
	observer->until = mono_add_ms(observer->began, for_ms);
	loop_timer_init(&observer->lease, page->loop, observer_end, observer);
	observer_renew(observer, loop_now(page->loop));
	LIST_INSERT_HEAD(&page->observers, observer, link);
	LOG_INFO("drill.clients_began", kv_str("observer", name), kv_str("url", script->url),
		 kv_uint("clients", script->n_clients));
	return 0;
}

static uint32_t room_of(const struct clients_page *page)
{
	const struct observer *observer;
	uint32_t room = SCRIPT_MAX_CLIENTS;

	LIST_FOREACH (observer, &page->observers, link)
		room -= observer->n_clients;
	return room;
}

static void begin(struct clients_page *page, struct admin_request *request, const char *name)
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
	else if (script.n_clients > room_of(page))
		admin_fail(request, 409, "a member runs at most 50 synthetic clients");
	else if (observer_begin(page, name, json, &script, (int64_t)for_ms) < 0)
		admin_fail(request, 400,
			   "cannot start the clients: the resolver list is invalid, or memory ran "
			   "out");
	else
		admin_say(request, json_object());
}

static void hand_over(struct observer *observer, struct admin_request *request, mono_t now)
{
	json_t *visits = json_array();
	uint64_t from = 0;

	span_to_u64(span_str(admin_query(request, "from")), UINT64_MAX, &from);
	from = MAX(from, observer->n_visits - MIN(observer->n_visits, N_KEPT));
	for (uint64_t i = from; i < observer->n_visits; i++)
		json_array_append_new(visits, visit_to_json(&observer->visits[i % N_KEPT], now));
	observer_renew(observer, now);
	admin_say(request, json_pack("{s:I, s:I, s:o}", "clock_ms",
				     (json_int_t)mono_diff_ms(now, observer->began), "next",
				     (json_int_t)observer->n_visits, "visits", visits));
}

static void on_request(struct admin_request *request, void *arg)
{
	struct clients_page *page = OBJ_CAST(struct clients_page, arg, PAGE_KIND);
	const char *name = admin_query(request, "observer");
	struct observer *observer;

	LIST_FOREACH (observer, &page->observers, link) {
		if (name && strcmp(observer->name, name) == 0)
			break;
	}
	if (!page->is_allowed(page->arg))
		admin_fail(
			request, 403,
			"this member does not allow drills; set drills.allow to true and reload");
	else if (request->method == ADMIN_PUT && !observer)
		begin(page, request, name);
	else if (!name)
		admin_say(request, json_pack("{s:i}", "room", (int)room_of(page)));
	else if (!observer)
		admin_fail(request, 404, "no observer with that name is running on this member");
	else if (request->method == ADMIN_DELETE)
		observer_end(observer);
	else
		hand_over(observer, request, mono_read());
}

int clients_page_new(struct loop *loop, struct admin *admin, bool (*is_allowed)(void *arg),
		     void *arg, struct clients_page **ret_page)
{
	CLEANUP(free_drop) struct clients_page *page = OBJ_NEW(struct clients_page, PAGE_KIND);

	if (!page)
		return err_new(-ENOMEM);
	page->loop = loop;
	page->is_allowed = is_allowed;
	page->arg = arg;
	int r = admin_page(admin, "/drill/clients", ADMIN_GET | ADMIN_PUT | ADMIN_DELETE,
			   on_request, page,
			   "the synthetic clients that this member runs for `meridianctl drill`");
	if (r < 0)
		return err_pass(r);
	admin_share(admin, "/drill/clients", ROLE_GTM);
	*ret_page = TAKE(page);
	return 0;
}

void clients_page_free(struct clients_page *page)
{
	struct observer *observer, *next;

	if (!page)
		return;
	MUST(page->kind == PAGE_KIND);
	LIST_FOREACH_SAFE (observer, &page->observers, link, next)
		observer_end(observer);
	OBJ_FREE(page);
}
