/* SPDX-License-Identifier: Apache-2.0
 *
 * answer_priv: a response under construction, shared by the files that build, limit and count it.
 */
#pragma once

#include "gtm/answer/answer.h"
#include "gtm/zone/wire.h"

/* For a function of the query path that the compiler would call, because it has other callers. */
#define ALWAYS_INLINE inline __attribute__((always_inline))

enum section { SECTION_ANSWER, SECTION_AUTHORITY, SECTION_ADDITIONAL, N_SECTIONS };

/* RFC 8914 4 */
enum extended_error {
	EDE_NONE = 0,
	EDE_NOT_READY = 14,
	EDE_PROHIBITED = 18,
	EDE_NOT_AUTHORITATIVE = 20,
};

struct dns_response {
	const struct answer_context *ctx;
	const struct dns_request *question;
	const struct addr *from;
	const struct tsig_key *key; /* TSIG; NULL: unsigned */
	enum answer_transport transport;
	uint8_t *out;
	size_t len, max_len; /* max_len leaves space for the OPT */
	uint16_t n_records[N_SECTIONS];
	uint16_t flags;
	uint8_t rcode;      /* the upper bits go into the OPT */
	uint8_t scope_bits; /* ECS scope (RFC 7871) */
	enum extended_error ede;
	int32_t *ret_steered; /* gets the index of the steered name, for the query log */
	const char *ede_text; /* cut to fit; NULL: none. With EDE_NONE, it is sent as "Other". */
	bool by_wildcard;     /* any name below has the same answer */
	bool is_negative;     /* NXDOMAIN or NODATA, also at the end of a CNAME chain */
	bool is_compact;      /* NXDOMAIN with a compact denial (RFC 9824 5.1) */
	bool is_yielded;      /* SERVFAIL, so that the resolver queries a fresh GTM */
	bool truncated;       /* a required RRset did not fit; nothing more is added */
};

/* Copies an RRset whose owner name is at offset `owner_at` in the packet. Returns false, and
 * changes nothing, if it does not fit. */
bool answer_put(struct dns_response *a, enum section section, const struct rrset_wire *rrset,
		size_t owner_at);
/* As answer_put(), but truncates the response if the RRset does not fit (RFC 2181 9). */
bool answer_add(struct dns_response *a, enum section section, const struct rrset_wire *rrset,
		size_t owner_at);

const struct zone *find_query_zone(const struct zone_set *zones, const struct query *query);
void add_question(struct dns_response *a);
void write_dns_header(struct dns_response *a);
/* Response rate limiting. Returns false if the response is dropped. */
bool apply_rrl(struct dns_response *a);
void count_response(const struct dns_response *a);
/* Writes to ctx->sinks and ctx->recorder. `answer` is empty if the response was dropped. */
void log_query(const struct answer_context *ctx, const struct dns_request *question,
	       const struct addr *from, enum answer_transport transport, struct span answer,
	       int32_t steered);

void answer_from_zone(struct dns_response *a);
void answer_notify(struct dns_response *a);
/* Answers a QUERY_DEFERRED request that deferred_start() did not take. */
void answer_not_deferred(struct dns_response *a);
/* Answers class CH queries for the server's identity; REFUSED if the value is not configured. */
void answer_chaos(struct dns_response *a);

/* ---- denial of existence ---- */

enum { ANSWER_MAX_PROOFS = 24 }; /* one for each wildcard alias, plus those of a denial */

/* The distinct nodes whose NSEC or NSEC3 records a response needs. */
struct denial_proofs {
	const struct zone *zone; /* NULL: no DO bit, or the zone is unsigned */
	const struct dns_response *answer;
	enum sign_online style; /* unless SIGN_AHEAD, covering records are signed now */
	bool is_missing;        /* online signing failed for one */
	bool claims_name;       /* the proofs claim that the name exists (RFC 9824) */
	size_t n;
	const struct zone_node *deniers[ANSWER_MAX_PROOFS];
};
void proofs_init(struct denial_proofs *proofs, const struct dns_response *a,
		 const struct zone *zone);
/* Proves NXDOMAIN for the name with these `labels`, below its closest encloser. */
void proofs_add_nxdomain(struct denial_proofs *proofs, struct span labels,
			 const struct zone_node *encloser);
/* Proves NODATA, or that a delegation has no DS. */
void proofs_add_nodata(struct denial_proofs *proofs, const struct zone_node *node);
/* Proves NODATA for a steered name, with a node that is not part of the zone. */
void proofs_add_steered(struct denial_proofs *proofs, const struct zone_node *denier);
/* Proves that no name matches more closely than the wildcard. */
void proofs_add_wildcard(struct denial_proofs *proofs, struct span labels,
			 const struct zone_node *wild, bool has_type);
/* Fills the authority section. A missing proof returns false, and sets TC (UDP) or SERVFAIL. */
bool proofs_write(const struct denial_proofs *proofs, struct dns_response *a, size_t zone_at);

/* The maximum size of the OPT record (RFC 6891 6.1.1), and its writer. No-ops without EDNS. */
size_t answer_opt_max_len(const struct dns_response *a);
void answer_add_opt(struct dns_response *a);

/* After add_question(): limits the records to `out_len`, and over UDP to the client's buffer. */
void answer_set_max_len(struct dns_response *a, size_t out_len);
