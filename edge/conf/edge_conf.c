/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_conf: the file's top, and what is of no part. Every key has its unit, range, default and
 * help in these tables, and nowhere else: the reference page is printed from them.
 */
#include "edge/conf/edge_conf.h"
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key purge_keys[] = {
	CONF_DURATION(struct purge_section_conf, "keep", keep_ms, 1 * S, 7 * DAY_MS, "1h", "how long an edge that was away can have the purges that it missed; one that was away for longer asks origins about all that it has stored. 16,384 from each edge are kept at most. A change needs a restart"),
	CONF_DURATION(struct purge_section_conf, "strict", strict_ms, 0, DAY_MS, "0s", "while nothing was heard from edges of other regions for so long, and when it starts, this edge serves nothing that it has stored before its origin was asked: it may have missed a purge. 0s: it goes on, and catches up when it hears from them. A change needs a restart"),
	CONF_END
};
static const struct conf_section purge_section = {
	.name = "purge", .struct_size = sizeof(struct purge_section_conf), .keys = purge_keys,
	.help = "Purges of the whole cluster.",
};

static const struct conf_key timeouts_keys[] = {
	CONF_DURATION(struct timeouts_conf, "client_header", client_header_ms, 10, DAY_MS,   "30s", "for the whole head of a request, and for a PROXY header"),
	CONF_DURATION(struct timeouts_conf, "client_body",   client_body_ms,   10, DAY_MS,   "60s", "without progress in a request's body"),
	CONF_DURATION(struct timeouts_conf, "client_write",  client_write_ms,  10, DAY_MS,   "60s", "without progress in sending to a client"),
	CONF_DURATION(struct timeouts_conf, "keep_alive",    keep_alive_ms,    10, DAY_MS,   "75s", "until the next request on a connection"),
	CONF_DURATION(struct timeouts_conf, "tls_handshake", tls_handshake_ms, 10, 600 * S,  "10s", "for a client's TLS handshake"),
	CONF_DURATION(struct timeouts_conf, "linger",        linger_ms,        0,  600 * S,  "5s",  "how long what still comes is read and dropped after a connection's last response"),
	CONF_DURATION(struct timeouts_conf, "total",         total_ms,         0,  DAY_MS,   "0s",  "for a whole exchange; 0s: no limit"),
	CONF_DURATION(struct timeouts_conf, "tunnel_idle",   tunnel_idle_ms,   10, 7 * DAY_MS, "1h", "without a byte either way in a tunnel (WebSocket); `total` does not count for these"),
	CONF_DURATION(struct timeouts_conf, "drain_notice",  drain_notice_ms,  0,  DAY_MS,   "5s",  "after SIGTERM: how long everything is still served, while the GTMs move clients away"),
	CONF_DURATION(struct timeouts_conf, "drain",         drain_ms,         0,  DAY_MS,   "30s", "then: how long requests under way may take"),
	CONF_END
};
static const struct conf_section timeouts_section = {
	.name = "timeouts", .struct_size = sizeof(struct timeouts_conf), .keys = timeouts_keys,
	.help = "How long each step may take. Those towards origins are the pools'.",
};

