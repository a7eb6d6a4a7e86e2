/* SPDX-License-Identifier: Apache-2.0
 *
 * reuse: checks the prohibitions first, then the staleness against what is allowed.
 *
 * s-maxage forbids serving stale, like proxy-revalidate (RFC 9111 5.2.2.10), except where the same
 * response explicitly allows it: `s-maxage=1, stale-while-revalidate=59` means both.
 */
#include "edge/cache/reuse.h"

#include "core/base/obj.h"

#define SAYS(what) (1u << CACHE_##what)

void reuse_read_request(const struct http_head *request, struct cache_control *ret_control)
{
	const struct http_field *pragma = http_head_find(request, HTTP_NAME_PRAGMA);

	cache_control_of(request, ret_control);
	if (!ret_control->any && pragma && cache_control_names(pragma->value, SPAN_LIT("no-cache")))
		ret_control->says |= SAYS(NO_CACHE);
}

/* The response's directive takes precedence over the configuration. */
static int64_t allowed_s(const struct freshness *fresh, enum cache_time what, int64_t grace_s)
{
	int64_t said_s = fresh->control.times_s[what];

	if (said_s != CACHE_UNSAID)
		return said_s;
	return freshness_forbids_stale(fresh) ? 0 : grace_s;
}

bool reuse_is_never_fresh(const struct freshness *fresh, int64_t lifetime_s, int64_t now_s)
{
	const int64_t *times_s = fresh->control.times_s;
	bool by_expires = fresh->has_expires && times_s[CACHE_S_MAXAGE] == CACHE_UNSAID &&
			  times_s[CACHE_MAX_AGE] == CACHE_UNSAID;

	return lifetime_s <= 0 || cache_control_says(&fresh->control, CACHE_NO_CACHE) ||
	       (by_expires && fresh->expires_s <= now_s);
}

bool reuse_is_shareable(const struct reuse_life *life)
{
	if (life->says & SAYS(NO_CACHE))
		return false;
	return !(life->says & REUSE_NEVER_FRESH) ||
	       (life->swr_s > 0 && !(life->says & SAYS(MUST_REVALIDATE)));
}

void reuse_life_restore(struct reuse_life *life, const struct http_head *response,
			bool sie_is_configured)
{
	struct cache_control control;

	if (life->stale_at_s > life->born_s || (life->says & REUSE_NEVER_FRESH))
		return;
	life->says |= REUSE_NEVER_FRESH;
	cache_control_of(response, &control);
	if (!sie_is_configured && control.times_s[CACHE_SIE] == CACHE_UNSAID)
		life->sie_s = 0;
}

void reuse_life_make(const struct freshness *fresh, int64_t lifetime_s,
		     const struct reuse_grace *grace, int64_t asked_at_s, int64_t now_s,
		     struct reuse_life *ret_life)
{
	int64_t age_s = freshness_initial_age_s(fresh, asked_at_s, now_s);
	uint32_t says = fresh->control.says & (SAYS(NO_CACHE) | SAYS(MUST_REVALIDATE));

	if (cache_control_says(&fresh->control, CACHE_PROXY_REVALIDATE))
		says |= SAYS(MUST_REVALIDATE);
	if (freshness_forbids_stale(fresh))
		says |= SAYS(PROXY_REVALIDATE);
	if (reuse_is_never_fresh(fresh, lifetime_s, now_s))
		says |= REUSE_NEVER_FRESH;
	*ret_life = (struct reuse_life){
		.born_s = now_s - age_s,
		.stale_at_s = now_s - age_s + lifetime_s,
		.swr_s = allowed_s(fresh, CACHE_SWR, grace->swr_s),
		.sie_s = allowed_s(fresh, CACHE_SIE, grace->sie_s),
		.says = says,
	};
}

int64_t reuse_age_s(const struct reuse_life *life, int64_t now_s)
{
	return MAX(now_s - life->born_s, 0);
}

/* RFC 9111 5.2.2.4, 5.2.1.4: no-cache requires revalidation every time. A `stale_at_s` of 0 comes
 * from PURGE_REVALIDATE, and no max-stale overrides it. */
static bool must_ask(const struct reuse_life *life, const struct cache_control *request)
{
	return life->stale_at_s <= 0 || (life->says & SAYS(NO_CACHE)) ||
	       (request && cache_control_says(request, CACHE_NO_CACHE));
}

/* Checks the client's max-age and min-fresh (RFC 9111 5.2.1.1, 5.2.1.3). max-stale relaxes neither.
 */
static bool suits(const struct reuse_life *life, int64_t now_s, const struct cache_control *request)
{
	int64_t max_age_s = request ? request->times_s[CACHE_MAX_AGE] : CACHE_UNSAID;
	int64_t min_fresh_s = request ? request->times_s[CACHE_MIN_FRESH] : CACHE_UNSAID;

	if (max_age_s != CACHE_UNSAID && reuse_age_s(life, now_s) >= max_age_s)
		return false;
	return min_fresh_s == CACHE_UNSAID || now_s + min_fresh_s < life->stale_at_s;
}

/* Do the client's max-stale and stale-if-error apply? */
static bool client_may_extend(const struct reuse_life *life)
{
	return !(life->says & (SAYS(PROXY_REVALIDATE) | REUSE_NEVER_FRESH));
}

enum reuse reuse_judge(const struct reuse_life *life, int64_t now_s,
		       const struct cache_control *request)
{
	int64_t staleness = now_s - life->stale_at_s;
	int64_t max_stale_s = request ? request->times_s[CACHE_MAX_STALE] : CACHE_UNSAID;

	if (must_ask(life, request) || !suits(life, now_s, request))
		return REUSE_ASK;
	if (staleness < 0) /* RFC 9111 4.2: fresh while its lifetime exceeds its age */
		return REUSE_FRESH;
	if (life->says & SAYS(MUST_REVALIDATE))
		return REUSE_ASK;
	if (staleness < max_stale_s && client_may_extend(life))
		return REUSE_FRESH; /* stale, but acceptable to this client */
	/* stale-while-revalidate must not override the client's freshness requirements. */
	bool is_picky = request && (request->times_s[CACHE_MAX_AGE] != CACHE_UNSAID ||
				    request->times_s[CACHE_MIN_FRESH] != CACHE_UNSAID);
	return !is_picky && staleness < life->swr_s ? REUSE_STALE : REUSE_ASK;
}

bool reuse_after_failure(const struct reuse_life *life, int64_t now_s,
			 const struct cache_control *request)
{
	int64_t limit_s = life->sie_s;

	if (must_ask(life, request) || (life->says & SAYS(MUST_REVALIDATE)))
		return false;
	/* RFC 5861 4: the request or the response may allow it. */
	if (request && client_may_extend(life))
		limit_s = MAX(limit_s, request->times_s[CACHE_SIE]);
	return now_s - life->stale_at_s < limit_s;
}
