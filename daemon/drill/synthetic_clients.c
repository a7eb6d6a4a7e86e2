/* SPDX-License-Identifier: Apache-2.0
 *
 * synthetic_clients: one timer starts the clients round robin; an attempt is a request in flight.
 */
#include "daemon/drill/synthetic_clients.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/net/resolver.h"

#define CLIENTS_KIND OBJ_KIND('c', 'l', 't', 's')
#define TRIP_KIND    OBJ_KIND('t', 'r', 'i', 'p')

enum {
	ROUND_US = 1000000,
	MAX_BODY_BYTES = 16 * 1024,
	TRIES_IN_TIMEOUT = 4, /* so that a silent resolver leaves time for the next */
};

struct clients {
	uint32_t kind;
	struct loop *loop;
	struct script script;
	struct script_place place;
	struct resolver *resolver;
	struct fetcher *fetcher;
	struct loop_timer timer;
	mono_t due;
	uint32_t turn;
	struct answer {
		struct addr addr; /* len 0: none yet */
		mono_t until;
	} answers[SCRIPT_MAX_CLIENTS];
	LIST_HEAD(, trip) trips;
	clients_fn fn;
	void *arg;
};

struct trip {
	uint32_t kind;
	LIST_ENTRY(trip) link;
	struct clients *clients;
	struct loop_timer deadline;
	struct http_fetch *fetch; /* NULL: none in flight */
	struct visit visit;
};

static void trip_free(struct trip *trip)
{
	resolver_forget(trip->clients->resolver, trip);
	if (trip->fetch)
		fetch_cancel(trip->fetch);
	loop_timer_stop(&trip->deadline);
	LIST_REMOVE(trip, link);
	OBJ_FREE(trip);
}

static void trip_end(struct trip *trip, enum fate fate, const char *error)
{
	const struct clients *clients = trip->clients;

	trip->visit.fate = fate;
	trip->visit.took_us = (uint32_t)mono_diff_us(mono_read(), trip->visit.at);
	if (fate != OUTCOME_SERVED)
		visit_set_error(&trip->visit, error);
	clients->fn(&trip->visit, clients->arg);
	trip_free(trip);
}

static void on_deadline(void *arg)
{
	struct trip *trip = OBJ_CAST(struct trip, arg, TRIP_KIND);

	trip_end(trip, trip->fetch ? OUTCOME_TIMEOUT : OUTCOME_DNS,
		 "no response within clients.timeout");
}

static void on_response(const struct fetch_response *response, void *arg)
{
	struct trip *trip = OBJ_CAST(struct trip, arg, TRIP_KIND);
	char status[32];

	trip->fetch = NULL;
	snprintf(status, sizeof(status), "status %ld", response->status);
	if (response->is_our_fault)
		trip_free(trip);
	else if (response->r ==
		 -ECONNREFUSED) /* libcurl's text has timings, so it would never repeat */
		trip_end(trip, OUTCOME_CONNECT, "connection refused, or no route to the host");
	else
		trip_end(trip, fate_of(&trip->clients->script, response),
			 response->r < 0 ? response->error : status);
}

static void trip_fetch(struct trip *trip)
{
	const struct clients *clients = trip->clients;
	const struct script *script = &clients->script;
	char client[48];
	const char *const headers[] = { "User-Agent: meridian-drill", client, NULL };
	CLEANUP(buf_fini) struct buf url;

	/* See brownout_drill_client() in the edge. */
	snprintf(client, sizeof(client), "Meridian-Drill-Client: %u", trip->visit.client);
	buf_init(&url, SCRIPT_MAX_BYTES);
	buf_add_str(&url, script->url);
	if (script->bypass_cache)
		buf_printf(&url, "%cmeridian-drill=%lld", strchr(script->url, '?') ? '&' : '?',
			   (long long)trip->visit.at.ns);
	const struct fetch_request request = {
		.url = buf_text(&url),
		.headers = headers,
		.fields = { "Age" },
		.connect_to = &clients->answers[trip->visit.client].addr,
		.ca_pem = span_str(script->ca_pem),
		.insecure = script->skip_verify,
		.keep_authorities = true,
		.timeout_ms = script->timeout_ms,
		.max_body_bytes = MAX_BODY_BYTES,
		.cut_body = true,
		.fresh_connection = true,
	};

	addr_ip_text(request.connect_to, trip->visit.ip);
	if (!request.url ||
	    fetch_start(clients->fetcher, &request, on_response, trip, &trip->fetch) < 0)
		trip_free(trip);
}