static const struct conf_key limits_keys[] = {
	CONF_SIZE (struct limits_conf, "request_line",  request_line_bytes,  256,  HTTP_MAX_HEAD_BYTES, "8KiB",  "maximum size of the request line; a longer one gets 414. It also counts towards `request_head`"),
	CONF_SIZE (struct limits_conf, "request_head",  request_head_bytes,  1024, HTTP_MAX_HEAD_BYTES, "32KiB", "maximum size of the request line and all request headers; a larger request gets 431"),
	CONF_COUNT(struct limits_conf, request_fields,  1, HTTP_MAX_RECEIVED_FIELDS, "1000", "maximum number of request headers; a request with more gets 431. HTTP/2 cookie crumbs count as one"),
	CONF_SIZE (struct limits_conf, "response_head", response_head_bytes, 1024, HTTP_MAX_HEAD_BYTES, "32KiB", "maximum size of an origin's status line and response headers; a larger response becomes 502"),
	CONF_COUNT(struct limits_conf, response_fields, 1, HTTP_MAX_RECEIVED_FIELDS, "1000", "maximum number of an origin's response headers; a response with more becomes 502"),
	CONF_COUNT(struct limits_conf, connections, 1, 10000000, "1000000", "of clients, over all listeners and workers. For one more an idle one is closed, of the client that has the most; while none is idle, the new one. The same holds when descriptors run out, of which some are kept for origins, health checks and the admin port"),
	CONF_COUNT(struct limits_conf, client_connections, 0, 1000000, "0", "of one client, over all listeners and workers; more are closed at once. 0: any number. Behind proxies that send a PROXY header, the client is who they say; connections of other proxies in front of you are theirs, so leave it off there"),
	CONF_COUNT(struct limits_conf, client_v4_bits, 8, 32, "32", "whose IPv4 address begins with the same so many bits is one client"),
	CONF_COUNT(struct limits_conf, client_v6_bits, 16, 128, "56", "the same of IPv6, where a household has a whole network"),
	CONF_BANDWIDTH(struct limits_conf, "client_rate",   client_rate_bytes, 0, 1 << 20, "100B", "that a client must send of a body each second, or take of a response, while it is waited for: on average over `timeouts.client_body` and `client_write`, and who does not is timed out. Not asked of requests of gRPC, nor of a body once its response has begun. 0: any byte is enough"),
	CONF_DURATION(struct limits_conf, "lag", lag_ms, 0, 60 * S, "1s", "that what comes has to wait for its turn in a worker. While all do, there is more to do than can be done, and some requests get 503 at once, those of routes of low `priority` first. 0s: none do"),
	CONF_SIZE (struct limits_conf, "buffers",       buffers_bytes, 1 << 20, 1ULL << 40, "512MiB", "of one worker, for bytes on their way"),
	CONF_COUNT(struct limits_conf, splice_pipes, 0, 1024, "32", "of one worker: large bodies pass in so many pipes of 1 MiB of the kernel's where neither side has TLS; what finds none is copied. 0: all are copied"),
	CONF_SIZE (struct limits_conf, "compression", compression_bytes, 0, 1ULL << 40, "128MiB", "of one worker, for compressing responses as they pass: some 0.5 MiB each for gzip, 1.5 MiB for br and zstd; what finds none left is sent as it is"),
	CONF_END
};
static const struct conf_section limits_section = {
	.name = "limits", .struct_size = sizeof(struct limits_conf), .keys = limits_keys,
	.help = "How much of something a stranger may make us hold.",
};

static const struct conf_key http2_keys[] = {
	CONF_COUNT(struct http2_section, max_streams, 1, 256, "100", "requests of one connection at a time"),
	CONF_SIZE (struct http2_section, "window", window_bytes, 65535, 192 * 1024, "128KiB", "of a request's body that is on its way and was not taken"),
	CONF_COUNT(struct http2_section, resets, 1, 1000000, "200", "requests that a connection may have broken off before their end, by the client's doing"),
	CONF_COUNT(struct http2_section, resets_per_s, 1, 1000000, "20", "how many of them are forgiven each second"),
	CONF_COUNT(struct http2_section, control_frames, 1, 10000000, "2000", "frames of a connection that carry nothing (pings, settings, window updates, empty data)"),
	CONF_COUNT(struct http2_section, control_frames_per_s, 1, 10000000, "1000", "how many of them are forgiven each second"),
	CONF_END
};
static const struct conf_section http2_section = {
	.name = "http2", .struct_size = sizeof(struct http2_section), .keys = http2_keys,
	.help = "HTTP/2 with clients. A connection over one of its budgets is closed, and counted as `client-abuse`.",
};

