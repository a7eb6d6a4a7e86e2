/* SPDX-License-Identifier: Apache-2.0
 *
 * domain_peer_routes: what an edge answers to the rounds and the comparisons of other edges. A key
 * goes only to an edge whose gossip lists the domain's service.
 */
#include <stdio.h>

#include "cluster/identity/key_file_format.h"
#include "cluster/rpc/secret_transfer.h"
#include "core/base/cursor.h"
#include "edge/acme/cert_backup.h"
#include "edge/domains/domains_priv.h"

struct peer_request {
	struct domains *all;
	const struct view_member *member; /* the caller */
	json_t *head;
	const char *service, *host;
	struct span rest;
};

static void peer_request_fini(struct peer_request *peer)
{
	json_decref(peer->head);
}

static const struct view_member *member_named(const struct view *view, const char *name)
{
	for (size_t i = 0; view && name && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_live(member->state) && !member->is_indirect &&
		    strcmp(member->name, name) == 0)
			return member;
	}
	return NULL;
}

/* Returns false if it has responded. */
static bool peer_request_read(struct admin_request *request, void *arg, struct peer_request *peer)
{
	request->skips_audit = request->caller.member != NULL;
	peer->all = domains_of_route(request, arg);
	if (!peer->all ||
	    !secret_transfer_accept(request, &(struct secret_audience){ .roles = ROLE_EDGE }))
		return false;
	peer->member = member_named(peer->all->env->daemon->view, request->caller.member);
	peer->rest = secret_transfer_args(request);
	peer->head = cert_head_next(&peer->rest);
	peer->service = string_at(peer->head, "service");
	peer->host = string_at(peer->head, "host");
	if (!peer->member)
		admin_fail(request, 403, "this route is only for live edges");
	return peer->member;
}

/* Returns false if it has responded. */
static bool peer_require_member(struct admin_request *request, const struct peer_request *peer)
{
	if (!member_serves(peer->member, peer->service))
		admin_fail(request, 403,
			   "the domains of a service are only for edges that serve it");
	return member_serves(peer->member, peer->service);
}

/* Likewise. */
static bool peer_require_service(struct admin_request *request, const struct peer_request *peer)
{
	if (!domains_service(peer->all, peer->service)) {
		admin_fail(request, 404, "this edge has no such service with `customer_hosts`");
		return false;
	}
	return peer_require_member(request, peer);
}

/* Edges with different CAs would replace each other's certificates. */
static bool peer_require_ca(struct admin_request *request, const struct peer_request *peer)
{
	bool is_same = number_at(peer->head, "ca") == acme_ca_id(domains_acme(peer->all));

	if (!is_same)
		admin_fail(request, 409, "this edge has another acme.directory or acme.profile");
	return is_same;
}

/* The service at this edge that has the domain, or NULL. */
static const char *host_owner(const struct domains *all, const char *host)
{
	const struct service_map *map = all->env->config->services;
	const uint32_t owner = domain_index_owner(all->index, domain_key(host));
	const struct service *service;

	for (size_t i = 0; (service = service_with_customers_at(map, i)); i++) {
		if (domain_service_id(service->conf->name) == owner)
			return service->conf->name;
	}
	return NULL;
}

bool domain_member_may_order(const struct domains *all, const char *name, const char *host)
{
	const struct view_member *member = member_named(all->env->daemon->view, name);
	const char *owner = host_owner(all, host);
	const struct service *service;

	if (!member)
		return false;
	if (owner)
		return member_serves(member, owner);
	for (size_t i = 0; (service = service_with_customers_at(all->env->config->services, i));
	     i++) {
		if (member_serves(member, service->conf->name))
			return true;
	}
	return false;
}

/* An edge that does not serve a domain's service lacks its record, and may think it is free. */
static bool peer_require_claim(struct admin_request *request, const struct peer_request *peer)
{
	const char *owner = host_owner(peer->all, peer->host);
	const bool may_claim = !owner || member_serves(peer->member, owner);

	if (!may_claim)
		admin_fail(request, 423, "the name is a domain of another service");
	return may_claim;
}

