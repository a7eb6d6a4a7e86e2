/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_relay: every edge derives its neighbours from its own view, and ignores other senders.
 * While views differ, some reports are therefore lost, which only makes a limit more lenient.
 */
#include "cluster/limits/limit_relay.h"

#include "core/base/buf.h"
#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	KEEPALIVE_MS = 1000,
	SILENT_MS = 3 * KEEPALIVE_MS,
	/* A longer backlog, charged at once, would throttle keys that are within their rate. */
	MAX_BACKLOG_MS = 500,
	MAX_RECEIVED_BYTES = 8 * sizeof(struct limit_row) * LIMIT_MAX_ROWS,
};

struct limit_link {
	struct member_id id;
	struct addr addr;
	bool is_child;     /* else the parent, or another root */
	bool awaits_reply; /* it has limits, and has reported since `sent_at` */
	mono_t sent_at, paced_at, silent_at;
	struct buf received; /* a child's rows since the last tick, which it must not get back */
};

struct limit_relay {
	limit_send_fn send;
	void *arg;
	const struct cluster_limit *limits;
	size_t n_limits;
	struct limit_link *links; /* the children come last */
	size_t n_links;
	uint8_t secret[SIPHASH_KEY_BYTES];
	bool is_local;                   /* its view has only its region */
	uint16_t n_in_view, n_at_parent; /* edges */
	uint64_t n_dropped;
	struct limit_usage subtree; /* of this edge and its children, for the other neighbours */
	struct limit_usage all;     /* for the children */
	struct limit_usage scratch;
	struct limit_row rows[LIMIT_MAX_ROWS];
};

int limit_relay_new(limit_send_fn send, void *arg, struct limit_relay **ret_relay)
{
	struct limit_relay *relay = calloc(1, sizeof(*relay));

	if (!relay)
		return err_new(-ENOMEM);
	relay->send = send;
	relay->arg = arg;
	*ret_relay = relay;
	return 0;
}

static void limit_links_free(struct limit_relay *relay)
{
	for (size_t i = 0; i < relay->n_links; i++)
		buf_fini(&relay->links[i].received);
	free(relay->links);
}

void limit_relay_free(struct limit_relay *relay)
{
	if (!relay)
		return;
	limit_links_free(relay);
	crypto_wipe(relay->secret, sizeof(relay->secret));
	free(relay);
}

