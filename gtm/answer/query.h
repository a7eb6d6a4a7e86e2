/* SPDX-License-Identifier: Apache-2.0
 *
 * query: a DNS query as it came (RFC 1035 4, 6891, 7871), read strictly. Any thread.
 */
#pragma once

#include "gtm/proximity/client_subnet.h"
#include "gtm/zone/zone.h"

enum { DNS_HEAD = 12, DNS_MAX_UDP = 1232, DNS_MIN_UDP = 512 };

enum { /* RFC 1035 4.1.1, 2136 2.2, 6891 9 */
       RCODE_NOERROR = 0,
       RCODE_FORMERR = 1,
       RCODE_SERVFAIL = 2,
       RCODE_NXDOMAIN = 3,
       RCODE_NOTIMP = 4,
       RCODE_REFUSED = 5,
       RCODE_YXDOMAIN = 6,
       RCODE_NOTAUTH = 9,
       RCODE_BADVERS = 16,
};

enum { CLASS_IN = 1, CLASS_CH = 3 };

struct query {
	uint16_t id;
	uint16_t type, class;
	uint16_t udp_bytes;    /* what the asker takes: 512 without EDNS */
	uint16_t signature_at; /* where its TSIG record begins in `packet`; 0: it is not signed */
	uint8_t opcode;
	uint8_t name_len; /* 0: no question could be read */
	bool recursion_desired;
	bool has_edns, wants_dnssec;
	bool takes_compact; /* it knows a denial by its NSEC, whatever the code (RFC 9824 5.1) */
	bool has_ecs, wants_nsid;
	bool wants_padding, wants_keepalive; /* RFC 7830, 7828 */
	bool shall_leave;   /* not of the packet: its connection is about to be closed */
	struct span cookie; /* RFC 7873; empty: none; else the client's part at least */
	uint8_t ecs_source_bits;
	uint16_t ecs_family;
	uint32_t their_serial; /* of IXFR: what the asker has (RFC 1995 3) */
	struct span packet;    /* as the next three borrowed from whoever has it */
	struct span ecs_bytes;
	struct span asked;           /* the name as it came, its case kept */
	uint8_t name[ZONE_MAX_NAME]; /* the same in lower case */
};

enum query_outcome {
	QUERY_OK = 0,
	QUERY_IGNORE = 1, /* no query at all, or a response: silence */
	QUERY_FORMERR = 2,
	QUERY_NOTIMP = 3,
	QUERY_BADVERS = 4,
	QUERY_NOTIFY = 6,       /* a primary says that the zone has changed (RFC 1996) */
	QUERY_COOKIE_ALONE = 5, /* no question, but a cookie to be had (RFC 7873 5.4) */
	QUERY_NOTAUTH = 7,      /* signed with what is not ours: tsig.c knows */
};
/* *ret_query is filled as far as it could be read, but for QUERY_IGNORE. */
enum query_outcome query_parse(struct span packet, struct query *ret_query);
