/* SPDX-License-Identifier: Apache-2.0
 *
 * fresh_peers: only the addresses of a zone's NS records count, because resolvers query no others.
 * They may include this GTM's own, which gives no proof while it is stale.
 */
#include "gtm/control/fresh_peers.h"

#include <unistd.h>

#include "cluster/model/thresholds.h"
#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/event/loop_thread.h"
#include "core/log/log.h"
#include "core/net/resolver.h"
#include "gtm/resolve/target_refresh_cache.h"
#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_attachment.h"

enum { MAX_PEERS = 64, MAX_PEER_ADDRS = 8, PUBLIC_PORT = 53, MAX_READS = 64 };
enum { MAX_ZONES_PER_ROUND = 128 };

/* The target of an NS record. */
struct ns_peer {
	uint8_t name[ZONE_MAX_NAME];
	size_t name_len;
	struct addr addrs[MAX_PEER_ADDRS];
	size_t n_addrs;
	mono_t lookup_at;
};

struct peer_socket {
	struct fresh_peers *peers; /* NULL: it is closed */
	struct loop_io io;
};

struct fresh_peers {
	struct loop_thread thread;
	const struct stale_view *view;
	_Atomic enum yielded_zones yielded;
	struct gtm_worker_config *data; /* a reference */
	struct loop_timer timer;
	uint8_t packet[RRSET_READ_BYTES], rdata[UINT16_MAX];

	/* While the view is stale: */
	struct resolver *resolver; /* owned; NULL until it is needed */
	struct ns_peer all[MAX_PEERS];
	size_t n;
	struct peer_socket sockets[2]; /* IPv4 and IPv6 */
	mono_t opened_at;
	uint64_t salt; /* of the challenges since then, which have one configuration */
	size_t next_zone;
};

/* ---- addresses ---- */

static void on_peer_resolved(const struct resolved *resolved, void *arg)
{
	struct ns_peer *peer = arg;

	if (resolved->r < 0)
		return;
	peer->n_addrs = MIN(resolved->n_addrs, (size_t)MAX_PEER_ADDRS);
	for (size_t i = 0; i < peer->n_addrs; i++)
		peer->addrs[i] = resolved->addrs[i];
}

static void resolve_peer(struct fresh_peers *peers, struct ns_peer *peer)
{
	const struct gtm_dns_conf *dns = &peers->data->config->gtm->dns;
	CLEANUP(buf_fini) struct buf servers;
	char text[4 * ZONE_MAX_NAME];

	buf_init(&servers, SIZE_MAX);
	target_cache_list_resolvers(&servers, dns->resolvers, dns->n_resolvers);
	const struct resolver_conf conf = { .servers =
						    dns->n_resolvers ? buf_text(&servers) : NULL };
	if (!peers->resolver && resolver_new(peers->thread.loop, &conf, &peers->resolver) < 0)
		return;
	resolver_cancel(peers->resolver, peer);
	zone_name_to_text(span_of(peer->name, peer->name_len), text, sizeof(text));
	(void)resolver_query(peers->resolver, text, on_peer_resolved, peer);
}

static void add_peer_addresses(struct ns_peer *peer, const struct rrset_wire *set)
{
	struct span ip;

	for (size_t at = 0; set && at < set->len && peer->n_addrs < MAX_PEER_ADDRS;
	     at += WIRE_RECORD_HEAD + ip.len) {
		ip = rrset_record_data(set->bytes + at);
		peer->addrs[peer->n_addrs++] = addr_from_ip(ip, 0);
	}
}

/* This GTM's own zones need no resolver, which may be behind the partition. */
static void look_up_peer(struct fresh_peers *peers, struct ns_peer *peer)
{
	const struct span name = span_of(peer->name, peer->name_len);
	const struct zone *zone = zone_set_find(peers->data->zones, name);
	const struct zone_node *node =
		zone && !zone_is_absent(zone) ? zone_exact(zone, name) : NULL;
	const struct rrset_wire *ipv4 = node ? zone_node_rrset(node, DNS_TYPE_A) : NULL;
	const struct rrset_wire *ipv6 = node ? zone_node_rrset(node, DNS_TYPE_AAAA) : NULL;

	peer->lookup_at = mono_add_ms(loop_now(peers->thread.loop), FRESH_LOOKUP_MS);
	if (!ipv4 && !ipv6) {
		resolve_peer(peers, peer);
		return;
	}
	peer->n_addrs = 0;
	add_peer_addresses(peer, ipv4);
	add_peer_addresses(peer, ipv6);
}

/* ---- challenges ---- */

