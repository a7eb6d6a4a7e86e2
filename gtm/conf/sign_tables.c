/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_tables: see the header.
 */
#include "gtm/conf/sign_tables.h"

#include "core/base/error.h"

/* Returns false if the GTM does not sign the name's zone. */
static bool find_whom(const struct gtm_seal *seal, size_t name, uint8_t wire[ZONE_MAX_NAME],
		      struct sign_whom *ret_whom)
{
	const struct gtm_plan *plan = seal->plan;
	const struct zone *zone = zone_set_at(seal->zones, plan->steering.zone_of_name[name]);
	const struct gtm_signing *signing = gtm_signing_of(zone);

	if (!signing)
		return false;
	*ret_whom = (struct sign_whom){
		.signer = &signing->signer,
		.zone = zone,
		.name = span_of(wire,
				zone_name_from_text(plan->steering.conf.names[name].name, wire)),
	};
	return true;
}

static int sign(const void *arg, size_t name, const struct rr_image *const *records, size_t n,
		const struct rr_image **ret_signatures)
{
	const struct gtm_seal *seal = arg;
	uint8_t wire[ZONE_MAX_NAME];
	struct sign_whom whom;

	if (!find_whom(seal, name, wire, &whom))
		return 0;
	return err_pass(sign_book_set(seal->book, &whom, records, n, ret_signatures));
}

static int deny(const void *arg, size_t name, bool lacks_a, bool lacks_aaaa,
		const struct zone_node **ret_denier)
{
	const struct gtm_seal *seal = arg;
	uint8_t wire[ZONE_MAX_NAME];
	struct sign_whom whom;

	if (!find_whom(seal, name, wire, &whom))
		return 0;
	return err_pass(sign_book_deny(seal->book, &whom, (struct sign_lack){ lacks_a, lacks_aaaa },
				       ret_denier));
}

int gtm_seal(const struct gtm_seal *seal, struct steer_table *table)
{
	const struct steer_signer signer = {
		.sign = sign,
		.deny = deny,
		.arg = seal,
		.keeper = seal->book ? sign_book_snapshot(seal->book) : NULL,
	};

	return seal->book ? err_pass(steer_table_sign(table, &signer)) : 0;
}
