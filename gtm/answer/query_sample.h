/* SPDX-License-Identifier: Apache-2.0
 *
 * query_sample: what a worker keeps of a query for rollout prediction, and its replay.
 */
#pragma once

#include "gtm/answer/answer.h"

/* Only the used part of `name` is stored. */
struct query_sample {
	struct sockaddr_in6 from;  /* or a sockaddr_in */
	uint16_t type, ecs_family; /* 0: no client subnet */
	uint8_t transport, ecs_bits, name_len;
	uint8_t ecs[16], name[ZONE_MAX_NAME];
};

/* How steering answered a replayed query. */
struct answer_trace {
	int32_t steered;  /* the last steered name of the chain, or ZONE_NO_STEER */
	int region;       /* as in struct steer_answer */
	bool is_unusable; /* the null address, or a geofence that fails open, anywhere in the chain
			   */
	const struct zone *zone;
	const struct rrset_wire *alias; /* the ALIAS record in `zone` that answered; NULL: none */
};

struct replayed_answer {
	const struct zone *zone; /* NULL: none has the name */
	unsigned rcode;
	bool is_negative, is_referral;
	bool has_type;            /* a record of the query's type, not only a CNAME */
	uint64_t digest, ttl_sum; /* of the answer or the referral, in any order */
	struct answer_trace trace;
	uint8_t cname_len, cname[ZONE_MAX_NAME]; /* the target of the last CNAME */
	uint8_t scope_bits;                      /* of the client subnet */
	size_t len; /* of the response in `scratch`, which has no OPT record; 0: no zone answered */
};

struct dns_response;
void query_sample_add(const struct dns_response *a, uint32_t key);
/* Answers without DNSSEC records, and counts and logs nothing. `ctx` needs only zones, steer and
 * aliases. `scratch` has ANSWER_MAX bytes. Any thread. */
struct replayed_answer query_sample_replay(const struct query_sample *sample,
					   struct answer_context ctx, uint8_t *scratch);
/* With signatures. Only for the SOA or DNSKEY records of a zone, which are never signed online. */
struct replayed_answer query_sample_replay_signed(const struct query_sample *sample,
						  struct answer_context ctx, uint8_t *scratch);
