/* SPDX-License-Identifier: Apache-2.0
 *
 * experiments: finds out whether a kind of request that fails here does better in another region,
 * by trying it, and sets the workers' orders (docs/internals/health.md). One thread at a time.
 */
#pragma once

#include "edge/outcome/orders.h"
#include "edge/outcome/outcome_sample.h"

/* Sums over the latest requests. */
struct tries {
	float n, n_failed;
};

/* One kind, one directory, or the whole service, from its first failure until it is calm. */
struct experiment {
	uint32_t key; /* 0: the slot is free */
	enum course course;
	struct tries here;
	float odds; /* that they do better there: a log likelihood ratio, in units of one failure */
	float score;         /* CUSUM of the failures that clients got */
	float home_share;    /* COURSE_AWAY */
	float second_share;  /* the same at the start of this second */
	float late_ms;       /* how long late requests have taken here */
	float off_share;     /* COURSE_BACK_OFF: of `here`, when it began */
	double due_requests; /* the next trial waits for this `n_requests`, or for `due_at` */
	uint32_t began_at, due_at, failed_at, seen_at; /* seconds */
	uint32_t granted_at;               /* about when a trial or try began; 0: it has ended */
	uint32_t failed_network, n_in_run; /* of the latest failures */
	uint32_t n_passed;                 /* since then */
	bool is_unusual;       /* some of its failures are not just long waits that it always has */
	bool is_certain;       /* the last one was an error, or got no answer */
	bool is_repeatable;    /* the last one: repeats can then be the experiment */
	bool is_refused;       /* some are 4xx responses */
	bool is_stray;         /* all are of clients that are ignored */
	bool has_safe;         /* some are of requests that can be repeated */
	bool has_unsafe;       /* some are of writes */
	bool trial_has_failed; /* COURSE_AWAY */
	bool was_refuted;      /* it has backed off since it was last away */
	bool was_run; /* an origin there has failed one lately, so they were not just declined */
	char label[OUTCOME_LABEL_MAX];
};

enum { EXPERIMENT_KINDS = 64 };

/* One service. */
struct experiments {
	struct orders *orders; /* borrowed */
	uint32_t second;
	double n_requests;
	struct experiment service, kinds[EXPERIMENT_KINDS];
};

enum trouble {
	TROUBLE_NONE,
	TROUBLE_USUAL, /* a long wait that may be intended: only another region can tell */
	TROUBLE_STRAY, /* a failure of a client that is ignored */
	TROUBLE_UNUSUAL,
};

void experiments_init(struct experiments *all, struct orders *orders, uint32_t service);
/* Withdraws the orders. */
void experiments_fini(struct experiments *all);

/* A request that went to this region's origins. `group` is as from usual_group(). Returns true if
 * moving clients is known not to help such requests, or an experiment is about to tell. */
bool experiments_add(struct experiments *all, const struct outcome_sample *sample, uint32_t group,
		     enum trouble trouble);
enum forwarded {
	FORWARDED_IN_VAIN,  /* the other region has not served it */
	FORWARDED_IN_DOUBT, /* no recent trial shows that it would have failed here */
	FORWARDED_WITH_REASON,
};
enum forwarded experiments_add_forwarded(struct experiments *all,
					 const struct outcome_sample *sample);
/* Once a second. Returns false if nothing is left to watch. */
bool experiments_advance(struct experiments *all);

/* A bit for each kind that mostly fails here, by its key. */
uint64_t experiments_broken_kinds(const struct experiments *all);
/* The longest-standing kind that does better elsewhere, the service, or NULL. */
const struct experiment *experiments_first_helped(const struct experiments *all);
