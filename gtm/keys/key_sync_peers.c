/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync_peers: polls the other GTMs' indexes, and pulls the key sets that differ. A poll carries
 * the version of this GTM's own index, so that a change makes the others poll at once.
 */
#include "gtm/keys/key_sync_priv.h"

enum { POLL_MS = 5000, FAILED_POLL_MS = 1000, MAX_INDEX_ZONES = 1 << 20, MAX_PAGE_BYTES = 1 << 20 };

void key_peer_reset(struct key_peer *peer)
{
	rpc_call_cancel(peer->poll);
	secret_transfer_cancel(&peer->pull);
	json_decref(peer->index);
	json_decref(peer->pages);
	json_decref(peer->asked);
	json_decref(peer->pulled);
	json_decref(peer->merged);
	*peer = (struct key_peer){ 0 };
}

void key_peers_follow_roster(struct key_sync *sync)
{
	for (size_t i = 0; i < sync->roster.n; i++) {
		struct key_peer *peer = &sync->peers[i];
		const struct roster_gtm *gtm = &sync->roster.gtms[i];

		if (peer->sync && peer->gtm.epoch == gtm->epoch &&
		    member_id_equal(&peer->gtm.id, &gtm->id))
			continue;
		key_peer_reset(peer);
		*peer = (struct key_peer){ .sync = sync, .gtm = *gtm, .merged = json_object() };
	}
}

struct key_report key_peer_report(const struct key_peer *peer, const struct synced_zone *zone)
{
	const json_t *row = json_object_get(json_object_get(peer->index, "zones"), zone->name);

	return (struct key_report){ number_at(row, "use"), number_at(row, "stored"),
				    number_at(row, "served") };
}

const char *key_sync_holder(struct key_sync *sync, const char *name)
{
	const struct synced_zone *zone = key_sync_zone(sync, name, false);

	KEY_PEERS_EACH (peer, sync) {
		if (zone && peer->status == 200 && key_peer_report(peer, zone).stored)
			return peer->gtm.name;
	}
	return NULL;
}

/* By ID and certified role, because a member of another role may have the same name. */
static bool address_key_peer(const struct key_peer *peer, struct rpc_peer *ret_to)
{
	const struct view *view = peer->sync->setup.daemon->view;
	const struct view_member *member = view ? view_member_by_id(view, &peer->gtm.id) : NULL;

	if (!member || !member_is_live(member->state) || member->is_indirect ||
	    !(member->roles & ROLE_GTM))
		return false;
	*ret_to = (struct rpc_peer){ .id = member->id, .addr = member->gossip_addr };
	return true;
}

static json_t *parse_peer_response(const struct rpc_response *response)
{
	char error[160];

	return response->status == 200
		       ? json_from(response->body, MAX_PAGE_BYTES, error, sizeof(error))
		       : NULL;
}

/* ---- the index ---- */

static void end_index_poll(struct key_peer *peer, int status)
{
	json_decref(TAKE(peer->pages));
	peer->status = status;
	if (status >= 500)
		peer->poll_at = mono_add_ms(loop_now(peer->sync->setup.loop), FAILED_POLL_MS);
}

/* The version is the first page's, so a change during the poll causes another. */
static void adopt_peer_index(struct key_peer *peer)
{
	struct key_sync *sync = peer->sync;
	const char *name;
	json_t *row;

	json_decref(peer->index);
	peer->index = TAKE(peer->pages);
	end_index_poll(peer, 200);
	json_object_foreach (json_object_get(peer->index, "zones"), name, row)
		(void)key_sync_zone(sync, name, number_at(row, "stored") != 0);
	gtm_roster_merge(&sync->roster, json_object_get(peer->index, "gtms"));
	key_peers_follow_roster(sync);
}

static void request_index_page(struct key_peer *peer);

static void on_index_page(const struct rpc_response *response, void *arg)
{
	struct key_peer *peer = arg;
	CLEANUP(json_drop) json_t *page = parse_peer_response(response);
	json_t *rows = json_object_get(page, "zones"), *all = json_object_get(peer->pages, "zones");
	size_t n_before = json_object_size(all);

	peer->poll = NULL;
	if (!flag_at(page, "has_more"))
		key_sync_soon(peer->sync);
	if (!rows) { /* it has failed, or nothing has changed */
		end_index_poll(peer, response->status == 200 && !(page && peer->index)
					     ? 502
					     : response->status);
		return;
	}
	if (!all)
		peer->pages = json_incref(page);
	else
		json_object_update(all, rows);
	size_t n = json_object_size(all ?: rows);
	if (!flag_at(page, "has_more"))
		adopt_peer_index(peer);
	else if (n > n_before && n < MAX_INDEX_ZONES)
		request_index_page(peer);
	else
		end_index_poll(peer, 502);
}

