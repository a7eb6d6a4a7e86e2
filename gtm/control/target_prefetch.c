/* SPDX-License-Identifier: Apache-2.0
 *
 * target_prefetch: it blocks the reload's job on an event loop of its own, because no other job may
 * change the zones between their loading and their use. Its cache uses the new resolvers.
 */
#include "gtm/control/target_prefetch.h"

#include "core/base/error.h"
#include "gtm/resolve/target_local_zones.h"

enum { WAIT_MS = 5000, TURN_MS = 100 };

static bool target_has_addresses(const struct target *target)
{
	const struct target_rrset *v4 = &target->families[TARGET_IPV4];

	return v4->n_addrs || v4->state == TARGET_STEERED ||
	       (target_is_usable(v4->state) && target->families[TARGET_IPV6].n_addrs);
}

static bool target_is_pending(const struct target *target)
{
	return target->families[TARGET_IPV4].state == TARGET_PENDING ||
	       target->families[TARGET_IPV6].state == TARGET_PENDING;
}

/* Empty: the name ends in `zones`, and needs no resolver. */
static struct span outside_name(const struct zone_set *zones, const struct target *target,
				struct target_chain *chain)
{
	target_chain_follow(zones, target->name, chain);
	return span_of(chain->name, chain->end == CHAIN_OUTSIDE ? chain->name_len : 0);
}

struct target_change {
	struct target_set *added; /* owned; the names that go to the resolvers */
	bool drops_working;       /* a target that has addresses is no longer used */
};

static int start_new_lookups(const struct target_prefetch *prefetch,
			     const struct gtm_config *config, const struct zone_set *served,
			     struct target_change *change)
{
	struct target_set *wanted;
	struct target_chain chain, old_chain;
	int r = gtm_targets_list(prefetch->cache, config, config->zones, &wanted);

	for (const struct target *at = target_set_first(wanted); r == 0 && at;
	     at = target_set_next(at)) {
		const struct target *old = target_set_find(prefetch->known, at->name);
		struct target outside = { .name = outside_name(config->zones, at, &chain) };

		if (!outside.name.len || target_set_find(change->added, outside.name) ||
		    (old && !target_is_pending(old) &&
		     span_eq(outside.name, outside_name(served, old, &old_chain))))
			continue;
		change->drops_working |= old && target_has_addresses(old);
		r = target_cache_use(prefetch->cache, outside.name, outside.families);
		if (r == 0)
			r = target_set_add(&change->added, &outside);
	}
	for (const struct target *at = target_set_first(prefetch->known); at;
	     at = target_set_next(at))
		change->drops_working |=
			target_has_addresses(at) && !target_set_find(wanted, at->name);
	target_set_unref(wanted);
	return err_pass(r);
}

/* Returns a target that has no addresses, or NULL. */
static const struct target *await_new_lookups(const struct target_prefetch *prefetch,
					      const struct target_set *added)
{
	mono_t deadline = mono_add_ms(mono_read(), WAIT_MS);
	const struct target *unresolved = NULL;
	struct target result;

	for (const struct target *at = target_set_first(added); at; at = target_set_next(at)) {
		do
			target_cache_peek(prefetch->cache, at->name, result.families);
		while (target_is_pending(&result) && mono_before(mono_read(), deadline) &&
		       loop_turn(prefetch->loop, TURN_MS) == 0);
		if (!target_has_addresses(&result))
			unresolved = at;
	}
	return unresolved;
}

int target_prefetch_run(struct target_prefetch *prefetch, const struct gtm_config *config,
			const struct zone_set *served, struct buf *errors)
{
	const struct gtm_dns_conf *dns = &config->gtm->dns;
	struct target_change change = { .added = NULL };
	char name[4 * ZONE_MAX_NAME];

	MUST(!prefetch->loop && (errors || !prefetch->may_refuse));
	int r = loop_new("targets", &prefetch->loop);
	if (r == 0)
		r = target_cache_new(prefetch->loop, NULL, NULL, &prefetch->cache);
	if (r == 0)
		r = target_cache_set_resolvers(prefetch->cache, dns->resolvers, dns->n_resolvers);
	if (r == 0)
		r = start_new_lookups(prefetch, config, served, &change);
	const struct target *unresolved = r == 0 ? await_new_lookups(prefetch, change.added) : NULL;
	if (unresolved && prefetch->may_refuse && (prefetch->is_trial || change.drops_working)) {
		buf_printf(errors,
			   "the new target %s has no address; correct the ALIAS record or the "
			   "endpoint that names it, or check dns.resolvers\n",
			   zone_name_to_text(unresolved->name, name, sizeof(name)));
		r = GTM_CONFIG_INVALID;
	}
	target_set_unref(change.added);
	return r;
}

void target_prefetch_fini(struct target_prefetch *prefetch)
{
	target_set_unref(prefetch->known);
	target_cache_free(prefetch->cache);
	loop_free(prefetch->loop);
}
