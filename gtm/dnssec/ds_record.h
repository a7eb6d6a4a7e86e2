/* SPDX-License-Identifier: Apache-2.0
 *
 * ds_record: a key's DS record, for the registrar, for CDS records and for the check of the parent
 * zone. `zone` is in wire form, lower case. Any thread.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/dnssec/dnskey_file_read.h"

enum { DNSKEY_DS = 4 + 32 };

/* Writes the RDATA of the key's SHA-256 DS record (RFC 4509). Errors: -EIO. */
int dnskey_ds(const struct dnskey *key, struct span zone, uint8_t ret_rdata[DNSKEY_DS]);
/* In zone file form: key tag, algorithm, digest type, digest. JSON null if the parent should not
 * publish it, or on an error. The caller owns the result. */
json_t *dnskey_ds_json(const struct dnskey *key, struct span zone);
/* The key's DNSKEY RDATA in zone file form, if another signer must publish it; else JSON null. */
json_t *dnskey_handover_json(const struct dnskeys *keys, const struct dnskey *key);
