/* SPDX-License-Identifier: Apache-2.0
 *
 * check_tracing: the `tracing` section. No message quotes a header's value, or an invalid name,
 * which may be a whole "name=secret" pair.
 */
#include <ctype.h>
#include <stdio.h>
#include <unistd.h>

#include "core/base/error.h"
#include "core/base/url_userinfo.h"
#include "edge/conf/check_priv.h"
#include "edge/http/header_validation.h"
#include "edge/trace/export_headers.h"

enum { DEFAULT_TIMEOUT_MS = 5000 };

static bool is_reserved(const char *name)
{
	static const char *const names[] = {
		"Connection", "Content-Encoding",  "Content-Length",   "Content-Type",
		"Expect",     "Keep-Alive",        "Proxy-Connection", "TE",
		"Trailer",    "Transfer-Encoding", "Upgrade",
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		if (strcasecmp(name, names[i]) == 0)
			return true;
	}
	return false;
}

/* Only a warning: the exporter reads the file for each batch, so it may be written later. */
static void value_file_check(struct conf *conf, const char *const *path)
{
	CLEANUP(buf_fini) struct buf value;

	buf_init(&value, EXPORT_MAX_VALUE_BYTES);
	if (!*path)
		return;
	const char *cause = export_header_read(*path, &value);
	if (cause || value.len == 0)
		conf_warn(conf, path, "cannot read a header value for the collector from %s: %s",
			  *path, cause ? cause : "the file is empty");
	secret_file_check(conf, path);
}

/* ${NAME}, Caddy's {env.NAME}, or a last word $NAME or $name. A token with a dollar sign in it is
 * none of these. */
