/* SPDX-License-Identifier: Apache-2.0
 *
 * request_info: what is known of one exchange, in plain values: the subject of the edge's variables
 * (variables.h) and of the access log. Everything in it is borrowed from the exchange.
 */
#pragma once

#include "core/net/conn_info.h"
#include "edge/http/message.h"
#include "edge/http/reasons.h"
#include "edge/log/redact.h"

/* How foreign bytes are made harmless where variables are expanded. */
enum facts_escape {
	FACTS_ESCAPE_NONE,
	FACTS_ESCAPE_TEXT, /* " and \ and what is not printable ASCII as \xNN */
	FACTS_ESCAPE_HTML, /* what HTML has a meaning for as &#NN; */
	FACTS_ESCAPE_JSON, /* for inside a JSON string; what is no ASCII as \u00NN */
};

/* What the route's expressions have captured. The first n_numbered are the path's: the whole, then
 * each group. */
struct facts_captures {
	const struct span *names; /* empty: it has none */
	const struct span *values;
	uint32_t n, n_numbered;
};

struct facts;

enum { FACTS_CLAIM_ITEM = 0x1f };

/* Who has proved to be somebody, as a guard knows it. */
struct facts_identity {
	struct span user; /* empty: nobody has */
	/* Of a token: name, NUL, value, NUL, …; FACTS_CLAIM_ITEM between the items of a list. */
	struct span claims;
};

/* Who knows the configuration's own variables, `$map_*`: edge/route/map.h. */
struct facts_maps {
	/* The value as it is, empty when there is none; borrowed as long as `arena`. */
	struct span (*find)(struct facts_maps *maps, struct span name, const struct facts *facts,
			    struct arena *arena);
};

struct facts {
	const struct http_head *request;
	const struct http_head *response; /* NULL: none yet */
	const struct conn_info *conn;     /* from whom the request came */
	const struct addr *client;        /* who asked, perhaps behind that one */
	struct span request_id;           /* empty: none */
	struct span trace_id, span_id;    /* in hex; likewise */
	const char *node, *region;        /* ours; "" for none */
	const char *service, *pool;       /* names; NULL: none was found */
	const struct addr *origin;        /* NULL: none was asked */
	const char *cache;                /* of what use it was; NULL: none was asked */
	unsigned status;                  /* that the client got; 0: none */
	uint64_t request_body_bytes, response_body_bytes;
	int64_t wall_s;        /* at the end */
	int64_t duration_us;   /* from the request's head */
	int64_t first_byte_us; /* until the origin's head; -1: none came */
	uint32_t n_tries;      /* of origins */
	enum close_reason reason;
	enum facts_escape escape;
	const struct scrub *scrub; /* what is not to be said of it; NULL: all may be */
	uint32_t max_value_bytes;  /* what a stranger wrote is cut off there; 0: it is not */
	uint32_t log_weight;       /* in a log: for how many requests its line stands */
	const struct facts_captures *captures; /* NULL: none */
	struct facts_maps *maps;               /* NULL: none */
	const struct facts_identity *identity; /* NULL: nobody was asked who it is */
	/* "from" and an edge, or why it was taken elsewhere and to which region; NULL: neither. */
	const char *rescue, *rescue_with;
	const char *guard; /* GUARD/RULE that refused it, or would have; NULL: none */
};