static void request_index_page(struct key_peer *peer)
{
	char target[128];
	struct rpc_peer to;
	const struct rpc_request request = {
		.at = peer->gtm.name, .method = ADMIN_GET, .target = target, .peer = &to
	};

	peer->told_version = peer->sync->version;
	snprintf(target, sizeof(target), "/dnssec/index?from=%zu&known=%lld&own=%lld%s",
		 json_object_size(json_object_get(peer->pages, "zones")),
		 number_at(peer->index, "version"), (long long)peer->told_version,
		 LIST_EMPTY(&peer->sync->copy_waits) ? "" : "&awaited=1");
	if (!address_key_peer(peer, &to) || rpc_call_start(peer->sync->setup.daemon->rpc, &request,
							   on_index_page, peer, &peer->poll) < 0)
		end_index_poll(peer, 502);
}

/* The least time between polls. A large index is expensive, and changes with each batch of zones.
 */
static int64_t poll_gap_ms(const struct key_sync *sync)
{
	int64_t n_zones = TABLE_COUNT(sync->zones);

	if (!LIST_EMPTY(&sync->copy_waits))
		return KEY_SYNC_SOON_MS;
	return n_zones > KEY_SYNC_BATCH_ZONES ? MIN(n_zones, (int64_t)POLL_MS) : 0;
}

void key_peer_poll(struct key_peer *peer)
{
	const struct key_sync *sync = peer->sync;
	mono_t now = loop_now(sync->setup.loop);

	if (peer->poll || mono_before(now, peer->quiet_until))
		return;
	if (mono_before(now, peer->poll_at) && peer->told_version == sync->version &&
	    LIST_EMPTY(&sync->copy_waits))
		return;
	peer->poll_at = mono_add_ms(now, POLL_MS);
	peer->quiet_until = mono_add_ms(now, poll_gap_ms(sync));
	request_index_page(peer);
}

/* ---- key sets ---- */

/* A set that lost the merge is not pulled again until either side changes. */
static json_int_t hash_pull(const struct key_peer *peer, const struct synced_zone *zone)
{
	const struct key_report theirs = key_peer_report(peer, zone);
	const int64_t parts[] = { theirs.use, theirs.stored,
				  theirs.use == KEY_USE_FILES ? !zone->report.stored
							      : zone->report.stored };

	return (json_int_t)hash_fixed(span_of(parts, sizeof(parts)), 0);
}

static bool wants_key_set(const struct key_peer *peer, const struct synced_zone *zone)
{
	int64_t theirs = key_peer_report(peer, zone).stored;

	if (theirs == zone->report.stored)
		json_object_del(peer->merged, zone->name);
	return theirs && theirs != zone->report.stored && !zone->is_dirty &&
	       zone->report.use != KEY_USE_FILES &&
	       number_at(peer->merged, zone->name) != hash_pull(peer, zone);
}

static void on_key_sets(const struct rpc_response *response, void *arg)
{
	struct key_peer *peer = arg;
	CLEANUP(json_drop) json_t *asked = TAKE(peer->asked);
	const char *name;
	json_t *set;

	peer->pulled = parse_peer_response(response);
	json_object_foreach (peer->pulled, name, set) {
		if (json_object_set(peer->merged, name, json_object_get(asked, name)) == 0)
			peer->pull_at = MONO_ZERO;
	}
	key_sync_soon(peer->sync);
}

bool key_peer_pull(struct key_peer *peer)
{
	const struct key_sync *sync = peer->sync;
	CLEANUP(json_drop) json_t *asked = json_object();
	CLEANUP(buf_fini) struct buf names;
	struct rpc_peer to;

	buf_init(&names, SECRET_TRANSFER_MAX_BYTES);
	if (peer->pull.call || peer->status != 200)
		return peer->pull.call;
	for (const struct synced_zone *zone = sync->zones;
	     zone && json_object_size(asked) < KEY_SYNC_BATCH_ZONES; zone = zone->hh.next) {
		if (!wants_key_set(peer, zone))
			continue;
		json_object_set_new(asked, zone->name, json_integer(hash_pull(peer, zone)));
		buf_printf(&names, "%s\n", zone->name);
	}
	if (!names.len || mono_before(loop_now(sync->setup.loop), peer->pull_at))
		return names.len;
	const struct rpc_request request = { .at = peer->gtm.name,
					     .target = "/dnssec/pull",
					     .body = buf_span(&names),
					     .peer = &to };
	peer->pull_at = mono_add_ms(loop_now(sync->setup.loop), KEY_SYNC_RETRY_MS);
	if (address_key_peer(peer, &to) &&
	    secret_transfer_start(&peer->pull, sync->setup.daemon->rpc, &request, on_key_sets,
				  peer) == 0)
		peer->asked = TAKE(asked);
	return true;
}
