/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_for_secondaries: the version of a zone for secondaries, which cannot steer. It is rebuilt
 * from the zone's records, so that its NSEC records and signatures match the static answers.
 */
#include "gtm/zone/zone_build.h"

static bool skip_generated(uint16_t type, struct span rdata, void *arg)
{
	(void)rdata;
	(void)arg;
	return zone_type_is_generated(type);
}

int zone_build_static(struct zone *zone, const struct zone_static_source *source)
{
	struct zone_builder *builder;
	struct zone *built;
	int r = zone_builder_new(zone_name(zone), &builder);

	if (r < 0)
		return err_pass(r);
	r = zone_builder_add_zone(builder, zone, source->sign ? skip_generated : NULL, NULL);
	for (size_t i = 0; r == 0 && i < source->n_records; i++)
		r = zone_builder_add(builder, &source->records[i]);
	if (r < 0) {
		zone_builder_free(builder);
		return err_pass(r);
	}
	zone_builder_sign_by(builder, source->sign, source->signer);
	r = zone_builder_finish(builder, source->on_error, source->arg, &built);
	if (r < 0)
		return err_pass(r);
	zone_adopt_static(zone, built);
	return 0;
}

void zone_adopt_static(struct zone *zone, struct zone *static_zone)
{
	MUST(!zone->static_zone);
	zone->static_zone = static_zone;
}

const struct zone *zone_static(const struct zone *zone)
{
	return zone->static_zone ? zone->static_zone : zone;
}
