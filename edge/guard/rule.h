/* SPDX-License-Identifier: Apache-2.0
 *
 * rule: the interface that each kind of guard rule implements, and its operations on a request.
 *
 * Rules are built when the configuration is loaded (guard_kinds.def), and then read by any worker.
 * State that workers share, such as rate counters, is atomic or has a short lock, and may be
 * inherited from the rule of the same name on a reload. The rest runs on the worker's thread.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/rng.h"
#include "core/event/loop.h"
#include "core/event/mailbox.h"
#include "core/event/thread_pool.h"
#include "core/metrics/metrics.h"
#include "edge/guard/credential_source.h"
#include "edge/guard/guard_conf.h"
#include "edge/http/body_buffer.h"
#include "edge/log/request_info.h"

struct country_map;
struct guard;
struct guard_rule;
struct guard_visit;

/* The order in which a request's rules run, regardless of their order in the file. Within a stage,
 * the service's guards run before the route's. */
enum guard_stage {
	GUARD_STAGE_ACCESS,
	GUARD_STAGE_LIMIT,
	GUARD_STAGE_IDENTITY, /* passwords, tokens, signed URLs */
	GUARD_STAGE_QUOTA,    /* limits per authenticated user */
	GUARD_STAGE_ASK,
	GUARD_STAGE_INSPECT, /* the WAF */
};

enum guard_outcome {
	GUARD_PASSED,
	GUARD_REFUSED,    /* guard_refuse() has set req->refusal */
	GUARD_EXEMPT,     /* passed, and the later rules of this guard are skipped */
	GUARD_WAITS,      /* guard_resume() follows, never from inside admit() */
	GUARD_WANTS_BODY, /* admit() is called again when req->body is complete */
};

/* ---- built once per configuration ---- */

struct guard_kind {
	const char *word; /* "access" */
	enum guard_outcome (*admit)(struct guard_rule *rule, struct guard_visit *visit);
	/* Called if the client leaves during GUARD_WAITS. The rule must not call guard_resume(),
	 * and the request's memory is about to be freed. NULL: the rule never waits. */
	void (*cancel)(struct guard_rule *rule, struct guard_visit *visit);
	void (*free)(struct guard_rule *rule);
	/* True if the rule can run on a new connection, without `worker` and with only the client's
	 * address. It must not wait there. NULL means false. */
	bool (*fits_door)(const struct guard_rule *rule);
	/* Like cred_source_update(), while the rule is in use. NULL: it has no sources. */
	bool (*tend)(struct guard_rule *rule, struct kept_care *care);
	/* Sets this edge's share of a region-wide limit, in thousandths. May be NULL. */
	void (*share)(struct guard_rule *rule, uint32_t share);
	/* Only the last guard that has this kind runs it, so a route overrides its service. */
	bool last_counts;
};

/* The first member of each kind's own struct. */
struct guard_rule {
	const struct guard_kind *kind;
	enum guard_stage stage;
};

/* The name under which rejections appear in the log and the metrics: GUARD/NAME. */
struct guard_mark {
	char *name;   /* owned */
	bool dry_run; /* only log and count */
	struct metric_block *metrics;
	struct guard_mark *next;
};

struct guard_make {
	const struct guard_conf *conf;
	const struct guard *before;          /* the running guard of this name; NULL: none */
	const struct country_map *countries; /* borrowed for the guard's life; NULL: none */
	struct guard *guard;
	/* With -EINVAL: the invalid configuration value, and the message. */
	const void *place;
	char text[160];
	struct guard_warnings *warnings; /* the guard's */
};

#define X(kind) int kind##_rules_make(struct guard_make *make);
#include "edge/guard/guard_kinds.def"
#undef X

/* Takes ownership of the rule, even on failure. Errors: -ENOMEM, -E2BIG. */
int guard_add(struct guard_make *make, struct guard_rule *rule);
/* The label lives as long as the guard. Returns NULL without memory. */
const struct guard_mark *guard_mark(struct guard_make *make, const char *name, bool dry_run);
/* Creates a kind's own metrics, labelled with the guard and the rule. Errors: -ENOMEM. */
int guard_metrics_new(const struct guard_make *make, const char *name,
		      const struct metric_def *defs, size_t n_defs,
		      struct metric_block **ret_block);
/* Returns the i-th rule of this kind before the reload, or NULL after the last. */
struct guard_rule *guard_before(const struct guard_make *make, const struct guard_kind *kind,
				size_t i);

