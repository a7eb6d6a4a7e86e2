/* SPDX-License-Identifier: Apache-2.0
 *
 * manager_priv: the state and functions that the files of the ACME manager share.
 */
#pragma once

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/rng.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "edge/acme/acme_account.h"
#include "edge/acme/ca_request_retry.h"
#include "edge/acme/cert_storage.h"
#include "edge/acme/election.h"
#include "edge/acme/manager.h"
#include "edge/acme/order_protocol.h"

#define ACME_MANAGER_KIND OBJ_KIND('a', 'c', 'k', 'p')

/* While the CA is down, only this many failures lengthen the backoff: no rate limit applies. */
enum { ACME_MAX_OUTAGE_FAILURES = 4 };

struct acme_cert {
	struct cert_state state;
	struct metric_block *metrics;
	mono_t elected_at; /* this edge may order; MONO_NEVER: it may not */
	unsigned n_misses; /* consecutive failed fetches */
	mono_t fetch_at;   /* the earliest next fetch */
	mono_t install_at; /* the next attempt to install state.pending */
	mono_t warn_at;
	struct acme_renewal { /* RFC 9773; for the current version */
		struct acme_window window;
		char explanation_url[HTTP_CALL_HEADER_TEXT]; /* "": none */
		mono_t poll_at;
		uint32_t n_errors; /* consecutive */
	} renewal;
	uint32_t n_early; /* consecutive versions that were replaced soon after issuance */
};

struct acme_manager {
	uint32_t kind;
	struct acme_manager_setup setup;
	const struct acme_conf *conf;
	struct snapshot *owner; /* a reference; holds `conf` */
	struct acme_cert *certs[ACME_MAX_CERTIFICATES];
	size_t n_certs;
	struct acme_registry registry;
	struct loop_timer tick;
	struct rng rng;
	uint8_t private_key[CRYPTO_KEY_BYTES],
		public_key[CRYPTO_KEY_BYTES]; /* X25519, per process */
	uint64_t record_hash, tokens_hash;    /* of what was last published */
	bool has_new_files, has_peers;

	struct acme_ordering {
		struct acme_cert *cert; /* NULL: no order is in progress */
		struct acme_order *order;
		struct acme_account account;
		struct snapshot *owner; /* a reference to the order's configuration */
		mono_t began_at, paused_at, answered_at; /* MONO_NEVER: not yet */
	} ordering;
	struct acme_fetching {
		struct acme_cert *cert; /* NULL: no fetch is in progress */
		struct rpc_call *call;
		int64_t version;
		char from[VIEW_NAME_MAX];
	} fetching;
	struct acme_polling {
		struct acme_session *session; /* NULL: none */
		struct acme_cert *cert;       /* of the request in flight; NULL: the directory */
		int64_t version;
		bool is_done;
	} polling;
};

static inline mono_t manager_now(const struct acme_manager *mgr)
{
	return loop_now(mgr->setup.loop);
}
static inline int64_t manager_wall_s(const struct acme_manager *mgr)
{
	return loop_wall_s(mgr->setup.loop);
}
/* acme.retry, rounded up: the cluster agrees on retry times in whole seconds. */
static inline int64_t manager_retry_s(const struct acme_manager *mgr)
{
	return (mgr->conf->retry_ms + MS_PER_S - 1) / MS_PER_S;
}
static inline bool manager_is_local(const struct acme_manager *mgr)
{
	return *mgr->setup.view && (*mgr->setup.view)->is_regional;
}
static inline struct acme_peers manager_peers(const struct acme_manager *mgr,
					      const struct acme_cert *cert)
{
	return (struct acme_peers){ &mgr->registry, cert->state.spec, manager_wall_s(mgr) };
}
static inline struct log_field kv_cert(const struct acme_cert *cert)
{
	return kv_str("name", cert->state.spec->name);
}
static inline int64_t lifetime_s(struct validity validity)
{
	return MAX(validity.until_s - validity.from_s, 0);
}
static inline int64_t jitter_up_to(int64_t max, uint64_t seed)
{
	return (int64_t)(seed % ((uint64_t)max + 1));
}

/* manager.c */
struct acme_cert *manager_find(const struct acme_manager *mgr, uint64_t id); /* NULL: none */
/* Tests whether `wait_ms` has passed since the first call. `since` starts as MONO_NEVER. */
bool manager_has_waited(const struct acme_manager *mgr, mono_t *since, int64_t wait_ms);
/* Calls cert_state_install(), and has the listeners reload. */
bool manager_install(struct acme_manager *mgr, struct acme_cert *cert, struct span bundle,
		     int64_t version, char *reterr);

/* election.c */
/* Reads the gossiped statuses. Gaining or losing all peers restarts the wait before an order. */
void manager_read_view(struct acme_manager *mgr);
/* Fetches a newer version, or starts an order if this edge is elected. */
void acme_cert_tick(struct acme_manager *mgr, struct acme_cert *cert);

/* order_attempts.c */
void manager_order_start(struct acme_manager *mgr, struct acme_cert *cert);
void manager_order_poll(struct acme_manager *mgr);
void manager_order_stop(struct acme_manager *mgr); /* safe without an order */
/* Installs a pending certificate once that is possible. */
void manager_retry_install(struct acme_manager *mgr, struct acme_cert *cert);

/* renewal.c */
/* When the next order is due, in seconds since 1970. */
int64_t manager_next_order_at_s(const struct acme_manager *mgr, const struct acme_cert *cert);
/* Call when the certificate has a new version; `age_s` is the age of the one that it replaces. */
void manager_renewal_reset(const struct acme_manager *mgr, struct acme_cert *cert, int64_t age_s);
void manager_renewal_poll(struct acme_manager *mgr);
void manager_renewal_stop(struct acme_manager *mgr); /* safe when idle */

/* cert_transfer.c */
/* Fetches a newer version when due. Returns true if one exists and may still be obtained. */
bool manager_fetch(struct acme_manager *mgr, struct acme_cert *cert);
void manager_fetch_stop(struct acme_manager *mgr); /* safe when idle */

/* challenge_publish.c */
/* Publishes changes to the workers and the cluster. */
void manager_publish(struct acme_manager *mgr);
enum acme_readiness { READY_ALL, READY_NOT_YET, READY_REFUSED };
/* Tests whether every member that the CA may contact answers the order's challenges. If not,
 * `reterr` (ACME_PROBLEM_TEXT) names one that does not. */
enum acme_readiness manager_readiness(const struct acme_manager *mgr, char *reterr);

/* status_metrics.c */
int manager_metrics_new(struct acme_cert *cert); /* Errors: -ENOMEM. */
void manager_report(const struct acme_manager *mgr, struct acme_cert *cert);
void manager_report_failure(const struct acme_manager *mgr, struct acme_cert *cert, const char *why,
			    int64_t delay_s);
