/* SPDX-License-Identifier: Apache-2.0
 *
 * origin: a worker's origins and their sets, and new connections to an origin. An update builds a
 * new array and reuses the origins that stay.
 */
#include "edge/origin/origin.h"

#include <ctype.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/origin/origin_priv.h"
#include "edge/origin/resolve_hostname.h"

enum { ORIGIN_BUDGET = 1000 * 1000, MAX_NAME_BYTES = 253 };

#define SET_KIND OBJ_KIND('o', 's', 'e', 't')

struct origin_set {
	uint32_t kind;
	struct origin_shared *shared;
	struct origin **origins; /* owned; a reference to each */
	size_t n_origins;
	uint32_t round; /* counts updates */
};

static void origin_shared_unref(struct origin_shared *shared)
{
	struct idle_conn *idle;

	MUST(shared->n_refs > 0);
	if (--shared->n_refs > 0)
		return;
	while ((idle = LIST_FIRST(&shared->free_idle))) {
		LIST_REMOVE(idle, link);
		free(idle);
	}
	h2_clients_fini(&shared->http2);
	tls_unref(shared->setup.tls);
	free(shared);
}

struct origin *origin_ref(struct origin *origin)
{
	MUST(origin->kind == ORIGIN_KIND && origin->n_refs > 0);
	origin->n_refs++;
	return origin;
}

static void origin_free(struct origin *origin)
{
	tls_resume_unref(origin->resume);
	origin_stats_unref(origin->stats);
	free(origin->host);
	free(origin->server_name);
	OBJ_FREE(origin);
}

void origin_unref(struct origin *origin)
{
	while (origin) {
		struct origin *parent = origin->parent;

		MUST(origin->kind == ORIGIN_KIND && origin->n_refs > 0);
		if (--origin->n_refs > 0)
			return;
		origin_close_idle(origin);
		origin_http2_close(origin);
		origin_shared_unref(origin->shared);
		origin_free(origin);
		origin = parent;
	}
}

static char *host_name_new(const char *server, const char *instead)
{
	struct span host = resolve_host_name(server, instead);

	return host.len ? strndup((const char *)host.at, host.len) : strdup("");
}

static void origin_init(struct origin *origin, uint64_t id, const struct addr *addr)
{
	origin->n_refs = 1;
	origin->id = id;
	origin->addr = *addr;
	LIST_INIT(&origin->idle);
	TAILQ_INIT(&origin->clients);
	TAILQ_INIT(&origin->waiting);
	TAILQ_INIT(&origin->names);
}

static struct origin *origin_new(struct origin_shared *shared, const struct origin_info *info)
{
	struct origin *origin = OBJ_NEW(struct origin, ORIGIN_KIND);

	if (!origin)
		return NULL;
	origin_init(origin, info->id, &info->addr);
	origin->http2_known = shared->setup.protocol == POOL_HTTP2;
	origin->stats = info->stats ? origin_stats_ref(info->stats) : origin_stats_new(info->id);
	origin->host = host_name_new(info->server, NULL);
	bool ok = origin->stats && origin->host;
	if (ok && shared->setup.tls) {
		origin->server_name = host_name_new(info->server, shared->setup.server_name);
		ok = origin->server_name && tls_resume_new(&origin->resume) == 0;
	}
	if (!ok) {
		origin_free(origin);
		return NULL;
	}
	origin->shared = shared;
	shared->n_refs++;
	return origin;
}

/* The copy has no TLS session yet. `server_name.at` is NULL without TLS. */
static struct origin *origin_copy(struct origin *origin, struct span server_name)
{
	struct origin *copy = OBJ_NEW(struct origin, ORIGIN_KIND);

	MUST(!origin->is_private);
	if (!copy)
		return NULL;
	if (server_name.at &&
	    !(copy->server_name = strndup((const char *)server_name.at, server_name.len))) {
		OBJ_FREE(copy);
		return NULL;
	}
	origin_init(copy, origin->id, &origin->addr);
	copy->parent = origin_ref(origin);
	copy->stats = origin_stats_ref(origin->stats);
	copy->http2_known = origin->http2_known;
	copy->shared = origin->shared;
	copy->shared->n_refs++;
	return copy;
}

struct origin *origin_private_new(struct origin *origin)
{
	struct origin *copy = origin_copy(origin, span_str(origin->server_name));

	if (!copy)
		return NULL;
	copy->is_private = true;
	copy->resume = origin->resume ? tls_resume_ref(origin->resume) : NULL;
	return copy;
}