/* ---- a request ---------------------------------------------------------------------------------
 */

/* The resources of the worker that runs the rules. */
struct guard_site {
	struct loop *loop;
	struct mailbox *mailbox;
	struct errands *errands; /* for jobs that may block on the disk */
	struct errands *toil;    /* for CPU-bound jobs */
	struct errands *inspect; /* for short CPU jobs, never queued behind a password hash */
	struct metric_block *metrics;
	struct rng *rng;
};

struct guard_refusal {
	const struct guard_mark *mark;
	enum close_reason reason;
	unsigned status;                /* 0: the reason's default */
	struct span content_type, body; /* in the arena or static; empty: the default page */
	bool silent;                    /* close the connection without a response */
};

/* A header for the response, wherever the response comes from. */
struct guard_field {
	struct guard_field *next;
	struct span name, value;
	bool beside; /* false: replaces headers of the same name */
};

/* Limits the bandwidth of the response body. */
struct guard_pace {
	struct guard_pace *next;
	size_t piece_bytes; /* the most bytes per call of delay() */
	/* Returns how many ns `bytes` must wait. Each piece is passed once, and is sent when all
	 * throttles allow it. */
	int64_t (*ask)(struct guard_pace *pace, size_t bytes, mono_t now);
};

/* A callback for the end of the exchange. */
struct guard_stay {
	struct guard_stay *next;
	void (*end)(struct guard_stay *stay); /* runs once; the arena is still valid */
};

struct guard_chain;

/* Evaluates a subrequest's response, which is NULL on failure and valid only during the call. */
typedef enum guard_outcome (*guard_judge_fn)(struct guard_visit *visit,
					     const struct http_head *answer);

/* A GET with the client's headers and another target. */
struct guard_question {
	const char *pool; /* the name of a configured pool */
	struct span target;
	int64_t timeout_ms;
	guard_judge_fn judge;
};

struct guard_visit {
	/* Set by the caller. */
	const struct guard_chain *chain;
	const struct guard_site *site;
	struct facts *facts;       /* used to expand templates of edge_vars */
	struct http_head *request; /* writable, so that a rule can remove its credentials */
	struct arena *arena;
	struct regex_scratch *scratch;
	void (*decided)(struct guard_visit *visit, enum guard_outcome outcome);
	/* Starts a subrequest; the rule then returns GUARD_WAITS, and on_response() decides the
	 * outcome. NULL cancels the last subrequest. Errors: -ENOBUFS, -ENOMEM. */
	int (*ask)(struct guard_visit *visit, const struct guard_question *question);
	struct body_buffer *body; /* complete; NULL: not requested, or there is none */
	bool body_is_large;       /* requested but too large, so `body` is NULL */
	uint64_t exempt;          /* bit mask of guards to skip, by their index in the chain */

	/* Set by rules. */
	struct facts_identity identity;
	struct guard_refusal refusal;
	const struct guard_mark *noted; /* the rule that rejected, or would have */
	struct guard_field *fields;
	struct guard_stay *stays;
	struct guard_pace *paces;
	uint64_t max_body_bytes; /* with GUARD_WANTS_BODY: a larger one gets 413 */
	bool takes_large;        /* instead of 413, admit() is called with body_is_large */
	void *waiting;           /* the waiting rule's state */

	/* For guard.c. */
	size_t next;
	bool waits;
};

/* Counts a rejection and returns GUARD_REFUSED, or GUARD_PASSED in a dry run. The caller may set
 * the other fields of req->refusal afterwards. */
enum guard_outcome guard_refuse(struct guard_visit *visit, const struct guard_mark *mark,
				enum close_reason reason);
/* Sets a response header. The text must live as long as the arena. Errors: -ENOBUFS. */
int guard_say(struct guard_visit *visit, struct span name, struct span value);
/* Like guard_set_header(), but keeps other headers of the same name. */
int guard_say_also(struct guard_visit *visit, struct span name, struct span value);
/* `throttle` must live as long as the arena. */
void guard_slow(struct guard_visit *visit, struct guard_pace *pace);
/* `cleanup` must live until the exchange ends. */
void guard_stay(struct guard_visit *visit, struct guard_stay *stay);
/* Hashes the client's address, for fair queueing. An IPv6 /64 counts as one client. */
uint64_t guard_client(const struct guard_visit *visit);
/* Ends the wait with an outcome other than GUARD_WAITS. req->decided() follows, unless a later rule
 * waits. */
void guard_resume(struct guard_visit *visit, enum guard_outcome outcome);
