/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/warn_*.c and spelling.c: each ignored setting gets one warning, and its
 * corrected form gets none.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/compiled.h"

/* clang-format off */
#define ERROR "error: " /* before a message: the setting would give a wrong result */
#define POOL "pools: [{name: app, origins: [{address: '127.0.0.1:81'}]}]\n"
#define STORE "stores: [{name: s, memory: 1MiB}]\n"
#define SERVICE(keys, route) "services: [{name: web, hosts: [a.test], " keys "routes: [" route "]}]"
#define ROUTE(route) SERVICE("", route)

static const struct {
	const char *text, *ignored, *corrected, *warning; /* the two values replace the @ */
} rows[] = {
	{ "services: [{name: web, hosts: [@], routes: [{path: {prefix: /}, respond: {}}]}]",
	  "'a.test:8080'", "A.test.", "without the port" },
	{ "services: [{name: web, hosts: [@], routes: [{path: {prefix: /}, respond: {}}]}]",
	  "'::1'", "'[::1]'", "in brackets" },
	{ "services: [{name: web, hosts: [@], routes: [{path: {prefix: /}, respond: {}}]}]",
	  "a..test", ".a.test", "can never match" },
	{ "services: [{name: web, hosts: [_, @], routes: [{path: {prefix: /}, respond: {}}]}]",
	  "'*'", "a.test", "takes all other hosts" },
	{ "services: [{name: web, hosts: [.a.test, @], routes: [{path: {prefix: /}, respond: {}}]}]",
	  "'*.a.test'", "a.test", "matches no subdomain" },
	{ ROUTE("{path: {@}, respond: {}}"),
	  "exact: /api/*", "prefix: /api/*", "not as a pattern" },
	{ ROUTE("{path: {prefix: '@'}, respond: {}}"),
	  "/a/*/b", "/über", "not as a pattern" },
	{ ROUTE("{path: {prefix: '@'}, respond: {}}"),
	  "/a/.*", "/a%20b", "not as a pattern" },
	{ ROUTE("{path: {prefix: '@'}, respond: {}}"),
	  "/users/{id}", "/$metadata", "not as a pattern" },
	{ ROUTE("{path: {prefix: '@'}, respond: {}}"),
	  "/users/:id", "/:/prefs", "not as a pattern" },
	{ ROUTE("{path: {regex: '@'}, respond: {}}"),
	  "^/a\\?b", "^/a[^\\?]b?", "excludes the query" },
	{ ROUTE("{path: {prefix: /}, respond: {}, match: {query: [{name: @}]}}"),
	  "a=b", "a", "no query parameter" },
	{ ROUTE("{path: {prefix: /}, respond: {}, match: {cookies: [{name: @}]}}"),
	  "a=b", "a", "no cookie name" },
	{ ROUTE("{path: {prefix: /}, respond: {}, match: {methods: [@]}}"),
	  "GET|HEAD", "get, PURGE", "list each method" },
	{ ROUTE("{path: {prefix: /}, respond: {}, match: {scheme: https}}") "\n@",
	  "", "forwarded: {trusted: [10.0.0.0/8]}", "no request arrives by HTTPS" },
	{ SERVICE("https_only: @, ", "{path: {prefix: /}, respond: {}, match: {scheme: http}}"),
	  "true", "false", "before this route" },
	{ ROUTE("{path: {prefix: /}, redirect: {host: '@'}}"),
	  "https://b.test", "$host:8443", ERROR "not a host with an optional port" },
	{ ROUTE("{path: {prefix: /}, redirect: {location: '@'}}"),
	  "www.b.test/", "//www.b.test/", ERROR "relative path" },
	{ POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, rewrite: {query: {remove: ['@']}}}"),
	  "*_id*", "*_id", ERROR "more than one" },
	{ POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, request_headers: {remove: ['@']}}"),
	  "X-*-*", "X-*-Id", ERROR "more than one" },
	{ POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, request_headers: {set: {Host: '@'}}}"),
	  "http://b", "b:81", ERROR "not a valid Host" },
	{ POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, request_headers: {set: {X-A: a, @: b}}}"),
	  "x-a", "x-b", ERROR "case-insensitive" },
	{ ROUTE("{path: {prefix: /}, respond: {}, @_headers: {set: {X-A: a}}}"),
	  "request", "response", "without `proxy`" },
	{ SERVICE("@_headers: {set: {X-A: a}}, ", "{path: {prefix: /}, respond: {}}"),
	  "request", "response", "no route has `proxy`" },
	{ POOL ROUTE("{path: {prefix: /}, max_body: @, proxy: {pool: app, buffer_request: 1KiB}}"),
	  "0", "1KiB", "despite `max_body`" },
	{ "guards: [{name: g, access: [{name: r}]}]\n" SERVICE("guards: [g], ", "{path: {prefix: /}, respond: {}, @}"),
	  "guards: []", "", "does not turn off" },
	{ ROUTE("{path: {prefix: /}, respond: {}, cors: {origins: ['@']}}"),
	  "https://b.test:443", "http://b.test:443", ERROR "default port" },
	{ ROUTE("{path: {prefix: /}, respond: {}, cors: {origins: ['http://b'], expose: ['*'], credentials: @}}"),
	  "true", "false", "with credentials" },
	{ ROUTE("{path: {prefix: /}, respond: {}, cors: {origins: ['*'], max_age: @}}"),
	  "1500ms", "2000ms", "whole seconds" },
	{ ROUTE("{path: {prefix: /}, respond: {}, cookies: {@: true}}"),
	  "secure", "http_only", "`secure` has no effect" },
	{ ROUTE("{path: {prefix: /}, respond: {}, cookies: {except: [a], http_only: @}}"),
	  "false", "true", "`except` has no effect" },
	{ ROUTE("{path: {prefix: /}, respond: {}, cookies: {except: ['@'], http_only: true}}"),
	  "a*", "a", "list each cookie" },
	{ ROUTE("{path: {prefix: /}, respond: {}, compress: {encodings: [gzip], levels: {@: 4}}}"),
	  "br", "gzip", "not in `encodings`" },
	{ ROUTE("{path: {prefix: /}, respond: {}, compress: {encodings: [gzip], types: [@]}}"),
	  "", "text/html", "nothing is compressed" },
	{ ROUTE("{path: {prefix: /}, respond: {}, compress: {encodings: [gzip], types: [application/@]}}"),
	  "grpc", "json", "gRPC" },
	{ ROUTE("{path: {prefix: /}, files: {root: /, expires: @}}"),
	  "500ms", "1s", "whole seconds" },
	{ ROUTE("{path: {prefix: /}, files: {root: /, expires: 1h, cache_control: @}}"),
	  "max-age=5", "immutable", "second max-age" },
	{ ROUTE("{path: {prefix: /}, files: {root: /, index: [a], try: [@]}}"),
	  "$path", "$path/", "`index` has no effect" },
	{ ROUTE("{path: {prefix: /}, files: {root: /, default_type: '', types: {@: a/b}}}"),
	  "tar.gz", "gz", "last dot" },
	{ ROUTE("{path: {prefix: /}, files: {root: /, types: {js: a/b, @: a/c}}}"),
	  "JS", "mjs", "listed twice" },
	{ POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, files: {root: /, try: [$path, @]}}"),
	  "410", "/a", "never sent" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, valid: {any: 1s, @: 1m}}}"),
	  "404", "400", "move it before" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, valid: {4xx: 1s, @: 1m}}}"),
	  "404", "any", "move it before" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, valid: {200: @}}}"),
	  "500ms", "1s", "whole seconds" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, stale_while_revalidate: @}}"),
	  "500ms", "1s", "whole seconds" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, ignore: [@]}}"),
	  "Set-Cookie", "vary", "set_cookie: strip" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {query: @, query_only: [a]}}}"),
	  "none", "all", ERROR "drops all parameters" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {host: false, headers: [@]}}}"),
	  "Host", "X-A", ERROR "`host: true`" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, bypass: [@]}}"),
	  "cookie_a", "$cookie_a, '1'", "every request" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, no_store: [@]}}"),
	  "$response_header_a", "$header_a", ERROR "no value yet" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, max_object: @}}"),
	  "0", "1", "is a limit" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, max_object: @}}"),
	  "1MiB", "64KiB", "`max_object` cannot take effect" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, slice: @}}"),
	  "1MiB", "64KiB", "half of the store" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s}, match: {methods: [@]}}"),
	  "POST", "get", "only GET and HEAD" },
	{ ROUTE("{path: {regex: '(a)(?<Id>b)'}, respond: {body: '$capture_@'}}"),
	  "3", "2 $capture_id", "no such group" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '$request_id'}}") "\nforwarded: {request_id: @}",
	  "false", "true", "$request_id is always empty" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '$trace_id'}}") "\n@",
	  "", "tracing: {}", "$trace_id is always empty" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '$tls_client_@'}}"),
	  "subject", "verify", "client_certificate" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '$header_@'}}"),
	  "host", "accept", "$authority" },
	{ ROUTE("{path: {prefix: /}, respond: {}, response_headers: {set: {Authorization: @}}}"),
	  "$map_m", "a", ERROR "not in `maps`" },
	{ POOL ROUTE("{path: {prefix: /}, proxy: {split: {app: 1}, split_by: @}}"),
	  "cookie_a", "$cookie_a", ERROR "same pool" },
	{ "maps: [{name: m, from: @}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "host", "$host", "never changes" },
	{ "maps: [{name: m, from: $host, exact: {@: b}}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "A.test", "a.test", "lower case" },
	{ "maps: [{name: m, from: $path, exact: {'@': b}}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "~^/a", "/a", "move it to" },
	{ "maps: [{name: m, from: $path, prefix: {'@': b}}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "/a/*", "/a/", "remove the" },
	{ "maps: [{name: m, from: $path, regex: {'@': b}}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "~*^/a", "^/a", "leading" },
	{ "maps: [{name: m, from: $path, default: @}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "US$", "US$$", "literal text" },
	{ "maps: [{name: m, from: $path, default: @}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "$map_m", "$scheme", "before this one" },
	{ "maps: [{name: m, from: $path, regex: {'(a)': @}}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "$2", "$1", "literal text" },
	{ "maps: [{name: m, from: $host}]\n" ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "a", "$map_m", "map is never used" },
	{ POOL ROUTE("{path: {prefix: /}, @}"),
	  "respond: {}", "proxy: {pool: app}", "never used" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, @}"),
	  "", "cache: {store: s}", "never used" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nerror_pages: [{status: [502], body: a}, {status: [@], body: b}]",
	  "502", "503", "listed already" },
	{ SERVICE("@", "{path: {prefix: /}, respond: {}}"),
	  "hsts: {}, ", "", "only over TLS" },
	{ SERVICE("down_below: 60, @", "{path: {prefix: /}, respond: {}}"),
	  "degraded_below: 55, ", "", "down before" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nforwarded: {client_from: forwarded, trusted: [@]}",
	  "", "10.0.0.0/8", "`client_from` has no effect" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nforwarded: {request_id_header: X-Id, request_id: @}",
	  "false", "true", "`request_id_header`" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\ntls: {session_timeout: @}",
	  "2d", "1d", "`ticket_rotation`" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app, keep_alive: @}}]",
	  "10h", "9h", "tcp_keepalive_time" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app, routes: [{server_names: ['@'], pool: app}]}}]",
	  "a.test:443", "a.test.", ERROR "SNI carries" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app, routes: [{server_names: [@], pool: app}]}}]",
	  "_", ".a.test", ERROR "`tcp.pool`" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app, routes: [{alpn: [h2, a], pool: app}, {alpn: [@], pool: app}]}}]",
	  "h2", "h2, b", "same protocols" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app}}]\nservices: [{name: db, pools: [app], @}]",
	  "max_body: 1", "", "only to HTTP" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app}}]\n@",
	  "services: [{name: web, hosts: [a.test], routes: [{path: {prefix: /}, respond: {}, }]}]", "", "every listener has `tcp`" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app}, http: @}]",
	  "http1", "both", "`http` has no effect" },
	{ POOL "listeners: [{name: t, address: '127.0.0.1:80', tcp: {pool: app}, proxy_protocol: {trusted: [@]}}]",
	  "", "10.0.0.0/8", "no PROXY header" },
	{ "guards: [{name: g, limits: [{name: l, rate: 1/s, key: @}]}]\n" SERVICE("guards: [g], ", "{path: {prefix: /}, respond: {}}"),
	  "$header_x-api-key", "$header_x_api_key", "write $header_x_api_key for the whole name, or ${header_x}-api-key to" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, bypass: ['@']}}"),
	  "$header_x-refresh", "${header_x-refresh}", "$header_x_refresh" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "$cookie_my-id", "${cookie_my}-id $$cookie_my-id $cookie_a-$cookie_b $host-a", "${cookie_my-id}" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "id=$cookie_connect.sid;", "/$cookie_theme-logo.png Hello $cookie_name.", "$cookie_connect_sid" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "$claim_realm_access.roles", "$claim_tenant.example.com $claim_sub.json $claim_a.b.de", "$claim_realm_access_roles" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "$claim_cognito:groups", "$claim_sub:read", "$claim_cognito_groups" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "$header_x-tenant.a.test", "$header_x_tenant-api.a.test", "$header_x_tenant " },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "$header_x_api-key", "/$header_x_tenant-prod/", "$header_x_api_key" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "$query_page-size", "$query_id-small.jpg", "${query_page-size}" },
	{ ROUTE("{path: {prefix: /}, respond: {body: '@'}}"),
	  "$query_string", "$query ${query_string}", ERROR "write $query " },
	{ "maps: [{name: m, from: $path, default: @}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "$remote_addr", "$client_address", "use $client_address" },
	{ "maps: [{name: m, from: $path, regex: {'@': b}}]\n" ROUTE("{path: {prefix: /}, respond: {body: $map_m}}"),
	  "/^a/", "^/a/", "delimiters" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {headers: ['@']}}}"),
	  "$header_x_tenant", "X-Tenant", ERROR "share cached" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {headers: ['@']}}}"),
	  "X-*", "X_A", ERROR "share cached" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {cookies: ['@']}}}"),
	  "$cookie_a", "sess*", ERROR "share cached" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {cookies: ['@']}}}"),
	  "a=b", "a[b].c", ERROR "share cached" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {cookies: ['@']}}}"),
	  "wp_.*", ".AspNetCore.*", ERROR "share cached" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {cookies: ['@']}}}"),
	  "*_id", "*", ERROR "share cached" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {query_only: ['@']}}}"),
	  "$arg_page", "$filter", ERROR "no query parameter" },
	{ STORE POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s, key: {query_except: ['@']}}}"),
	  "utm_*_id", "utm_*", "no query parameter" },
	{ ROUTE("{path: {regex: '@'}, respond: {}}"),
	  "~* \\.php$", "(?i)\\.php$", "nginx operator" },
	{ ROUTE("{path: {regex: '@'}, respond: {}}"),
	  "~ ^/a", "~$", "nginx operator" },
	{ ROUTE("{path: {regex: '@'}, respond: {}}"),
	  "/\\.env$/", "/\\.git/", "delimiters" },
	{ ROUTE("{path: {regex: '@'}, respond: {}}"),
	  "/\\.php/i", "/api/i", "delimiters" },
	{ ROUTE("{path: {regex: '@'}, respond: {}}"),
	  "#/a$#", "/a\\$/", "delimiters" },
	{ ROUTE("{path: {prefix: /}, respond: {}, match: {headers: [{name: A, regex: '@'}]}}"),
	  "~*bot", "bot", "nginx operator" },
	{ ROUTE("{path: {prefix: /}, respond: {status: 301, body: 'https://b.test'}, @}"),
	  "", "response_headers: {set: {location: /b}}", "redirect: {status: 301" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nforwarded: {via: @}",
	  "off", "''", ERROR "to send no Via" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nforwarded: {request_id: true, request_id_header: @}",
	  "off", "X-Id", ERROR "not a keyword" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\naccess_log: {file: @}",
	  "off", "./off", ERROR "remove `access_log`" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\naccess_log: {file: @}",
	  "stdout", "/dev/stdout", ERROR "write /dev/stdout" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\naccess_log: {file: @}",
	  "syslog", "a.log", ERROR "`access_log.syslog`" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\naccess_log: {file: @}",
	  "true", "/a.log", ERROR "write a path" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\naccess_log: {file: @}",
	  "/nonexistent/a.log", "/var/log/meridian-edge/a.log", "the directory /nonexistent does not exist" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\naccess_log: {file: @}",
	  "/var/log/meridian-edge/none/a.log", "/var/lib/meridian-edge/a.log", "does not exist" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nlog: {target: file, file: @}",
	  "/dev/null/a", "/dev/null", "does not exist" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nprocess: {pid_file: @/pid}",
	  "/nonexistent", "/run/meridian-edge", "does not exist" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nadmin: {socket: @/a.sock}",
	  "/nonexistent", "/run/meridian-edge", "does not exist" },
	{ "stores: [{name: s, disk: {path: @, size: 1GiB}}]\n" POOL ROUTE("{path: {prefix: /}, proxy: {pool: app}, cache: {store: s}}"),
	  "/nonexistent/a/", "/var/cache/meridian-edge/a", "does not exist" },
	{ POOL "listeners: [{name: t, address: 'unix:@/a.sock', tcp: {pool: app}}]",
	  "/nonexistent", "/run/meridian-edge", "does not exist" },
	{ ROUTE("{path: {prefix: /}, respond: {}}") "\nlimits: {@}",
	  "request_line: 64KiB", "request_header_size: 4KiB", "raise `request_header_size`" },
};
/* clang-format on */

static void check(const char *text, const char *value, enum edge_config_outcome outcome,
		  const char *expected)
{
	const char *at = strchr(text, '@');
	struct edge_config *plan = NULL;
	char path[64], file[2048];
	struct buf said;

	snprintf(file, sizeof(file), "node: {name: n, region: r}\n%s%.*s%s%s\n",
		 strstr(text, "listeners") ? ""
					   : "listeners: [{name: h, address: '127.0.0.1:80'}]\n",
		 (int)(at - text), text, value, at + 1);
	edge_test_file(path, file);
	buf_init(&said, 65536);
	int r = edge_config_read(path, NULL, &said, &plan);
	unlink(path);
	edge_config_unref(plan);
	const char *output = buf_text(&said);
	bool is_right = expected ? strstr(output, expected) != NULL : said.len == 0;
	if (outcome == EDGE_CONFIG_OK && said.len)
		is_right &= span_find(buf_span(&said), '\n') == said.len - 1;
	if (r != (int)outcome || !is_right)
		fail_msg("%s%s", file, output);
	buf_fini(&said);
}

static void ignored_setting_gets_one_warning(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const char *message = rows[i].warning;

		if (span_starts(span_str(message), SPAN_LIT(ERROR)))
			check(rows[i].text, rows[i].ignored, EDGE_CONFIG_INVALID,
			      message + strlen(ERROR));
		else
			check(rows[i].text, rows[i].ignored, EDGE_CONFIG_OK, message);
	}
}

static void corrected_setting_gets_no_warning(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		check(rows[i].text, rows[i].corrected, EDGE_CONFIG_OK, NULL);
}

static void invalid_host_gets_a_remedy(void **state)
{
	static const char text[] =
		"services: [{name: web, hosts: [@], routes: [{path: {prefix: /}, respond: {}}]}]";

	(void)state;
	check(text, "bücher.test", EDGE_CONFIG_INVALID, "Punycode");
	check(text, "'https://a.test/'", EDGE_CONFIG_INVALID, "only the host name");
	check(text, "'~*a'", EDGE_CONFIG_INVALID, "always ignores case");
	check(text, "a.test b.test", EDGE_CONFIG_INVALID, "as a list");
	check(text, "a.test, A.test.", EDGE_CONFIG_INVALID, "a host belongs to one service");
	check(text, "'*.'", EDGE_CONFIG_INVALID, "is not a valid host");
}

static void nginx_variable_gets_its_replacement(void **state)
{
	static const char text[] = POOL ROUTE("{path: {regex: '(a)'}, proxy: {pool: app}, @}");
	static const char *const cases[][2] = {
		{ "request_headers: {set: {A: $remote_addr}}",
		  "\"$remote_addr\": use $client_address\n" },
		{ "request_headers: {set: {A: $http_host}}", "use $authority\n" },
		{ "request_headers: {set: {A: $arg_page}}", "use $query_page\n" },
		{ "request_headers: {set: {A: $proxy_add_x_forwarded_for}}", "by default" },
		{ "request_headers: {set: {Authorization: $http_x_a}}", "use $header_x_a\n" },
		{ "request_headers: {set: {Authorization: pa$1word}}",
		  "does not start a variable" },
		{ "rewrite: {path: /b/$1}", "use ${capture_1}" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++)
		check(text, cases[i][0], EDGE_CONFIG_INVALID, cases[i][1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ignored_setting_gets_one_warning),
		cmocka_unit_test(corrected_setting_gets_no_warning),
		cmocka_unit_test(invalid_host_gets_a_remedy),
		cmocka_unit_test(nginx_variable_gets_its_replacement),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