/* A restore fills one edge after the other, so the caller's service does not matter. */
static bool peer_require_no_restore(struct admin_request *request, const struct peer_request *peer)
{
	const bool must_wait = cert_backup_is_arriving(peer->all->mgr) &&
			       !number_at(peer->head, "edition") &&
			       !domain_index_stamp(peer->all->index, domain_key(peer->host));

	if (must_wait)
		admin_fail(request, 503,
			   "a backup is being restored, and may have the certificate");
	return !must_wait;
}

static void peer_reply_head(struct admin_request *request, json_t *head)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, SIZE_MAX);
	cert_head_add(&text, head);
	if (text.failed)
		admin_reply_json(request, NULL);
	else
		secret_transfer_reply(request, buf_span(&text));
}

/* ---- one domain ---- */

/* After a service is renamed, its records have the old name until each is used. */
static bool may_send_record(const struct domain_call *call, const struct domain_record *record)
{
	const struct view_member *member =
		member_named(call->all->env->daemon->view, string_at(call->json, "member"));

	if (!member || strcmp(record->host, call->record.host) != 0)
		return false;
	return member_serves(member, record->service) ||
	       !domains_service(call->all, record->service);
}

static void on_status_read(struct store_job *job)
{
	struct domain_call *call = domain_call_of(job);

	cert_head_add(&job->out, json_pack("{s:b}", "busy", flag_at(call->json, "busy")));
	if (job->has_record && domain_record_compare(&job->record, &call->record) > 0 &&
	    may_send_record(call, &job->record))
		domain_entry_add(&job->out, &job->record, buf_span(&job->bundle));
	if (job->out.failed)
		domain_call_fail(call, 503, "out of memory");
	else
		domain_call_seal(call, buf_span(&job->out));
}

static void on_status_route(struct admin_request *request, void *arg)
{
	CLEANUP(peer_request_fini) struct peer_request peer = { .head = NULL };
	struct domain_record theirs = { .version = 0 };

	if (!peer_request_read(request, arg, &peer) || !peer_require_no_restore(request, &peer))
		return;
	/* The caller may have asked another service first. It then learns which one has the name.
	 */
	const bool is_outsider =
		!domains_service(peer.all, peer.service) && host_owner(peer.all, peer.host);
	const bool claims = flag_at(peer.head, "claims");
	if (is_outsider ? !peer_require_member(request, &peer)
			: !peer_require_service(request, &peer))
		return;
	if (claims && !is_outsider && !peer_require_ca(request, &peer))
		return;
	if (claims && !peer_require_claim(request, &peer))
		return;
	snprintf(theirs.host, sizeof(theirs.host), "%s", peer.host);
	theirs.removed_ms = number_at(peer.head, "removed_at_ms");
	theirs.version = number_at(peer.head, "edition");
	theirs.changed_ms = number_at(peer.head, "changed_at_ms");
	theirs.is_removed = flag_at(peer.head, "removed");
	const uint64_t key = domain_key(theirs.host),
		       stamp = domain_index_stamp(peer.all->index, key);
	const bool may_have_newer = stamp ? stamp != domain_record_stamp(&theirs)
					  : !domain_store_is_indexed(peer.all->store);
	struct domain *domain = flag_at(peer.head, "wishes")
					? domains_wish(peer.all, theirs.host, WISH_OF_PEER)
					: domains_find(peer.all, theirs.host);
	const bool is_busy = domain && (claims || flag_at(peer.head, "wishes")) &&
			     domain_order_is_busy(domain, claims ? &peer.member->id : NULL);

	if (!may_have_newer) {
		peer_reply_head(request, json_pack("{s:b}", "busy", is_busy));
		return;
	}
	struct domain_call *call = domain_call_begin(peer.all, request);
	struct store_job *job = call ? domain_call_job(call, store_job_read, on_status_read) : NULL;
	if (!job)
		return;
	call->record = theirs;
	call->json = json_pack("{s:b, s:s}", "busy", is_busy, "member", peer.member->name);
	job->key = key;
	store_job_submit(job);
}

