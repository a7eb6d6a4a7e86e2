/* SPDX-License-Identifier: Apache-2.0
 *
 * storable: checks the conditions of RFC 9111 3, the cheapest first. All must be met.
 */
#include "edge/cache/storable.h"

#include "core/base/obj.h"

const char *storable_name(enum storable verdict)
{
	static const char *const names[] = {
#define X(ID, word) word,
		STORABLE_VERDICTS(X)
#undef X
	};

	MUST((size_t)verdict < ARRAY_LEN(names));
	return names[verdict];
}

/* The statuses whose caching rules are implemented (RFC 9111 3, 5.2.2.3). */
static bool status_is_understood(uint16_t status)
{
	return freshness_status_is_heuristic(status) || status == 302 || status == 303 ||
	       status == 307 || status == 400 || status == 403 || (status >= 500 && status <= 504);
}

/* With must-understand, no-store is only for caches that lack it (RFC 9111 5.2.2.3). */
static bool response_has_no_store(const struct freshness *fresh)
{
	return cache_control_has(&fresh->control, CACHE_NO_STORE) &&
	       !(cache_control_has(&fresh->control, CACHE_MUST_UNDERSTAND) &&
		 status_is_understood(fresh->status));
}

static bool request_has_no_store(const struct http_head *request)
{
	struct cache_control control;

	cache_control_of(request, &control);
	return cache_control_has(&control, CACHE_NO_STORE);
}

bool storable_with_credentials(const struct freshness *fresh)
{
	return cache_control_has(&fresh->control, CACHE_PUBLIC) ||
	       cache_control_has(&fresh->control, CACHE_MUST_REVALIDATE) ||
	       fresh->control.times_s[CACHE_S_MAXAGE] != CACHE_UNSET;
}

static bool has_vary_star(const struct http_head *response)
{
	for (uint16_t i = 0; i < response->n_headers; i++) {
		if (response->headers[i].id == HTTP_NAME_VARY &&
		    cache_control_lists(response->headers[i].value, SPAN_LIT("*")))
			return true;
	}
	return false;
}

/* Storing needs a lifetime, `public`, or a heuristically cacheable status. */
static bool storing_is_allowed(const struct freshness *fresh)
{
	return fresh->control.times_s[CACHE_S_MAXAGE] != CACHE_UNSET ||
	       fresh->control.times_s[CACHE_MAX_AGE] != CACHE_UNSET || fresh->has_expires ||
	       cache_control_has(&fresh->control, CACHE_PUBLIC) ||
	       freshness_status_is_heuristic(fresh->status);
}

enum storable storable_check(const struct http_head *request, const struct http_head *response,
			     const struct freshness *fresh)
{
	if (request->method != HTTP_METHOD_GET && request->method != HTTP_METHOD_HEAD)
		return STORABLE_NOT_METHOD;
	if (fresh->status < 200 || fresh->status == 206 || fresh->status == 304 ||
	    (cache_control_has(&fresh->control, CACHE_MUST_UNDERSTAND) &&
	     !status_is_understood(fresh->status)))
		return STORABLE_NOT_STATUS;
	if (response_has_no_store(fresh))
		return STORABLE_NOT_NO_STORE;
	if (cache_control_has(&fresh->control, CACHE_PRIVATE))
		return STORABLE_NOT_PRIVATE;
	if (http_head_find(request, HTTP_NAME_AUTHORIZATION) && !storable_with_credentials(fresh))
		return STORABLE_NOT_AUTHORIZED;
	if (has_vary_star(response))
		return STORABLE_NOT_VARY;
	if (!storing_is_allowed(fresh))
		return STORABLE_NOT_ALLOWED;
	return request_has_no_store(request) ? STORABLE_NOT_REQUEST : STORABLE;
}
