/* SPDX-License-Identifier: Apache-2.0
 *
 * freshness: a response's TTL and age, and whether it may be reused (RFC 9111 4.2).
 */
#include "edge/cache/freshness.h"

#include "core/base/obj.h"
#include "edge/http/date.h"

/* Stands for an invalid date. */
#define LONG_AGO_S INT64_C(0)

static bool parse_date_header(const struct http_head *head, enum http_name id, int64_t now_s,
			      int64_t *ret_s)
{
	const struct http_header *header = http_head_find(head, id);

	return header && http_date_parse(header->value, now_s, ret_s);
}

/* RFC 9111 5.1: the first member of a list applies, and a non-numeric value is ignored. */
static int64_t parse_age_header(const struct http_head *head)
{
	const struct http_header *header = http_head_find(head, HTTP_NAME_AGE);
	struct span text = header ? header->value : SPAN_NONE;

	return cache_delta_seconds(span_trim(span_first(text, span_find(text, ','))));
}

void freshness_read(const struct http_head *response, int64_t now_s, struct freshness *ret_fresh)
{
	struct freshness *fresh = ret_fresh;

	*fresh = (struct freshness){ .status = response->status,
				     .age_s = parse_age_header(response) };
	cache_control_of(response, &fresh->control);
	if (!parse_date_header(response, HTTP_NAME_DATE, now_s, &fresh->date_s))
		fresh->date_s = now_s;
	fresh->has_expires = http_head_find(response, HTTP_NAME_EXPIRES) != NULL;
	if (!parse_date_header(response, HTTP_NAME_EXPIRES, now_s, &fresh->expires_s))
		fresh->expires_s = LONG_AGO_S;
	fresh->has_last_modified = parse_date_header(response, HTTP_NAME_LAST_MODIFIED, now_s,
						     &fresh->last_modified_s);
}

bool freshness_status_is_heuristic(uint16_t status)
{
	static const uint16_t statuses[] = { 200, 203, 204, 206, 300, 301,
					     308, 404, 405, 410, 414, 501 };

	for (size_t i = 0; i < ARRAY_LEN(statuses); i++) {
		if (statuses[i] == status)
			return true;
	}
	return false;
}

/* Returns -1 if the heuristic does not apply. */
static int64_t heuristic_lifetime_s(const struct freshness *fresh,
				    const struct freshness_heuristic *heuristic)
{
	bool allowed = freshness_status_is_heuristic(fresh->status) ||
		       cache_control_has(&fresh->control, CACHE_PUBLIC);
	int64_t unchanged_s = fresh->date_s - fresh->last_modified_s;

	if (!allowed || !heuristic->percent || !fresh->has_last_modified || unchanged_s < 0)
		return -1;
	return MIN(unchanged_s / 100 * heuristic->percent, heuristic->max_s);
}

int64_t freshness_lifetime_s(const struct freshness *fresh,
			     const struct freshness_heuristic *heuristic,
			     enum freshness_source *ret_source)
{
	const int64_t *times_s = fresh->control.times_s;
	int64_t heuristic_s;

	*ret_source = FRESHNESS_S_MAXAGE;
	if (times_s[CACHE_S_MAXAGE] != CACHE_UNSET)
		return times_s[CACHE_S_MAXAGE];
	*ret_source = FRESHNESS_MAX_AGE;
	if (times_s[CACHE_MAX_AGE] != CACHE_UNSET)
		return times_s[CACHE_MAX_AGE];
	*ret_source = FRESHNESS_EXPIRES;
	if (fresh->has_expires)
		return MAX(fresh->expires_s - fresh->date_s, 0);
	heuristic_s = heuristic_lifetime_s(fresh, heuristic);
	*ret_source = heuristic_s < 0 ? FRESHNESS_NONE : FRESHNESS_HEURISTIC;
	return MAX(heuristic_s, 0);
}

int64_t freshness_initial_age_s(const struct freshness *fresh, int64_t sent_at_s,
				int64_t received_at_s)
{
	int64_t apparent_age_s = MAX(received_at_s - fresh->date_s, 0);
	int64_t delay_s = MAX(received_at_s - sent_at_s, 0); /* the clock may have been set back */

	return MAX(apparent_age_s, fresh->age_s + delay_s);
}

bool freshness_forbids_stale(const struct freshness *fresh)
{
	return cache_control_has(&fresh->control, CACHE_MUST_REVALIDATE) ||
	       cache_control_has(&fresh->control, CACHE_PROXY_REVALIDATE) ||
	       fresh->control.times_s[CACHE_S_MAXAGE] != CACHE_UNSET;
}

/* ---- fresh or stale ---- */

/* stale-while-revalidate, stale-if-error and the client's limits. It checks the prohibitions first,
 * then the staleness against what is allowed.
 *
 * s-maxage forbids serving stale, like proxy-revalidate (RFC 9111 5.2.2.10), except where the same
 * response explicitly allows it: `s-maxage=1, stale-while-revalidate=59` means both. */

#define FLAG(what) (1u << CACHE_##what)

void reuse_read_request(const struct http_head *request, struct cache_control *ret_control)
{
	const struct http_header *pragma = http_head_find(request, HTTP_NAME_PRAGMA);

	cache_control_of(request, ret_control);
	if (!ret_control->any && pragma && http_list_has(pragma->value, SPAN_LIT("no-cache")))
		ret_control->flags |= FLAG(NO_CACHE);
}

/* The response's directive takes precedence over the configuration. */
static int64_t stale_period_s(const struct freshness *fresh, enum cache_time what, int64_t grace_s)
{
	int64_t directive_s = fresh->control.times_s[what];

	if (directive_s != CACHE_UNSET)
		return directive_s;
	return freshness_forbids_stale(fresh) ? 0 : grace_s;
}