/* With an answer, the caller orders. Without, the CA has reached the caller. */
static void on_challenge_route(struct admin_request *request, void *arg)
{
	CLEANUP(peer_request_fini) struct peer_request peer = { .head = NULL };

	if (!peer_request_read(request, arg, &peer))
		return;
	const char *answer = json_string_value(json_object_get(peer.head, "answer"));
	if (!answer) {
		peer_reply_head(request, json_pack("{s:s}", "answer",
						   domain_challenge_find(peer.all, peer.host)));
		return;
	}
	if (!peer_require_service(request, &peer) || !peer_require_ca(request, &peer) ||
	    !peer_require_claim(request, &peer))
		return;
	/* The answer yields a certificate, so it must not be for the host of another service. */
	if (!acme_is_answer(answer) || !customer_name_is_valid(peer.host) ||
	    !service_map_leaves_open(peer.all->env->config->services, span_str(peer.host),
				     peer.all->scratch)) {
		admin_fail(request, 409, "the name cannot be a customer's at this edge");
		return;
	}
	if (domain_challenge_set(peer.all, peer.host, answer))
		peer_reply_head(request, json_object());
	else
		admin_fail(request, 503, "this edge has too many challenges");
}

static void on_push_merged(struct store_job *job)
{
	struct domain_call *call = domain_call_of(job);

	domains_changed_all(call->all, job->json);
	if (job->r < 0)
		domain_call_fail(call, 500, "%.900s", job->error);
	else
		domain_call_seal(call, SPAN_LIT("stored"));
}

static void on_push_route(struct admin_request *request, void *arg)
{
	CLEANUP(peer_request_fini) struct peer_request peer = { .head = NULL };
	CLEANUP(secret_buf_fini) struct buf entries;

	buf_init(&entries, SECRET_TRANSFER_MAX_BYTES);
	if (!peer_request_read(request, arg, &peer) || !peer_require_service(request, &peer) ||
	    !peer_require_claim(request, &peer))
		return;
	if (!acme_manager_unseal(peer.all->mgr, peer.rest, &entries)) {
		admin_fail(request, 400, "the record is not for this process");
		return;
	}
	if (flag_at(peer.head, "ends_order"))
		domain_challenge_set(peer.all, peer.host, "");
	struct domain_call *call = domain_call_begin(peer.all, request);
	struct store_job *job =
		call ? domain_call_job(call, store_job_merge_all, on_push_merged) : NULL;
	if (!job)
		return;
	snprintf(job->record.service, sizeof(job->record.service), "%s", peer.service);
	buf_add(&job->in, buf_span(&entries));
	store_job_submit(job);
}

/* ---- all domains of a service ---- */

static bool peer_require_index(struct admin_request *request, const struct peer_request *peer)
{
	if (!domain_store_is_indexed(peer->all->store))
		admin_fail(request, 503, "this edge is still reading its domains");
	return domain_store_is_indexed(peer->all->store);
}

static void on_digests_route(struct admin_request *request, void *arg)
{
	CLEANUP(peer_request_fini) struct peer_request peer = { .head = NULL };
	uint64_t digests[DOMAIN_BUCKETS];

	if (!peer_request_read(request, arg, &peer) || !peer_require_service(request, &peer) ||
	    !peer_require_index(request, &peer))
		return;
	domain_index_digests(peer.all->index, domain_service_id(peer.service), digests);
	for (size_t i = 0; i < DOMAIN_BUCKETS; i++)
		digests[i] = htobe64(digests[i]);
	secret_transfer_reply(request, span_of(digests, sizeof(digests)));
}

