/* SPDX-License-Identifier: Apache-2.0
 *
 * rrsig: builds RRSIG records: their validity period, the signed data and the signature.
 */
#include "gtm/dnssec/rrsig.h"

#include <ldns/ldns.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "gtm/dnssec/zone_sign.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum { BACKDATE_S = 3600 /* resolvers' clocks may be behind */ };

/* Expiry times are jittered, so that renewals do not all fall due together. */
struct rrsig_params zone_signer_params(const struct zone_signer *signer, const struct dnskey *key,
				       struct span zone, struct span name)
{
	uint32_t jitter_s = signer->validity_s / 8 + 1;

	return (struct rrsig_params){
		.key = key,
		.zone = zone,
		.begins_s = (uint32_t)signer->now_s - BACKDATE_S,
		.ends_s = (uint32_t)signer->now_s + signer->validity_s -
			  (uint32_t)(hash_fixed(name, 0) % jitter_s),
	};
}

bool rrsig_key_signs(const struct dnskey *key, uint16_t type)
{
	bool is_key = type == DNS_TYPE_DNSKEY || type == DNS_TYPE_CDS || type == DNS_TYPE_CDNSKEY;

	return is_key ? key->signs_keys : key->signs_data;
}

/* Excludes the root and a wildcard's "*" (RFC 4034 3.1.3). */
static uint8_t count_labels(struct span name)
{
	uint8_t n = 0;

	if (span_starts(name, SPAN_LIT("\1*")))
		name = wire_parent(name);
	for (; name.len > 1; name = wire_parent(name))
		n++;
	return n;
}

size_t rrsig_head(const struct rrsig_params *by, const struct rrset *set, uint8_t head[RRSIG_MAX])
{
	wire_put_u16(head, set->type);
	head[2] = by->key->algorithm;
	head[3] = count_labels(set->name);
	wire_put_u32(head + 4, set->ttl_s);
	wire_put_u32(head + RRSIG_ENDS_AT, by->ends_s);
	wire_put_u32(head + RRSIG_BEGINS_AT, by->begins_s);
	wire_put_u16(head + 16, by->key->tag);
	memcpy(head + RRSIG_HEAD, by->zone.at, by->zone.len);
	return RRSIG_HEAD + by->zone.len;
}

/* RFC 4034 3.1.8.1 */
static void add_signed_record(struct buf *out, const struct rrset *set, struct span rdata)
{
	uint8_t head[10];

	wire_put_u16(head, set->type);
	wire_put_u16(head + 2, 1);
	wire_put_u32(head + 4, set->ttl_s);
	wire_put_u16(head + 8, (uint32_t)rdata.len);
	buf_add(out, set->name);
	buf_add(out, span_of(head, sizeof(head)));
	buf_add(out, rdata);
}

/* Writes dnskey_signature_len() bytes. Errors: -EIO from OpenSSL, -ENOMEM. */
static int dnskey_sign(const struct dnskey *key, struct span bytes, uint8_t *ret_signature)
{
	size_t len = dnskey_signature_len(key);
	ldns_buffer input;

	ldns_buffer_new_frm_data(&input, bytes.at, bytes.len);
	if (!ldns_buffer_status_ok(&input))
		return err_new(-ENOMEM);
	ldns_buffer_set_position(&input, bytes.len); /* ldns signs up to the position */
	ldns_rdf *signature = ldns_sign_public_buffer(&input, key->secret);
	free(ldns_buffer_begin(&input));
	if (!signature || ldns_rdf_size(signature) != len) {
		ldns_rdf_deep_free(signature);
		return err_new(-EIO);
	}
	memcpy(ret_signature, ldns_rdf_data(signature), len);
	ldns_rdf_deep_free(signature);
	return 0;
}

int rrsig_sign(const struct rrsig_params *by, const struct rrset *set, struct buf *scratch,
	       uint8_t ret_rdata[RRSIG_MAX], size_t *ret_len)
{
	size_t len = rrsig_head(by, set, ret_rdata);

	buf_reset(scratch);
	buf_add(scratch, span_of(ret_rdata, len));
	for (size_t i = 0; i < set->n; i++)
		add_signed_record(scratch, set, set->rdata[i]);
	if (scratch->failed)
		return err_new(-ENOMEM);
	*ret_len = len + dnskey_signature_len(by->key);
	return err_pass(dnskey_sign(by->key, buf_span(scratch), ret_rdata + len));
}

/* RFC 4034 3.1.5: times are counted modulo 2^32. */
int64_t rrsig_expiry_s(uint32_t begins_s, uint32_t ends_s, int64_t now_s)
{
	if ((int32_t)((uint32_t)now_s - begins_s) < 0)
		return 0;
	return now_s + (int32_t)(ends_s - (uint32_t)now_s);
}

void rrsig_read(const uint8_t *rdata, struct span zone, const struct dnskey *key,
		struct rrsig_value *value)
{
	value->begins_s = wire_get_u32(rdata + RRSIG_BEGINS_AT);
	value->ends_s = wire_get_u32(rdata + RRSIG_ENDS_AT);
	memcpy(value->signature, rdata + RRSIG_HEAD + zone.len, dnskey_signature_len(key));
}

int rrsig_id(const struct dnskey *key, struct span zone, const struct rrset *set,
	     struct buf *scratch, uint8_t ret_id[RRSIG_ID])
{
	const struct rrsig_params by = { .key = key, .zone = zone };
	uint8_t head[RRSIG_MAX], hash[CRYPTO_HASH_BYTES];
	size_t len = rrsig_head(&by, set, head);

	buf_reset(scratch);
	buf_add(scratch, span_of(key->rdata, key->rdata_len));
	buf_add(scratch, span_of(head, len));
	for (size_t i = 0; i < set->n; i++)
		add_signed_record(scratch, set, set->rdata[i]);
	int r = scratch->failed ? err_new(-ENOMEM) : crypto_sha256(buf_span(scratch), hash);
	if (r == 0)
		memcpy(ret_id, hash, RRSIG_ID);
	return err_pass(r);
}
