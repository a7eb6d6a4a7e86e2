/* SPDX-License-Identifier: Apache-2.0
 *
 * domains_priv: the state and functions that the control thread's files for customer domains share.
 *
 * A domain that is in use has up to two activities. Its *check* reads the record and asks the
 * application. Its *order* gets a certificate from the other edges, or else from the CA.
 */
#pragma once

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/json_fields.h"
#include "core/base/obj.h"
#include "core/log/dependency.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "core/net/resolver.h"
#include "edge/domains/domain_store.h"
#include "edge/domains/domains.h"

#define DOMAINS_KIND OBJ_KIND('d', 'o', 'm', 's')

#define DOMAIN_STATUS_ROUTE    "/domains/status"
#define DOMAIN_CHALLENGE_ROUTE "/domains/challenge"
#define DOMAIN_PUSH_ROUTE      "/domains/push"
#define DOMAIN_DIGESTS_ROUTE   "/domains/digests"
#define DOMAIN_PULL_ROUTE      "/domains/pull"

enum {
	DOMAIN_WAIT_MS = 30000, /* of a client, for a certificate */
	DOMAIN_QUIET_MS =
		5000, /* until a result without a service or a certificate is tried again */
	DOMAIN_MAX_ORDERS = 1024,
};

/* Why a domain needs a certificate, besides clients that wait here. */
enum domain_wish {
	WISH_OF_PEER = 1, /* a client waits at an edge that cannot order */
	WISH_OF_OPERATOR = 2,
	WISH_DUE = 4, /* a renewal, or a further attempt */
};
enum due_kind { DUE_FIRST, DUE_RENEWAL, N_DUE_KINDS };

struct domain {
	UT_hash_handle hh;
	struct domains *all;
	uint64_t key;
	struct customer_host *host; /* a reference; NULL: it is not served */
	int64_t version, until_s;   /* of host->tls */
	int64_t removed_ms;         /* the last removal that has been applied */
	int64_t retry_s;            /* the pause after an attempt for WISH_DUE */
	mono_t refused_until, no_order_until;
	STAILQ_HEAD(, host_lookup) lookups;
	unsigned wishes;
	size_t *due_slot;           /* the counter that WISH_DUE has raised */
	bool has_token;             /* of the budget for unknown names */
	bool has_changed;           /* its record, since the check has read it */
	struct domain_check *check; /* NULL: none */
	struct domain_order *order; /* NULL: none */
	LIST_ENTRY(domain) busy_link;
	bool is_busy;
	char name[];
};

enum domains_metric {
	DOMAINS_METRIC_STATES,
	DOMAINS_METRIC_ASKS = N_DOMAIN_STATES,
	DOMAINS_METRIC_UNANSWERED,
	DOMAINS_METRIC_SHED,
	DOMAINS_METRIC_ISSUED,
	DOMAINS_METRIC_FAILURES,
	DOMAINS_METRIC_N
};

struct ask_service {
	LIST_ENTRY(ask_service) link;
	struct dependency dependency;
	char name[];
};

struct domains {
	uint32_t kind;
	const struct edge_env *env;
	struct acme_manager *mgr;
	struct domain_store *store;
	struct domain_index *index; /* the store's */
	struct http_client *fetcher;
	struct resolver *resolver;
	struct regex_scratch *scratch;
	struct metric_block *metrics;
	uint64_t settings; /* a hash of what checks depend on */
	uint32_t acme_id;  /* a hash of the settings that can make orders fail */
	uint32_t final_ca; /* acme_ca_id() when no rollout was in progress */
	struct loop_timer tick;
	mono_t evict_at;

	struct domain *table;     /* those in use */
	LIST_HEAD(, domain) busy; /* those with a check or an order */
	size_t n_orders, n_asks, n_due[N_DUE_KINDS];
	size_t counts[N_DOMAIN_STATES];
	int64_t unknown_full_at_ns, challenges_full_at_ns; /* token buckets */
	LIST_HEAD(, ask_service) services;
	LIST_HEAD(, domain_trial) trials; /* one for each service */

	struct buf challenges, published; /* arrays: domain_challenges.c */
	mono_t challenges_since;          /* it has missed those that were sent earlier */
	uint64_t self_test_token;         /* the same on every edge */
	char self_test[ACME_ANSWER_TEXT]; /* this edge's answer to it */
	LIST_HEAD(, challenge_lookup) challenge_lookups;
	LIST_HEAD(, domain_call) calls; /* requests that wait for a job */
	struct domain_sync *sync;
	struct domain_warmup {
		struct loop_timer timer;
		mono_t deadline;
		void (*on_end)(void *arg); /* NULL: none is in progress */
		void *arg;
	} warmup;
};

