/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_sign: signs a zone while it is built (RFC 4035 2): adds DNSKEYs, the NSEC or NSEC3 chain,
 * and RRSIGs. Blocks; a large zone is signed by several threads.
 */
#pragma once

#include "gtm/dnssec/rrsig.h"
#include "gtm/zone/zone.h"

/* Nonexistent names are denied by records signed with the zone, or at query time
 * (online_nsec_sign.h) by minimally covering NSEC records (RFC 4470) or compact denial (RFC 9824).
 */
enum sign_online { SIGN_AHEAD, SIGN_MINIMAL, SIGN_COMPACT };

struct zone_signer {
	const struct dnskeys *keys; /* with roles assigned */
	uint32_t key_ttl_s;         /* of DNSKEY, CDS and CDNSKEY */
	uint32_t max_ttl_s;         /* assumed by the keys' times; 0: no limit */
	uint16_t denial_type;       /* DNS_TYPE_NSEC, or DNS_TYPE_NSEC3 (RFC 9276 3.1) */
	enum sign_online online;    /* NSEC only */
	int64_t now_s;              /* Unix time */
	uint32_t validity_s;        /* of signatures; jitter takes off up to an eighth */
	const struct zone *old;   /* optional; signatures of unchanged RRsets are reused if at least
				     half of their validity remains */
	struct sig_store *store;  /* optional; reused like `old`, after a restart */
	size_t *ret_n_made;       /* optional; the number of new signatures */
	bool bumps_serial;        /* for secondaries: zone_resign() sets a new serial */
	uint32_t first_serial;    /* the zone file's serial, for bumps_serial */
	const _Atomic bool *stop; /* optional; true cancels the signing */
};

/* A zone_sign_fn; `signer` is a struct zone_signer. Errors: -ENOMEM, -EIO (OpenSSL), -ECANCELED. */
int zone_sign(struct zone_builder *builder, struct zone_errors *errors, const void *signer);