static int compare_limit_ids(const void *a, const void *b)
{
	const struct cluster_limit *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

static uint16_t limit_relay_n_edges(const struct limit_relay *relay)
{
	return relay->is_local ? MAX(relay->n_in_view, relay->n_at_parent) : relay->n_in_view;
}

static void limit_relay_join(const struct limit_relay *relay)
{
	for (size_t i = 0; relay->n_in_view > 0 && i < relay->n_limits; i++)
		limit_buckets_join(relay->limits[i].buckets, relay->secret,
				   limit_relay_n_edges(relay));
}

void limit_relay_set_limits(struct limit_relay *relay, struct cluster_limit *limits, size_t n)
{
	qsort(limits, n, sizeof(*limits), compare_limit_ids);
	relay->limits = limits;
	relay->n_limits = n;
	limit_relay_join(relay);
}

/* ---- neighbours ---- */

/* A root must see the other regions, and a suspect should relay for no other edge. */
static int limit_peer_rank(const struct view_member *peer)
{
	return 2 * (peer->state != MEMBER_ALIVE) + (peer->gossip_role == GOSSIP_LOCAL);
}

static int compare_limit_peers(const void *a, const void *b)
{
	const struct view_member *x = *(const struct view_member *const *)a;
	const struct view_member *y = *(const struct view_member *const *)b;
	int order = strcmp(x->region, y->region) ?: limit_peer_rank(x) - limit_peer_rank(y);

	return order ?: member_id_compare(&x->id, &y->id);
}

static struct limit_link *limit_link_find(const struct limit_relay *relay,
					  const struct member_id *id)
{
	for (size_t i = 0; i < relay->n_links; i++) {
		if (member_id_equal(&relay->links[i].id, id))
			return &relay->links[i];
	}
	return NULL;
}

/* Takes over the state of an existing link. */
static struct limit_link limit_link_make(struct limit_relay *relay, const struct view_member *peer,
					 bool is_child)
{
	struct limit_link link = { .id = peer->id }, *old = limit_link_find(relay, &peer->id);

	if (old)
		link = *old;
	buf_init(old ? &old->received : &link.received, MAX_RECEIVED_BYTES);
	link.addr = peer->gossip_addr;
	link.is_child = is_child;
	return link;
}

/* In the sorted peers, each root is followed by its tree, in the order of a heap. */
static bool limit_peer_is_root(const struct view_member *const *peers, size_t i, bool is_mesh)
{
	return i == 0 || strcmp(peers[i - 1]->region, peers[i]->region) != 0 ||
	       (is_mesh && peers[i]->gossip_role == GOSSIP_WAN_ONLY);
}

static size_t limit_links_choose(struct limit_relay *relay, const struct limit_cluster *cluster,
				 struct limit_link *links)
{
	const struct view_member *const *peers = cluster->peers;
	size_t n = 0, n_ungrouped = 0, self = 0;

	for (size_t i = 0; i < cluster->n_peers; i++) {
		n_ungrouped += peers[i]->gossip_role == GOSSIP_WAN_ONLY;
		self = peers[i] == cluster->self ? i : self;
	}
	bool is_mesh = n_ungrouped <= LIMIT_MAX_MESH;
	size_t root = self;
	while (!limit_peer_is_root(peers, root, is_mesh))
		root--;
	if (root != self)
		links[n++] = limit_link_make(relay, peers[root + (self - root - 1) / LIMIT_FANOUT],
					     false);
	for (size_t i = 0; root == self && i < cluster->n_peers; i++) {
		if (i != self && limit_peer_is_root(peers, i, is_mesh))
			links[n++] = limit_link_make(relay, peers[i], false);
	}
	for (size_t i = self + 1; i < cluster->n_peers && !limit_peer_is_root(peers, i, is_mesh);
	     i++) {
		if (root + (i - root - 1) / LIMIT_FANOUT == self)
			links[n++] = limit_link_make(relay, peers[i], true);
	}
	return n;
}

void limit_relay_set_cluster(struct limit_relay *relay, const struct limit_cluster *cluster)
{
	struct limit_link *links = calloc(cluster->n_peers, sizeof(*links));

	memcpy(relay->secret, cluster->secret, sizeof(relay->secret));
	relay->is_local = cluster->self->gossip_role == GOSSIP_LOCAL;
	relay->n_in_view = (uint16_t)MIN(cluster->n_edges, (size_t)UINT16_MAX);
	limit_relay_join(relay);
	if (!links)
		return;
	qsort(cluster->peers, cluster->n_peers, sizeof(void *), compare_limit_peers);
	size_t n = limit_links_choose(relay, cluster, links);
	limit_links_free(relay);
	relay->links = links;
	relay->n_links = n;
}

/* ---- reports ---- */

static void limit_relay_queue(struct limit_relay *relay, const struct limit_row *rows, size_t n,
			      bool is_of_subtree)
{
	bool has_children = relay->n_links > 0 && relay->links[relay->n_links - 1].is_child;

	for (size_t i = 0; i < n; i++) {
		bool fits = !is_of_subtree || limit_usage_add(&relay->subtree, &rows[i]);

		fits &= !has_children || limit_usage_add(&relay->all, &rows[i]);
		relay->n_dropped += !fits;
	}
}

/* Reports that arrive much closer together than they were sent have been held up. This compares no
 * clocks, and bounds the work that a neighbour can cause. */
static bool limit_link_pace(struct limit_link *link, int64_t gap_ms, mono_t now)
{
	gap_ms = MAX(gap_ms, (int64_t)LIMIT_TICK_MS);
	mono_t paced_at = mono_add_ms(link->paced_at, gap_ms * 9 / 10);

	if (mono_diff_ms(paced_at, now) > MAX_BACKLOG_MS)
		return false;
	link->paced_at = mono_max(paced_at, now);
	return true;
}

bool limit_relay_receive(struct limit_relay *relay, const struct member_id *from,
			 const struct limit_report *report, mono_t now)
{
	struct limit_link *link = limit_link_find(relay, from);

	if (!link || !limit_link_pace(link, report->gap_ms, now))
		return false;
	link->silent_at = mono_add_ms(now, SILENT_MS);
	link->awaits_reply = !report->has_no_limits;
	if (link->is_child)
		buf_add(&link->received,
			span_of(report->rows, report->n_rows * sizeof(*report->rows)));
	else
		relay->n_at_parent = report->n_edges;
	if (link->received.failed)
		return false;
	limit_relay_queue(relay, report->rows, report->n_rows, link->is_child);
	for (size_t i = 0; relay->n_limits > 0 && i < report->n_rows; i++) {
		const struct cluster_limit wanted = { .id = report->rows[i].limit };
		const struct cluster_limit *limit = bsearch(&wanted, relay->limits, relay->n_limits,
							    sizeof(wanted), compare_limit_ids);

		if (limit)
			limit_buckets_charge(limit, &report->rows[i], now);
	}
	return true;
}

static const struct limit_usage *limit_link_usage(struct limit_relay *relay,
						  const struct limit_link *link)
{
	const struct limit_usage *usage = link->is_child ? &relay->all : &relay->subtree;
	const struct limit_row *own = (const void *)link->received.at;

	if (link->received.len == 0)
		return usage;
	relay->scratch = *usage;
	for (size_t i = 0; i < link->received.len / sizeof(*own); i++)
		limit_usage_subtract(&relay->scratch, &own[i]);
	return &relay->scratch;
}

/* An edge without limits sends keep-alives only to its children, which need `n_edges`, and in reply
 * to edges with limits. Two such edges thus never keep each other sending. */
static void limit_link_send(struct limit_relay *relay, struct limit_link *link, mono_t now)
{
	const struct limit_report report = {
		.gap_ms = (uint16_t)MIN(mono_diff_ms(now, link->sent_at), (int64_t)KEEPALIVE_MS),
		.n_edges = limit_relay_n_edges(relay),
		.rows = relay->rows,
		.n_rows = limit_usage_list(limit_link_usage(relay, link), relay->rows),
		.has_no_limits = relay->n_limits == 0,
	};
	bool keeps_alive = report.gap_ms == KEEPALIVE_MS &&
			   (relay->n_limits > 0 || link->is_child || link->awaits_reply);

	if (report.n_rows == 0 && !keeps_alive)
		return;
	link->sent_at = now;
	link->awaits_reply = false;
	relay->send(&link->id, &link->addr, &report, relay->arg);
}

struct limit_stats limit_relay_tick(struct limit_relay *relay, mono_t due, mono_t now)
{
	struct limit_stats stats = { .n_links = relay->n_links };
	mono_t earliest = MONO_NEVER;

	limit_relay_join(relay);
	for (size_t i = 0; i < relay->n_limits; i++) {
		size_t n = limit_buckets_collect(relay->limits[i].buckets, relay->rows,
						 &relay->n_dropped);

		limit_relay_queue(relay, relay->rows, n, true);
	}
	for (size_t i = 0; i < relay->n_links; i++) {
		struct limit_link *link = &relay->links[i];

		if (mono_diff_ms(now, due) <= MAX_BACKLOG_MS)
			limit_link_send(relay, link, now);
		buf_reset(&link->received);
		if (mono_before(now, link->silent_at))
			continue;
		stats.n_silent++;
		if (mono_before(link->silent_at, earliest)) {
			earliest = link->silent_at;
			stats.first_silent = link->id;
		}
	}
	limit_usage_clear(&relay->subtree);
	limit_usage_clear(&relay->all);
	stats.n_dropped = relay->n_dropped;
	relay->n_dropped = 0;
	return stats;
}
