/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/health/probe_hold.h"

#include <endian.h>

#include "core/base/hash.h"
#include "gtm/policy/planner_priv.h"

static uint64_t held_site_key(const struct planner *planner, const struct planner_service *service,
			      size_t region)
{
	return htobe64(hash_fixed(span_str(service->conf->name),
				  planner->conf->regions[region].name_hash));
}

void probe_hold_save(const struct planner *planner, struct buf *out)
{
	if (!planner->has_failed_probe)
		return;
	EACH_SERVICE (planner, service) {
		EACH_REGION (i, service->conf->regions) {
			if (service->sites[i]->health.fails_probe)
				buf_add(out,
					span_of(&(uint64_t){ held_site_key(planner, service, i) },
						sizeof(uint64_t)));
		}
	}
}

void probe_hold_load(struct planner *planner, struct span bytes, mono_t now)
{
	EACH_SERVICE (planner, service) {
		EACH_REGION (i, service->conf->regions) {
			uint64_t key = held_site_key(planner, service, i);

			if (!bytes.len || !memmem(bytes.at, bytes.len, &key, sizeof(key)))
				continue;
			service->sites[i]->health.fails_probe = planner->has_failed_probe = true;
			service->sites[i]->health.probe_failed_at = now;
		}
	}
}
