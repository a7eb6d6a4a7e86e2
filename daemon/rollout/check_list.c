/* SPDX-License-Identifier: Apache-2.0
 *
 * check_list: no error quotes a URL or a header's value, because they can hold credentials.
 */
#include "daemon/rollout/check_list.h"

#include <ctype.h>
#include <stdio.h>

#include "core/conf/status_set.h"
#include "core/net/http_client.h"

/* clang-format off */
static const struct conf_key header_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct check_header, value), .help = "The value of the header." },
	CONF_END,
};
#define HEADER_SECTION(name_, help_) \
	{ .name = (name_), .struct_size = sizeof(struct check_header), .keys = header_keys, .key_offset = offsetof(struct check_header, name), .help = (help_) }
static const struct conf_section sent_section = HEADER_SECTION("requests[].headers", "Maps the name of each request header to its value.");
static const struct conf_section expected_section = HEADER_SECTION("requests[].expect_headers", "Maps the name of each expected response header to a text in its value.");

#define COMMON_CHECK_KEYS \
	CONF_LIST_OF(struct rollout_check, regions, n_regions, CONF_TYPE_STRING, CONF_OPTIONAL, "Limits the check to the members of these regions. The default is all regions."), \
	CONF_DURATION(struct rollout_check, "timeout", timeout_ms, 100, 60e3, "5s", "Sets how long each attempt waits for the response.")

