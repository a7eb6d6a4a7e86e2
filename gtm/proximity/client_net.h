/* SPDX-License-Identifier: Apache-2.0
 *
 * client_net: the network that a query is steered for: the EDNS Client Subnet (ECS, RFC 7871) if
 * there is one, else the resolver's address. The key has 128 bits, with IPv4 in ::ffff:0:0/96.
 */
#pragma once

#include "core/base/addr.h"

struct client_net {
	uint8_t key[16];
	uint8_t bits; /* known bits of the key: 96 + source prefix length for IPv4 */
	bool is_v4;
	bool from_ecs;       /* the answer then carries ECS with a scope */
	uint8_t source_bits; /* as in the query: at most 32 for IPv4 */
	/* Set if the subnet is private or otherwise unroutable (RFC 7871 11.3): */
	uint8_t reserved_bits; /* the length of the reserved block that it lies in; else 0 */
	uint8_t resolver_len;  /* 4 or 16 */
	uint8_t resolver[16];
};

/* For a full address, such as a resolver's. */
struct client_net client_net_of_addr(const struct addr *addr);
/* For an ECS option. The packet parser has checked that family is 1 or 2, source_bits <= 32 or 128,
 * and `bytes` has ceil(source_bits / 8) bytes, padded with zero bits. source_bits 0 (the client
 * opts out, RFC 7871 7.1.2) gives the resolver's address with from_ecs set and scope 0. Otherwise
 * `resolver` may be NULL. */
struct client_net client_net_of_ecs(uint16_t family, uint8_t source_bits, struct span bytes,
				    const struct addr *resolver);
/* For `explain`; either text may be NULL. With a resolver's address, `client` is the subnet in its
 * query. Without one, an address is a resolver's, and a prefix is a subnet. False: invalid. */
bool client_net_parse(const char *client, const char *resolver, struct client_net *ret_client);

static inline struct span client_net_ip(const struct client_net *client)
{
	return client->is_v4 ? span_of(client->key + 12, 4) : span_of(client->key, 16);
}

/* False if the address is a resolver's, whose clients all get the same answer. */
static inline bool client_net_is_subnet(const struct client_net *client)
{
	return client->from_ecs && client->source_bits;
}

/* The resolver of a client whose `reserved_bits` is set. */
struct client_net client_net_resolver(const struct client_net *client);
/* True if this address of 4 or 16 bytes is private or otherwise unroutable. */
bool client_ip_is_reserved(struct span ip);
/* For a routable address: the length of the widest prefix around it that is wholly routable. */
uint8_t client_ip_routable_bits(struct span ip);
