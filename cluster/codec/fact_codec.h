/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_codec: encodes and decodes the contents of a member's facts. The gossip core stores and
 * forwards facts as opaque bytes; only publishers and the view builder decode them. The keys:
 *
 *     node       constant while the member runs: location, addresses, capacity, version
 *     services   the health of its services, in pages
 *     load       request rates (total and busiest services), open connections, failed requests
 *     drain      whether it wants no new clients
 *     keyring    its group secrets. Every member may know them; they are only sent encrypted
 *     evictions  the CA's latest eviction list (cluster/identity/evictions.h)
 *     role       its gossip role in its region, as one byte
 *     records    opaque bytes for the layers above the cluster (enum record_kind)
 *     summary    all edges of the region that it reports, in pages (cluster/codec/summary_codec.h)
 */
#pragma once

#include "cluster/identity/keyring.h"
#include "cluster/identity/pb_decode.h"
#include "cluster/model/error_report.h"
#include "cluster/model/view.h"

enum {
	CONTENT_MAX_BYTES = 8192,   /* per fact, except summaries and records */
	CONTENT_PAGE_SERVICES = 48, /* fits with the longest names */
	CONTENT_MAX_PAGES = 16,
	CONTENT_MAX_SERVICES = CONTENT_PAGE_SERVICES * CONTENT_MAX_PAGES,
	CONTENT_ROSTER_PAGES = 32,
	CONTENT_LOAD_SERVICES = 64, /* fits in a datagram */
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
	CONTENT_NOTES = 7,     /* plus enum record_kind */
	CONTENT_SERVICES = 16, /* plus the page index */
	CONTENT_ROSTER = 32,   /* plus the page index */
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
/* True for the facts that steer clients: health and drains, but not load. */
bool content_is_urgent(uint32_t key);
/* True if a member with these roles may publish the key. Unknown keys are allowed and forwarded. */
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
/* If the table is full, the least busy service is dropped. */
void content_add_service_load(struct content_load *load, const char *service, uint32_t rps);
/* Returns the index in `services`, or n_services if the service is absent. */
size_t content_find_service_load(const struct content_load *load, const char *service);
/* The sums saturate. busy_permille is not additive and stays unchanged. */
void content_add_load(struct content_load *sum, const struct content_load *more);

/* The pack functions write at most FACT_MAX_BYTES. They return the length, or 0 if it is more. */
size_t content_pack_node(const struct content_node *node, uint8_t *at);
/* Packs one page; n is at most FACT_PAGE_SERVICES. */
size_t content_pack_services(const struct view_service *services, size_t n, uint8_t *at);
size_t content_pack_load(const struct content_load *load, uint8_t *at);
size_t content_pack_drain(bool draining, enum staleness staleness, uint8_t *at);
size_t content_pack_keyring(const struct keyring *keyring, uint8_t *at);

/* The unpack functions return false for invalid bytes. Strings are copied into the result. */
bool content_unpack_node(struct door *door, struct span bytes, struct content_node *ret_node);
/* `services` needs space for FACT_PAGE_SERVICES entries. The names are allocated in `view`. */
bool content_unpack_services(struct door *door, struct span bytes, struct view *view,
			     struct view_service *services, size_t *ret_n);
bool content_unpack_load(struct door *door, struct span bytes, struct content_load *ret_load);
bool content_unpack_drain(struct door *door, struct span bytes, bool *ret_draining,
			  enum staleness *ret_staleness);
/* Does not set the constant fields: the CA's public key and the group tag. */
bool content_unpack_keyring(struct door *door, struct span bytes, struct keyring *ret_keyring);
