/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync_copies: acknowledges an operator's change of a zone's keys once a second GTM has stored
 * it, so that one lost disk cannot undo it.
 */
#include "gtm/keys/key_sync_priv.h"

enum { COPY_TIMEOUT_MS = RPC_TIMEOUT_MS - 1000 }; /* an edge may have forwarded the request */

struct key_copy_wait {
	LIST_ENTRY(key_copy_wait) link;
	struct admin_deferred *response;
	const struct synced_zone *zone;
	mono_t deadline;
};

static bool has_key_peers(struct key_sync *sync)
{
	key_sync_update_roster(sync); /* the rounds do not, before the cluster's first keys */
	KEY_PEERS_EACH (peer, sync)
		return true;
	return false;
}

static bool has_key_copy(struct key_sync *sync, const struct synced_zone *zone)
{
	if (zone->is_dirty || zone->error || sync->has_job)
		return false; /* the zone's report may be older than the change */
	if (!zone->report.stored)
		return false;
	KEY_PEERS_EACH (peer, sync) {
		if (key_peer_report(peer, zone).stored == zone->report.stored)
			return true;
	}
	return false;
}

static void reply_copied(struct admin_request *request, void *arg)
{
	(void)request;
	(void)arg;
}

static void reply_not_copied(struct admin_request *request, void *arg)
{
	const struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);

	admin_failf(request, 503,
		    "%s has stored the change, but no other GTM has copied it yet; they do so once "
		    "they reach it. If its disk is lost before that, repeat the command",
		    sync->roster.self);
}

void key_sync_reply_when_copied(struct key_sync *sync, const char *name,
				struct admin_request *request)
{
	const struct synced_zone *zone = key_sync_zone(sync, name, false);

	if (!has_key_peers(sync))
		return;
	if (zone && zone->report.use == KEY_USE_FILES)
		return; /* each GTM has its own files */
	struct key_copy_wait *wait = zone ? calloc(1, sizeof(*wait)) : NULL;
	struct admin_deferred *response = wait ? admin_defer(request) : NULL;
	if (!response) {
		free(wait);
		reply_not_copied(request, sync);
		return;
	}
	wait->response = response;
	wait->zone = zone;
	wait->deadline = mono_add_ms(mono_read(), COPY_TIMEOUT_MS);
	LIST_INSERT_HEAD(&sync->copy_waits, wait, link);
	KEY_PEERS_EACH (peer, sync)
		peer->quiet_until = MONO_ZERO;
}

static void end_copy_wait(struct key_sync *sync, struct key_copy_wait *wait, admin_fn reply)
{
	LIST_REMOVE(wait, link);
	if (sync->setup.daemon->admin) /* otherwise a binary upgrade has ended the request */
		admin_complete(wait->response, reply, sync);
	free(wait);
}

void key_copy_waits_check(struct key_sync *sync)
{
	struct key_copy_wait *wait, *next;

	LIST_FOREACH_SAFE (wait, &sync->copy_waits, link, next) {
		if (has_key_copy(sync, wait->zone))
			end_copy_wait(sync, wait, reply_copied);
		else if (mono_before(wait->deadline, loop_now(sync->setup.loop)))
			end_copy_wait(sync, wait, reply_not_copied);
	}
}

void key_copy_waits_cancel(struct key_sync *sync)
{
	struct key_copy_wait *wait, *next;

	LIST_FOREACH_SAFE (wait, &sync->copy_waits, link, next)
		end_copy_wait(sync, wait, reply_not_copied);
}