/* The response's `last` is the key up to which the caller now has everything. */
static void on_pull_packed(struct store_job *job)
{
	struct domain_call *call = domain_call_of(job);
	const struct domain_stamp *list = (const void *)job->in.at;
	const size_t n = job->in.len / sizeof(*list);
	char text[DOMAIN_KEY_TEXT];
	CLEANUP(secret_buf_fini) struct buf response;

	buf_init(&response, SIZE_MAX);
	cert_head_add(&response,
		      json_pack("{s:s}", "last",
				n && job->key != list[n - 1].key ? domain_key_text(job->key, text)
								 : string_at(call->json, "last")));
	buf_add(&response, buf_span(&job->out));
	if (job->out.failed || response.failed)
		domain_call_fail(call, 503, "out of memory");
	else
		domain_call_seal(call, buf_span(&response));
}

/* `theirs` has the caller's keys and stamps, in order. Consumes those up to this key. */
static bool caller_has(struct cursor *theirs, struct domain_stamp own)
{
	while (theirs->rest.len >= sizeof(own)) {
		struct cursor next = *theirs;
		const uint64_t key = cursor_u64(&next);
		const uint64_t stamp = cursor_u64(&next);

		if (key > own.key)
			return false;
		*theirs = next;
		if (key == own.key)
			return stamp == own.stamp;
	}
	return false;
}

/* Lists the domains from `from` to *last that the caller has not, or not the same. If there are too
 * many, it lowers *last. */
static void list_differences(const struct peer_request *peer, uint64_t from, uint64_t *last,
			     struct buf *list)
{
	enum { MAX_KEYS = 1024 };
	struct domain_stamp own[MAX_KEYS];
	struct cursor theirs = cursor_over(peer->rest);
	const size_t n = domain_index_list(peer->all->index, domain_service_id(peer->service), from,
					   own, MAX_KEYS);

	if (n == MAX_KEYS)
		*last = MIN(*last, own[n - 1].key);
	for (size_t i = 0; i < n && own[i].key <= *last; i++) {
		if (!caller_has(&theirs, own[i]))
			buf_add(list, span_of(&own[i], sizeof(own[i])));
	}
}

static void on_pull_route(struct admin_request *request, void *arg)
{
	CLEANUP(peer_request_fini) struct peer_request peer = { .head = NULL };
	char text[DOMAIN_KEY_TEXT];
	uint64_t from, last;

	if (!peer_request_read(request, arg, &peer) || !peer_require_service(request, &peer) ||
	    !peer_require_index(request, &peer))
		return;
	if (!domain_key_parse(span_at(peer.head, "from"), &from) ||
	    !domain_key_parse(span_at(peer.head, "last"), &last)) {
		admin_fail(request, 400, "expected the keys `from` and `last`");
		return;
	}
	struct domain_call *call = domain_call_begin(peer.all, request);
	struct store_job *job = call ? domain_call_job(call, store_job_pack, on_pull_packed) : NULL;
	if (!job)
		return;
	list_differences(&peer, from, &last, &job->in);
	call->json = json_pack("{s:s}", "last", domain_key_text(last, text));
	store_job_submit(job);
}

void domain_peer_routes_add(struct admin *admin, struct domains **domains)
{
	static const struct {
		const char *path;
		admin_fn fn;
	} routes[] = { { DOMAIN_STATUS_ROUTE, on_status_route },
		       { DOMAIN_CHALLENGE_ROUTE, on_challenge_route },
		       { DOMAIN_PUSH_ROUTE, on_push_route },
		       { DOMAIN_DIGESTS_ROUTE, on_digests_route },
		       { DOMAIN_PULL_ROUTE, on_pull_route } };

	for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
		admin_route_add(admin, routes[i].path, ADMIN_POST, routes[i].fn, domains, "");
		admin_route_share(admin, routes[i].path, ROLE_EDGE);
	}
}
