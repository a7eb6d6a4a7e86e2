/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_reply: validates a resolver's response, and reads the records that answer its question. Any
 * thread.
 */
#pragma once

#include "core/base/cursor.h"
#include "core/base/obj.h" /* must precede <arpa/nameser.h>, which also defines MIN */

enum { DNS_REPLY_NAME_BYTES = 1025 }; /* of a buffer for a name as text */
enum { DNS_REPLY_MAX_CNAMES = 16, DNS_REPLY_NEGATIVE_TTL_S = 30 /* without an SOA */ };

struct dns_reply {
	struct span message; /* borrowed */
	uint16_t type;       /* of the question */
	bool is_nxdomain;
	bool is_from_fallback; /* set by name_servers: not from the first server in the list */
	size_t n_records;
	uint32_t ttl_s;        /* the lowest, with those of CNAME records and of RFC 2308 5 */
	struct cursor answers; /* the unread part of the answer section */
	char name[DNS_REPLY_NAME_BYTES]; /* the end of the CNAME chain */
};

/* Errors: -EIO (an RCODE other than NOERROR and NXDOMAIN), -EPROTO (malformed, or a referral). */
int dns_reply_parse(struct span message, struct dns_reply *ret_reply);
/* Reads the next record of the queried type. False after the last. */
bool dns_reply_next(struct dns_reply *reply, struct span *ret_rdata);
/* Expands the name that fills `bytes`, a part of the message, without a final dot. */
bool dns_reply_name(const struct dns_reply *reply, struct span bytes, char *ret_name);
