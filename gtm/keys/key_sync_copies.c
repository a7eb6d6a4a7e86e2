/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync_copies: acknowledges an operator's change of a zone's keys once a second GTM has stored
 * it, so that one lost disk cannot undo it.
 */
#include "gtm/keys/key_sync_priv.h"

enum { COPY_TIMEOUT_MS = RPC_TIMEOUT_MS - 1000 }; /* an edge may have forwarded the request */

struct key_copy_wait {
	struct key_copy_wait *next;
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
	*wait = (struct key_copy_wait){ sync->copy_waits, response, zone,
					mono_add_ms(mono_read(), COPY_TIMEOUT_MS) };
	sync->copy_waits = wait;
	KEY_PEERS_EACH (peer, sync)
		peer->quiet_until = MONO_ZERO;
}

static void end_copy_wait(struct key_sync *sync, struct key_copy_wait **link, admin_fn reply)
{
	struct key_copy_wait *wait = *link;

	*link = wait->next;
	if (sync->setup.daemon->admin) /* otherwise a binary upgrade has ended the request */
		admin_complete(wait->response, reply, sync);
	free(wait);
}

void key_copy_waits_check(struct key_sync *sync)
{
	struct key_copy_wait **link = &sync->copy_waits;

	while (*link) {
		if (has_key_copy(sync, (*link)->zone))
			end_copy_wait(sync, link, reply_copied);
		else if (mono_before((*link)->deadline, loop_now(sync->setup.loop)))
			end_copy_wait(sync, link, reply_not_copied);
		else
			link = &(*link)->next;
	}
}

void key_copy_waits_cancel(struct key_sync *sync)
{
	while (sync->copy_waits)
		end_copy_wait(sync, &sync->copy_waits, reply_not_copied);
}
