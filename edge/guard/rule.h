/* SPDX-License-Identifier: Apache-2.0
 *
 * rule: what each kind of rule of a guard fills in, and what it may do with a request.
 *
 * A kind makes its rules when a configuration is read (guard_kinds.def). A rule is then only read,
 * by any worker; what it counts together for the whole edge (rates, say) is atomic, or behind a
 * short lock, and may be taken over from the rule of that name before a reload. The rest runs on
 * the worker's thread.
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

/* In which order the rules of all guards of a request are asked, whatever stands first in the file;
 * within a stage the service's guards come before the route's. */
enum guard_stage {
	GUARD_STAGE_ACCESS,   /* who may come at all */
	GUARD_STAGE_LIMIT,    /* how much of it */
	GUARD_STAGE_IDENTITY, /* who it is: passwords, tokens, signatures */
	GUARD_STAGE_QUOTA,    /* how much, of who has proved to be somebody */
	GUARD_STAGE_ASK,      /* another service is asked */
	GUARD_STAGE_INSPECT,  /* what it says */
};

enum guard_outcome {
	GUARD_PASSED,
	GUARD_REFUSED,    /* visit->refusal says how: guard_refuse() */
	GUARD_EXEMPT,     /* passed, and no later rule of this guard is asked */
	GUARD_WAITS,      /* guard_resume() follows, never from inside admit() */
	GUARD_WANTS_BODY, /* asked again when the request's body is whole: visit->body */
};

/* ---- made once a configuration -----------------------------------------------------------------
 */

struct guard_kind {
	const char *word; /* "access" */
	enum guard_outcome (*admit)(struct guard_rule *rule, struct guard_visit *visit);
	/* The client has gone while the rule had said GUARD_WAITS: no guard_resume(), and the
	 * visit's memory goes. NULL: it never waits. */
	void (*cancel)(struct guard_rule *rule, struct guard_visit *visit);
	void (*free)(struct guard_rule *rule);
	/* May it be asked when somebody connects, without a site, and of all facts with the
	 * client's address alone? It does not wait then. NULL: no. */
	bool (*fits_door)(const struct guard_rule *rule);
	/* As kept_tend(), while the rule is in use. NULL: it keeps nothing. */
	bool (*tend)(struct guard_rule *rule, struct kept_care *care);
	/* This edge's part of what is the region's, in thousandths. NULL: nothing is. */
	void (*share)(struct guard_rule *rule, uint32_t share);
	/* Of all of this kind only those of the last guard that has any are asked: a route's take
	 * the place of its service's. */
	bool last_counts;
};

/* The first member of each kind's own struct. */
struct guard_rule {
	const struct guard_kind *kind;
	enum guard_stage stage;
};

/* A name under which something is refused: in the log and the metrics as GUARD/NAME. */
struct guard_mark {
	char *name;   /* owned */
	bool dry_run; /* it is only said and counted */
	struct metric_block *metrics;
	struct guard_mark *next;
};

struct guard_make {
	const struct guard_conf *conf;
	const struct guard *before; /* that of this name, which is still in use; NULL: none */
	const struct country_map *countries; /* borrowed for the guard's life; NULL: none */
	struct guard *guard;
	/* What is wrong with the configuration, and where (a bound value): with -EINVAL. */
	const void *place;
	char text[160];
	struct guard_warnings *warnings; /* the guard's */
};

/* Moved, also when it fails. Errors: -ENOMEM, -E2BIG. */
int guard_add(struct guard_make *make, struct guard_rule *rule);
/* Lives as long as the guard. NULL without memory. */
const struct guard_mark *guard_mark(struct guard_make *make, const char *name, bool dry_run);
/* What a kind counts itself, under the same labels. Errors: -ENOMEM. */
int guard_metrics_new(const struct guard_make *make, const char *name,
		      const struct metric_def *defs, size_t n_defs,
		      struct metric_block **ret_block);
/* The i-th rule of that kind before the reload, to take over what it has counted; NULL past the
 * last. */
struct guard_rule *guard_before(const struct guard_make *make, const struct guard_kind *kind,
				size_t i);

/* ---- a request ---------------------------------------------------------------------------------
 */

