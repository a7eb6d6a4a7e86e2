/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/model/dns_move.h"

#include "core/base/obj.h"

enum {
	PACE_MS = 2000,            /* closures are spread over this, plus half a TTL */
	BROWSER_CACHE_MS = 60000,  /* Chromium and curl keep any answer this long */
	LONG_CACHE_MS = 5 * 60000, /* how far some clients exceed the TTL */
	SWEEP_MS = 10 * 60000,
};

static mono_t add_jittered(mono_t at, int64_t ms, int64_t spread_ms, double jitter)
{
	return mono_add_ms(at, ms + (int64_t)(jitter * (double)spread_ms));
}

mono_t dns_move_close_at(const struct dns_move *move, const struct dns_move_client *client)
{
	const int64_t ttl_ms = (int64_t)move->ttl_s * MS_PER_S;
	const int64_t after_expiry_ms = mono_diff_ms(client->opened, move->last) - ttl_ms;
	mono_t since = move->first;
	int64_t age_ms = ttl_ms;

	if (!move->is_out && mono_before(client->opened, move->from))
		return MONO_NEVER;
	if (client->place == DNS_PLACE_ELSEWHERE) {
		since = client->since;
		age_ms = MAX(ttl_ms, mono_diff_ms(client->opened, since) / 2);
	} else if (client->place == DNS_PLACE_LIKELY_ELSEWHERE && after_expiry_ms > 0 &&
		   after_expiry_ms < BROWSER_CACHE_MS) {
		since = mono_add_ms(move->last, BROWSER_CACHE_MS);
	} else if (client->place == DNS_PLACE_HERE || after_expiry_ms > 0) {
		/* Probably in place, unless it has another resolver than its neighbours, or caches
		 * for long. One late closure corrects both. */
		if (after_expiry_ms > LONG_CACHE_MS)
			return MONO_NEVER;
		return add_jittered(mono_max(mono_add_ms(since, ttl_ms), client->opened), SWEEP_MS,
				    SWEEP_MS, client->jitter);
	}
	return mono_max(add_jittered(since, ttl_ms, ttl_ms / 2 + PACE_MS, client->jitter),
			add_jittered(client->opened, age_ms, PACE_MS, client->jitter));
}

bool dns_move_has_expired(const struct dns_move *move, mono_t now)
{
	return mono_diff_ms(now, move->last) >
	       2 * (int64_t)move->ttl_s * MS_PER_S + DNS_MOVE_KEEP_MS;
}
