/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/ds_record.h"

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/small_file.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum { DIGEST_AT = 4, PUBLIC_KEY_AT = 4 };

int dnskey_ds(const struct dnskey *key, struct span zone, uint8_t ret_rdata[DNSKEY_DS])
{
	enum { DIGEST_SHA256 = 2 };
	uint8_t bytes[ZONE_MAX_NAME + DNSKEY_MAX_RDATA];

	memcpy(bytes, zone.at, zone.len);
	memcpy(bytes + zone.len, key->rdata, key->rdata_len);
	wire_put_u16(ret_rdata, key->tag);
	ret_rdata[2] = key->algorithm;
	ret_rdata[3] = DIGEST_SHA256;
	return err_pass(
		crypto_sha256(span_of(bytes, zone.len + key->rdata_len), ret_rdata + DIGEST_AT));
}

json_t *dnskey_ds_json(const struct dnskey *key, struct span zone)
{
	uint8_t rdata[DNSKEY_DS];
	char digest[2 * DNSKEY_DS + 1];

	if (!key->is_for_parent || dnskey_ds(key, zone, rdata) < 0)
		return json_null();
	hex_write(span_of(rdata + DIGEST_AT, DNSKEY_DS - DIGEST_AT), digest);
	return json_sprintf("%u %u %u %s", wire_get_u16(rdata), rdata[2], rdata[3], digest);
}

json_t *dnskey_handover_json(const struct dnskeys *keys, const struct dnskey *key)
{
	char text[CRYPTO_BASE64_BYTES(DNSKEY_MAX_RDATA)];

	if (!key->secret || !key->is_published ||
	    (key->flags & DNSKEY_SEP && !dnskeys_have_csk(keys)))
		return json_null();
	crypto_base64(span_of(key->rdata + PUBLIC_KEY_AT, key->rdata_len - PUBLIC_KEY_AT), text);
	return json_sprintf("%u %u %u %s", key->flags, key->rdata[2], key->algorithm, text);
}
