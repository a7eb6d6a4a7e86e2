/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: a configuration that was read, checked and made ready: zones loaded, geography folded.
 * An immutable snapshot; and the *world* that workers serve from: a plan and a steer table made for
 * it.
 */
#pragma once

#include "gtm/answer/overlay.h"
#include "gtm/answer/server_identity.h"
#include "gtm/conf/dnssec.h"
#include "gtm/conf/gtm_conf.h"
#include "gtm/conf/steering.h"
#include "gtm/conf/transfers.h"
#include "gtm/dnssec/steered_sig_cache.h"
#include "gtm/zone/zone.h"

struct gtm_plan {
	struct snapshot snapshot;
	struct conf *conf; /* owned; all that `gtm` points to */
	const struct gtm_conf *gtm;
	struct zone_set *zones; /* a reference; the control thread's: gtm_plan_set_zones() */
	/* Likewise; NULL: no steered name is signed. */
	struct sign_book *book;
	struct gtm_steering steering;   /* owned */
	struct server_self self;        /* in conf's memory */
	struct gtm_transfers transfers; /* likewise */
	struct response_limit *limit;   /* owned; NULL: none */
	struct audience audience;       /* owned */
	struct tls_context *tls;        /* a reference; NULL: none */
	struct buf included;            /* the paths of $INCLUDE files, each NUL-terminated */
};

enum gtm_plan_outcome {
	GTM_PLAN_MADE = 0,
	GTM_PLAN_WRONG = 1, /* `errors` says what, a line each */
};

/* Of who serves already while he reads another plan; borrowed for as long. */
struct gtm_plan_served {
	const struct gtm_conf *gtm;   /* the configuration of `zones` */
	const struct zone_set *zones; /* whose signatures may be good still */
	const _Atomic bool *ending;   /* he ends, and nobody needs another plan */
	bool has_geography;
	const struct transfer_rules *secondaries; /* of `zones`; may be NULL */
	struct buf *ret_included; /* gets `included` of a plan that is wrong; may be NULL */
};
/* Reads the file and all that it names. Blocks. `served` may be NULL. Errors: -ENOMEM, -ECANCELED.
 */
int gtm_plan_read(const char *path, const struct gtm_plan_served *served, struct buf *errors,
		  struct gtm_plan **ret_plan);
/* The same of a file that was read, with or without errors. `conf` is moved. */
int gtm_plan_make(struct conf *conf, const struct gtm_plan_served *served, struct buf *errors,
		  struct gtm_plan **ret_plan);
/* Starts what only a plan needs that is served from, and writes the first keys of zones: once,
 * before any world is made of it. Errors: -ENOMEM; of keys, -errno, logged. */
int gtm_plan_begin(struct gtm_plan *plan);
/* NULL: nobody hears of queries. */
const struct audience *gtm_plan_audience(const struct gtm_plan *plan);
struct gtm_plan *gtm_plan_ref(struct gtm_plan *plan);
void gtm_plan_unref(struct gtm_plan *plan); /* NULL is fine */
/* The same zones with newer content, signatures or keys, for worlds that are made from now on.
 * Moved. Control thread. */
void gtm_plan_set_zones(struct gtm_plan *plan, struct zone_set *zones);
/* Another plan is served from: what remains of this one are its settings. Control thread. */
void gtm_plan_retire(struct gtm_plan *plan);
/* Is it time for new signatures of what steered names answer? Control thread. */
bool gtm_plan_book_is_old(const struct gtm_plan *plan, int64_t now_s);
/* For worlds that are made from now on. Moved. Control thread. */
void gtm_plan_set_book(struct gtm_plan *plan, struct sign_book *book);
/* Signs into the book all that steered names answer with these zones and this view (NULL: none):
 * the next world finds it there. Any thread that has the book alone. Errors: -ENOMEM, -EIO. */
int gtm_plan_rehearse(const struct gtm_plan *plan, const struct zone_set *zones, struct view *view,
		      struct sign_book *book);

struct gtm_world {
	struct snapshot snapshot;
	struct gtm_plan *plan;     /* a reference */
	struct zone_set *zones;    /* a reference: the plan's when this was made */
	struct steer_table *steer; /* a reference; made from plan->steer */
	struct overlay *overlay;   /* a reference, added before workers see it; NULL: none */
};
/* `course`: of the plan's steering. `before` only saves work, and may be NULL. Errors: -ENOMEM. */
int gtm_world_new(struct gtm_plan *plan, struct course *course, const struct gtm_world *before,
		  struct gtm_world **ret_world);
void gtm_world_unref(struct gtm_world *world); /* NULL is fine */
