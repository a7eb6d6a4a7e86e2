/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_sign: signs a zone whole while it is built (RFC 4035 2): adds its keys, the chain of NSEC or
 * NSEC3 that denies all else, and the signatures. Blocks; a large zone is signed by many threads.
 */
#pragma once

#include "gtm/dnssec/rrsig.h"
#include "gtm/zone/zone.h"

/* When denials of names that are not there are signed: with the zone, or when somebody asks
 * (online_denial.h), by records that cover no more than they have to (RFC 4470), or by one that
 * says that the name is there and has nothing (RFC 9824). */
enum sign_online { SIGN_AHEAD, SIGN_MINIMAL, SIGN_COMPACT };

struct zone_signer {
	const struct dnskeys *keys; /* with roles */
	uint32_t key_ttl_s;         /* of what the zone says of its keys */
	uint32_t max_ttl_s;         /* for which the keys' times are right; 0: any */
	uint16_t denial_type;       /* DNS_TYPE_NSEC, or DNS_TYPE_NSEC3 as RFC 9276 3.1 has it */
	enum sign_online online;    /* with NSEC alone */
	int64_t now_s;              /* since 1970 */
	uint32_t validity_s;        /* of signatures; some end up to an eighth earlier */
	const struct zone
		*old;          /* as it was before: what it has signed and is the same, and good for
				* more than half of its life, is not signed again. NULL: none */
	struct ledger *ledger; /* likewise, of a process before us. NULL: none */
	size_t *ret_n_made;    /* by zone_sign(): how many had to be made; NULL: nobody asks */
	bool numbers; /* others have the zone from us: zone_resign() gives it a new serial */
	uint32_t first_serial;    /* then: its file's */
	const _Atomic bool *stop; /* becomes true when nobody waits any more; NULL: never */
};

/* A signature of a set of that name that is made now. */
struct rrsig_by zone_signer_by(const struct zone_signer *signer, const struct dnskey *key,
			       struct span zone, struct span name);

/* A zone_sign_fn, whose `signer` is a struct zone_signer. Errors: -ENOMEM, -EIO when OpenSSL
 * refuses, -ECANCELED. */
int zone_sign(struct zone_builder *builder, struct zone_faults *faults, const void *signer);