/* What a worker lends. */
struct guard_site {
	struct loop *loop;
	struct mailbox *mailbox;
	struct errands *errands; /* for what may wait for a disk */
	struct errands *toil;    /* for what takes CPU */
	struct errands *inspect; /* likewise, but never long: no password is in the way */
	struct metric_block *metrics;
	struct rng *rng;
};

struct guard_refusal {
	const struct guard_mark *mark;
	enum close_reason reason;
	unsigned status;                /* 0: the reason's */
	struct span content_type, body; /* in the arena or static; empty: the status' page */
	bool silent;                    /* the connection ends without an answer */
};

/* A field that the response will have, whoever makes it. */
struct guard_field {
	struct guard_field *next;
	struct span name, value;
	bool beside; /* others of that name; else in their place */
};

/* Something that slows the response's body down. */
struct guard_pace {
	struct guard_pace *next;
	size_t piece_bytes; /* that are asked for at once, at most */
	/* So many bytes are there for the client: in how many ns may they leave? Each is asked for
	 * once, and leaves when all paces let it. */
	int64_t (*ask)(struct guard_pace *pace, size_t bytes, mono_t now);
};

/* Something that lasts as long as the exchange. */
struct guard_stay {
	struct guard_stay *next;
	void (*end)(struct guard_stay *stay); /* once; the arena is still there */
};

struct guard_chain;

/* What a service's answer means; NULL: there is none. It lives for the call. */
typedef enum guard_outcome (*guard_judge_fn)(struct guard_visit *visit,
					     const struct http_head *answer);

/* A request of the guard's own: the visitor's head, but for another target, and by GET. */
struct guard_question {
	const char *pool; /* of the configuration */
	struct span target;
	int64_t timeout_ms;
	guard_judge_fn judge;
};

struct guard_visit {
	/* Given by who asks. */
	const struct guard_chain *chain;
	const struct guard_site *site;
	struct facts *facts;       /* of the request; templates of edge_vars are expanded with it */
	struct http_head *request; /* the same: a rule may take out what was for it alone */
	struct arena *arena;
	struct regex_scratch *scratch;
	void (*decided)(struct guard_visit *visit, enum guard_outcome outcome);
	/* For a rule that then says GUARD_WAITS: judge() follows, and its outcome counts. NULL: the
	 * last question is taken back. Errors: -ENOBUFS, -ENOMEM. */
	int (*ask)(struct guard_visit *visit, const struct guard_question *question);
	struct body_buffer *body; /* whole; NULL: nobody has wanted it, or there is none */
	bool body_is_large;       /* it was wanted, but does not fit; no `body` */
	uint64_t
		exempt; /* bits: guards that are not asked (further), by their place in the chain */

	/* Said by rules. */
	struct facts_identity identity;
	struct guard_refusal refusal;
	const struct guard_mark *noted; /* who refused, or would have */
	struct guard_field *fields;
	struct guard_stay *stays;
	struct guard_pace *paces;
	uint64_t max_body_bytes; /* with GUARD_WANTS_BODY: a larger one gets 413 */
	bool takes_large;        /* likewise: instead it is asked again with body_is_large */
	void *waiting;           /* the rule's own, while it waits */

	/* For guard.c. */
	size_t next;
	bool waits;
};

/* Says GUARD_REFUSED, and why; GUARD_PASSED with `dry_run`. Counted either way. What else there is
 * in visit->refusal may be set behind it. */
enum guard_outcome guard_refuse(struct guard_visit *visit, const struct guard_mark *mark,
				enum close_reason reason);
/* A field of the response; the text is borrowed as long as the arena. Errors: -ENOBUFS. */
int guard_say(struct guard_visit *visit, struct span name, struct span value);
/* The same for a field that is a list: beside what others say. */
int guard_say_also(struct guard_visit *visit, struct span name, struct span value);
/* Moved; lasts as long as the arena. */
void guard_slow(struct guard_visit *visit, struct guard_pace *pace);
/* Moved; ends with the exchange. */
void guard_stay(struct guard_visit *visit, struct guard_stay *stay);
/* A hash of whom it comes from, for what is shared fairly: of IPv6 a /64 is one client. */
uint64_t guard_client(const struct guard_visit *visit);
/* The rule that waits has its outcome: not GUARD_WAITS. visit->decided() follows, if the next ones
 * do not wait. */
void guard_resume(struct guard_visit *visit, enum guard_outcome outcome);