static void on_peer_response(void *arg)
{
	struct peer_socket *sock = arg;
	struct fresh_peers *peers = sock->peers;
	const struct gtm_config *config = peers->data->config;
	uint8_t response[DNS_MIN_UDP];
	struct stale_nonce nonce;

	for (unsigned i = 0; i < MAX_READS; i++) {
		ssize_t len = recv(sock->io.fd, response, sizeof(response), 0);

		if (len < 0)
			return;
		if (!stale_challenge_verify(peers->data->secrets, span_of(response, (size_t)len),
					    &nonce))
			continue;
		if (nonce.salt != peers->salt || nonce.zone >= config->gtm->dns.n_zones)
			continue;
		/* The lease counts from the challenge, so a replayed proof extends nothing. */
		const mono_t until = mono_add_ms(peers->opened_at, nonce.sent_ms + FRESH_LEASE_MS);

		if (until.ns > config->yields_until_ns[nonce.zone])
			config->yields_until_ns[nonce.zone] = until.ns;
	}
}

static void close_peer_sockets(struct fresh_peers *peers)
{
	for (size_t i = 0; i < ARRAY_LEN(peers->sockets); i++) {
		struct peer_socket *sock = &peers->sockets[i];

		if (!TAKE(sock->peers))
			continue;
		loop_io_stop(&sock->io);
		close(sock->io.fd);
	}
}

static void open_peer_sockets(struct fresh_peers *peers)
{
	close_peer_sockets(peers);
	peers->opened_at = loop_now(peers->thread.loop);
	if (crypto_random(&peers->salt, sizeof(peers->salt)) < 0)
		return;
	for (size_t i = 0; i < ARRAY_LEN(peers->sockets); i++) {
		struct peer_socket *sock = &peers->sockets[i];
		int fd = socket(i ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
				0);

		if (fd < 0)
			continue;
		sock->peers = peers;
		loop_io_init(&sock->io, peers->thread.loop, fd, on_peer_response, NULL, sock);
		(void)loop_io_want(&sock->io, true, false);
	}
}

static void send_challenge(const struct fresh_peers *peers, struct span query, struct addr to,
			   uint16_t port)
{
	const struct peer_socket *sock = &peers->sockets[to.any.sa_family == AF_INET6];

	addr_set_port(&to, port);
	if (sock->peers)
		(void)sendto(sock->io.fd, query.at, query.len, 0, &to.any, to.len);
}

/* A GTM that listens on another port may be behind a port mapping, or its peers use that port. */
static void challenge_peer(struct fresh_peers *peers, struct ns_peer *peer, struct span query)
{
	const struct gtm_dns_conf *dns = &peers->data->config->gtm->dns;
	uint16_t own_port = dns->n_listen ? addr_port(&dns->listen[0]) : PUBLIC_PORT;

	if (!mono_before(loop_now(peers->thread.loop), peer->lookup_at))
		look_up_peer(peers, peer);
	for (size_t i = 0; i < peer->n_addrs; i++) {
		send_challenge(peers, query, peer->addrs[i], PUBLIC_PORT);
		if (own_port != PUBLIC_PORT)
			send_challenge(peers, query, peer->addrs[i], own_port);
	}
}

/* Adds a new name. Returns NULL if the list is full. */
static struct ns_peer *find_peer(struct fresh_peers *peers, struct span name)
{
	for (size_t i = 0; i < peers->n; i++) {
		if (span_eq(span_of(peers->all[i].name, peers->all[i].name_len), name))
			return &peers->all[i];
	}
	MUST(name.len <= ZONE_MAX_NAME);
	if (peers->n == MAX_PEERS)
		return NULL;
	peers->all[peers->n] = (struct ns_peer){ .name_len = name.len };
	memcpy(peers->all[peers->n].name, name.at, name.len);
	return &peers->all[peers->n++];
}

static void challenge_zone(struct fresh_peers *peers, size_t index)
{
	const struct zone *zone = zone_set_at(peers->data->zones, index);
	const struct rrset_wire *set = zone_node_rrset(zone_first(zone), DNS_TYPE_NS);
	const struct stale_nonce nonce = {
		peers->salt, index, mono_diff_ms(loop_now(peers->thread.loop), peers->opened_at)
	};
	uint8_t name[ZONE_MAX_NAME], query[STALE_CHALLENGE_BYTES];
	size_t query_len =
		stale_challenge_write(peers->data->secrets, &nonce, zone_name(zone), query);
	struct rrset_reader reader;
	size_t len;

	if (!set || !query_len)
		return;
	rrset_read_begin(&reader, zone_name(zone), set, peers->packet);
	while (rrset_read_next(&reader, peers->rdata, &len)) {
		len = wire_read_name(span_of(peers->rdata, len), 0, name);
		struct ns_peer *peer = find_peer(peers, span_of(name, len));

		if (peer)
			challenge_peer(peers, peer, span_of(query, query_len));
	}
}

static bool has_steered_names(const struct gtm_worker_config *data, size_t index)
{
	const struct zone *zone = zone_set_at(data->zones, index);

	return !zone_is_unavailable(zone) &&
	       (data->config->gtm->dns.zones[index].n_steer || zone_alias_names(zone).n);
}

