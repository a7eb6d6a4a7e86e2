/* SPDX-License-Identifier: Apache-2.0
 *
 * manager_priv: the state and functions that the manager*.c files share.
 */
#pragma once

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/rng.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "edge/acme/cert_state.h"
#include "edge/acme/client.h"
#include "edge/acme/election.h"
#include "edge/acme/manager.h"
#include "edge/acme/order.h"

#define ACME_KEEPER_KIND OBJ_KIND('a', 'c', 'k', 'p')

struct charge {
	struct holding holding;
	struct metric_block *metrics;
	mono_t turn_since; /* this edge may order; MONO_NEVER: it may not */
	unsigned n_misses; /* consecutive failed fetches */
	mono_t fetch_at;   /* the earliest next fetch */
	mono_t complain_at;
	struct charge_renewal { /* RFC 9773; for the current version */
		struct acme_window window;
		char explanation_url[FETCH_FIELD_TEXT]; /* "": none */
		mono_t poll_at;
		uint32_t n_errors; /* consecutive */
	} renewal;
	uint32_t n_early; /* consecutive versions that were replaced soon after issuance */
};

struct acme_keeper {
	uint32_t kind;
	struct acme_keeper_setup setup;
	const struct acme_conf *conf;
	struct snapshot *owner; /* a reference; holds `conf` */
	struct charge *charges[ACME_MAX_CERTIFICATES];
	size_t n_charges;
	struct acme_board board;
	struct loop_timer round;
	struct rng rng;
	uint8_t key[CRYPTO_KEY_BYTES], lock[CRYPTO_KEY_BYTES]; /* X25519, per process */
	uint64_t note_stamp, tokens_stamp;                     /* of what was last published */
	bool has_new_files, hears_others;

	struct keeper_ordering {
		struct charge *charge; /* NULL: no order is in progress */
		struct acme_order *order;
		struct snapshot *owner; /* a reference to the order's configuration */
		mono_t began_at, halted_at, answered_at; /* MONO_NEVER: not yet */
	} ordering;
	struct keeper_fetching {
		struct charge *charge; /* NULL: no fetch is in progress */
		struct call *call;
		int64_t edition;
		char from[VIEW_NAME_MAX];
	} fetching;
	struct keeper_polling {
		struct acme_session *session; /* NULL: none */
		struct charge *charge;        /* of the request in flight; NULL: the directory */
		int64_t edition;
		bool is_done;
	} polling;
};

static inline mono_t keeper_now(const struct acme_keeper *keeper)
{
	return loop_now(keeper->setup.loop);
}
static inline int64_t keeper_wall_s(const struct acme_keeper *keeper)
{
	return loop_wall_s(keeper->setup.loop);
}
/* acme.retry, rounded up: the cluster agrees on retry times in whole seconds. */
static inline int64_t keeper_retry_s(const struct acme_keeper *keeper)
{
	return (keeper->conf->retry_ms + MS_PER_S - 1) / MS_PER_S;
}
static inline bool keeper_is_ward(const struct acme_keeper *keeper)
{
	return *keeper->setup.view && (*keeper->setup.view)->is_regional;
}
static inline struct acme_circle keeper_circle(const struct acme_keeper *keeper,
					       const struct charge *charge)
{
	return (struct acme_circle){ &keeper->board, charge->holding.wanted,
				     keeper_wall_s(keeper) };
}
static inline struct log_field kv_charge(const struct charge *charge)
{
	return kv_str("name", charge->holding.wanted->name);
}

/* manager.c */
struct charge *keeper_find(const struct acme_keeper *keeper, uint64_t id); /* NULL: none */
/* Tests whether `wait_ms` has passed since the first call. `since` starts as MONO_NEVER. */
bool keeper_has_lasted(const struct acme_keeper *keeper, mono_t *since, int64_t wait_ms);
/* Calls cert_state_install(), and has the listeners reload. */
bool keeper_take(struct acme_keeper *keeper, struct charge *charge, struct span bundle,
		 int64_t edition, char *reterr);

/* manager_order.c */
void keeper_order_start(struct acme_keeper *keeper, struct charge *charge);
void keeper_order_tend(struct acme_keeper *keeper);
void keeper_order_stop(struct acme_keeper *keeper); /* safe without an order */

/* manager_renewal.c */
/* When the next order is due, in seconds since 1970. */
int64_t keeper_next_order_at_s(const struct acme_keeper *keeper, const struct charge *charge);
/* Call when the certificate has a new version; `age_s` is the age of the one that it replaces. */
void keeper_renewal_reset(const struct acme_keeper *keeper, struct charge *charge, int64_t age_s);
void keeper_renewal_poll(struct acme_keeper *keeper);
void keeper_renewal_stop(struct acme_keeper *keeper); /* safe when idle */

/* manager_share.c */
/* Fetches a newer version when due. Returns true if one exists and may still be obtained. */
bool keeper_fetch(struct acme_keeper *keeper, struct charge *charge);
void keeper_fetch_stop(struct acme_keeper *keeper); /* safe when idle */

/* manager_gossip.c */
/* Publishes changes to the workers and the cluster. */
void keeper_tell(struct acme_keeper *keeper);
enum keeper_echo { ECHO_ALL, ECHO_NOT_YET, ECHO_REFUSED };
/* Tests whether every member that the CA may contact answers the order's challenges. If not,
 * `reterr` (ACME_PROBLEM_TEXT) names one that does not. */
enum keeper_echo keeper_echo(const struct acme_keeper *keeper, char *reterr);

/* manager_report.c */
int keeper_report_open(struct charge *charge); /* Errors: -ENOMEM. */
void keeper_report(const struct acme_keeper *keeper, struct charge *charge);
void keeper_report_failure(const struct acme_keeper *keeper, struct charge *charge, const char *why,
			   int64_t pause_s);
