/* SPDX-License-Identifier: Apache-2.0
 *
 * ca_json_parse: URLs, hosts and tokens are validated before use.
 */
#include "edge/acme/ca_json_parse.h"

#include <ctype.h>
#include <time.h>

#include "edge/http/date.h"

#define ERROR_PREFIX "urn:ietf:params:acme:error:"

enum { MAX_TOKEN_BYTES = 128, MAX_URL_BYTES = 1000 };

const char *acme_text(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}

bool acme_has_status(const json_t *object, const char *status)
{
	return strcmp(acme_text(object, "status"), status) == 0;
}

bool acme_is_url(const char *text)
{
	struct span url = span_str(text);

	for (size_t i = 0; i < url.len; i++) {
		if (url.at[i] <= ' ' || url.at[i] > '~')
			return false;
	}
	return url.len <= MAX_URL_BYTES && span_starts(url, SPAN_LIT("https://"));
}

const char *acme_problem_type(const json_t *problem)
{
	const char *type = acme_text(problem, "type");

	return span_starts(span_str(type), SPAN_LIT(ERROR_PREFIX)) ? type + strlen(ERROR_PREFIX)
								   : type;
}

int64_t acme_retry_after_s(const char *header, int64_t now_s)
{
	uint64_t wait_s;
	int64_t then_s;

	if (!header)
		return 0;
	if (span_to_u64(span_str(header), INT64_MAX, &wait_s))
		return MIN((int64_t)wait_s, ACME_MAX_WAIT_S);
	if (http_date_parse(span_str(header), now_s, &then_s) && then_s > now_s)
		return MIN(then_s - now_s, ACME_MAX_WAIT_S);
	return 0;
}

const char *acme_kind_name(enum acme_kind kind)
{
	return kind == ACME_DNS_01 ? "dns-01" : "http-01";
}

static bool is_acme_token(const char *text)
{
	return acme_is_answer(text) && !strchr(text, '.') && strlen(text) <= MAX_TOKEN_BYTES;
}

bool acme_offer_read(const json_t *authorization, enum acme_kind kind, struct acme_offer *ret_offer)
{
	const json_t *all = json_object_get(authorization, "challenges"), *match = NULL;

	for (size_t i = 0; i < json_array_size(all); i++) {
		if (strcmp(acme_text(json_array_get(all, i), "type"), acme_kind_name(kind)) == 0)
			match = json_array_get(all, i);
	}
	*ret_offer = (struct acme_offer){
		.host = acme_text(json_object_get(authorization, "identifier"), "value"),
		.url = acme_text(match, "url"),
		.token = acme_text(match, "token"),
		.is_pending = acme_has_status(match, "pending"),
		.problem = json_object_get(match, "error"),
	};
	return acme_is_host(ret_offer->host) && acme_is_url(ret_offer->url) &&
	       is_acme_token(ret_offer->token);
}

/* RFC 3339 5.6, without the fraction of a second. Returns 0 if the text is malformed. */
static int64_t rfc3339_parse(const char *text)
{
	struct tm time = { 0 }, offset = { 0 };
	const char *at = strptime(text, "%Y-%m-%d", &time);

	at = at && toupper((unsigned char)*at) == 'T' ? strptime(at + 1, "%H:%M:%S", &time) : NULL;
	if (!at)
		return 0;
	if (*at == '.')
		at += 1 + strspn(at + 1, "0123456789");
	if (strcasecmp(at, "Z") == 0)
		return timegm(&time);
	const char *end = *at == '+' || *at == '-' ? strptime(at + 1, "%H:%M", &offset) : NULL;
	if (!end || *end)
		return 0;
	int offset_s = offset.tm_hour * 3600 + offset.tm_min * 60;
	return timegm(&time) + (*at == '+' ? -offset_s : offset_s);
}

bool acme_window_read(const json_t *renewal_info, struct acme_window *ret_window)
{
	const json_t *json = json_object_get(renewal_info, "suggestedWindow");
	const struct acme_window window = { rfc3339_parse(acme_text(json, "start")),
					    rfc3339_parse(acme_text(json, "end")) };

	if (window.start_s <= 0 || window.end_s <= window.start_s)
		return false;
	*ret_window = window;
	return true;
}