static inline mono_t domains_now(const struct domains *all)
{
	return loop_now(all->env->loop);
}
static inline int64_t domains_wall_s(const struct domains *all)
{
	return loop_wall_s(all->env->loop);
}
static inline const struct acme_conf *domains_acme(const struct domains *all)
{
	return &all->env->config->edge->acme;
}
static inline bool domains_is_local(const struct domains *all)
{
	return all->env->daemon->view && all->env->daemon->view->is_regional;
}
static inline bool domains_have_record(const struct domains *all)
{
	return domain_index_list(all->index, 0, 0, &(struct domain_stamp){ 0 }, 1);
}
static inline struct store_job *domains_job(struct domains *all, store_job_fn run,
					    store_job_fn done, void *arg)
{
	return store_job_new(all->store, domains_acme(all)->roots, run, done, arg);
}

/* ---- domains.c ---- */

/* The service of this name, if it has `customer_hosts`. Valid in this loop iteration. */
const struct service_conf *domains_service(const struct domains *all, const char *name);
/* False while a rollout that may be undone has changed the CA. Nothing is ordered then. */
bool domains_ca_is_final(struct domains *all);
struct domain *domains_find(const struct domains *all, const char *name); /* NULL: not in use */
/* Returns NULL if the name is invalid, over the budget, or was refused just now. */
struct domain *domains_wish(struct domains *all, const char *name, enum domain_wish wish);
/* The stored record has changed. */
void domains_changed(struct domains *all, const char *name);
void domains_changed_all(struct domains *all, const json_t *names);
/* Takes a token for a name without a record. False: there is none left. */
bool domain_take_token(struct domain *domain);
void domain_return_token(struct domain *domain);
bool domain_has_lookup(const struct domain *domain, enum host_need need);
/* Replies to the lookups of this kind with the domain's host. */
void domain_answer(struct domain *domain, enum host_need need);
/* Serves it with the certificate that it has. False: out of memory. */
bool domain_serve(struct domain *domain, const char *service, mono_t refresh_at, mono_t until);
/* For a domain whose application has not answered. */
void domain_serve_briefly(struct domain *domain, const char *service);
/* Applies a record that a job has read or written. `tls` may be NULL. */
void domain_apply_record(struct domain *domain, const struct domain_record *record,
			 struct tls_context *tls);
void domain_revoke(struct domain *domain);
/* Call when its check or its order has ended. It starts the next check, if one is needed. */
void domain_advance(struct domain *domain);

/* ---- domain_check.c ---- */

void domain_check_start(struct domain *domain);
void domain_check_stop(struct domain *domain); /* safe without one */

/* ---- domain_order.c ---- */

/* `record` is the stored one, or a new one with changed_ms 0. Without `is_allowed`, only other
 * edges may order. */
void domain_order_start(struct domain *domain, const struct domain_record *record, bool is_allowed);
void domain_order_stop(struct domain *domain); /* safe without one */
/* Stops an order that the record makes needless. */
void domain_order_review(struct domain *domain, const struct domain_record *record);
/* Whether another edge must wait for this one. `claimant` is that edge, if it wants to order. */
bool domain_order_is_busy(struct domain *domain, const struct member_id *claimant);
/* Repeats a check of DNS, after the resolver has been replaced. */
void domain_order_reset_dns(struct domain *domain);

/* ---- domain_ask.c ---- */

enum ask_verdict { ASK_ALLOWED, ASK_REFUSED, ASK_UNANSWERED };
struct domain_ask;
/* `detail` is the status or the cause, and is borrowed. The ask is freed by then. */
typedef void (*ask_fn)(enum ask_verdict verdict, const char *detail, void *arg);
/* fn runs in a later loop iteration. Returns NULL without memory. */
struct domain_ask *domain_ask_start(struct domains *all, const char *service, const char *name,
				    ask_fn fn, void *arg);
void domain_ask_cancel(struct domain_ask *ask);                        /* accepts NULL */
bool domain_asks_fail(const struct domains *all, const char *service); /* the last one did */
void domain_asks_reset(struct domains *all);

/* The first of the service's hosts that is a plain name, or NULL. */
const char *service_plain_host(const struct service_conf *service);

/* ---- domain_trial.c ---- */

void domain_trials_set(struct domains *all);
void domain_trials_tick(struct domains *all);
void domain_trials_free(struct domains *all);

/* ---- domain_dns_check.c ---- */

struct dns_check;
/* `problem` is NULL if the name leads to this cluster, and is static. `needs_cname`: the remedy is
 * with the name's records. The check is freed by then. */
