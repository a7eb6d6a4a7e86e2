/* SPDX-License-Identifier: Apache-2.0
 *
 * srv_record: a name server's answer to a question for SRV records: which hosts serve, at which
 * ports, and who first (RFC 2782). Any thread.
 */
#pragma once

#include "core/base/span.h"

enum { SRV_TARGET_BYTES = 256, SRV_TYPE = 33, SRV_CLASS = 1 /* the Internet */ };

struct srv_record {
	uint16_t priority; /* the lowest first */
	uint16_t weight;   /* the share among those of one priority */
	uint16_t port;
	char target[SRV_TARGET_BYTES]; /* a host's name without a dot at its end; "": no such
					  service */
};

struct srv_answer {
	struct srv_record *records; /* owned by the caller: free() */
	size_t n_records;           /* at most what a message has room for, some 3,600 */
	uint32_t ttl_s;             /* the least; 0 without records */
};
/* `message`: as it came. What else it answers is passed over. Errors: -EPROTO (malformed, or a
 * target that is no host's name), -ENOMEM. */
int srv_parse(struct span message, struct srv_answer *ret_answer);