static const struct conf_choice forward_choices[] = {
	{ "append", FORWARD_FOR_APPEND }, { "replace", FORWARD_FOR_REPLACE }, { "off", FORWARD_FOR_OFF }, { NULL, 0 }
};
static const struct conf_choice request_id_accepts[] = { { "never", REQUEST_ID_NEVER }, { "trusted", REQUEST_ID_TRUSTED }, { "always", REQUEST_ID_ALWAYS }, { NULL, 0 } };
static const struct conf_choice client_froms[] = {
	{ "any", CLIENT_FROM_ANY }, { "x_forwarded_for", CLIENT_FROM_X_FORWARDED_FOR }, { "forwarded", CLIENT_FROM_FORWARDED }, { NULL, 0 }
};
static const struct conf_key forwarded_keys[] = {
	{ .name = "trusted", .type = CONF_TYPE_LIST, CONF_AT(struct forward_conf, client.trusted), .n_offset = offsetof(struct forward_conf, client.n_trusted), .item = CONF_TYPE_PREFIX, .help = "prefixes of the proxies in front of us: what they say of clients is believed and passed on; what anyone else says is dropped" },
	{ .name = "client_from", .type = CONF_TYPE_CHOICE, CONF_AT(struct forward_conf, client.from), .choices = client_froms, .initial = "any", .help = "where they say who the client is. `any`: in X-Forwarded-For, and without it in Forwarded; name the one that your proxies write if they let the other through as it comes" },
	CONF_CHOICE(struct forward_conf, x_forwarded_for, forward_choices, "append", "the address of who speaks to us: behind what a trusted proxy said, instead of it, or not at all"),
	CONF_BOOL  (struct forward_conf, x_forwarded_proto, "true", "`http` or `https`, as the client came, or as a trusted proxy says that it came"),
	CONF_BOOL  (struct forward_conf, x_forwarded_host,  "true", "the Host that the client asked for; likewise"),
	CONF_BOOL  (struct forward_conf, x_forwarded_port,  "false", "our port; likewise"),
	CONF_BOOL  (struct forward_conf, x_real_ip, "false", "the client's address alone, in X-Real-IP, whoever said it"),
	CONF_BOOL  (struct forward_conf, forwarded, "false", "all of it in one field, Forwarded (RFC 7239)"),
	CONF_BOOL  (struct forward_conf, client_certificate, "false", "what the client's certificate says: X-SSL-Client-Verify, -Subject, -Fingerprint, and Client-Cert (RFC 9440); what a client sends of these is dropped"),
	{ .name = "request_id", .type = CONF_TYPE_BOOL, CONF_AT(struct forward_conf, client.request_id), .initial = "false", .help = "each request has a number of its own, for the origin and in `$request_id`" },
	{ .name = "request_id_header", .type = CONF_TYPE_STRING, CONF_AT(struct forward_conf, client.request_id_header), .initial = "X-Request-ID", .help = "the field it stands in" },
	{ .name = "request_id_accept", .type = CONF_TYPE_CHOICE, CONF_AT(struct forward_conf, client.request_id_accept), .choices = request_id_accepts, .initial = "trusted", .help = "whose number is kept; else one is made" },
	CONF_STRING(struct forward_conf, via, CONF_OPTIONAL, "meridian", "our name in Via, both ways; empty: no Via"),
	CONF_END
};
static const struct conf_section forwarded_section = {
	.name = "forwarded", .struct_size = sizeof(struct forward_conf), .keys = forwarded_keys,
	.help = "What is added to requests and responses on their way through.",
};

static const struct conf_key resolver_keys[] = {
	CONF_LIST_OF (struct resolver_section, servers, n_servers, CONF_TYPE_NAME_SERVER, CONF_OPTIONAL, "name servers; the default port is 53. Default: those of `/etc/resolv.conf`"),
	CONF_DURATION(struct resolver_section, "timeout", timeout_ms, 10, 60 * S, "2s", "of one try"),
	CONF_COUNT   (struct resolver_section, tries, 1, 10, "3", "before a question has failed"),
	CONF_DURATION(struct resolver_section, "max_ttl", max_ttl_ms, 1 * S, DAY_MS, "5m", "ask again after this time at the latest"),
	CONF_END
};
static const struct conf_section resolver_section = {
	.name = "resolver", .struct_size = sizeof(struct resolver_section), .keys = resolver_keys,
	.help = "How names of origins are resolved.",
};