typedef void (*dns_check_fn)(const char *problem, bool needs_cname, void *arg);
/* fn runs in a later loop iteration. Returns NULL without memory. */
struct dns_check *dns_check_start(struct domains *all, const char *name, dns_check_fn fn,
				  void *arg);
void dns_check_cancel(struct dns_check *check); /* accepts NULL */

/* ---- domain_challenges.c ---- */

void domain_challenges_init(struct domains *all);
void domain_challenges_fini(struct domains *all);
/* An empty answer removes the host's. False: there is no room. */
bool domain_challenge_set(struct domains *all, const char *host, const char *answer);
const char *domain_challenge_find(const struct domains *all, const char *host); /* "": none */
const char *domain_self_test_answer(const struct domains *all, const struct member_id *edge,
				    char text[ACME_ANSWER_TEXT]);
void domain_challenges_expire(struct domains *all);
void domain_challenge_look_up(struct domains *all, struct host_lookup *lookup);

/* ---- domain_round.c ---- */

/* One request to each edge that may order for a service, or in a large region to its gateways. */
struct domain_round;
struct round_reply {
	const char *member;
	bool is_remote;   /* in another region */
	bool is_outsider; /* it does not serve the service */
	int status;       /* as in struct rpc_response; 429: the request could not be sent */
	struct span body; /* decrypted */
};
struct round_setup {
	const char *service; /* NULL: any */
	bool asks_outsiders; /* also the edges that have customers of other services */
	const char *route;
	struct span head, entries; /* the entries are sealed for each edge */
	/* Returns true to end the round now. May be NULL. */
	bool (*on_reply)(const struct round_reply *reply, void *arg);
	void (*on_end)(void *arg); /* in a later loop iteration; the round is freed by then */
	void *arg;
};
/* Returns NULL without memory. */
struct domain_round *domain_round_start(struct domains *all, const struct round_setup *setup);
void domain_round_cancel(struct domain_round *round); /* accepts NULL */
/* Sends the job's record and bundle. It ends when another region has them, if there is one. */
struct domain_round *domain_round_push(struct domains *all, const struct store_job *job,
				       bool ends_order, void (*on_end)(void *arg), void *arg);
bool member_serves(const struct view_member *member, const char *service);

/* ---- domain_peer_routes.c ---- */

/* Whether that edge serves the host's service, or for a new host one of those with customers. */
bool domain_member_may_order(const struct domains *all, const char *name, const char *host);

/* ---- domain_sync.c ---- */

void domain_sync_tick(struct domains *all);
void domain_sync_free(struct domain_sync *sync); /* accepts NULL */
bool domain_sync_is_running(const struct domain_sync *sync);
/* Whether the last tick has found an edge that may have other records. Accepts NULL. */
bool domain_sync_is_behind(const struct domain_sync *sync);

/* ---- domain_renewals.c ---- */

/* Counts the domains, and starts work on those that are due. */
void domain_renewals_tick(struct domains *all);
/* The live domains whose service no edge has any more. */
size_t domains_count_unmoved(struct domains *all);

/* ---- domain_backup.c ---- */

/* Whether a backup may yet bring a missing certificate, so that its first order must wait. */
bool domains_await_backup(const struct domains *all);

/* ---- domain_call.c ---- */

/* An admin request that is answered later. It owns whichever of its parts is not NULL. */
struct domain_call {
	LIST_ENTRY(domain_call) link;
	struct domains *all;
	struct admin_deferred *deferred;
	struct store_job *job;
	struct domain_ask *ask;
	struct domain_round *round;
	json_t *json;
	uint8_t public_key[CRYPTO_KEY_BYTES]; /* of a secret transfer */
	struct domain_record record;
};
/* Returns NULL if it has responded with an error. */
struct domain_call *domain_call_begin(struct domains *all, struct admin_request *request);
/* Makes a job whose argument is the call. Returns NULL if it has ended the call with an error. */
struct store_job *domain_call_job(struct domain_call *call, store_job_fn run, store_job_fn done);
struct domain_call *domain_call_of(struct store_job *job); /* for `done` */
/* Each of these ends the call. */
void domain_call_reply(struct domain_call *call, json_t *json); /* takes `json` */
void domain_call_seal(struct domain_call *call, struct span plain);
__attribute__((format(printf, 3, 4))) void domain_call_fail(struct domain_call *call, int status,
							    const char *fmt, ...);
/* For a route's handler. Returns NULL if it has responded that no service has the key. */
struct domains *domains_of_route(struct admin_request *request, void *arg);

/* ---- domain_peer_routes.c ---- */

void domain_peer_routes_add(struct admin *admin, struct domains **domains);