static void challenge_zones(struct fresh_peers *peers)
{
	size_t n_zones = peers->data->config->gtm->dns.n_zones, n_sent = 0;

	for (size_t i = 0; i < n_zones && n_sent < MAX_ZONES_PER_ROUND; i++) {
		size_t index = peers->next_zone++ % n_zones;

		if (!has_steered_names(peers->data, index))
			continue;
		challenge_zone(peers, index);
		n_sent++;
	}
	loop_timer_set(&peers->timer,
		       mono_add_ms(loop_now(peers->thread.loop), FRESH_CHALLENGE_MS));
}

/* ---- leases ---- */

static void set_yielded(struct fresh_peers *peers, enum yielded_zones yielded)
{
	enum yielded_zones before = atomic_exchange(&peers->yielded, yielded);

	if (yielded && !before)
		LOG_WARN("steer.stale",
			 kv_str("msg",
				"this GTM's view of the cluster is stale and another GTM is "
				"fresh, so steered names get SERVFAIL and resolvers query that "
				"one; check this GTM's gossip, disks and CPU"));
	if (before && !yielded)
		LOG_INFO("steer.stale_ended");
}

static void count_zone_leases(struct fresh_peers *peers)
{
	const struct gtm_config *config = peers->data->config;
	size_t n_steered = 0, n_yielded = 0;

	for (size_t i = 0; i < config->gtm->dns.n_zones; i++) {
		if (!has_steered_names(peers->data, i))
			continue;
		n_steered++;
		n_yielded += loop_now(peers->thread.loop).ns < config->yields_until_ns[i];
	}
	set_yielded(peers, !n_yielded              ? YIELDS_NONE
			   : n_yielded < n_steered ? YIELDS_SOME
						   : YIELDS_ALL);
}

/* ---- the thread ---- */

static void forget_peers(struct fresh_peers *peers)
{
	close_peer_sockets(peers);
	resolver_free(TAKE(peers->resolver));
	peers->n = 0;
	peers->opened_at = MONO_ZERO;
}

static void on_peers_timer(void *arg)
{
	struct fresh_peers *peers = arg;
	const mono_t now = loop_now(peers->thread.loop), stale_at = stale_view_begins(peers->view);

	if (mono_before(now, stale_at)) {
		forget_peers(peers);
		set_yielded(peers, YIELDS_NONE);
		loop_timer_set(&peers->timer, stale_at);
		return;
	}
	count_zone_leases(peers);
	/* From a new port, a load balancer may send the challenge to another GTM than this one. */
	if (!peers->yielded && mono_diff_ms(now, peers->opened_at) > FRESH_LEASE_MS)
		open_peer_sockets(peers);
	challenge_zones(peers);
}

static void on_peers_data(struct snapshot *snapshot, void *arg)
{
	struct fresh_peers *peers = arg;
	struct gtm_worker_config *data = CONTAINER_OF(snapshot, struct gtm_worker_config, snapshot);
	bool is_reload = data->config != peers->data->config;

	gtm_worker_config_unref(peers->data);
	peers->data = data;
	if (!is_reload || !peers->opened_at.ns)
		return;
	/* A new configuration has no leases, and may number the zones differently. */
	open_peer_sockets(peers);
	challenge_zones(peers);
}

static void on_peers_end(void *arg)
{
	struct fresh_peers *peers = arg;

	loop_timer_stop(&peers->timer);
	forget_peers(peers);
	gtm_worker_config_unref(TAKE(peers->data));
}

int fresh_peers_set_data(struct fresh_peers *peers, struct gtm_worker_config *data)
{
	if (!peers)
		return 0;
	return err_pass(snapshot_post(&peers->thread.mailbox, snapshot_ref(&data->snapshot),
				      on_peers_data, peers));
}

enum yielded_zones fresh_peers_yielded(const struct fresh_peers *peers)
{
	return peers ? peers->yielded : YIELDS_NONE;
}

int fresh_peers_start(const struct stale_view *view, struct gtm_worker_config *data,
		      struct fresh_peers **ret_peers)
{
	struct fresh_peers *peers = calloc(1, sizeof(*peers));

	if (!peers)
		return err_new(-ENOMEM);
	int r = loop_thread_init(&peers->thread, "fresh-peers", on_peers_end, peers);
	if (r == 0) {
		peers->view = view;
		peers->data = data;
		snapshot_ref(&data->snapshot);
		loop_timer_init(&peers->timer, peers->thread.loop, on_peers_timer, peers);
		loop_timer_set(&peers->timer, stale_view_begins(view));
		r = loop_thread_start(&peers->thread);
	}
	if (r < 0) {
		fresh_peers_free(peers);
		return err_pass(r);
	}
	*ret_peers = peers;
	return 0;
}

void fresh_peers_free(struct fresh_peers *peers)
{
	if (!peers)
		return;
	loop_thread_stop(&peers->thread);
	loop_thread_fini(&peers->thread);
	free(peers);
}
