/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_frame: AF_XDP bypasses the IP stack, so its checks of lengths, checksums and source addresses
 * are repeated here. All fields have fixed offsets, so one length check covers them.
 */
#include "gtm/transport/xdp_frame.h"

#include <net/ethernet.h>
#include <netinet/ip.h>

#include "core/base/obj.h"
#include "gtm/zone/wire.h"

enum {
	V4_HEADER_BYTES = FRAME_V4_UDP_AT - FRAME_IP_AT,
	V4_LENGTH_AT = 16,
	V4_CHECKSUM_AT = 24,
	V6_LENGTH_AT = 18,
	UDP_LENGTH_AT = 4,
	UDP_CHECKSUM_AT = 6,
	CHECKSUM_VALID = 0xffff,
};

/* ---- the Internet checksum (RFC 1071) ---- */

/* Adds words as they are in memory. checksum_fold() corrects the byte order. */
static inline uint64_t checksum_add(uint64_t sum, const uint8_t *at, size_t len)
{
	uint64_t words;
	uint16_t word;

	for (; len >= sizeof(words); at += sizeof(words), len -= sizeof(words)) {
		memcpy(&words, at, sizeof(words));
		sum += (words >> 32) + (uint32_t)words;
	}
	for (; len >= sizeof(word); at += sizeof(word), len -= sizeof(word)) {
		memcpy(&word, at, sizeof(word));
		sum += word;
	}
	return len ? sum + htons((uint16_t)(*at << 8)) : sum;
}

static uint16_t checksum_fold(uint64_t sum)
{
	sum = (sum >> 32) + (sum >> 16 & 0xffff) + (sum & 0xffff);
	sum = (sum >> 16) + (sum & 0xffff);
	return ntohs((uint16_t)((sum >> 16) + sum));
}

/* In both IP versions, the source and destination addresses directly precede the UDP header. */
static inline uint64_t pseudo_header_sum(const uint8_t *udp, size_t ip_len, size_t udp_len)
{
	return checksum_add((uint64_t)htons(IPPROTO_UDP) + htons((uint16_t)udp_len),
			    udp - 2 * ip_len, 2 * ip_len);
}

static uint16_t ipv4_header_sum(const uint8_t *frame)
{
	return checksum_fold(checksum_add(0, frame + FRAME_IP_AT, V4_HEADER_BYTES));
}

/* ---- queries ---- */

/* A sender behind veth or virtio offloads the checksum, and no hardware completes it. The field
 * then holds the sum of the pseudo-header. */
static inline bool udp_checksum_is_valid(const uint8_t *udp, size_t ip_len, size_t udp_len)
{
	uint16_t field = wire_get_u16(udp + UDP_CHECKSUM_AT);
	uint64_t pseudo = pseudo_header_sum(udp, ip_len, udp_len);

	if (field == 0) /* no checksum, which only IPv4 allows */
		return ip_len == sizeof(struct in_addr);
	return checksum_fold(checksum_add(pseudo, udp, udp_len)) == CHECKSUM_VALID ||
	       checksum_fold(pseudo) == field;
}

/* `ip_end` is the end of the IP packet. Ethernet padding may follow it. */
static inline bool parse_udp_header(struct span frame, size_t udp_at, size_t ip_end, size_t ip_len,
				    struct xdp_datagram *datagram)
{
	const uint8_t *udp = frame.at + udp_at;
	size_t udp_len = wire_get_u16(udp + UDP_LENGTH_AT);

	if (ip_end > frame.len || udp_len < FRAME_UDP_BYTES || udp_at + udp_len > ip_end)
		return false;
	datagram->headers = span_of(frame.at, udp_at + FRAME_UDP_BYTES);
	datagram->payload = span_of(udp + FRAME_UDP_BYTES, udp_len - FRAME_UDP_BYTES);
	return wire_get_u16(udp) != 0 && memcmp(udp - 2 * ip_len, udp - ip_len, ip_len) != 0 &&
	       udp_checksum_is_valid(udp, ip_len, udp_len);
}

static bool parse_ipv4_frame(struct span frame, struct xdp_datagram *datagram)
{
	struct sockaddr_in *from = &datagram->from.v4;
	const size_t ip_len = sizeof(from->sin_addr);

	if (frame.at[FRAME_IP_AT] != FRAME_V4_NO_OPTIONS ||
	    frame.at[FRAME_V4_PROTOCOL_AT] != IPPROTO_UDP ||
	    wire_get_u16(frame.at + FRAME_V4_FRAGMENT_AT) & FRAME_V4_FRAGMENT_MASK ||
	    ipv4_header_sum(frame.at) != CHECKSUM_VALID)
		return false;
	datagram->from.len = sizeof(*from);
	*from = (struct sockaddr_in){ .sin_family = AF_INET };
	memcpy(&from->sin_addr, frame.at + FRAME_V4_DESTINATION_AT - ip_len, ip_len);
	memcpy(&from->sin_port, frame.at + FRAME_V4_UDP_AT, sizeof(from->sin_port));
	uint32_t source = ntohl(from->sin_addr.s_addr);
	if (source == INADDR_ANY || source == INADDR_BROADCAST || IN_MULTICAST(source) ||
	    source >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET)
		return false;
	return parse_udp_header(frame, FRAME_V4_UDP_AT,
				(size_t)FRAME_IP_AT + wire_get_u16(frame.at + V4_LENGTH_AT), ip_len,
				datagram);
}

