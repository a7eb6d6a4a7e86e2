/* SPDX-License-Identifier: Apache-2.0
 *
 * client_net: builds client keys, and recognizes private and reserved networks.
 */
#include "gtm/proximity/client_net.h"

#include "core/base/obj.h"

static const uint8_t v4_mapped[12] = { [10] = 0xff, [11] = 0xff };

static void set_client_key(struct client_net *net, struct span ip)
{
	net->is_v4 = ip.len == 4;
	if (net->is_v4) {
		memcpy(net->key, v4_mapped, sizeof(v4_mapped));
		memcpy(net->key + 12, ip.at, 4);
	} else if (ip.len == 16) {
		memcpy(net->key, ip.at, 16);
	}
	net->bits = 128;
}

struct client_net client_net_of_addr(const struct addr *addr)
{
	struct client_net net = { 0 };

	set_client_key(&net, addr_ip(addr));
	return net;
}

struct client_net client_net_resolver(const struct client_net *client)
{
	struct client_net net = { 0 };

	set_client_key(&net, span_of(client->resolver, client->resolver_len));
	return net;
}

struct reserved_block {
	uint32_t start, last; /* the first 32 bits */
	uint8_t bits;
};

#define RESERVED(start, bits)                                                                      \
	{                                                                                          \
		start, (uint32_t)((start) + (UINT64_C(1) << (32 - (bits))) - 1), bits              \
	}

/* From the IANA special-purpose address registries. Each list is sorted, and its last block reaches
 * the highest address. */
/* A new first byte also belongs in starts_reserved_v4. */
static const struct reserved_block reserved_v4[] = {
	RESERVED(0x00000000, 8),  /* this network */
	RESERVED(0x0a000000, 8),  /* 10.0.0.0, private */
	RESERVED(0x64400000, 10), /* 100.64.0.0, carrier-grade NAT */
	RESERVED(0x7f000000, 8),  /* loopback */
	RESERVED(0xa9fe0000, 16), /* link-local */
	RESERVED(0xac100000, 12), /* 172.16.0.0, private */
	RESERVED(0xc0000000, 24), /* 192.0.0.0, protocol assignments */
	RESERVED(0xc0000200, 24), /* 192.0.2.0, documentation */
	RESERVED(0xc0a80000, 16), /* 192.168.0.0, private */
	RESERVED(0xc6120000, 15), /* 198.18.0.0, benchmarking */
	RESERVED(0xc6336400, 24), /* 198.51.100.0, documentation */
	RESERVED(0xcb007100, 24), /* 203.0.113.0, documentation */
	RESERVED(0xe0000000, 3),  /* multicast and reserved */
};
/* The first bytes of those blocks. Almost all clients have another, and need no search. */
static const bool starts_reserved_v4[UINT8_MAX + 1] = {
	[0] = true,   [10] = true,  [100] = true, [127] = true, [169] = true,
	[172] = true, [192] = true, [198] = true, [203] = true, [224 ... 255] = true,
};
static const struct reserved_block reserved_v6[] = {
	RESERVED(0x00000000, 3),  /* below the global unicast 2000::/3 */
	RESERVED(0x20010db8, 32), /* documentation */
	RESERVED(0x3fff0000, 20), /* documentation */
	RESERVED(0x40000000, 2),  /* these two: above 2000::/3 */
	RESERVED(0x80000000, 1),
};

/* The first 32 bits, padded with zeros. */
static uint32_t leading_word(struct span bytes)
{
	uint32_t word = 0;

#pragma GCC unroll 4
	for (size_t i = 0; i < 4; i++)
		if (i < bytes.len)
			word |= (uint32_t)bytes.at[i] << (24 - 8 * i);
	return word;
}

/* Counts the lower blocks, because the end of a search would be a mispredicted branch. */
static inline uint8_t block_bits_at(const struct reserved_block *blocks, size_t n, uint32_t start)
{
	size_t n_below = 0;

#pragma GCC unroll 16
	for (size_t i = 0; i < n - 1; i++)
		n_below += blocks[i].last < start;
	return start >= blocks[n_below].start ? blocks[n_below].bits : 0;
}

static uint8_t reserved_bits(bool is_v4, uint32_t start)
{
	if (is_v4 && !starts_reserved_v4[start >> 24])
		return 0;
	return is_v4 ? block_bits_at(reserved_v4, ARRAY_LEN(reserved_v4), start)
		     : block_bits_at(reserved_v6, ARRAY_LEN(reserved_v6), start);
}

bool client_ip_is_reserved(struct span ip)
{
	return reserved_bits(ip.len == 4, leading_word(ip)) != 0;
}

uint8_t client_ip_routable_bits(struct span ip)
{
	const struct reserved_block *blocks = ip.len == 4 ? reserved_v4 : reserved_v6;
	size_t n = ip.len == 4 ? ARRAY_LEN(reserved_v4) : ARRAY_LEN(reserved_v6);
	uint32_t start = leading_word(ip);
	int n_shared = 0;

	for (size_t i = 0; i < n; i++)
		n_shared = MAX(n_shared, __builtin_clz((start ^ blocks[i].start) | 1));
	return (uint8_t)(n_shared + 1);
}

struct client_net client_net_of_ecs(uint16_t family, uint8_t source_bits, struct span bytes,
				    const struct addr *resolver)
{
	struct client_net net = { 0 };

	if (source_bits == 0) {
		net = client_net_of_addr(resolver);
		net.from_ecs = true;
		return net;
	}
	uint32_t start = leading_word(bytes), ipv4 = htonl(start);
	if (family == 1) {
		set_client_key(&net, span_of(&ipv4, sizeof(ipv4)));
		net.bits = (uint8_t)(96 + source_bits);
	} else {
		memcpy(net.key, bytes.at, MIN(bytes.len, 16));
		net.bits = source_bits;
	}
	net.from_ecs = true;
	net.source_bits = source_bits;
	uint8_t bits = reserved_bits(net.is_v4, start);
	struct span ip = bits && resolver ? addr_ip(resolver) : SPAN_NONE;
	if (ip.len) {
		net.reserved_bits = bits;
		net.resolver_len = (uint8_t)ip.len;
		memcpy(net.resolver, ip.at, ip.len);
	}
	return net;
}

bool client_net_parse(const char *client, const char *resolver, struct client_net *ret_client)
{
	struct addr from;
	struct prefix subnet;

	if (!resolver && client && addr_parse_ip(span_str(client), &from))
		return client_net_parse(NULL, client, ret_client);
	if (resolver && !addr_parse_ip(span_str(resolver), &from))
		return false;
	if (!client) {
		if (resolver)
			*ret_client = client_net_of_addr(&from);
		return resolver != NULL;
	}
	if (!prefix_parse(span_str(client), &subnet) || (!resolver && subnet.bits == 0))
		return false;
	if (!resolver) /* the subnet stands in for it */
		from = addr_from_ip(span_of(subnet.ip, subnet.len), 0);
	*ret_client = client_net_of_ecs(subnet.len == 4 ? 1 : 2, subnet.bits,
					span_of(subnet.ip, (subnet.bits + 7u) / 8), &from);
	return true;
}
