/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_changes: an endpoint is matched by its address, so its region or service may be renamed.
 */
#include "gtm/predict/probe_changes.h"

#include "core/base/obj.h"

static const struct reach_check *own_probe_check(const struct probe_plan *plan,
						 const struct planned_service *service, uint64_t id)
{
	for (size_t i = 0; i < service->n_entries; i++) {
		const struct reach_endpoints *entry =
			&plan->request.endpoints[service->first_entry + i];

		if (entry->id == id)
			return entry->local_check;
	}
	return NULL;
}

bool probe_subject_at(const struct probe_plan *plan, const struct planned_service *service,
		      size_t region, size_t i, struct probe_subject *ret)
{
	const struct endpoints *endpoints = service->endpoints[region];

	*ret = (struct probe_subject){ service, &plan->gtm->regions[region], endpoints, i,
				       .check = service->lead->probe.set ? &service->check : NULL };
	if (!endpoints) {
		if (i < ret->region->n_static_addresses)
			ret->addr = &ret->region->static_addresses[i];
		return (service->edge_regions & region_bit(region)) &&
		       i <= ret->region->n_static_addresses;
	}
	if (i >= endpoints->n_addresses + endpoints->n_hosts)
		return false;
	const struct endpoint_options *options = endpoints_options(endpoints, i);

	if (i < endpoints->n_addresses)
		ret->addr = &endpoints->addresses[i];
	else
		ret->host = &endpoints->hosts[i - endpoints->n_addresses];
	if (!endpoints_probed_address(endpoints, plan->targets, i, 0))
		ret->check = NULL;
	else if (options->probe)
		ret->check = own_probe_check(plan, service, options->id);
	return true;
}

static uint64_t probe_subject_id(const struct probe_subject *subject)
{
	if (subject->host)
		return hash_fixed(subject->host->name, 0);
	return hash_fixed(subject->addr ? addr_ip(subject->addr) : span_str(subject->region->name),
			  0);
}

/* Of the probe, and of where it is sent. */
static uint64_t probe_subject_hash(const struct probe_subject *subject)
{
	const struct probe_conf *own =
		subject->endpoints ? endpoints_options(subject->endpoints, subject->index)->probe
				   : NULL;

	if (!subject->check)
		return 0;
	uint64_t hash =
		subject->check->local_id + (own ?: &subject->service->lead->probe)->headers_hash;

	if (own && own->target)
		return hash_fixed(span_str(own->target), hash);
	return hash + probe_subject_id(subject) +
	       (subject->host ? subject->host->options.family : 0);
}

/* Sets change->before. False: the subject is new, or had the same probe. An address may be listed
 * several times, so the search starts at the subject's present position. */
static bool find_former_subject(const struct probe_plan *plan,
				const struct planned_service *service, struct probe_change *change)
{
	const struct probe_subject *after = &change->after;
	uint64_t id = probe_subject_id(after), hash = probe_subject_hash(after);
	size_t n_regions = plan->request.n_regions, first = 0;
	struct probe_subject other;
	bool is_found = false;

	while (first < n_regions &&
	       strcmp(plan->gtm->regions[first].name, after->region->name) != 0)
		first++;
	if (first < n_regions && probe_subject_at(plan, service, first, after->index, &other) &&
	    probe_subject_id(&other) == id) {
		change->before = other;
		is_found = true;
		if (!other.endpoints || probe_subject_hash(&other) == hash)
			return probe_subject_hash(&other) != hash;
	}
	for (size_t k = 0; k < n_regions; k++) {
		for (size_t i = 0;
		     probe_subject_at(plan, service, (first + k) % n_regions, i, &other); i++) {
			if (probe_subject_id(&other) != id)
				continue;
			if (probe_subject_hash(&other) == hash)
				return false;
			if (!is_found)
				change->before = other;
			is_found = true;
		}
		if (is_found && first < n_regions)
			break;
	}
	return is_found;
}

static const struct planned_service *find_former_service(const struct probe_plan *plan,
							 const struct gtm_steer_conf *lead)
{
	struct planned_service *service;
	size_t i = 0;

	TABLE_FIND(plan->services, span_str(lead->service), service);
	if (service)
		return service;
	EACH_STEER (plan->gtm, steer) {
		if (strcmp(steer->name, lead->name) == 0)
			return plan->of_name[i];
		i++;
	}
	return NULL;
}

static bool probe_subject_is_up(const struct probe_subject *subject,
				const struct target_set *targets, const struct unreachable *failed)
{
	const struct endpoint_signals signals = { targets, failed, subject->service->lead->service,
						  true, NULL };

	if (subject->host)
		return endpoint_host_state(subject->host, &signals) == ENDPOINT_UP;
	if (subject->endpoints)
		return endpoint_state_at(subject->addr,
					 endpoints_options(subject->endpoints, subject->index),
					 &signals) == ENDPOINT_UP;
	return !subject->addr || !unreachable_has(failed, subject->addr, signals.service);
}

static int compare_probe_changes(const void *left, const void *right)
{
	const struct probe_change *a = left, *b = right;

	return (a->key > b->key) - (a->key < b->key);
}

static void drop_repeated_changes(struct buf *list)
{
	struct probe_change *all = (void *)list->at;
	size_t n = list->len / sizeof(*all), n_kept = 0;

	if (n > 0)
		qsort(all, n, sizeof(*all), compare_probe_changes);
	for (size_t i = 0; i < n; i++) {
		if (n_kept == 0 || all[i].key != all[n_kept - 1].key)
			all[n_kept++] = all[i];
	}
	list->len = n_kept * sizeof(*all);
}

void probe_changes_list(const struct probe_plan *before, const struct probe_plan *after,
			const struct unreachable *failed, struct buf *out)
{
	for (const struct planned_service *service = after->services; service;
	     service = service->hh.next) {
		const struct planned_service *former = find_former_service(before, service->lead);
		struct probe_change change;

		for (size_t k = 0; former && k < after->request.n_regions; k++) {
			for (size_t i = 0; probe_subject_at(after, service, k, i, &change.after);
			     i++) {
				/* A former probe can be sent again, which is better than its last
				 * verdict. */
				if (!change.after.check ||
				    !find_former_subject(before, former, &change) ||
				    (!change.before.check &&
				     !probe_subject_is_up(&change.before, before->targets, failed)))
					continue;
				change.key = 30 * probe_subject_hash(&change.before) +
					     probe_subject_hash(&change.after);
				buf_add(out, span_of(&change, sizeof(change)));
			}
		}
	}
	drop_repeated_changes(out);
}