static void on_resolved(const struct resolved *resolved, void *arg)
{
	struct trip *trip = OBJ_CAST(struct trip, arg, TRIP_KIND);
	struct clients *clients = trip->clients;
	struct answer *answer = &clients->answers[trip->visit.client];
	int64_t holds_ms = resolved->ttl_s * MS_PER_S;

	if (resolved->r < 0) {
		trip_end(trip, OUTCOME_DNS,
			 resolved->r == -ENOENT ? "the name has no address"
						: "no resolver answered");
		return;
	}
	/* Real users do not arrive in the same second, so first answers expire across a TTL. */
	if (answer->addr.len == 0)
		holds_ms = holds_ms * (trip->visit.client + 1) / clients->script.n_clients;
	*answer = (struct answer){ resolved->addrs[0], mono_add_ms(trip->visit.at, holds_ms) };
	addr_set_port(&answer->addr, clients->place.port);
	trip_fetch(trip);
}

static void trip_start(struct clients *clients)
{
	const struct script *script = &clients->script;
	const struct prefix subnet = script_subnet_of(script, clients->turn);
	struct trip *trip = OBJ_NEW(struct trip, TRIP_KIND);

	if (!trip)
		return;
	trip->clients = clients;
	trip->visit = (struct visit){ .at = clients->due, .client = (uint8_t)clients->turn };
	LIST_INSERT_HEAD(&clients->trips, trip, link);
	loop_timer_init(&trip->deadline, clients->loop, on_deadline, trip);
	loop_timer_set(&trip->deadline, mono_add_ms(loop_now(clients->loop), script->timeout_ms));
	if (mono_before(clients->due, clients->answers[clients->turn].until))
		trip_fetch(trip);
	else if (resolver_ask_for(clients->resolver, clients->place.host,
				  script->ipv6 ? AF_INET6 : AF_INET, &subnet, on_resolved,
				  trip) < 0)
		trip_free(trip);
}

static void on_turn(void *arg)
{
	struct clients *clients = OBJ_CAST(struct clients, arg, CLIENTS_KIND);
	const uint32_t n_clients = clients->script.n_clients;

	/* A stalled process skips the missed requests, which would measure only the stall. */
	if (mono_diff_us(loop_now(clients->loop), clients->due) > ROUND_US)
		clients->due = loop_now(clients->loop);
	trip_start(clients);
	clients->turn = (clients->turn + 1) % n_clients;
	clients->due = mono_add_us(clients->due, (ROUND_US + n_clients - 1) / n_clients);
	loop_timer_set(&clients->timer, clients->due);
}

int clients_new(struct loop *loop, const struct script *script, clients_fn fn, void *arg,
		struct clients **ret_clients)
{
	const struct resolver_conf resolver = { .servers = script->resolvers,
						.timeout_ms =
							script->timeout_ms / TRIES_IN_TIMEOUT };
	struct clients *clients = OBJ_NEW(struct clients, CLIENTS_KIND);

	MUST(script->n_clients > 0 && script->n_clients <= SCRIPT_MAX_CLIENTS);
	if (!clients)
		return err_new(-ENOMEM);
	clients->loop = loop;
	clients->script = *script;
	clients->due = loop_now(loop);
	clients->fn = fn;
	clients->arg = arg;
	int r = script_place_parse(script->url, &clients->place) ? 0 : err_new(-EINVAL);
	if (r == 0)
		r = resolver_new(loop, &resolver, &clients->resolver);
	if (r == 0)
		r = fetcher_new(loop, &clients->fetcher);
	if (r < 0) {
		clients_free(clients);
		return err_pass(r);
	}
	loop_timer_init(&clients->timer, loop, on_turn, clients);
	loop_timer_set(&clients->timer, clients->due);
	*ret_clients = clients;
	return 0;
}

void clients_free(struct clients *clients)
{
	struct trip *trip, *next;

	if (!clients)
		return;
	MUST(clients->kind == CLIENTS_KIND);
	LIST_FOREACH_SAFE (trip, &clients->trips, link, next)
		trip_free(trip);
	loop_timer_stop(&clients->timer);
	fetcher_free(clients->fetcher);
	resolver_free(clients->resolver);
	OBJ_FREE(clients);
}