/* ::/64 has the unspecified, loopback and IPv4-mapped addresses. ff00::/8 is multicast. */
static bool is_ipv6_unicast(const uint8_t *ip)
{
	static const uint8_t zeros[8];

	return ip[0] != 0xff && memcmp(ip, zeros, sizeof(zeros)) != 0;
}

static bool parse_ipv6_frame(struct span frame, struct xdp_datagram *datagram)
{
	struct sockaddr_in6 *from = &datagram->from.v6;
	const size_t ip_len = sizeof(from->sin6_addr);
	const uint8_t *destination = frame.at + FRAME_V6_DESTINATION_AT;

	if (frame.len < FRAME_V6_UDP_AT + FRAME_UDP_BYTES || frame.at[FRAME_IP_AT] >> 4 != 6 ||
	    frame.at[FRAME_V6_PROTOCOL_AT] != IPPROTO_UDP || !is_ipv6_unicast(destination) ||
	    !is_ipv6_unicast(destination - ip_len))
		return false;
	datagram->from.len = sizeof(*from);
	*from = (struct sockaddr_in6){ .sin6_family = AF_INET6 };
	memcpy(&from->sin6_addr, destination - ip_len, ip_len);
	memcpy(&from->sin6_port, frame.at + FRAME_V6_UDP_AT, sizeof(from->sin6_port));
	return parse_udp_header(frame, FRAME_V6_UDP_AT,
				(size_t)FRAME_V6_UDP_AT + wire_get_u16(frame.at + V6_LENGTH_AT),
				ip_len, datagram);
}

bool xdp_frame_parse(struct span frame, struct xdp_datagram *ret_datagram)
{
	/* The response goes to the source MAC address, which must not be a group address. */
	if (frame.len < FRAME_V4_UDP_AT + FRAME_UDP_BYTES || frame.at[ETH_ALEN] & 1)
		return false;
	uint16_t ethertype = wire_get_u16(frame.at + FRAME_ETHERTYPE_AT);
	if (ethertype == ETHERTYPE_IP)
		return parse_ipv4_frame(frame, ret_datagram);
	return ethertype == ETHERTYPE_IPV6 && parse_ipv6_frame(frame, ret_datagram);
}

/* ---- responses ---- */

/* Copies two adjacent fields of `len` bytes each, in reverse order. */
static inline void copy_swapped(uint8_t *to, const uint8_t *from, size_t len)
{
	memcpy(to, from + len, len);
	memcpy(to + len, from, len);
}

static inline void write_addresses_and_udp(uint8_t *udp, const uint8_t *query_udp, size_t ip_len,
					   uint16_t udp_len)
{
	copy_swapped(udp - 2 * ip_len, query_udp - 2 * ip_len, ip_len);
	copy_swapped(udp, query_udp, sizeof(in_port_t));
	wire_put_u16(udp + UDP_LENGTH_AT, udp_len);
	wire_put_u16(udp + UDP_CHECKSUM_AT, 0);
	uint16_t sum = checksum_fold(
		checksum_add(pseudo_header_sum(query_udp, ip_len, udp_len), udp, udp_len));
	/* A checksum of 0 is sent as all ones (RFC 768). */
	wire_put_u16(udp + UDP_CHECKSUM_AT, sum == 0xffff ? sum : (uint16_t)~sum);
}

void xdp_frame_write_headers(struct span query_headers, uint8_t *out, size_t payload_len)
{
	/* The IP headers up to the addresses. As on sockets, IPv4 has the DF flag and no ID. */
	static const uint8_t ipv4[12] = { FRAME_V4_NO_OPTIONS, [6] = IP_DF >> 8, [8] = IPDEFTTL,
					  IPPROTO_UDP };
	static const uint8_t ipv6[8] = { 6 << 4, [6] = IPPROTO_UDP, IPDEFTTL };
	const uint8_t *query = query_headers.at;
	size_t udp_at = query_headers.len - FRAME_UDP_BYTES;
	uint16_t udp_len = (uint16_t)(FRAME_UDP_BYTES + payload_len);

	copy_swapped(out, query, ETH_ALEN);
	memcpy(out + FRAME_ETHERTYPE_AT, query + FRAME_ETHERTYPE_AT, ETHER_TYPE_LEN);
	if (udp_at == FRAME_V6_UDP_AT) {
		memcpy(out + FRAME_IP_AT, ipv6, sizeof(ipv6));
		wire_put_u16(out + V6_LENGTH_AT, udp_len);
		write_addresses_and_udp(out + udp_at, query + udp_at, sizeof(struct in6_addr),
					udp_len);
		return;
	}
	memcpy(out + FRAME_IP_AT, ipv4, sizeof(ipv4));
	wire_put_u16(out + V4_LENGTH_AT, (uint16_t)(V4_HEADER_BYTES + udp_len));
	write_addresses_and_udp(out + udp_at, query + udp_at, sizeof(struct in_addr), udp_len);
	wire_put_u16(out + V4_CHECKSUM_AT, (uint16_t)~ipv4_header_sum(out));
}
