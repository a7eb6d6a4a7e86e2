/* SPDX-License-Identifier: Apache-2.0
 *
 * addr: IPv4, IPv6 and unix socket addresses, and IP prefixes (CIDR). Plain values; any thread.
 */
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "core/base/span.h"

struct addr {
	socklen_t len; /* 0: none */
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
		struct sockaddr_un un;
	};
};

/* For "[2001:db8::1]:65535" or "unix:/run/x.sock", and for an IP without a port. */
enum { ADDR_TEXT_MAX = 128, IP_TEXT_MAX = 64 };
enum { ADDR_UNIX_PATH_MAX = 107 }; /* sun_path, without its NUL */

/* Parses `192.0.2.1:80`, `[::1]:443` or `unix:/run/x.sock`. The port is required. */
bool addr_parse(struct span text, struct addr *ret_addr);
/* Parses an IP without a port: `192.0.2.1`, `2001:db8::1` or `[::1]`. The port is set to 0. */
bool addr_parse_ip(struct span text, struct addr *ret_addr);
/* An IPv4 peer of a dual-stack socket becomes a plain IPv4 address. */
struct addr addr_from_sockaddr(const struct sockaddr *sa, socklen_t len);
/* `ip` has 4 or 16 bytes in network order. Any other length gives an empty address. */
struct addr addr_from_ip(struct span ip, uint16_t port);

/* Formats into `text` (ADDR_TEXT_MAX) as addr_parse() reads it, except for "-" if empty and ":PORT"
 * if dual-stack. Returns `text`. */
const char *addr_text(const struct addr *addr, char *text);
/* Formats into `text` (IP_TEXT_MAX) without the port; "unix" for a unix socket. */
const char *addr_ip_text(const struct addr *addr, char *text);
uint16_t addr_port(const struct addr *addr); /* 0 for unix */
void addr_set_port(struct addr *addr, uint16_t port);
/* The 4 or 16 bytes, borrowed from `addr`; 4 for an IPv4-mapped address; empty for unix. */
struct span addr_ip(const struct addr *addr);
bool addr_eq(const struct addr *a, const struct addr *b); /* address and port */
bool addr_ip_eq(const struct addr *a, const struct addr *b);
bool addrs_have_ip(const struct addr *addrs, size_t n, const struct addr *addr);
bool addr_is_loopback(const struct addr *addr); /* true for unix */
bool addr_is_any(const struct addr *addr);      /* 0.0.0.0 or :: */
struct addr addr_any(int family, uint16_t port);
/* What `:PORT` listens on: one socket for IPv4 and IPv6, or 0.0.0.0 if the kernel has no IPv6. The
 * dual-stack address is stored as ::ffff:0.0.0.0, which no IPv6-only socket can be bound to. The
 * parsers read that text as 0.0.0.0. */
struct addr addr_all_interfaces(uint16_t port);
bool addr_is_dual_stack(const struct addr *addr);
/* Whether listeners on both would get the same clients: equal, or `:80` and `[::]:80`. */
bool addr_shares_socket(const struct addr *a, const struct addr *b);
/* Anonymizes an address: the first one of its /24 or /48. A unix address is unchanged. */
struct addr addr_network(const struct addr *addr);

/* `len` gives the address family. Bits after the first `bits` are zero. */
struct prefix {
	uint8_t ip[16];
	uint8_t len;  /* 4 or 16; 0: none */
	uint8_t bits; /* 0 to 32 or 128 */
};
enum { PREFIX_TEXT_MAX = 64 };

/* Parses `10.0.0.0/8`, `2001:db8::/32`, or a single IP. False if host bits are set. */
bool prefix_parse(struct span text, struct prefix *ret_prefix);
/* The first `bits` of an address; `bits` is capped at the family's width. */
struct prefix prefix_of(const struct addr *addr, uint8_t bits);
struct prefix prefix_cut(struct prefix prefix, uint8_t bits);
bool prefix_has(const struct prefix *prefix, const struct addr *addr);
bool prefixes_have(const struct prefix *prefixes, size_t n, const struct addr *addr); /* any */
bool prefix_covers(const struct prefix *wide, const struct prefix *narrow);
const char *prefix_text(const struct prefix *prefix, char *text); /* PREFIX_TEXT_MAX */