static bool has_placeholder(const char *value)
{
	const char *word = strrchr(value, ' ');

	word = word ? word + 1 : value;
	if ((strstr(value, "${") || strstr(value, "{env.")) && strchr(value, '}'))
		return true;
	return word[0] == '$' && isalpha((unsigned char)word[1]) &&
	       (!word[1 + strspn(word + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789")] ||
		!word[1 + strspn(word + 1, "abcdefghijklmnopqrstuvwxyz_")]);
}

static void header_check(struct conf *conf, const struct trace_conf *tracing,
			 const struct trace_header_conf *header)
{
	struct span value = span_str(header->value);

	if (!http_token_is_valid(span_str(header->name))) {
		conf_fault(conf, &header->name,
			   "invalid header name: expected letters, digits and `-`, as in "
			   "`X-Api-Key: value`");
		return;
	}
	if (is_reserved(header->name))
		conf_fault(conf, &header->name, "the exporter controls the header %s: remove it",
			   header->name);
	if (tracing->authorization_file && strcasecmp(header->name, "Authorization") == 0)
		conf_fault(conf, &header->name,
			   "`authorization_file` also sets %s: remove one of them", header->name);
	for (const struct trace_header_conf *other = tracing->headers; other < header; other++) {
		if (span_ieq(span_str(other->name), span_str(header->name)))
			conf_fault(conf, &header->name,
				   "the header %s is set twice, because names are "
				   "case-insensitive: remove one",
				   header->name);
	}
	if (!header->file &&
	    (value.len == 0 || value.len > EXPORT_MAX_VALUE_BYTES || !http_value_is_valid(value)))
		conf_fault(conf, &header->name,
			   "invalid value for the header %s: expected `{file: PATH}`, or 1 to %d "
			   "bytes without control characters or surrounding spaces",
			   header->name, EXPORT_MAX_VALUE_BYTES);
	if (header->value && has_placeholder(header->value))
		conf_warn(
			conf, &header->name,
			"the value of the header %s is sent literally, because neither environment "
			"nor request variables are expanded: write the value itself, or "
			"`{file: PATH}`",
			header->name);
	value_file_check(conf, &header->file);
}

static void headers_check(struct conf *conf, const struct trace_conf *tracing)
{
	if (tracing->n_headers > EXPORT_MAX_HEADERS) {
		conf_fault(conf, &tracing->headers,
			   "%zu headers exceed the limit of %d: remove some", tracing->n_headers,
			   EXPORT_MAX_HEADERS);
		return;
	}
	for (size_t i = 0; i < tracing->n_headers; i++)
		header_check(conf, tracing, &tracing->headers[i]);
}

static void unused_warn(struct conf *conf, bool is_set, const void *value, const char *key)
{
	if (is_set)
		conf_warn(conf, value,
			  "`%s` has no effect, because no spans are exported without `endpoint`: "
			  "set that, or remove this key",
			  key);
}

static void no_endpoint_check(struct conf *conf, const struct trace_conf *tracing)
{
	if (tracing->exemplars)
		conf_fault(conf, &tracing->exemplars,
			   "`exemplars` link to exported traces: set `endpoint`");
	unused_warn(conf, tracing->ca, &tracing->ca, "ca");
	unused_warn(conf, tracing->authorization_file, &tracing->authorization_file,
		    "authorization_file");
	unused_warn(conf, tracing->n_headers, &tracing->headers, "headers");
	unused_warn(conf, tracing->timeout_ms != DEFAULT_TIMEOUT_MS, &tracing->timeout_ms,
		    "timeout");
	unused_warn(conf, !span_eq(span_str(tracing->service_name), SPAN_LIT("meridian-edge")),
		    &tracing->service_name, "service_name");
}

/* The message leaves out the password and the query, which may hold a key. */
static void endpoint_path_warn(struct conf *conf, const char *const *endpoint)
{
	char url[200];

	snprintf(url, sizeof(url), "%s", *endpoint);
	url[url_users_hide(url, strlen(url), strlen(*endpoint) >= sizeof(url))] = '\0';
	conf_warn(conf, endpoint,
		  "`tracing.endpoint` \"%.*s\" is used as the complete URL, and most collectors "
		  "expect /v1/traces: append that path",
		  (int)strcspn(url, "?"), url);
}

static void endpoint_check(struct conf *conf, const struct trace_conf *tracing)
{
	struct span url = span_str(tracing->endpoint);
	bool is_https = span_starts(url, SPAN_LIT("https://"));

	if (!is_https && !span_starts(url, SPAN_LIT("http://")))
		conf_fault(conf, &tracing->endpoint, "expected a URL: http://HOST:4318/v1/traces");
	else if (!strstr(tracing->endpoint, "/v1/traces"))
		endpoint_path_warn(conf, &tracing->endpoint);
	if (strstr(tracing->endpoint, ":4317/") || span_ends(url, SPAN_LIT(":4317")))
		conf_warn(conf, &tracing->endpoint,
			  "4317 is the port of OTLP over gRPC, but the edge sends OTLP over HTTP: "
			  "most collectors expect that on port 4318");
	if (tracing->ca && !is_https)
		conf_warn(conf, &tracing->ca,
			  "`ca` has no effect without TLS: use an https:// endpoint, or remove "
			  "this key");
	else if (tracing->ca && access(tracing->ca, R_OK) < 0)
		conf_warn(conf, &tracing->ca,
			  "no spans can be exported, because %s is unreadable: %s", tracing->ca,
			  err_text(-errno));
	value_file_check(conf, &tracing->authorization_file);
}

void tracing_check(struct conf *conf, const struct edge_conf *edge)
{
	const struct trace_conf *tracing = &edge->tracing;

	if (!tracing->set)
		return;
	if (tracing->endpoint)
		endpoint_check(conf, tracing);
	else
		no_endpoint_check(conf, tracing);
	headers_check(conf, tracing);
	if (tracing->accept == TRACE_ACCEPT_TRUSTED && edge->forwarded.client.n_trusted == 0)
		conf_warn(conf, &tracing->accept,
			  "`accept: trusted` continues no client's trace, because "
			  "`forwarded.trusted` is empty: list the proxies there, or use `accept: "
			  "never`");
	/* In a cluster, a rescued request continues the trace of another edge. */
	if (tracing->endpoint && tracing->one_in == 0 && tracing->accept == TRACE_ACCEPT_NEVER &&
	    !edge->cluster.set)
		conf_warn(conf, &tracing->one_in,
			  "no span is ever exported with `one_in: 0` and `accept: never`: change "
			  "one of them, or remove `endpoint`");
}
