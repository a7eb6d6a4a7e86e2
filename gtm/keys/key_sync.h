/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync: gives all GTMs of a cluster the same DNSSEC keys, takes a rollover step once all have
 * confirmed the one before, and withholds a zone whose keys are missing or may be outdated. See
 * docs/internals/dnssec-keys.md. Control thread only.
 */
#pragma once

#include "daemon/lifecycle/startup_shutdown.h"
#include "gtm/keys/resign_timer.h"

struct key_sync;

/* Everything is borrowed until key_sync_free(). */
struct key_sync_setup {
	struct loop *loop;
	const struct daemon *daemon;
	struct thread_pool *pool;
	struct resigner *resigner;
	/* These point to the program's variables. */
	struct gtm_config *const *config;
	const bool *is_provisional;
	const _Atomic bool *stopping;
};

/* Adds its admin routes. Call it before the workers start. Errors: -ENOMEM. */
int key_sync_new(const struct key_sync_setup *setup, struct key_sync **ret_sync);
void key_sync_free(struct key_sync *sync); /* after the pool's mailbox is closed; NULL is fine */

/* Before `config` replaces `old`: makes placeholders the first keys of the zones that cannot have a
 * DS record yet. `is_new_revision` is as in feature_hooks.h. Any thread. */
void key_sync_admit(const struct gtm_config *config, const struct zone_set *old,
		    bool is_new_revision);
/* Call after the configuration was replaced. */
void key_sync_watch(struct key_sync *sync);
/* Call after changing the zone's stored keys. */
void key_sync_refresh(struct key_sync *sync, const char *zone);
/* Call after an admin request has caused key_sync_refresh(). If this GTM shares the zone's keys,
 * the response waits for another GTM's copy, and is a 503 if none is made in time. */
void key_sync_reply_when_copied(struct key_sync *sync, const char *zone,
				struct admin_request *request);
/* The name of a reachable GTM that has keys of the zone, or NULL. */
const char *key_sync_holder(struct key_sync *sync, const char *zone);
/* Why the zone is withheld or its rollover waits, and the remedy; NULL if neither is the case. */
json_t *key_sync_explain(struct key_sync *sync, const char *zone);
