/* SPDX-License-Identifier: Apache-2.0
 *
 * check_balance: what `balance`, `hash`, `sticky` and the origins' keys demand of one another.
 */
#include "edge/balance/pool.h"
#include "edge/conf/check_priv.h"
#include "edge/http/http_char.h"

enum { MIN_SECRET_BYTES = 16 };

static void hash_check(struct conf *conf, const struct pool_conf *pool)
{
	const struct pool_hash_conf *hash = &pool->hash;

	if (pool->balance == POOL_HASH && !hash->key)
		conf_fault(conf, &pool->balance, "\"balance: hash\" needs \"hash: {key: ...}\"");
	if (pool->balance != POOL_HASH && hash->key)
		conf_fault(conf, &hash->key, "\"hash.key\" needs \"balance: hash\"");
	template_check(conf, &hash->key);
	if (hash->load_factor > 0 && hash->load_factor <= 100)
		conf_fault(conf, &hash->load_factor,
			   "expected a percentage above 100, or 0 for no load bound");
}

/* What would end the cookie, or the field. */
static bool is_attribute(struct span text)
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
		conf_fault(conf, &sticky->cookie, "\"%s\" is not a valid cookie name",
			   sticky->cookie);
	if (sticky->path[0] != '/' || !is_attribute(span_str(sticky->path)))
		conf_fault(conf, &sticky->path,
			   "expected a path that begins with \"/\", without spaces or semicolons");
	if (sticky->same_site == SAME_SITE_NONE && !sticky->secure)
		conf_fault(conf, &sticky->same_site,
			   "browsers drop a cookie with \"same_site: none\" that is not "
			   "\"secure: true\"");
	if (sticky->secret && strlen(sticky->secret) < MIN_SECRET_BYTES)
		conf_fault(conf, &sticky->secret, "expected at least %d characters",
			   MIN_SECRET_BYTES);
}

static void origins_check(struct conf *conf, const struct pool_conf *pool, const char *zone)
{
	bool any_weight = false, any_first = false;

	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_conf *origin = &pool->origins[i];
		any_weight |= origin->weight > 0;
		any_first |= !origin->backup;
		if (origin->zone && !zone)
			conf_fault(conf, &origin->zone,
				   "an origin's \"zone\" needs \"node.zone\": set the edge's own "
				   "zone");
	}
	if (pool->discover.set)
		return; /* who can tell? */
	if (pool->n_origins && !any_weight)
		conf_fault(conf, &pool->origins, "expected an origin with a weight above 0");
	if (pool->n_origins && !any_first)
		conf_fault(conf, &pool->origins, "expected an origin that is not a backup");
}

void balance_check(struct conf *conf, const struct pool_conf *pool, const char *zone)
{
	hash_check(conf, pool);
	sticky_check(conf, &pool->sticky);
	origins_check(conf, pool, zone);
}
