/* SPDX-License-Identifier: Apache-2.0
 *
 * proxy_headers: one pass copies the client's headers, except those that the edge then adds itself.
 * The client's head is unchanged, because the access log needs it as received. Forwarding headers
 * are accepted only from a trusted proxy.
 */
#include "edge/http/proxy_headers.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum { ROOM_FIELDS = 14, MAX_HOPS = 1000000 };

struct draft {
	const struct forward_conf *conf;
	const struct http_head *request;
	const struct client *client;
	const struct conn_info *conn;
	struct arena *arena;
	struct http_head *head;
	struct span peer;                   /* the peer's IP address as text */
	struct span id_name;                /* the request ID header; empty: none */
	bool has_proto, has_host, has_port; /* a trusted proxy sent the header */
	bool failed;                        /* the arena is full */
};

/* Concatenates the parts in the arena. The result's .at is NULL if the arena is full. */
static struct span joined(struct arena *arena, const struct span *parts, size_t n_parts)
{
	size_t len = 0;

	for (size_t i = 0; i < n_parts; i++)
		len += parts[i].len;
	uint8_t *out = arena_take_bytes(arena, len);
	if (!out)
		return SPAN_NONE;
	for (size_t i = 0, at = 0; i < n_parts; at += parts[i++].len) {
		if (parts[i].len)
			memcpy(out + at, parts[i].at, parts[i].len);
	}
	return span_of(out, len);
}

static void add(struct draft *draft, enum http_name id, struct span value)
{
	draft->failed |= !value.at || http_head_add(draft->head, id, value) < 0;
}

static void add_other(struct draft *draft, struct span name, struct span value)
{
	draft->failed |= !value.at || http_head_add_other(draft->head, name, value) < 0;
}

/* Adds one header: with `append`, the values that a trusted proxy sent, and then `own_value`. */
static void list_add(struct draft *draft, enum http_name id, bool append, struct span ours)
{
	const struct http_head *request = draft->request;
	size_t n_fields = append && draft->client->trusted ? request->n_fields : 0, len = 0;

	for (size_t i = 0; i < n_fields; i++) {
		if (request->fields[i].id == id && request->fields[i].value.len)
			len += request->fields[i].value.len + 2;
	}
	if (len == 0 || !ours.at) {
		add(draft, id, ours);
		return;
	}
	uint8_t *list = arena_take_bytes(draft->arena, len + ours.len), *at = list;
	for (size_t i = 0; list && i < n_fields; i++) {
		struct span value = request->fields[i].value;
		if (request->fields[i].id == id && value.len)
			at = mempcpy(mempcpy(at, value.at, value.len), ", ", 2);
	}
	if (list)
		memcpy(at, ours.at, ours.len);
	add(draft, id, list ? span_of(list, len + ours.len) : SPAN_NONE);
}

/* ---- received headers ---- */

static bool is_about_certificate(struct span name)
{
	static const struct span names[] = {
		{ (const uint8_t *)"x-ssl-client-verify", 19 },
		{ (const uint8_t *)"x-ssl-client-subject", 20 },
		{ (const uint8_t *)"x-ssl-client-fingerprint", 24 },
		{ (const uint8_t *)"client-cert", 11 },
		{ (const uint8_t *)"client-cert-chain", 17 },
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		if (http_name_reads_as(name, names[i]))
			return true;
	}
	return false;
}

/* Checks a name without an ID. It matches forwarding headers from an untrusted peer, and underscore
 * spellings of the edge's own headers, which even a trusted proxy passes through. */
static bool is_claim(const struct draft *draft, struct span name)
{
	const struct span forwarded = SPAN_LIT("x-forwarded-");
	uint8_t first = name.len ? name.at[0] | 0x20 : 0;

	if (first != 'x' && first != 'c')
		return false;
	if (http_name_reads_as(span_first(name, forwarded.len), forwarded))
		return !draft->client->trusted || span_find(name, '_') < name.len;
	return http_name_reads_as(name, SPAN_LIT("x-real-ip")) ||
	       (draft->conf->client_certificate && is_about_certificate(name));
}

static bool kept(const struct draft *draft, bool *ret_has)
{
	*ret_has = draft->client->trusted;
	return draft->client->trusted;
}

