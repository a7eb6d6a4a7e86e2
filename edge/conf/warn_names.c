/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_names: misspelt variables: nginx's names, and names that end at a hyphen or a dot. A
 * compiled template no longer shows its braces, so these checks read the text.
 */
#include <ctype.h>
#include <stdio.h>

#include "core/base/obj.h"
#include "edge/conf/warn.h"

enum { NAME_BYTES = 128 };

/* ---- nginx's variables ---- */

/* A name that ends with "_" is a prefix. The first match wins. */
/* clang-format off */
static const struct {
	const char *nginx, *ours;
} renamed[] = {
	{ "remote_addr", "client_address" },      { "binary_remote_addr", "client_address" },
	{ "remote_port", "client_port" },         { "remote_user", "user" },
	{ "realip_remote_addr", "peer_address" }, { "proxy_protocol_addr", "client_address" },
	{ "server_addr", "server_address" },      { "server_name", "host" },
	{ "server_protocol", "version" },         { "hostname", "node" },
	{ "http_host", "authority" },             { "request_method", "method" },
	{ "request_uri", "target" },              { "request", "method $target $version" },
	{ "uri", "path" },                        { "document_uri", "path" },
	{ "args", "query" },                      { "time_local", "time_log" },
	{ "time_iso8601", "time" },               { "request_time", "duration_ms" },
	{ "body_bytes_sent", "response_body_bytes" }, { "bytes_sent", "response_body_bytes" },
	{ "request_length", "request_body_bytes" },   { "content_length", "request_body_bytes" },
	{ "content_type", "header_content_type" },    { "upstream_addr", "origin" },
	{ "upstream_status", "status" },          { "upstream_cache_status", "cache_status" },
	{ "upstream_response_time", "duration_ms" },  { "upstream_header_time", "first_byte_ms" },
	{ "ssl_protocol", "tls_version" },        { "ssl_cipher", "tls_cipher" },
	{ "ssl_server_name", "tls_server_name" }, { "ssl_client_verify", "tls_client_verify" },
	{ "ssl_client_s_dn", "tls_client_subject" },  { "ssl_client_i_dn", "tls_client_issuer" },
	{ "ssl_client_serial", "tls_client_serial" }, { "ssl_client_fingerprint", "tls_client_fingerprint" },
	{ "http_", "header_" },                   { "arg_", "query_" },
	{ "sent_http_", "response_header_" },     { "upstream_http_", "response_header_" },
	{ "jwt_claim_", "claim_" },
}, unneeded[] = {
	{ "proxy_add_x_forwarded_for", "remove the header; the edge appends to X-Forwarded-For by default" },
	{ "http_upgrade", "remove the header; `proxy.upgrade` controls WebSocket upgrades" },
	{ "connection_upgrade", "remove the header; `proxy.upgrade` controls WebSocket upgrades" },
	{ "is_args", "$target is the path with its query, and `rewrite` keeps the query" },
	{ "server_port", "$server_address has the address and the port" },
	{ "https", "use $scheme, which is http or https" },
	{ "proxy_host", "write the origin's host name" },
};
/* clang-format on */

static bool remedy_find(struct span name, bool has_captures, char *ret_text)
{
	for (size_t i = 0; i < ARRAY_LEN(unneeded); i++) {
		if (span_eq(name, span_str(unneeded[i].nginx)))
			return snprintf(ret_text, NAME_BYTES, "%s", unneeded[i].ours) > 0;
	}
	for (size_t i = 0; i < ARRAY_LEN(renamed); i++) {
		struct span nginx = span_str(renamed[i].nginx);

		if (span_ends(nginx, SPAN_LIT("_")) ? span_starts(name, nginx)
						    : span_eq(name, nginx))
			return snprintf(ret_text, NAME_BYTES, "use $%s%.*s", renamed[i].ours,
					SPAN_FMT(span_from(name, nginx.len))) > 0;
	}
	return has_captures && name.len && isdigit(name.at[0]) &&
	       snprintf(
		       ret_text, NAME_BYTES,
		       "use ${capture_%c} for a group of `path.regex`, or \"$$\" for a dollar sign",
		       name.at[0]) > 0;
}

