/* SPDX-License-Identifier: Apache-2.0
 *
 * check_health: `pools[].health_check`.
 */
#include "core/conf/status_set.h"
#include "edge/conf/check_priv.h"
#include "edge/health/grpc_health.h"
#include "edge/http/http_char.h"
#include "edge/origin/resolve.h"

/* What we or libcurl write ourselves. */
static bool is_ours(struct span name)
{
	static const char *const ours[] = { "host", "connection", "content-length",
					    "transfer-encoding" };

	for (size_t i = 0; i < ARRAY_LEN(ours); i++) {
		if (span_ieq(name, span_str(ours[i])))
			return true;
	}
	return false;
}

static void host_check(struct conf *conf, const char *const *host)
{
	if (*host && !is_host(resolve_host_name(NULL, *host)))
		conf_fault(conf, host, "expected a host, with or without a port");
}

static void sizes_check(struct conf *conf, const struct http_check_conf *http)
{
	size_t n_bytes = 0;

	for (size_t i = 0; i < http->n_headers; i++)
		n_bytes +=
			span_str(http->headers[i].name).len + span_str(http->headers[i].value).len;
	if (n_bytes > CHECK_MAX_HEADER_BYTES)
		conf_warn(conf, &http->headers,
			  "%zu bytes of headers exceed the limit of %d for a health check, so it "
			  "may not be sent: remove some",
			  n_bytes, CHECK_MAX_HEADER_BYTES);
	if (strlen(http->path) > CHECK_MAX_PATH_BYTES)
		conf_warn(conf, &http->path,
			  "the path exceeds the limit of %d bytes for a health check, and may be "
			  "cut off: shorten it",
			  CHECK_MAX_PATH_BYTES);
}

static void headers_check(struct conf *conf, const struct http_check_conf *http)
{
	if (http->n_headers > CHECK_MAX_HEADERS)
		conf_warn(conf, &http->headers,
			  "%zu headers exceed the limit of %d for a health check, and the others "
			  "are not sent: remove some",
			  http->n_headers, CHECK_MAX_HEADERS);
	for (size_t i = 0; i < http->n_headers; i++) {
		const struct check_header_conf *header = &http->headers[i];
		if (!http_is_token(span_str(header->name)))
			conf_fault(conf, &header->value, "\"%s\" is not a valid header name",
				   header->name);
		else if (is_ours(span_str(header->name)))
			conf_fault(conf, &header->value, "\"%s\" cannot be set here%s",
				   header->name,
				   span_ieq(span_str(header->name), SPAN_LIT("host"))
					   ? ": use the key \"host\""
					   : "");
		if (!header->value)
			conf_fault(conf, &http->headers, "\"%s\" has no value", header->name);
		field_value_check(conf, &header->value);
	}
}

static void http_check(struct conf *conf, const struct http_check_conf *http)
{
	if (!http->set)
		return;
	if (!http_is_token(span_str(http->method)) || strcmp(http->method, "CONNECT") == 0)
		conf_fault(conf, &http->method,
			   "expected a method: \"GET\", \"HEAD\", \"OPTIONS\"");
	else if (strcmp(http->method, "HEAD") == 0 && http->body)
		conf_fault(conf, &http->body,
			   "a response to HEAD has no body: use GET, or remove \"body\"");
	path_check(conf, &http->path, "path");
	host_check(conf, &http->host);
	sizes_check(conf, http);
	headers_check(conf, http);
	statuses_check(conf, http->expect, http->n_expect);
}

static void grpc_check(struct conf *conf, const struct grpc_check_conf *grpc)
{
	if (!grpc->set)
		return;
	if (strlen(grpc->service) > GRPC_HEALTH_SERVICE_MAX)
		conf_fault(conf, &grpc->service, "expected at most %d bytes",
			   GRPC_HEALTH_SERVICE_MAX);
	host_check(conf, &grpc->host);
}

static void intervals_check(struct conf *conf, const struct health_check_conf *check)
{
	if (check->fast_interval_ms > check->interval_ms)
		conf_fault(conf, &check->fast_interval_ms,
			   "\"fast_interval\" must not be longer than \"interval\"");
}

void health_check_check(struct conf *conf, const struct pool_conf *pool)
{
	const struct health_check_conf *check = &pool->health_check;

	if (!check->set)
		return;
	if (check->http.set + check->grpc.set + check->tcp.set + check->tls.set != 1)
		conf_fault(conf, check,
			   "expected exactly one of \"http\", \"grpc\", \"tcp\" and \"tls\"");
	http_check(conf, &check->http);
	grpc_check(conf, &check->grpc);
	if (check->tls.set && !pool_uses_tls(pool))
		conf_fault(conf, &check->tls,
			   "a \"tls\" check needs \"tls\" in the pool: add it, or use a \"tcp\" "
			   "check");
	intervals_check(conf, check);
}