static bool reuse_is_never_fresh(const struct freshness *fresh, int64_t lifetime_s, int64_t now_s)
{
	const int64_t *times_s = fresh->control.times_s;
	bool by_expires = fresh->has_expires && times_s[CACHE_S_MAXAGE] == CACHE_UNSET &&
			  times_s[CACHE_MAX_AGE] == CACHE_UNSET;

	return lifetime_s <= 0 || cache_control_has(&fresh->control, CACHE_NO_CACHE) ||
	       (by_expires && fresh->expires_s <= now_s);
}

bool reuse_is_shareable(const struct reuse_expiry *expiry)
{
	if (expiry->flags & FLAG(NO_CACHE))
		return false;
	return !(expiry->flags & REUSE_NEVER_FRESH) ||
	       (expiry->swr_s > 0 && !(expiry->flags & FLAG(MUST_REVALIDATE)));
}

void reuse_expiry_init(const struct freshness *fresh, int64_t lifetime_s,
		       const struct reuse_grace *grace, int64_t sent_at_s, int64_t now_s,
		       struct reuse_expiry *ret_expiry)
{
	static const struct reuse_grace no_grace;
	int64_t age_s = freshness_initial_age_s(fresh, sent_at_s, now_s);
	uint32_t flags = fresh->control.flags & (FLAG(NO_CACHE) | FLAG(MUST_REVALIDATE));

	if (cache_control_has(&fresh->control, CACHE_PROXY_REVALIDATE))
		flags |= FLAG(MUST_REVALIDATE);
	if (freshness_forbids_stale(fresh))
		flags |= FLAG(PROXY_REVALIDATE);
	if (reuse_is_never_fresh(fresh, lifetime_s, now_s)) {
		flags |= REUSE_NEVER_FRESH;
		grace = &no_grace;
	}
	*ret_expiry = (struct reuse_expiry){
		.generated_s = now_s - age_s,
		.stale_at_s = now_s + lifetime_s - (fresh->ttl_from_arrival ? 0 : age_s),
		.swr_s = stale_period_s(fresh, CACHE_SWR, grace->swr_s),
		.sie_s = stale_period_s(fresh, CACHE_SIE, grace->sie_s),
		.flags = flags,
	};
}

int64_t reuse_age_s(const struct reuse_expiry *expiry, int64_t now_s)
{
	return MAX(now_s - expiry->generated_s, 0);
}

/* RFC 9111 5.2.2.4, 5.2.1.4: no-cache requires revalidation every time. A `stale_at_s` of 0 comes
 * from PURGE_REVALIDATE, and no max-stale overrides it. */
static bool must_revalidate(const struct reuse_expiry *expiry, const struct cache_control *request)
{
	return expiry->stale_at_s <= 0 || (expiry->flags & FLAG(NO_CACHE)) ||
	       (request && cache_control_has(request, CACHE_NO_CACHE));
}

/* Checks the client's max-age and min-fresh (RFC 9111 5.2.1.1, 5.2.1.3). max-stale relaxes neither.
 */
static bool meets_client_limits(const struct reuse_expiry *expiry, int64_t now_s,
				const struct cache_control *request)
{
	int64_t max_age_s = request ? request->times_s[CACHE_MAX_AGE] : CACHE_UNSET;
	int64_t min_fresh_s = request ? request->times_s[CACHE_MIN_FRESH] : CACHE_UNSET;

	if (max_age_s != CACHE_UNSET && reuse_age_s(expiry, now_s) >= max_age_s)
		return false;
	return min_fresh_s == CACHE_UNSET || now_s + min_fresh_s < expiry->stale_at_s;
}

/* Do the client's max-stale and stale-if-error apply? */
static bool client_may_extend(const struct reuse_expiry *expiry)
{
	return !(expiry->flags & (FLAG(PROXY_REVALIDATE) | REUSE_NEVER_FRESH));
}

enum reuse reuse_check(const struct reuse_expiry *expiry, int64_t now_s,
		       const struct cache_control *request)
{
	int64_t staleness = now_s - expiry->stale_at_s;
	int64_t max_stale_s = request ? request->times_s[CACHE_MAX_STALE] : CACHE_UNSET;

	if (must_revalidate(expiry, request) || !meets_client_limits(expiry, now_s, request))
		return REUSE_REVALIDATE;
	if (staleness < 0) /* RFC 9111 4.2: fresh while its lifetime exceeds its age */
		return REUSE_FRESH;
	if (expiry->flags & FLAG(MUST_REVALIDATE))
		return REUSE_REVALIDATE;
	if (staleness < max_stale_s && client_may_extend(expiry))
		return REUSE_FRESH; /* stale, but acceptable to this client */
	/* stale-while-revalidate must not override the client's freshness requirements. */
	bool has_limits = request && (request->times_s[CACHE_MAX_AGE] != CACHE_UNSET ||
				      request->times_s[CACHE_MIN_FRESH] != CACHE_UNSET);
	return !has_limits && staleness < expiry->swr_s ? REUSE_STALE : REUSE_REVALIDATE;
}

bool allows_stale_if_error(unsigned status) /* RFC 5861 4 */
{
	return status == 500 || (status >= 502 && status <= 504);
}

bool reuse_after_failure(const struct reuse_expiry *expiry, int64_t now_s,
			 const struct cache_control *request)
{
	int64_t limit_s = expiry->sie_s;

	if (must_revalidate(expiry, request) || (expiry->flags & FLAG(MUST_REVALIDATE)))
		return false;
	/* RFC 5861 4: the request or the response may allow it. */
	if (request && client_may_extend(expiry))
		limit_s = MAX(limit_s, request->times_s[CACHE_SIE]);
	return now_s - expiry->stale_at_s < limit_s;
}