bool unknown_variable_explain(char *error, bool has_captures)
{
	const struct span begin = SPAN_LIT("unknown variable \"$");
	struct span name = span_from(span_str(error), begin.len);
	char remedy[NAME_BYTES];

	name = span_first(name, span_find(name, '"'));
	if (!span_starts(span_str(error), begin) || !remedy_find(name, has_captures, remedy))
		return false;
	size_t len = begin.len + name.len;
	snprintf(error + len, FIELDS_TEXT - len, "\": %s", remedy);
	return true;
}

/* ---- names that end early ---- */

static size_t word_len(const char *text)
{
	size_t len = 0;

	while (isalnum((unsigned char)text[len]) || text[len] == '_')
		len++;
	return len;
}

static bool is_family(struct span name, const char *prefix)
{
	return name.len > strlen(prefix) &&
	       strncasecmp((const char *)name.at, prefix, strlen(prefix)) == 0;
}

/* The punctuation that is usual in the names that the variable looks up. */
static const char *separators_of(struct span name)
{
	if (span_ieq(name, SPAN_LIT("claim_cognito")) || span_ieq(name, SPAN_LIT("claim_custom")))
		return "-.:";
	if (is_family(name, "claim_") || is_family(name, "cookie_"))
		return "-.";
	if (is_family(name, "header_") || is_family(name, "response_header_") ||
	    is_family(name, "query_"))
		return "-";
	return "";
}

/* Whether the words at the start of the text end as a host name or a file name does. */
static bool is_host_or_file(const char *text)
{
	static const char *const endings[] = {
		"com",   "net",      "org",  "dev",  "app",  "cloud", "test", "example",
		"local", "internal", "svc",  "html", "json", "xml",   "txt",  "css",
		"png",   "jpg",      "jpeg", "gif",  "webp", "svg",   "pdf",  "php",
		"csv",   "zip",      "mp4",  "yaml", "log",
	};
	struct span last = SPAN_NONE;

	while ((*text == '-' || *text == '.') && word_len(text + 1)) {
		last = *text == '.' ? span_of(text + 1, word_len(text + 1)) : SPAN_NONE;
		text += 1 + word_len(text + 1);
	}
	for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
		if (span_ieq(last, span_str(endings[i])))
			return true;
	}
	return last.len == 2 && !span_ieq(last, SPAN_LIT("id"));
}

/* `is_alone`: the value has nothing but the variable and its tail. */
static bool tail_is_intended(struct span name, const char *tail, bool is_alone)
{
	const char *family = is_family(name, "header_") ? "header_" : "response_header_";
	struct span header = span_from(name, strlen(family));

	if (!is_family(name, family))
		return is_host_or_file(tail);
	/* An underscore shows that the author knows how to write a header's hyphen. */
	return span_find(header, '_') < header.len && (!is_alone || is_host_or_file(tail));
}

static void tail_warn(struct conf *conf, const char *const *text, struct span name)
{
	const char *separators = separators_of(name);
	const char *tail = (const char *)name.at + name.len, *end = tail;
	bool keeps_hyphens = is_family(name, "cookie_") || is_family(name, "query_");
	char meant[NAME_BYTES];

	while (*end && strchr(separators, *end) && word_len(end + 1))
		end += 1 + word_len(end + 1);
	if (end == tail || tail_is_intended(name, tail, tail == *text + 1 + name.len && !*end))
		return;
	snprintf(meant, sizeof(meant), "%.*s%.*s", SPAN_FMT(name), (int)(end - tail), tail);
	for (char *at = meant; *at; at++) {
		if (ispunct((unsigned char)*at) && !(*at == '-' && keeps_hyphens))
			*at = '_';
	}
	bool needs_braces = strchr(meant, '-');
	conf_warn(conf, text,
		  "the variable $%.*s ends at \"%c\", so \"%.*s\" is literal text: write $%s%s%s "
		  "for the whole name, or ${%.*s}%.*s to keep the text",
		  SPAN_FMT(name), *tail, (int)(end - tail), tail, needs_braces ? "{" : "", meant,
		  needs_braces ? "}" : "", SPAN_FMT(name), (int)(end - tail), tail);
}

void variable_names_warn(struct conf *conf, const char *const *text)
{
	for (const char *at = *text; (at = strchr(at, '$')); at += at[1] == '$' ? 2 : 1) {
		struct span name = span_of(at + 1, word_len(at + 1));

		if (span_eq(name, SPAN_LIT("query_string")))
			conf_warn(conf, text,
				  "$query_string is the parameter named \"string\": write $query "
				  "for the whole query, or ${query_string} for that parameter");
		tail_warn(conf, text, name);
	}
}
