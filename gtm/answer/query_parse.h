/* SPDX-License-Identifier: Apache-2.0
 *
 * query_parse: the strict parser of DNS queries (RFC 1035 4, 6891, 7871). Any thread.
 */
#pragma once

#include "gtm/proximity/client_net.h"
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
       RCODE_YXRRSET = 7,
       RCODE_NXRRSET = 8,
       RCODE_NOTAUTH = 9,
       RCODE_NOTZONE = 10,
       RCODE_BADVERS = 16,
};
/* For logs: "NOERROR", "REFUSED" and so on, or "other". */
const char *dns_rcode_text(unsigned rcode);

enum { OPCODE_QUERY = 0, OPCODE_NOTIFY = 4, OPCODE_UPDATE = 5 };
enum { CLASS_IN = 1, CLASS_CH = 3, CLASS_REPLICATION = 65280 /* private use: between GTMs */ };
enum { FLAG_QR = 0x8000, FLAG_AA = 0x0400, FLAG_TC = 0x0200, FLAG_RD = 0x0100 };
enum { FLAG_DO = 0x8000, FLAG_CO = 0x4000 }; /* in the OPT; CO: RFC 9824 5.1 */
enum {
	OPTION_NSID = 3,
	OPTION_ECS = 8,
	OPTION_EXPIRE = 9,
	OPTION_COOKIE = 10,
	OPTION_KEEPALIVE = 11,
	OPTION_PADDING = 12,
	OPTION_EDE = 15,
};

struct query {
	uint16_t id;
	uint16_t type, class;
	uint16_t udp_bytes;    /* the client's UDP payload size: 512 without EDNS */
	uint16_t signature_at; /* offset of the TSIG record in `packet`; 0: unsigned */
	uint8_t opcode;
	uint8_t name_len; /* 0: no question could be read */
	bool recursion_desired;
	bool has_edns, wants_dnssec;
	bool compact_ok; /* the CO flag: accepts NXDOMAIN with a compact denial (RFC 9824 5.1) */
	bool has_ecs, wants_nsid, wants_expire;
	bool wants_padding, wants_keepalive; /* RFC 7830, 7828 */
	bool is_closing;    /* set by the transport: the connection is about to be closed */
	struct span cookie; /* RFC 7873; empty, or at least the client cookie */
	uint8_t ecs_source_bits;
	uint16_t ecs_family;
	uint32_t ixfr_serial; /* IXFR: the client's version (RFC 1995 3) */
	struct span packet;   /* borrowed, like the next two spans and `cookie` */
	struct span ecs_bytes;
	struct span raw_name;        /* the name in its original case */
	uint8_t name[ZONE_MAX_NAME]; /* in lower case */
};

enum query_outcome {
	QUERY_OK = 0,
	QUERY_IGNORE = 1, /* not a query, or a response: nothing is sent */
	QUERY_FORMERR = 2,
	QUERY_NOTIMP = 3,
	QUERY_BADVERS = 4,
	QUERY_NOTIFY = 6,      /* RFC 1996 */
	QUERY_COOKIE_ONLY = 5, /* no question, only a request for a cookie (RFC 7873 5.4) */
	QUERY_NOTAUTH = 7,     /* TSIG verification failed; not set by the parser */
	QUERY_DEFERRED = 8,    /* UPDATE, or CLASS_REPLICATION; the name is the zone's
				  (deferred_update_queue.h) */
};
/* Fills *ret_query as far as it could be parsed, except for QUERY_IGNORE. */
enum query_outcome query_parse(struct span packet, struct query *ret_query);