/* The copy's connections close with its last reference. */
static void origin_drop_name(struct origin *origin, struct origin *named)
{
	TAILQ_REMOVE(&origin->names, named, name_link);
	origin->n_names--;
	origin_unref(named);
}

static struct origin *origin_add_name(struct origin *origin, struct span name)
{
	struct origin *named = origin_copy(origin, name);

	if (!named || tls_resume_new(&named->resume) < 0) {
		origin_unref(named);
		return NULL;
	}
	for (char *at = named->server_name; *at; at++)
		*at = (char)tolower((uint8_t)*at);
	if (origin->n_names == ORIGIN_MAX_NAMES)
		origin_drop_name(origin, TAILQ_LAST(&origin->names, origin_name_list));
	TAILQ_INSERT_HEAD(&origin->names, named, name_link);
	origin->n_names++;
	return origin_ref(named);
}

/* SNI has no IP addresses (RFC 6066 3). OpenSSL reads a leading dot as "any subdomain". */
static bool is_server_name(struct span host)
{
	struct addr ip;

	for (size_t i = 0; i < host.len; i++) {
		if (!isalnum(host.at[i]) && host.at[i] != '-' && host.at[i] != '_' &&
		    host.at[i] != '.')
			return false;
	}
	return host.len && host.len <= MAX_NAME_BYTES && host.at[0] != '.' &&
	       !addr_parse_ip(host, &ip);
}

struct origin *origin_for_host(struct origin *origin, struct span host)
{
	const struct origin_setup *setup = &origin->shared->setup;
	struct origin *named;

	MUST(!origin->parent);
	if (!setup->tls || !setup->server_name_from_host || origin->retired ||
	    !is_server_name(host))
		return origin_ref(origin);
	TAILQ_FOREACH (named, &origin->names, name_link) {
		if (!span_ieq(host, span_str(named->server_name)))
			continue;
		TAILQ_REMOVE(&origin->names, named, name_link);
		TAILQ_INSERT_HEAD(&origin->names, named, name_link);
		return origin_ref(named);
	}
	return origin_add_name(origin, host);
}

bool origin_is_copy_of(const struct origin *copy, const struct origin *origin)
{
	return copy->parent == origin;
}

static void origins_free(struct origin **origins, size_t n_origins)
{
	for (size_t i = 0; i < n_origins; i++)
		origin_unref(origins[i]);
	free(origins);
}

static void origin_http2_init(struct origin_shared *shared)
{
	const struct origin_setup *setup = &shared->setup;
	struct h2_limits limits = h2_default_limits;

	/* Origins are trusted, so the flood limits are very high. */
	limits.resets = limits.controls =
		(struct h2_budget_conf){ .burst = ORIGIN_BUDGET, .per_s = ORIGIN_BUDGET };
	limits.head.max_bytes = setup->limits.max_head_bytes;
	limits.head.max_headers = requester_max_headers(&setup->limits);
	/* Requests do not wait for the first SETTINGS, so late ones count as a silence. */
	limits.head_timeout_ms = MAX(setup->connect_timeout_ms, setup->silence_ms);
	limits.idle_timeout_ms = setup->idle_timeout_ms;
	limits.silence_ms = setup->silence_ms;
	limits.write.timeout_ms = setup->limits.send_timeout_ms;
	h2_clients_init(&shared->http2, setup->loop, setup->slab, setup->metrics, &limits);
}

int origin_set_new(const struct origin_setup *setup, struct origin_set **ret_set)
{
	struct origin_shared *shared = calloc(1, sizeof(*shared));
	struct origin_set *set = OBJ_NEW(struct origin_set, SET_KIND);

	if (!shared || !set) {
		free(shared);
		free(set);
		return err_new(-ENOMEM);
	}
	shared->n_refs = 1;
	shared->setup = *setup;
	if (setup->tls)
		tls_ref(setup->tls);
	LIST_INIT(&shared->free_idle);
	origin_http2_init(shared);
	set->shared = shared;
	*ret_set = set;
	return 0;
}

static void origin_retire_conns(struct origin *origin)
{
	origin->retired = true;
	conn_close(TAKE(origin->standby.conn));
	origin_close_idle(origin);
	origin_http2_retire(origin);
}

void origin_retire(struct origin *origin)
{
	struct origin *named;

	origin_retire_conns(origin);
	while ((named = TAILQ_FIRST(&origin->names))) {
		origin_retire_conns(named);
		origin_drop_name(origin, named);
	}
}

void origin_set_free(struct origin_set *set)
{
	if (!set)
		return;
	for (size_t i = 0; i < set->n_origins; i++)
		origin_retire(set->origins[i]);
	origins_free(set->origins, set->n_origins);
	origin_shared_unref(set->shared);
	OBJ_FREE(set);
}

