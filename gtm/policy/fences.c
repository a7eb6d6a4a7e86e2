/* SPDX-License-Identifier: Apache-2.0
 *
 * fences: a breadth-first search finds the nested names below each geofence.
 */
#include "gtm/policy/fences.h"

#include "gtm/policy/planner_priv.h"

struct fenced_names {
	uint32_t *all;
	size_t n;
	bool *is_listed; /* by steered name */
};

static void fences_add_children(const struct planner *planner, size_t name, region_set regions,
				struct fenced_names *names)
{
	const struct steer_conf *conf = planner->conf;
	struct nested_cursor at = { .name = name };

	for (int32_t child; (child = nested_health_next(planner, &at)) >= 0;) {
		if ((size_t)child >= conf->n_names || names->is_listed[child] ||
		    !(regions & region_bit(conf->names[name].regions[at.place])))
			continue;
		names->is_listed[child] = true;
		names->all[names->n++] = (uint32_t)child;
	}
}

/* Lists the names below a geofence of `name`, and returns their regions. */
static region_set fences_find_nested(const struct planner *planner, size_t name, region_set fence,
				     struct fenced_names *names)
{
	region_set all = 0;

	while (names->n)
		names->is_listed[names->all[--names->n]] = false;
	fences_add_children(planner, name, fence, names);
	for (size_t i = 0; i < names->n; i++) {
		region_set regions = steer_name_regions(&planner->conf->names[names->all[i]]);

		fences_add_children(planner, names->all[i], regions, names);
		all |= regions;
	}
	return all;
}

static void fences_of_name(const struct planner *planner, size_t index, struct fenced_names *names,
			   fence_fn fn, void *arg)
{
	const struct steer_conf *conf = planner->conf;
	const struct steer_name_conf *name = &conf->names[index];

	for (size_t k = 0; k < name->n_fences; k++) {
		struct fence fence = { conf, name->service, name->fences[k] };

		fn(&fence, arg);
		fence.regions |= fences_find_nested(planner, index, name->fences[k], names);
		for (size_t i = 0; i < names->n; i++) {
			size_t service = planner->service_of_name[names->all[i]];

			fence.service = conf->names[names->all[i]].service;
			if (!conf->services[service].has_only_endpoints)
				fn(&fence, arg);
		}
	}
}

int fences_each(const struct planner *planner, fence_fn fn, void *arg)
{
	if (!planner->has_fences)
		return 0;
	size_t n_names = planner->conf->n_names;
	CLEANUP(free_drop) uint32_t *all = calloc(n_names + 1, sizeof(*all));
	CLEANUP(free_drop) bool *is_listed = calloc(n_names + 1, sizeof(*is_listed));
	struct fenced_names names = { .all = all, .is_listed = is_listed };

	if (!all || !is_listed)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n_names; i++)
		fences_of_name(planner, i, &names, fn, arg);
	return 0;
}
