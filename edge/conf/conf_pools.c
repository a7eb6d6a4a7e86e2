/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_pools: `pools`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/net/proxy_protocol.h"

/* clang-format off */
static const struct conf_choice proxy_versions[] = { { "off", PROXY_OFF }, { "v1", PROXY_V1 }, { "v2", PROXY_V2 }, { NULL, 0 } };
static const struct conf_choice pool_protocols[] = { { "http1", POOL_HTTP1 }, { "http2", POOL_HTTP2 }, { "auto", POOL_AUTO }, { "tcp", POOL_TCP }, { NULL, 0 } };

static const struct conf_key pool_tls_keys[] = {
	CONF_BOOL  (struct pool_tls_conf, enabled, "true", "speak TLS to these origins"),
	CONF_PATH  (struct pool_tls_conf, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file of the authorities to trust; none: the system's"),
	CONF_STRING(struct pool_tls_conf, server_name, CONF_OPTIONAL, CONF_NO_INITIAL, "the name to ask for and to verify; none: the origin's host"),
	CONF_BOOL  (struct pool_tls_conf, verify, "true", "verify the origin's certificate"),
	CONF_PATH  (struct pool_tls_conf, certificate, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file: what we show to an origin that asks who we are"),
	CONF_PATH  (struct pool_tls_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file: its private key; none: it stands in the file of the certificate"),
	CONF_CHOICE(struct pool_tls_conf, min_version, tls_versions, "1.2", "the oldest version of TLS that is spoken to origins"),
	CONF_CHOICE(struct pool_tls_conf, max_version, tls_versions, "1.3", "the newest"),
	CONF_END
};
static const struct conf_section pool_tls_section = {
	.name = "pools[].tls", .struct_size = sizeof(struct pool_tls_conf), .keys = pool_tls_keys,
	.help = "TLS to the origins of a pool.",
};

static const struct conf_key pool_keys[] = {
	CONF_STRING  (struct pool_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "used in routes and logs"),
	CONF_CHOICE  (struct pool_conf, balance, balance_policies, "round_robin", "how an origin is chosen: `round_robin`; `least_connections`: with the fewest requests in hand for its weight; `random_two`: the faster and less busy of two by chance; `client_hash`, `hash`: always the same for the same client or key; `first_available`: in their order, each up to its `max_connections`"),
	CONF_SECTION (struct pool_conf, hash, &pool_hash_section, CONF_OPTIONAL, "how a hash finds its origin"),
	CONF_SECTION_OPTIONAL(struct pool_conf, sticky, &pool_sticky_section, "clients come back to the origin that they had"),
	CONF_DURATION(struct pool_conf, "slow_start", slow_start_ms, 0, DAY_MS, "0s", "an origin that comes up, or is new, gets a tenth of its share first, and the whole after this long; 0: at once"),
	CONF_COUNT   (struct pool_conf, zone_min_up, 0, 100, "70", "percent of the weight in our zone that must be up for it to carry all; with less the other zones carry what is missing. 0: any"),
	CONF_LIST    (struct pool_conf, origins, n_origins, &origin_section, CONF_OPTIONAL, "at least one, if `discover` names no other"),
	CONF_SECTION_OPTIONAL(struct pool_conf, discover, &discover_section, "where to hear of more origins, while we run"),
	CONF_DURATION(struct pool_conf, "connect_timeout",    connect_timeout_ms,    10, 600 * S, "2s",  "until TCP and TLS to an origin stand"),
	CONF_DURATION(struct pool_conf, "send_timeout",       send_timeout_ms,       10, DAY_MS,  "30s", "without progress in sending"),
	CONF_DURATION(struct pool_conf, "first_byte_timeout", first_byte_timeout_ms, 10, DAY_MS,  "60s", "from the request's end to the response's head"),
	CONF_DURATION(struct pool_conf, "read_timeout",       read_timeout_ms,       10, DAY_MS,  "60s", "without progress in the response's body"),
	CONF_SECTION (struct pool_conf, queue, &pool_queue_section, CONF_OPTIONAL, "who may wait while all origins are at their `max_connections`"),
	CONF_COUNT   (struct pool_conf, retries, 0, 8, "2", "tries at other origins, after the first one"),
	CONF_SECTION (struct pool_conf, retry, &pool_retry_section, CONF_OPTIONAL, "what a request is tried again for"),
	CONF_SECTION_OPTIONAL(struct pool_conf, hedge, &pool_hedge_section, "a second origin is asked beside one that is slow"),
	CONF_SECTION_OPTIONAL(struct pool_conf, breaker, &pool_breaker_section, "an origin that has too much of us is passed over"),
	CONF_COUNT   (struct pool_conf, max_idle_connections, 0, 65536, "256", "kept open to one origin by one worker"),
	CONF_DURATION(struct pool_conf, "idle_timeout",       idle_timeout_ms,       10, DAY_MS,  "60s", "how long an idle connection is kept: less than the origin keeps it"),
	CONF_CHOICE  (struct pool_conf, proxy_protocol, proxy_versions, "off", "begin each connection with a PROXY header that names the client: `off`, `v1` or `v2`. Such a connection serves one request, or one client connection with NTLM or Negotiate. Health checks begin with one, too, always of version 1"),
	CONF_CHOICE  (struct pool_conf, protocol, pool_protocols, "http1", "what is spoken to the origins: `http1`, `http2` (over TLS by ALPN, else by prior knowledge), `auto`: what the origin chooses by ALPN; or `tcp`: no HTTP, for listeners with `tcp`"),
	CONF_BOOL    (struct pool_conf, accept_invalid_responses, "false", "serve HTTP/1 responses with harmless syntax errors, such as lines that end in LF or padded chunk sizes. The connection is closed after such a response. Ambiguous framing is still refused. See docs/invalid-responses.md"),
	CONF_SECTION_OPTIONAL(struct pool_conf, tls, &pool_tls_section, "TLS to the origins"),
	CONF_SECTION_OPTIONAL(struct pool_conf, health_check, &health_check_section, "how their health is found out"),
	CONF_COUNT   (struct pool_conf, max_fails, 0, 100000, "0", "requests without an answer (no connection, silence, a break) within `fail_timeout` that put an origin out for as long; then one request tries it. 0: any number"),
	CONF_DURATION(struct pool_conf, "fail_timeout", fail_timeout_ms, 100, DAY_MS, "10s", "for `max_fails`"),
	CONF_SECTION_OPTIONAL(struct pool_conf, outliers, &outliers_section, "which origins are put out because they fail, or dawdle, beside the others"),
	{ .name = "panic_below", .type = CONF_TYPE_COUNT, .offset = offsetof(struct pool_conf, panic_below_pct), .suffix = "%", .has_range = true, .min = 0, .max = 100, .initial = "0",
	  .help = "percent of the pool's weight: while less is up all origins are used, those that are down and those put out, too. 0: never" },
	CONF_END
};
const struct conf_section pool_section = {
	.name = "pools[]", .struct_size = sizeof(struct pool_conf), .keys = pool_keys,
	.help = "A named group of origins.",
};
