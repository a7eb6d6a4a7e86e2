/* SPDX-License-Identifier: Apache-2.0
 *
 * storable: checks the conditions of RFC 9111 3, the cheapest first. All must be met.
 */
#include "edge/cache/storable.h"

#include "core/base/obj.h"

const char *storable_word(enum storable verdict)
{
	static const char *const words[] = {
#define X(ID, word) word,
		STORABLE_VERDICTS(X)
#undef X
	};

	MUST((size_t)verdict < ARRAY_LEN(words));
	return words[verdict];
}

/* The statuses whose caching rules are implemented (RFC 9111 3, 5.2.2.3). */
static bool is_understood(uint16_t status)
{
	return freshness_status_is_heuristic(status) || status == 302 || status == 303 ||
	       status == 307 || status == 400 || status == 403 || (status >= 500 && status <= 504);
}

/* With must-understand, no-store is only for caches that lack it (RFC 9111 5.2.2.3). */
static bool says_no_store(const struct freshness *fresh)
{
	return cache_control_says(&fresh->control, CACHE_NO_STORE) &&
	       !(cache_control_says(&fresh->control, CACHE_MUST_UNDERSTAND) &&
		 is_understood(fresh->status));
}

static bool request_says_no_store(const struct http_head *request)
{
	struct cache_control control;

	cache_control_of(request, &control);
	return cache_control_says(&control, CACHE_NO_STORE);
}

bool storable_with_credentials(const struct freshness *fresh)
{
	return cache_control_says(&fresh->control, CACHE_PUBLIC) ||
	       cache_control_says(&fresh->control, CACHE_MUST_REVALIDATE) ||
	       fresh->control.times_s[CACHE_S_MAXAGE] != CACHE_UNSAID;
}

static bool varies_by_anything(const struct http_head *response)
{
	for (uint16_t i = 0; i < response->n_fields; i++) {
		if (response->fields[i].id == HTTP_NAME_VARY &&
		    cache_control_names(response->fields[i].value, SPAN_LIT("*")))
			return true;
	}
	return false;
}

/* Storing needs a lifetime, `public`, or a heuristically cacheable status. */
static bool is_said(const struct freshness *fresh)
{
	return fresh->control.times_s[CACHE_S_MAXAGE] != CACHE_UNSAID ||
	       fresh->control.times_s[CACHE_MAX_AGE] != CACHE_UNSAID || fresh->has_expires ||
	       cache_control_says(&fresh->control, CACHE_PUBLIC) ||
	       freshness_status_is_heuristic(fresh->status);
}

enum storable storable(const struct http_head *request, const struct http_head *response,
		       const struct freshness *fresh)
{
	if (request->method != HTTP_METHOD_GET && request->method != HTTP_METHOD_HEAD)
		return STORABLE_NOT_METHOD;
	if (fresh->status < 200 || fresh->status == 206 || fresh->status == 304 ||
	    (cache_control_says(&fresh->control, CACHE_MUST_UNDERSTAND) &&
	     !is_understood(fresh->status)))
		return STORABLE_NOT_STATUS;
	if (says_no_store(fresh))
		return STORABLE_NOT_NO_STORE;
	if (cache_control_says(&fresh->control, CACHE_PRIVATE))
		return STORABLE_NOT_PRIVATE;
	if (http_head_find(request, HTTP_NAME_AUTHORIZATION) && !storable_with_credentials(fresh))
		return STORABLE_NOT_AUTHORIZED;
	if (varies_by_anything(response))
		return STORABLE_NOT_VARY;
	if (!is_said(fresh))
		return STORABLE_NOT_SAID;
	return request_says_no_store(request) ? STORABLE_NOT_WISHED : STORABLE;
}