/* Most origins keep their order, so the search starts after the previous match (*from). */
static struct origin *origin_find(const struct origin_set *set, uint64_t id, size_t *from)
{
	for (size_t i = 0; i < set->n_origins; i++) {
		size_t at = (*from + i) % set->n_origins;
		if (set->origins[at]->id != id)
			continue;
		*from = at + 1;
		return set->origins[at];
	}
	return NULL;
}

int origin_set_update(struct origin_set *set, const struct origin_info *infos, size_t n_infos)
{
	struct origin **origins = calloc(n_infos + 1, sizeof(struct origin *));
	size_t from = 0;

	MUST(set->kind == SET_KIND);
	if (!origins)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n_infos; i++) {
		struct origin *known = origin_find(set, infos[i].id, &from);
		origins[i] = known ? origin_ref(known) : origin_new(set->shared, &infos[i]);
		if (!origins[i]) {
			origins_free(origins, i);
			return err_new(-ENOMEM);
		}
	}
	set->round++;
	for (size_t i = 0; i < n_infos; i++)
		origins[i]->round = set->round;
	for (size_t i = 0; i < set->n_origins; i++) {
		if (set->origins[i]->round != set->round)
			origin_retire(set->origins[i]);
	}
	origins_free(set->origins, set->n_origins);
	set->origins = origins;
	set->n_origins = n_infos;
	return 0;
}

size_t origin_set_count(const struct origin_set *set)
{
	return set->n_origins;
}

struct origin *origin_set_at(const struct origin_set *set, size_t i)
{
	MUST(i < set->n_origins);
	return set->origins[i];
}

bool origin_set_has(const struct origin_set *set, struct span host, uint16_t port)
{
	struct addr ip;
	bool is_ip = addr_parse_ip(host, &ip);

	for (size_t i = 0; i < set->n_origins; i++) {
		const struct origin *origin = set->origins[i];
		if (addr_port(&origin->addr) != port)
			continue;
		if (is_ip ? span_eq(addr_ip(&ip), addr_ip(&origin->addr))
			  : !host.len || span_ieq(host, span_str(origin->host)))
			return true;
	}
	return false;
}

enum origin_listing origin_set_lists(const struct origin_set *set, const struct origin *origin)
{
	enum origin_listing listing = ORIGIN_UNLISTED;

	while (origin->parent)
		origin = origin->parent;
	if (origin->shared == set->shared && !origin->retired)
		return ORIGIN_LISTED;
	for (size_t i = 0; i < set->n_origins; i++) {
		const struct origin *other = set->origins[i];

		if (addr_eq(&other->addr, &origin->addr))
			return ORIGIN_LISTED;
		if (origin->addr.any.sa_family != AF_UNIX &&
		    addr_port(&other->addr) == addr_port(&origin->addr) &&
		    strcmp(other->host, origin->host) == 0)
			listing = ORIGIN_LISTED_BY_NAME;
	}
	return listing;
}

const struct requester_limits *origin_limits(const struct origin *origin)
{
	return &origin->shared->setup.limits;
}

uint64_t origin_get_id(const struct origin *origin)
{
	return origin->id;
}

struct origin_stats *origin_get_stats(const struct origin *origin)
{
	return origin->stats;
}

const struct addr *origin_addr(const struct origin *origin)
{
	return &origin->addr;
}

int origin_connect(struct origin *origin, struct span preamble, struct span alpn,
		   const struct conn_events *events, void *arg, struct conn **ret_conn)
{
	const struct origin_setup *setup = &origin->shared->setup;
	const struct conn_target target = {
		.addr = origin->addr,
		.tls = setup->tls,
		.server_name = origin->server_name,
		.preamble = preamble,
		.resume = origin->resume,
		.alpn = alpn,
		.count = &origin->stats->n_connections,
		.max_fd = setup->max_fd,
	};

	MUST(origin->kind == ORIGIN_KIND);
	/* A retry can outlast the origin's removal, and the address may be reused by then. */
	for (const struct origin *at = origin; at; at = at->parent) {
		if (at->retired)
			return err_new(-ECONNREFUSED);
	}
	metric_add(setup->metrics, EDGE_METRIC_ORIGIN_CONNECTS, 1);
	if (origin_stats_drill_down(origin->stats))
		return err_new(-ECONNREFUSED);
	int r = conn_connect(setup->loop, &target, events, arg, ret_conn);
	if (r < 0)
		return err_pass(r);
	conn_set_deadline(*ret_conn, mono_add_ms(loop_now(setup->loop), setup->connect_timeout_ms));
	return 0;
}
