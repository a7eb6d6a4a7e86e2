/* SPDX-License-Identifier: Apache-2.0
 *
 * update_rdata: validates and compares the uncompressed RDATA of dynamic records. Any thread.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/rrset_edit.h"

enum {
	/* Of an RRset that an update adds to: its RDATA, plus 12 bytes per record. The rest of a
	 * message is left for names and signatures. */
	UPDATE_MAX_RRSET_BYTES = 60000,
};

/* False for meta types such as ANY and OPT, and for RRSIG, NSEC, NSEC3 and NSEC3PARAM. */
bool update_type_is_storable(uint16_t type);
/* True for the types that a signer generates, and for DNSKEY, CDS and CDNSKEY. False for DS. */
bool update_type_is_dnssec(uint16_t type);
/* True if a name can have only one record of the type. */
bool update_type_is_singleton(uint16_t type);

/* True if the type is storable and the data is well-formed. The zone builder and the signer accept
 * such a record. The zone file parser is more lenient, so a file's record may fail this check.
 * Journals and replication depend on it, so a new record must also pass rdata_check(). */
bool update_rdata_is_valid(uint16_t type, struct span rdata);
/* Orders RDATA, ignoring the case of names in it, as the zone builder does (RFC 4343 3). */
int update_rdata_compare(uint16_t type, struct span a, struct span b);
static inline bool update_rdata_equal(uint16_t type, struct span a, struct span b)
{
	return update_rdata_compare(type, a, b) == 0;
}
/* Replaces the serial in a copy of a one-record SOA RRset. Errors: -ENOMEM. */
int update_soa_set_serial(struct rrset_edit *soa, uint32_t serial, struct arena *arena);
