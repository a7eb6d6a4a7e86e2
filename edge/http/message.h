/* SPDX-License-Identifier: Apache-2.0
 *
 * message: the head of a request or response, independent of the HTTP version. Spans point into the
 * arena of the exchange or fetch, or to static text.
 *
 * A head is normalized, so nothing ambiguous can be forwarded. Names are valid tokens (RFC 9110
 * 5.6.2). Values are trimmed and contain no CR, LF or NUL. Host and :authority become `authority`;
 * Content-Length and Transfer-Encoding become `body`. The parser removes hop-by-hop headers (RFC
 * 9110 7.6.1: Connection and what it names, Keep-Alive, Proxy-Connection, TE, Upgrade) and keeps
 * what matters in struct members. Trailer stays, because the final recipient needs it.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/must.h"
#include "core/base/span.h"

enum http_method {
	HTTP_METHOD_OTHER, /* see method_text */
	HTTP_METHOD_GET,
	HTTP_METHOD_HEAD,
	HTTP_METHOD_POST,
	HTTP_METHOD_PUT,
	HTTP_METHOD_DELETE,
	HTTP_METHOD_OPTIONS,
	HTTP_METHOD_PATCH,
	HTTP_METHOD_TRACE,
	HTTP_METHOD_CONNECT,
};

enum http_body {
	HTTP_BODY_NONE,        /* no body: none announced, length 0, a response to HEAD, 204, 304 */
	HTTP_BODY_LENGTH,      /* exactly body_length bytes */
	HTTP_BODY_STREAM,      /* chunked, or HTTP/2 DATA without a length */
	HTTP_BODY_UNTIL_CLOSE, /* a response that ends when its connection closes */
	HTTP_BODY_TUNNEL,      /* after a 101: opaque bytes in both directions */
};

/* The IDs of the header names in edge/http/header_names.def. */
enum http_name {
	HTTP_NAME_OTHER,
#define X(ID, text) HTTP_NAME_##ID,
#include "edge/http/header_names.def"
#undef X
	HTTP_N_NAMES
};

struct http_header {
	struct span name; /* as received; compared case-insensitively */
	struct span value;
	uint16_t id; /* enum http_name */
};

/* No real method name is longer. */
enum { HTTP_MAX_METHOD = 32 };

enum {
	/* The highest configurable limits. Above 64 KiB a header's name no longer fits the cache's
	 * format, and nghttp2's HPACK decoder ends the connection on its value. */
	HTTP_MAX_HEAD_BYTES = 64 * 1024,
	HTTP_MAX_RECEIVED_HEADERS = 2000,
	/* Includes the headers that the edge adds. */
	HTTP_MAX_HEADERS = 2304,
	/* For an arena that holds the largest request and response, and the copies made of them.
	 * This is a bound: an arena allocates only what is used. */
	HTTP_ARENA_BYTES = 2 * 1024 * 1024,
};

struct http_head {
	/* Requests. */
	enum http_method method;
	struct span method_text;
	struct span scheme;    /* "http" or "https", as the client connected */
	struct span authority; /* host[:port], as in Host; empty with HTTP/1.0 */
	struct span host;      /* lower case, without port or trailing dot */
	struct span target;    /* path?query exactly as received; "*" for OPTIONS * */
	struct span path;      /* the target before the '?', not decoded */
	struct span query;     /* after the '?'; empty when there is none */
	bool expects_continue; /* Expect: 100-continue */
	bool accepts_trailers; /* TE: trailers; Connection need not have named TE */
	/* the requested protocol, or empty: Upgrade if Connection names it, or :protocol (RFC
	 * 8441), in which case CONNECT becomes GET */
	struct span upgrade;

	/* Responses. */
	uint16_t status;
	bool has_idle_timeout; /* HTTP/1: Keep-Alive has a timeout */
	uint32_t idle_timeout_s;
	struct span reason;

	/* Both. */
	uint8_t version_minor; /* as received: 0 or 1; 1 for HTTP/2 */
	uint8_t version_major; /* 1, 2 or 3 */
	enum http_body body;
	uint64_t body_length; /* for HTTP_BODY_LENGTH, and as announced in a response to HEAD */
	bool has_length;      /* Content-Length was present */
	struct arena *arena;  /* borrowed; holds `headers` */
	struct http_header *headers;
	uint16_t n_headers, max_headers;
};

/* Initializes an empty head, which can grow to HTTP_MAX_HEADERS. Errors: -ENOBUFS. */
int http_head_init(struct http_head *head, struct arena *arena);
/* Makes a deep copy in another arena. Errors: -ENOBUFS. */
int http_head_copy(const struct http_head *head, struct arena *arena, struct http_head *ret_head);
/* Returns the first header of that name, or NULL. */
const struct http_header *http_head_find(const struct http_head *head, enum http_name id);
/* The same for any name, ignoring case. */
const struct http_header *http_head_find_other(const struct http_head *head, struct span name);
/* Returns true if Content-Type is that of gRPC. */
bool http_head_is_grpc(const struct http_head *head);
/* Name and value are borrowed: arena or static. Errors: -ENOBUFS at the limit or on a full arena.
 */
int http_head_add(struct http_head *head, enum http_name id, struct span value);
int http_head_add_other(struct http_head *head, struct span name, struct span value);
/* Appends a header whose ID is already known, and keeps the spelling of its name. */
static inline int http_head_append(struct http_head *head, struct http_header header);
/* Both remove every header of that name, ignoring case. */
void http_head_remove(struct http_head *head, enum http_name id);
void http_head_remove_other(struct http_head *head, struct span name);
/* Returns true if an origin may read `name` as `known`: CGI and similar servers treat '_' as '-'.
 */
bool http_name_reads_as(struct span name, struct span known);
/* Removes every header whose name may be read as `name`. With `has_wildcard`, that has one '*'. */
void http_head_remove_like(struct http_head *head, struct span name, bool has_wildcard);
/* Replaces every header of that name with one. */
int http_head_set(struct http_head *head, enum http_name id, struct span value);
/* Adds a request header's name to Vary, unless Vary covers it. Borrows `name`. Errors: -ENOBUFS. */
int http_head_vary(struct http_head *head, struct span name);

/* Returns whether a comma-separated list contains the name, ignoring case. */
bool http_list_has(struct span list, struct span name);

enum http_name http_name_lookup(struct span name);     /* case-insensitive */
struct span http_name_text(enum http_name id);         /* "X-Forwarded-For" */
enum http_method http_method_lookup(struct span text); /* case-sensitive */
struct span http_method_text(enum http_method method); /* empty for HTTP_METHOD_OTHER */
struct span http_status_reason(unsigned status);       /* "Not Found"; empty if unknown */
bool http_method_is_safe(enum http_method method);
bool http_method_is_idempotent(enum http_method method);
bool http_status_has_body(unsigned status); /* not 1xx, 204, 304 */

/* The slow path of http_head_append(), which grows the array. */
int http_head_append_slow(struct http_head *head, struct http_header header);

static inline int http_head_append(struct http_head *head, struct http_header header)
{
	/* The caller must validate the header: nothing checks it again before it is sent. */
	MUST_SLOW(span_find(header.value, '\r') == header.value.len &&
		  span_find(header.value, '\n') == header.value.len);
	if (head->n_headers == head->max_headers)
		return http_head_append_slow(head, header);
	head->headers[head->n_headers++] = header;
	return 0;
}