static bool passes(struct draft *draft, const struct http_field *field)
{
	const struct forward_conf *conf = draft->conf;
	bool trusted = draft->client->trusted;

	if (http_name_reads_as(field->name, draft->id_name))
		return false;
	switch ((unsigned)field->id) {
	case HTTP_NAME_X_FORWARDED_FOR:
		return conf->x_forwarded_for == FORWARD_FOR_OFF && trusted;
	case HTTP_NAME_FORWARDED:
		return !conf->forwarded && trusted;
	case HTTP_NAME_X_FORWARDED_PROTO:
		return kept(draft, &draft->has_proto);
	case HTTP_NAME_X_FORWARDED_HOST:
		return kept(draft, &draft->has_host);
	case HTTP_NAME_X_FORWARDED_PORT:
		return kept(draft, &draft->has_port);
	case HTTP_NAME_X_REAL_IP:
		return !conf->x_real_ip && trusted;
	case HTTP_NAME_MERIDIAN_RESCUE:
		return false;
	case HTTP_NAME_OTHER:
		return !is_claim(draft, field->name);
	default:
		return true;
	}
}

static int fields_copy(struct draft *draft)
{
	const struct http_head *from = draft->request;
	struct http_head *head = draft->head;
	size_t n_max = (size_t)from->n_fields + ROOM_FIELDS;
	struct http_field *fields = arena_take(draft->arena, n_max * sizeof(*fields));
	uint16_t n = 0;

	if (!fields)
		return err_new(-ENOBUFS);
	for (size_t i = 0; i < from->n_fields; i++) {
		if (passes(draft, &from->fields[i]))
			fields[n++] = from->fields[i];
	}
	*head = *from;
	head->fields = fields;
	head->n_fields = n;
	head->max_fields = (uint16_t)n_max;
	head->expects_continue = false; /* the edge answers Expect itself */
	head->upgrade = SPAN_NONE;
	return 0;
}

/* ---- added headers ---- */

static struct span ip_span(const struct addr *addr, struct arena *arena)
{
	char text[IP_TEXT_MAX];

	return arena_copy(arena, span_str(addr_ip_text(addr, text)));
}

/* RFC 7239 6: an IPv6 address needs brackets, and therefore quotes. */
static struct span node_span(struct draft *draft, struct span ip)
{
	const struct span parts[] = { SPAN_LIT("\"["), ip, SPAN_LIT("]\"") };

	return span_find(ip, ':') < ip.len ? joined(draft->arena, parts, ARRAY_LEN(parts)) : ip;
}

static void add_forwarded(struct draft *draft)
{
	const struct http_head *request = draft->request;
	struct span by = node_span(draft, ip_span(conn_local(draft->conn), draft->arena));
	const struct span parts[] = {
		SPAN_LIT("for="),     node_span(draft, draft->peer),
		SPAN_LIT(";by="),     by,
		SPAN_LIT(";proto="),  request->scheme,
		SPAN_LIT(";host=\""), request->authority,
		SPAN_LIT("\""),
	};

	list_add(draft, HTTP_NAME_FORWARDED, true,
		 joined(draft->arena, parts, request->authority.len ? 9 : 6));
}

static void add_port(struct draft *draft)
{
	unsigned port = addr_port(conn_local(draft->conn));

	add(draft, HTTP_NAME_X_FORWARDED_PORT, span_str(arena_printf(draft->arena, "%u", port)));
}

static void add_certificate(struct draft *draft)
{
	struct tls_peer peer;

	if (!conn_is_tls(draft->conn))
		return;
	bool shown = conn_peer(draft->conn, draft->arena, &peer);
	add_other(draft, SPAN_LIT("X-SSL-Client-Verify"),
		  shown ? SPAN_LIT("SUCCESS") : SPAN_LIT("NONE"));
	if (!shown)
		return;
	const struct span parts[] = { SPAN_LIT(":"), peer.der_base64, SPAN_LIT(":") };
	add_other(draft, SPAN_LIT("X-SSL-Client-Subject"), peer.subject);
	add_other(draft, SPAN_LIT("X-SSL-Client-Fingerprint"), peer.fingerprint);
	add_other(draft, SPAN_LIT("Client-Cert"), joined(draft->arena, parts, ARRAY_LEN(parts)));
}

