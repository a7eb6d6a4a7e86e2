/* SPDX-License-Identifier: Apache-2.0
 *
 * balance: keys and validation of a pool's load balancing policy, `hash` and `sticky`.
 */
#include "edge/balance/pool_pick.h"
#include "edge/conf/conf_priv.h"
#include "edge/http/http_char.h"

/* clang-format off */
const struct conf_choice balance_policies[] = {
	{ "round_robin", POOL_ROUND_ROBIN }, { "least_connections", POOL_LEAST_CONNECTIONS }, { "random_two", POOL_RANDOM_TWO },
	{ "client_hash", POOL_CLIENT_HASH }, { "hash", POOL_HASH }, { "first_available", POOL_FIRST_AVAILABLE }, { NULL, 0 } };
static const struct conf_choice hash_tables[] = { { "ring", POOL_RING }, { "maglev", POOL_MAGLEV }, { NULL, 0 } };
static const struct conf_choice same_sites[] = { { "lax", SAME_SITE_LAX }, { "strict", SAME_SITE_STRICT }, { "none", SAME_SITE_NONE }, { NULL, 0 } };

static const struct conf_key hash_keys[] = {
	CONF_TEMPLATE(struct pool_hash_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "The text that `balance: hash` hashes, with variables, such as `$header_x_user` or `$host$path`. A request with an empty key is balanced as by `random_two`."),
	CONF_CHOICE(struct pool_hash_conf, table, hash_tables, "ring", "The consistent hash algorithm. With `ring`, only the keys of a removed origin move. `maglev` distributes keys more evenly, but also moves a few other keys."),
	CONF_COUNT (struct pool_hash_conf, load_factor, 0, 1000, "125", "Bounds an origin's requests in flight to this percentage of its fair share. The excess goes to other origins. Use a value above 100, or 0 for no bound."),
	CONF_COUNT (struct pool_hash_conf, load_floor, 0, 100000, "16", "The number of requests in flight that an origin may have before `load_factor` applies. Set 0 for slow or small origins, to apply the bound from the first request."),
	CONF_END
};
const struct conf_section pool_hash_section = {
	.name = "pools[].hash", .struct_size = sizeof(struct pool_hash_conf), .keys = hash_keys,
	.help = "Consistent hashing options for `balance: hash` and `balance: client_hash`.",
};

static const struct conf_key sticky_keys[] = {
	CONF_STRING  (struct pool_sticky_conf, cookie, CONF_REQUIRED, CONF_NO_INITIAL, "The name of the session affinity cookie."),
	CONF_DURATION(struct pool_sticky_conf, "ttl", ttl_ms, 0, 366.0 * DAY_MS, "0s", "How long the browser keeps the sticky cookie after it was set (`Max-Age`). 0s makes it a session cookie."),
	CONF_STRING  (struct pool_sticky_conf, path, CONF_OPTIONAL, "/", "The cookie's `Path` attribute, which limits the URLs that the browser sends it to."),
	CONF_BOOL    (struct pool_sticky_conf, secure, "false", "Adds the `Secure` attribute even to a cookie that is set over plain HTTP. A cookie that is set over TLS always has it."),
	CONF_BOOL    (struct pool_sticky_conf, http_only, "true", "Adds the `HttpOnly` attribute, which hides the cookie from scripts."),
	CONF_CHOICE  (struct pool_sticky_conf, same_site, same_sites, "lax", "The cookie's `SameSite` attribute. The value `none` requires `secure: true`."),
	CONF_STRING  (struct pool_sticky_conf, secret, CONF_OPTIONAL, CONF_NO_INITIAL, "The secret from which cookie values are derived, of at least 16 characters. Set it so that edges outside one cluster accept each other's cookies. Without it, the key is the cluster's, or else the edge's own."),
	CONF_END
};
const struct conf_section pool_sticky_section = {
	.name = "pools[].sticky", .struct_size = sizeof(struct pool_sticky_conf), .keys = sticky_keys,
	.help = "Sticky sessions (session affinity): a cookie returns each client to the same origin. The cookie does not reveal the origin's address.",
};
/* clang-format on */

enum { MIN_SECRET_BYTES = 16 };

static void pool_hash_check(struct conf *conf, const struct pool_conf *pool)
{
	const struct pool_hash_conf *hash = &pool->hash;

	if (pool->balance == POOL_HASH && !hash->key)
		conf_error(conf, &pool->balance, "\"balance: hash\" needs \"hash: {key: ...}\"");
	if (pool->balance != POOL_HASH && hash->key)
		conf_error(conf, &hash->key, "\"hash.key\" needs \"balance: hash\"");
	template_check(conf, &hash->key);
	if (hash->load_factor > 0 && hash->load_factor <= 100)
		conf_error(conf, &hash->load_factor,
			   "expected a percentage above 100, or 0 for no load bound");
}

/* Rejects bytes that would end the cookie attribute or the header. */
static bool is_cookie_attribute(struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		if (text.at[i] <= ' ' || text.at[i] >= 0x7f || text.at[i] == ';')
			return false;
	}
	return true;
}

static void sticky_check(struct conf *conf, const struct pool_sticky_conf *sticky)
{
	if (!sticky->set)
		return;
	if (sticky->cookie && !http_is_token(span_str(sticky->cookie)))
		conf_error(conf, &sticky->cookie, "\"%s\" is not a valid cookie name",
			   sticky->cookie);
	if (sticky->path[0] != '/' || !is_cookie_attribute(span_str(sticky->path)))
		conf_error(conf, &sticky->path,
			   "expected a path that begins with \"/\", without spaces or semicolons");
	if (sticky->same_site == SAME_SITE_NONE && !sticky->secure)
		conf_error(conf, &sticky->same_site,
			   "browsers drop a cookie with \"same_site: none\" that is not "
			   "\"secure: true\"");
	if (sticky->secret && strlen(sticky->secret) < MIN_SECRET_BYTES)
		conf_error(conf, &sticky->secret, "expected at least %d characters",
			   MIN_SECRET_BYTES);
}

static void pool_origins_check(struct conf *conf, const struct pool_conf *pool, const char *zone)
{
	bool any_weight = false, any_primary = false;

	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_conf *origin = &pool->origins[i];
		any_weight |= origin->weight > 0;
		any_primary |= !origin->backup;
		if (origin->zone && !zone)
			conf_error(conf, &origin->zone,
				   "an origin's \"zone\" needs \"node.zone\": set the edge's own "
				   "zone");
	}
	if (pool->discover.set)
		return; /* discovery may add such origins */
	if (pool->n_origins && !any_weight)
		conf_error(conf, &pool->origins, "expected an origin with a weight above 0");
	if (pool->n_origins && !any_primary)
		conf_error(conf, &pool->origins, "expected an origin that is not a backup");
}

void balance_check(struct conf *conf, const struct pool_conf *pool, const char *zone)
{
	pool_hash_check(conf, pool);
	sticky_check(conf, &pool->sticky);
	pool_origins_check(conf, pool, zone);
}
