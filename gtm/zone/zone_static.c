/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_static: the version of a zone for secondaries, which cannot steer. It is rebuilt from the
 * zone's records, so that its NSEC records and signatures match the static answers.
 */
#include "gtm/zone/zone_build.h"

static bool is_made_by_signer(uint16_t type, struct span rdata, void *arg)
{
	(void)rdata;
	(void)arg;
	return zone_type_is_made(type);
}

int zone_make_plain(struct zone *zone, const struct zone_plain_source *source)
{
	struct zone_builder *builder;
	struct zone *made;
	int r = zone_builder_new(zone_name(zone), &builder);

	if (r < 0)
		return err_pass(r);
	r = zone_builder_add_zone(builder, zone, source->sign ? is_made_by_signer : NULL, NULL);
	for (size_t i = 0; r == 0 && i < source->n_records; i++)
		r = zone_builder_add(builder, &source->records[i]);
	if (r < 0) {
		zone_builder_free(builder);
		return err_pass(r);
	}
	zone_builder_sign_by(builder, source->sign, source->signer);
	r = zone_builder_finish(builder, source->fault, source->arg, &made);
	if (r < 0)
		return err_pass(r);
	zone_give_plain(zone, made);
	return 0;
}

void zone_give_plain(struct zone *zone, struct zone *plain)
{
	MUST(!zone->plain);
	zone->plain = plain;
}

const struct zone *zone_plain(const struct zone *zone)
{
	return zone->plain ? zone->plain : zone;
}