static void add_client(struct draft *draft)
{
	const struct forward_conf *conf = draft->conf;
	const struct http_head *request = draft->request;

	if (conf->x_forwarded_for != FORWARD_FOR_OFF)
		list_add(draft, HTTP_NAME_X_FORWARDED_FOR,
			 conf->x_forwarded_for == FORWARD_FOR_APPEND, draft->peer);
	if (conf->x_real_ip)
		add(draft, HTTP_NAME_X_REAL_IP, ip_span(draft->client->addr, draft->arena));
	if (conf->x_forwarded_proto && !draft->has_proto)
		add(draft, HTTP_NAME_X_FORWARDED_PROTO, request->scheme);
	if (conf->x_forwarded_host && !draft->has_host && request->authority.len)
		add(draft, HTTP_NAME_X_FORWARDED_HOST, request->authority);
	if (conf->x_forwarded_port && !draft->has_port)
		add_port(draft);
	if (conf->forwarded)
		add_forwarded(draft);
	if (conf->client_certificate)
		add_certificate(draft);
	if (draft->client->id.len)
		add_other(draft, draft->id_name, draft->client->id);
}

/* Via lists the hops in order, so the edge appends itself, with the version in which it received
 * the message (RFC 9110 7.6.3). */
static int via_add(const struct forward_conf *conf, struct http_head *head, struct arena *arena)
{
	struct span version = head->version_major == 2 ? SPAN_LIT("2.0 ")
			      : head->version_minor    ? SPAN_LIT("1.1 ")
						       : SPAN_LIT("1.0 ");
	const struct span parts[] = { version, span_str(conf->via) };

	if (!conf->via[0])
		return 0;
	struct span value = joined(arena, parts, ARRAY_LEN(parts));
	if (!value.at)
		return err_new(-ENOBUFS);
	return err_pass(http_head_add(head, HTTP_NAME_VIA, value));
}

/* ---- Max-Forwards ------------------------------------------------------------------------------
 */

static bool counts_hops(const struct http_head *request)
{
	return request->method == HTTP_METHOD_OPTIONS || request->method == HTTP_METHOD_TRACE;
}

/* The caller has checked forward_hops(). */
static int hops_count_down(struct http_head *head, struct arena *arena)
{
	const struct http_field *field =
		counts_hops(head) ? http_head_find(head, HTTP_NAME_MAX_FORWARDS) : NULL;
	uint64_t hops;

	if (!field || !span_to_u64(field->value, MAX_HOPS, &hops) || hops == 0)
		return 0;
	struct span value = span_str(arena_printf(arena, "%u", (unsigned)hops - 1));
	return value.at ? err_pass(http_head_set(head, HTTP_NAME_MAX_FORWARDS, value))
			: err_new(-ENOBUFS);
}

int forward_hops(const struct http_head *request)
{
	const struct http_field *field =
		counts_hops(request) ? http_head_find(request, HTTP_NAME_MAX_FORWARDS) : NULL;
	uint64_t hops;

	if (!field)
		return FORWARD_HOPS_LEFT;
	if (!span_to_u64(field->value, MAX_HOPS, &hops))
		return FORWARD_HOPS_WRONG;
	return hops ? FORWARD_HOPS_LEFT : FORWARD_HOPS_NONE;
}

/* ---- entry points ---- */

int forward_request(const struct forward_conf *conf, const struct http_head *request,
		    const struct client *client, const struct conn_info *conn, struct arena *arena,
		    struct http_head *ret_head)
{
	struct draft draft = { .conf = conf,
			       .request = request,
			       .client = client,
			       .conn = conn,
			       .arena = arena,
			       .head = ret_head };
	if (conf->client.request_id)
		draft.id_name = span_str(conf->client.request_id_header);
	int r = fields_copy(&draft);
	if (r < 0)
		return err_pass(r);
	if (conf->x_forwarded_for != FORWARD_FOR_OFF || conf->forwarded)
		draft.peer = ip_span(conn_from(conn), arena);
	add_client(&draft);
	if (draft.failed)
		return err_new(-ENOBUFS);
	r = via_add(conf, ret_head, arena);
	if (r == 0)
		r = hops_count_down(ret_head, arena);
	return err_pass(r);
}

int forward_response(const struct forward_conf *conf, struct http_head *response,
		     struct arena *arena)
{
	return err_pass(via_add(conf, response, arena));
}