static const struct conf_key request_keys[] = {
	CONF_STRING(struct rollout_check, url, CONF_REQUIRED, CONF_NO_INITIAL, "Sets the URL as a client writes it. The edge sends the request to its own listener, and does not resolve the host."),
	CONF_STRING(struct rollout_check, method, CONF_OPTIONAL, "GET", "Sets the request method. The request has no body."),
	CONF_MAP(struct rollout_check, headers, n_headers, &sent_section, "Adds up to 32 request headers, such as `{Accept: application/json}`."),
	CONF_LIST_OF(struct rollout_check, status, n_status, CONF_TYPE_STRING, CONF_OPTIONAL, "Lists the statuses that pass, such as `401` or `[200-204, 3xx]`. The default is `2xx`. Redirects are not followed."),
	CONF_STRING(struct rollout_check, expect, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets a text that must occur in the first 1 MiB of the response body."),
	CONF_MAP(struct rollout_check, expect_headers, n_expect_headers, &expected_section, "Names up to 8 response headers, each with a text that must occur in its first value, such as `{Content-Type: json}`. `\"\"` accepts any value."),
	CONF_BOOL(struct rollout_check, verify, "true", "Requires that the certificate for an `https://` URL covers the host and is within its validity period. Its issuer is not verified."),
	COMMON_CHECK_KEYS,
	CONF_END,
};
const struct conf_section check_list_request_section = {
	.name = "requests[]", .struct_size = sizeof(struct rollout_check), .keys = request_keys, .shorthand = "url",
	.help = "An HTTP request that each changed edge sends to itself, and the expected response. It bypasses the cache, and is never forwarded to another region.",
};

static const struct conf_choice rcodes[] = { { "NOERROR", 0 }, { "SERVFAIL", 2 }, { "NXDOMAIN", 3 }, { "REFUSED", 5 }, { NULL, 0 } };
static const struct conf_key query_keys[] = {
	CONF_STRING(struct rollout_check, name, CONF_REQUIRED, CONF_NO_INITIAL, "Sets the fully qualified name to query. The final dot is optional."),
	CONF_STRING(struct rollout_check, type, CONF_OPTIONAL, "A", "Sets the record type."),
	CONF_SCALAR(struct rollout_check, CONF_TYPE_PREFIX, subnet, CONF_OPTIONAL, "Sets the EDNS Client Subnet (ECS) of the query."),
	CONF_CHOICE(struct rollout_check, rcode, rcodes, "NOERROR", "Sets the expected response code."),
	{ .name = "answers", .type = CONF_TYPE_LIST, CONF_AT(struct rollout_check, answers), .n_offset = offsetof(struct rollout_check, n_answers), .item = CONF_TYPE_STRING, .max_items = 1000, .set_offset = offsetof(struct rollout_check, has_answers),
	  .help = "Lists the data of all expected records of `type`, in any order, such as `[10 mail.example.com]`. `[]` expects none. Without it, a `NOERROR` response needs at least one record, and no address may be `0.0.0.0` or `::`." },
	CONF_BOOL(struct rollout_check, subset, "false", "Accepts any non-empty subset of `answers`. Use it for a steered name."),
	COMMON_CHECK_KEYS,
	CONF_END,
};
const struct conf_section check_list_query_section = {
	.name = "queries[]", .struct_size = sizeof(struct rollout_check), .keys = query_keys, .shorthand = "name",
	.help = "A DNS query that each changed GTM sends to itself, and the expected answer.",
};
/* clang-format on */

static bool parse_check_host(struct span host, struct rollout_check *check)
{
	struct addr ip;
	bool is_ip = addr_parse_ip(host, &ip);

	host.len -= span_ends(host, SPAN_LIT("."));
	bool ok = host.len > 0 && host.len < sizeof(check->host);
	for (size_t i = 0; ok && i < host.len; i++) {
		check->host[i] = (char)tolower(host.at[i]);
		ok = is_ip || isalnum(host.at[i]) || strchr("-._", host.at[i]);
	}
	return ok;
}

static bool parse_check_url(struct rollout_check *check)
{
	uint64_t number = 0;

	check->is_https = strncasecmp(check->url, "https://", strlen("https://")) == 0;
	if (!check->is_https && strncasecmp(check->url, "http://", strlen("http://")) != 0)
		return false;
	const char *host = check->url + strlen("http://") + check->is_https;
	for (const char *at = host; *at; at++) {
		if ((uint8_t)*at <= ' ' || *at == 0x7f)
			return false;
	}
	struct span authority = span_of(host, strcspn(host, "/?#"));
	size_t len = host[0] == '[' ? span_find(authority, ']') + 1 : span_find(authority, ':');
	if (len < authority.len &&
	    (host[len] != ':' || !span_to_u64(span_from(authority, len + 1), UINT16_MAX, &number) ||
	     !number))
		return false;
	check->port = (uint16_t)number;
	return parse_check_host(span_first(authority, len), check);
}

static void refuse_check_reference(struct conf *conf, const char *const *text)
{
	if (*text &&
	    (strstr(*text, "${env.") || strstr(*text, "${secret.") || strstr(*text, "${node.")))
		conf_error(conf, text, "a check cannot use variables or secrets; write the value");
}

static bool check_header_ok(const struct check_header *header)
{
	bool ok = header->name[0] && strlen(header->name) < 128 && header->value &&
		  !strpbrk(header->value, "\r\n");

	for (const char *at = header->name; ok && *at; at++)
		ok = isalnum((uint8_t)*at) || strchr("!#$%&'*+-.^_`|~", *at);
	return ok;
}

static void validate_check_headers(struct conf *conf, const struct check_header *headers, size_t n,
				   size_t max)
{
	if (n > max)
		conf_error(conf, &headers[max].value, "expected at most %zu headers", max);
	for (size_t i = 0; i < n; i++) {
		refuse_check_reference(conf, &headers[i].value);
		if (!check_header_ok(&headers[i]))
			conf_error(conf, &headers[i].value,
				   "expected a header name and a value on one line, such as "
				   "`Accept: text/html`");
		else if (strcasecmp(headers[i].name, "Host") == 0)
			conf_error(conf, &headers[i].value,
				   "write the host in `url`; the edge always connects to itself");
	}
}

static void validate_listed_request(struct conf *conf, struct rollout_check *check)
{
	snprintf(check->label, sizeof(check->label), "rollout.yaml:%u (%.20s %.*s)",
		 conf_line(conf, &check->url), check->method,
		 SPAN_FMT(span_first(span_of(check->url, strcspn(check->url, "?#;")), 140)));
	refuse_check_reference(conf, &check->url);
	refuse_check_reference(conf, &check->expect);
	if (!parse_check_url(check))
		conf_error(conf, &check->url,
			   "expected a URL such as https://www.example.com/, with an ASCII host "
			   "and no user name or spaces");
	else if (!check->is_https && conf_is_set(conf, &check->verify))
		conf_error(conf, &check->verify, "`verify` needs an https:// URL");
	if (!check->method[0] ||
	    check->method[strspn(check->method, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-")])
		conf_error(conf, &check->method, "expected a method in upper case, such as GET");
	if (check->expect && strcmp(check->method, "HEAD") == 0)
		conf_error(conf, &check->expect, "a response to HEAD has no body; use GET");
	status_ranges_check(conf, check->status, check->n_status);
	validate_check_headers(conf, check->headers, check->n_headers, CHECK_LIST_MAX_HEADERS);
	validate_check_headers(conf, check->expect_headers, check->n_expect_headers,
			       HTTP_CALL_MAX_HEADERS);
}

static void validate_listed_query(struct conf *conf, struct rollout_check *check)
{
	snprintf(check->label, sizeof(check->label), "rollout.yaml:%u (%.140s %.20s)",
		 conf_line(conf, &check->name), check->name, check->type);
	refuse_check_reference(conf, &check->name);
	if (check->n_answers && check->rcode != 0)
		conf_error(conf, &check->rcode, "only NOERROR can have `answers`");
	if (check->subset && !check->n_answers)
		conf_error(conf, &check->subset, "`subset` needs `answers`");
}

void check_list_validate(struct conf *conf, const struct check_list *list)
{
	for (size_t i = 0; i < list->n; i++) {
		if (list->at[i].url)
			validate_listed_request(conf, &list->at[i]);
		else
			validate_listed_query(conf, &list->at[i]);
	}
}

bool check_applies_in(const struct rollout_check *check, const char *region)
{
	return check->n_regions == 0 || string_in(region, check->regions, check->n_regions);
}

bool check_list_applies_in(const struct check_list *list, const char *region)
{
	for (size_t i = 0; i < list->n; i++) {
		if (check_applies_in(&list->at[i], region))
			return true;
	}
	return false;
}
