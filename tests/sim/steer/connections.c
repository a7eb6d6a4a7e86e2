/* SPDX-License-Identifier: Apache-2.0
 *
 * connections: keep-alive clients. After the first hour, such a network has one busy connection,
 * and uses its resolver's answer only to open the next. The edges close connections by the shipped
 * rule, with what the GTMs would tell them at /moves.
 */
#include "traffic.h"

#include "gtm/steer/table_rows.h"

enum { MAX_FIRST_AGE_S = 600, FOLLOW_S = 2 * TTL_S + 10 };

static mono_t time_of(int at_s)
{
	return mono_add_ms(MONO_ZERO, (at_s + 1) * MS_PER_S);
}

static struct moves_edge edge_of(int region)
{
	return (struct moves_edge){ places[region].name, (size_t)region };
}

static struct addr addr_of(uint32_t ip)
{
	const uint32_t bytes = htonl(ip);

	return addr_from_ip(span_of(&bytes, 4), 0);
}

/* Exploration is not meant to move open connections. */
static int steered_region(const struct steer_table *table, const struct provider *provider,
			  const struct client *client)
{
	const struct addr addr = addr_of(provider->resolver_ip ?: client_ip(provider, client));
	const struct client_net net = client_net_of_addr(&addr);

	if (steer_route(table, 0, STEER_A, &net).by == STEER_BY_EXPLORATION)
		return client->region;
	return gtms_ask(table, provider->resolver_ip ?: client_ip(provider, client),
			!provider->resolver_ip)
		.region;
}

/* ---- the time to follow DNS ---- */

static bool is_late(const struct world_traffic *traffic, const struct connection *conn)
{
	return conn->astray_s && traffic->now_s - conn->astray_s > FOLLOW_S;
}

static void count_follow_time(struct world_traffic *traffic, struct connection *conn)
{
	traffic->score.n_followed += conn->astray_s != 0;
	traffic->score.n_late += is_late(traffic, conn);
	conn->astray_s = 0;
}

/* Only resolvers that keep to the TTL count. */
void connections_watch(struct world_traffic *traffic, const struct steer_table *before,
		       const struct steer_table *table)
{
	for (size_t i = 0; i < traffic->n_providers * PROVIDER_NETS; i++) {
		struct provider *provider = &traffic->providers[i / PROVIDER_NETS];
		struct client *client = &provider->clients[i % PROVIDER_NETS];

		if (!client->conn.opened_s || provider->keeps_s)
			continue;
		int region = steered_region(table, provider, client);
		if (region != client->region && region != steered_region(before, provider, client))
			client->conn.astray_s = traffic->now_s;
	}
}

double connections_late_pct(const struct world_traffic *traffic)
{
	double n_stuck = 0;

	for (size_t i = 0; i < traffic->n_providers * PROVIDER_NETS; i++)
		n_stuck += is_late(
			traffic,
			&traffic->providers[i / PROVIDER_NETS].clients[i % PROVIDER_NETS].conn);
	return 100 * (traffic->score.n_late + n_stuck) /
	       MAX(traffic->score.n_followed + n_stuck, 1.0);
}

/* ---- the edges, as edge/follow/follow.c ---- */

void connections_ask_gtms(struct world_traffic *traffic)
{
	for (int i = 0; i < N_PLACES; i++) {
		struct region *region = &traffic->regions[i];
		const struct gtm *gtm = &traffic->gtms[traffic->gtms[0].unheard >> i & 1];
		const struct moves_edge edge = edge_of(i);

		if (!region->move.is_out)
			region->out_since = traffic_now(traffic);
		(void)moves_get(gtm->moves, gtm->table, 0, &edge, traffic_now(traffic),
				&region->move);
	}
}

/* A client may stay while any GTM sends it here. Without ECS, no GTM knows its address. */
static enum dns_place ask_place(const struct world_traffic *traffic,
				const struct provider *provider, const struct client *client)
{
	const struct addr addr = addr_of(client_ip(provider, client));
	const struct moves_edge edge = edge_of(client->region);
	enum dns_place place = 0;
	bool is_universal;

	for (size_t i = 0; traffic->regions[client->region].move.last.ns > 0 && i < N_GTMS; i++)
		planner_expect_keep_alive(traffic->gtms[i].pilot, 0, traffic_now(traffic));
	for (const struct gtm *gtm = traffic->gtms; gtm < traffic->gtms + N_GTMS; gtm++) {
		if (gtm->unheard & region_bit((size_t)client->region))
			continue;
		enum dns_place its =
			moves_place(gtm->moves, gtm->table, 0, &edge, &addr, &is_universal);
		if (its == DNS_PLACE_HERE)
			return provider->resolver_ip ? DNS_PLACE_UNKNOWN : its;
		place = place == DNS_PLACE_UNKNOWN ? place : its;
	}
	if (provider->resolver_ip && place == DNS_PLACE_ELSEWHERE)
		return DNS_PLACE_LIKELY_ELSEWHERE;
	return place ?: DNS_PLACE_UNKNOWN;
}

static bool edge_closes(const struct world_traffic *traffic, const struct provider *provider,
			struct client *client)
{
	const struct region *region = &traffic->regions[client->region];
	const mono_t now = time_of(traffic->now_s - 1); /* the news takes a second to arrive */
	struct connection *conn = &client->conn;
	struct dns_move move = region->move;
	struct dns_move_client its = { DNS_PLACE_ELSEWHERE, region->out_since,
				       time_of(conn->opened_s), conn->jitter };

	if (!move.ttl_s)
		return false;
	if (move.is_out) {
		if (!mono_before(now, dns_move_close_at(&move, &its)))
			return true;
		if (!mono_before(its.opened, its.since) || !move.last.ns)
			return false;
		move.is_out = false; /* an earlier part of the move may have a closure due */
	} else if (conn->moves_serial != traffic->moves_serial) {
		enum dns_place place = ask_place(traffic, provider, client);

		conn->since = place == conn->place ? conn->since : move.last;
		conn->place = place;
		conn->moves_serial = traffic->moves_serial;
	}
	its.place = conn->place ?: DNS_PLACE_UNKNOWN;
	its.since = conn->since;
	return !mono_before(now, dns_move_close_at(&move, &its));
}

bool connection_is_kept(struct world_traffic *traffic, const struct provider *provider,
			struct client *client)
{
	struct connection *conn = &client->conn;
	int opened_s = traffic->now_s;

	if (!client->keeps_alive || traffic->now_s < HOUR_S)
		return false;
	if (conn->astray_s &&
	    client->region == steered_region(traffic->gtms[0].table, provider, client))
		count_follow_time(traffic, conn);
	if (!conn->opened_s) {
		opened_s -= (int)rng_below(&traffic->pacing, MAX_FIRST_AGE_S);
	} else if (!traffic->regions[client->region].is_dark) {
		if (!edge_closes(traffic, provider, client))
			return true;
		traffic->score.closures++;
		if (client->answer == client->region)
			traffic->score.needless[!provider->resolver_ip]++;
	}
	if (client->answer != client->region) /* another edge, which has not asked yet */
		*conn = (struct connection){ .astray_s = conn->astray_s };
	conn->opened_s = opened_s;
	conn->jitter = rng_unit(&traffic->pacing);
	return false;
}
