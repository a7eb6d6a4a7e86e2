/* SPDX-License-Identifier: Apache-2.0
 *
 * rekey: copies all records that the signer did not generate into a new builder, and signs them.
 */
#include "gtm/dnssec/rekey.h"

#include "core/base/error.h"
#include "core/log/log.h"
#include "gtm/zone/zone_build.h"

struct rekeying {
	const struct zone *zone;
	const struct dnskeys *before;
};

/* The zone file may have its own DNSKEY, CDS and CDNSKEY records. */
static bool is_made_by_us(uint16_t type, struct span rdata, void *arg)
{
	const struct rekeying *rekeying = arg;
	uint8_t ds[DNSKEY_DS];

	if (type != DNS_TYPE_DNSKEY && type != DNS_TYPE_CDS && type != DNS_TYPE_CDNSKEY)
		return zone_type_is_made(type);
	for (size_t i = 0; i < rekeying->before->n; i++) {
		const struct dnskey *key = &rekeying->before->keys[i];
		struct span own = span_of(key->rdata, key->rdata_len);
		if (type == DNS_TYPE_CDS && dnskey_ds(key, zone_name(rekeying->zone), ds) == 0)
			own = span_of(ds, sizeof(ds));
		if (span_eq(rdata, own))
			return true;
	}
	return false;
}

static void on_fault(struct zone_place place, const char *why, void *arg)
{
	const struct rekeying *rekeying = arg;
	char name[1024];

	(void)place;
	LOG_ERROR("dnssec.sign",
		  kv_str("zone", zone_name_to_text(zone_name(rekeying->zone), name, sizeof(name))),
		  kv_str("reason", why));
}

static int rekey(const struct zone *zone, const struct rekey_source *source,
		 const struct zone_signer *signer, size_t n_steer, struct zone **ret_zone)
{
	struct rekeying rekeying = { zone, source->before };
	struct zone_signer own = *signer;
	struct zone_builder *builder;
	int r = zone_builder_new(zone_name(zone), &builder);

	if (r < 0)
		return err_pass(r);
	r = zone_builder_add_zone(builder, zone, is_made_by_us, &rekeying);
	for (size_t i = 0; r == 0 && i < n_steer; i++) {
		uint8_t name[ZONE_MAX_NAME];
		size_t len = zone_name_from_text(source->steer[i].name, name);
		r = zone_builder_steer(builder, span_of(name, len), &source->steer[i].steered);
	}
	if (r < 0) {
		zone_builder_free(builder);
		return err_pass(r);
	}
	own.old = zone;
	zone_builder_sign_by(builder, zone_sign, &own);
	return err_pass(zone_builder_finish(builder, on_fault, &rekeying, ret_zone));
}

int zone_rekey(const struct zone *zone, const struct rekey_source *source,
	       const struct zone_signer *signer, struct zone **ret_zone)
{
	const struct zone *plain = zone_plain(zone);
	struct zone *fresh, *fresh_plain;
	int r = rekey(zone, source, signer, source->n_steer, &fresh);

	if (r == 0 && plain != zone) {
		r = rekey(plain, source, signer, 0, &fresh_plain);
		if (r < 0)
			zone_free(fresh);
		else
			zone_give_plain(fresh, fresh_plain);
	}
	if (r == 0)
		*ret_zone = fresh;
	return err_pass(r);
}