static const struct conf_key edge_keys[] = {
	CONF_SECTION(struct edge_conf, node, &node_section, CONF_REQUIRED, "who this node is"),
	{ .name = "cluster", .type = CONF_TYPE_SECTION, .offset = offsetof(struct edge_conf, cluster.conf), .section = &cluster_section,
	  .set_offset = offsetof(struct edge_conf, cluster.set), .help = "the cluster it belongs to; without it the edge runs alone" },
	CONF_SECTION(struct edge_conf, drills, &drills_section, CONF_OPTIONAL, "whether it takes part in drills"),
	CONF_SECTION_OPTIONAL(struct edge_conf, admin, &admin_section, "the operator's port"),
	CONF_SECTION(struct edge_conf, log,     &log_section,     CONF_OPTIONAL, "where the program says what it does"),
	CONF_SECTION(struct edge_conf, process, &process_section, CONF_OPTIONAL, "the process itself"),
	CONF_COUNT  (struct edge_conf, workers, 0, 512, "auto", "worker threads. `auto` or 0: one for each CPU that the affinity mask and the cgroup's CPU quota allow. A change needs a restart"),
	CONF_LIST   (struct edge_conf, listeners, n_listeners, &listener_section, CONF_REQUIRED, "where clients connect"),
	CONF_SECTION_OPTIONAL(struct edge_conf, acme, &acme_section, "certificates that are ordered and renewed by themselves"),
	CONF_LIST   (struct edge_conf, pools,     n_pools,     &pool_section,     CONF_OPTIONAL, "groups of origins"),
	CONF_LIST   (struct edge_conf, stores,    n_stores,    &store_section,    CONF_OPTIONAL, "memory for responses"),
	CONF_LIST   (struct edge_conf, guards,    n_guards,    &guard_section,    CONF_OPTIONAL, "rules for who may come, and how often"),
	CONF_LIST   (struct edge_conf, maps,      n_maps,      &map_section,      CONF_OPTIONAL, "variables of your own"),
	CONF_LIST   (struct edge_conf, services,  n_services,  &service_section,  CONF_OPTIONAL, "what is served by HTTP"),
	CONF_SECTION(struct edge_conf, purge,     &purge_section,     CONF_OPTIONAL, "what is done about purges that this edge may have missed"),
	CONF_SECTION(struct edge_conf, timeouts,  &timeouts_section,  CONF_OPTIONAL, "how long each step may take"),
	CONF_SECTION(struct edge_conf, limits,    &limits_section,    CONF_OPTIONAL, "how much is held"),
	CONF_SECTION(struct edge_conf, tls,       &tls_section,       CONF_OPTIONAL, "sessions and tickets"),
	CONF_SECTION(struct edge_conf, http2,     &http2_section,     CONF_OPTIONAL, "HTTP/2 with clients"),
	CONF_SECTION(struct edge_conf, forwarded, &forwarded_section, CONF_OPTIONAL, "what is added on the way through"),
	CONF_LIST   (struct edge_conf, error_pages, n_error_pages, &error_page_section, CONF_OPTIONAL, "what an error's answer says, where the service does not"),
	{ .name = "access_log", .type = CONF_TYPE_LIST, .offset = offsetof(struct edge_conf, access_logs), .n_offset = offsetof(struct edge_conf, n_access_logs), .item = CONF_TYPE_SECTION, .section = &access_log_section,
	  .max_items = 16, .one_will_do = true, .help = "a line for each request: one log, or a list of them; not given: none" },
	CONF_SECTION_OPTIONAL(struct edge_conf, tracing, &tracing_section, "requests as spans of traces; not given: traceparent passes as any field does"),
	CONF_SECTION(struct edge_conf, geography, &geography_section, CONF_OPTIONAL, "where clients are"),
	CONF_SECTION(struct edge_conf, resolver,  &resolver_section,  CONF_OPTIONAL, "how names are resolved"),
	CONF_PATH   (struct edge_conf, state_folder, CONF_OPTIONAL, CONF_NO_INITIAL, "a folder for what shall outlast a restart: certificates by ACME, the servers that were discovered last, the addresses of their names, and what was changed by hand, once it is saved"),
	CONF_END
};
const struct conf_section edge_section = {
	.name = "meridian-edge", .struct_size = sizeof(struct edge_conf), .keys = edge_keys,
	.aliases = CONF_ALIASES({ "state_folder", "state_directory" }),
	.help = "The configuration file of meridian-edge.",
};
/* clang-format on */
