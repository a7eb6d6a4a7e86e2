/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_codec: what stands in a member's facts, as plain structs. The cluster's core stores and
 * forwards facts as bytes; only who publishes and who builds views looks inside, through this.
 * Keys:
 *
 *     node      what does not change while it runs: location, addresses, capacity, version
 *     services  its services' health, in pages
 *     load      requests a second, in all and of its busiest services; open connections;
 *               failed requests
 *     drain     that it wants no new clients
 *     keyring   the group's secrets as it has them: members are told nothing by it that they may
 *               not know, and it leaves the cluster's part nowhere but in sealed packets
 *     evictions the authority's last word on who is out (cluster/identity/evictions.h)
 *     post      what it is to its region: one byte, enum member_post
 *     notes     bytes that those above the cluster read (enum note)
 *     roster    all edges of the region that it speaks for, in pages
 * (cluster/codec/summary_codec.h)
 */
#pragma once

#include "cluster/identity/keyring.h"
#include "cluster/identity/pb_decode.h"
#include "cluster/model/error_report.h"
#include "cluster/model/view.h"

enum {
	CONTENT_MAX_BYTES = 8192,   /* of one fact, but a roster or a note */
	CONTENT_PAGE_SERVICES = 48, /* the longest fit */
	CONTENT_MAX_PAGES = 16,
	CONTENT_MAX_SERVICES = CONTENT_PAGE_SERVICES * CONTENT_MAX_PAGES,
	CONTENT_ROSTER_PAGES = 32,
	CONTENT_LOAD_SERVICES = 64, /* they fit a datagram */
	CONTENT_NAME_MAX = 128,
	CONTENT_VERSION_MAX = 64,
};

/* The number is the fact's key on the wire. */
enum content_key {
	CONTENT_NODE = 1,
	CONTENT_LOAD = 2,
	CONTENT_DRAIN = 3,
	CONTENT_KEYRING = 4,
	CONTENT_EVICTIONS = 5,
	CONTENT_POST = 6,
	CONTENT_NOTES = 7,     /* and one more for each of enum note */
	CONTENT_SERVICES = 16, /* and the pages behind it */
	CONTENT_ROSTER = 32,   /* likewise */
};
static inline bool content_is_note(uint32_t key)
{
	return key >= CONTENT_NOTES && key < CONTENT_NOTES + N_NOTES;
}
static inline bool content_is_services(uint32_t key)
{
	return key >= CONTENT_SERVICES && key < CONTENT_SERVICES + CONTENT_MAX_PAGES;
}
static inline bool content_is_roster(uint32_t key)
{
	return key >= CONTENT_ROSTER && key < CONTENT_ROSTER + CONTENT_ROSTER_PAGES;
}
/* What steers clients: health and drains, but not load. */
bool content_is_urgent(uint32_t key);
/* May a member in these roles say it? Keys that we do not know: true, they are passed on. */
bool content_allowed(uint32_t key, unsigned roles);

struct content_node {
	bool has_location;
	double latitude, longitude;
	struct addr addresses[MEMBER_MAX_ADDRESSES];
	size_t n_addresses;
	struct public_ports ports;
	uint32_t capacity_rps;
	struct addr rescue_addr;
	char version[CONTENT_VERSION_MAX];
};
struct content_load {
	uint32_t requests_per_second, open_connections;
	uint32_t busy_permille; /* at most MEMBER_MAX_BUSY_PERMILLE */
	uint32_t n_services;
	uint32_t services[CONTENT_LOAD_SERVICES], services_rps[CONTENT_LOAD_SERVICES];
	struct traffic traffic;
	struct error_report errors;
};
/* Where there is no room, the least busy service gives way. */
void content_add_service_load(struct content_load *load, const char *service, uint32_t rps);
/* Its place in `services`; n_services: it has none. */
size_t content_find_service_load(const struct content_load *load, const char *service);
/* What is more than can be said is the most that can. busy_permille does not add up, and stays. */
void content_add_load(struct content_load *sum, const struct content_load *more);

/* All: the length into `at` (CONTENT_MAX_BYTES), 0 when it does not fit. */
size_t content_pack_node(const struct content_node *node, uint8_t *at);
/* One page: n at most CONTENT_PAGE_SERVICES. */
size_t content_pack_services(const struct view_service *services, size_t n, uint8_t *at);
size_t content_pack_load(const struct content_load *load, uint8_t *at);
size_t content_pack_drain(bool draining, enum staleness staleness, uint8_t *at);
size_t content_pack_keyring(const struct keyring *keyring, uint8_t *at);

/* All: false when the bytes are not that. Strings are copied where they are returned to. */
bool content_unpack_node(struct door *door, struct span bytes, struct content_node *ret_node);
/* Adds one page to `services`, which has room for CONTENT_PAGE_SERVICES more; names are the view's.
 */
bool content_unpack_services(struct door *door, struct span bytes, struct view *view,
			     struct view_service *services, size_t *ret_n);
bool content_unpack_load(struct door *door, struct span bytes, struct content_load *ret_load);
bool content_unpack_drain(struct door *door, struct span bytes, bool *ret_draining,
			  enum staleness *ret_staleness);
/* All but what belongs to the cluster for ever, its public key and what comes of it. */
bool content_unpack_keyring(struct door *door, struct span bytes, struct keyring *ret_keyring);
