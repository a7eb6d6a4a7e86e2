/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: the GTM's compiled configuration, an immutable snapshot with its zones and geography
 * loaded. Workers serve from a gtm_worker_config, which adds a steering table to it.
 */
#pragma once

#include "gtm/answer/overlay.h"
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
	struct zone_set *zones; /* a reference; control thread only: gtm_config_set_zones() */
	/* A reference; control thread only. NULL: no steered name is signed. */
	struct sign_book *book;
	struct gtm_steering steering;   /* owned */
	struct server_self self;        /* in conf's memory */
	struct gtm_transfers transfers; /* in conf's memory */
	struct response_limit *limit;   /* owned; NULL: none */
	struct audience audience;       /* owned */
	struct tls_context *tls;        /* a reference; NULL: none */
	struct buf included;            /* the paths of $INCLUDE files, each NUL-terminated */
};

enum gtm_plan_outcome {
	GTM_PLAN_MADE = 0,
	GTM_PLAN_WRONG = 1, /* `errors` has one line for each error */
};

/* The running configuration during a reload; borrowed until the new one is compiled. */
struct gtm_plan_served {
	const struct gtm_conf *gtm;   /* the configuration of `zones` */
	const struct zone_set *zones; /* their signatures may be reused */
	const _Atomic bool *ending;   /* the process is stopping: cancels the work */
	bool has_geography;
	const struct transfer_rules *secondaries; /* of `zones`; may be NULL */
	struct buf *ret_included; /* gets `included` of an invalid configuration; may be NULL */
};
/* Also reads the files it names. Blocks. `served` may be NULL. Errors: -ENOMEM, -ECANCELED. */
int gtm_plan_read(const char *path, const struct gtm_plan_served *served, struct buf *errors,
		  struct gtm_plan **ret_plan);
/* Compiles a file that is already parsed, with or without errors. `conf` is moved. */
int gtm_plan_make(struct conf *conf, const struct gtm_plan_served *served, struct buf *errors,
		  struct gtm_plan **ret_plan);
/* Starts the query log and dnstap, and writes the zones' first keys. Call it once, before making a
 * worker configuration. Errors: -ENOMEM; for keys, -errno, logged. */
int gtm_plan_begin(struct gtm_plan *plan);
/* Returns NULL if there is neither a query log nor dnstap. */
const struct audience *gtm_plan_audience(const struct gtm_plan *plan);
struct gtm_plan *gtm_plan_ref(struct gtm_plan *plan);
void gtm_plan_unref(struct gtm_plan *plan); /* NULL is fine */
/* Sets newer versions of the zones, for later worker configurations. Moved. Control thread. */
void gtm_plan_set_zones(struct gtm_plan *plan, struct zone_set *zones);
/* Releases the zones of a replaced configuration; its settings remain. Control thread. */
void gtm_plan_retire(struct gtm_plan *plan);
/* True if the signatures of steered answers are due for renewal. Control thread. */
bool gtm_plan_book_is_old(const struct gtm_plan *plan, int64_t now_s);
/* Replaces the cache for later worker configurations. Moved. Control thread. */
void gtm_plan_set_book(struct gtm_plan *plan, struct sign_book *book);
/* Signs all steered answers for these zones and this view (NULL: none) into the cache, ahead of the
 * next worker configuration. Any thread with sole use of the cache. Errors: -ENOMEM, -EIO. */
int gtm_plan_rehearse(const struct gtm_plan *plan, const struct zone_set *zones, struct view *view,
		      struct sign_book *book);

struct gtm_world {
	struct snapshot snapshot;
	struct gtm_plan *plan;     /* a reference */
	struct zone_set *zones;    /* a reference; the configuration's zones at creation */
	struct steer_table *steer; /* a reference */
	struct overlay *overlay;   /* a reference, added before workers see it; NULL: none */
};
/* `decision` must belong to `config`. `before` (may be NULL) saves work. Errors: -ENOMEM. */
int gtm_world_new(struct gtm_plan *plan, struct course *course, const struct gtm_world *before,
		  struct gtm_world **ret_world);
void gtm_world_unref(struct gtm_world *world); /* NULL is fine */
