/* SPDX-License-Identifier: Apache-2.0
 *
 * lost_keys: a zone counts as new if no resolver responds, because a GTM may have none.
 */
#include "gtm/conf/lost_keys.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/net/name_servers.h"
#include "gtm/conf/allow_unsigned_check.h"
#include "gtm/resolve/target_refresh_cache.h"
#include "gtm/zone/wire.h"

enum { WAIT_MS = 2000, SERVER_MS = 700, TURN_MS = 100 };

struct ds_lookups {
	struct loop *loop;
	struct name_servers *servers;
	size_t n_left;
};

struct ds_lookup {
	struct ds_lookups *all;
	const struct gtm_zone_conf *conf;
	struct gtm_signing *signing;
};

static void withhold_lost_zone(const struct gtm_zone_conf *conf, struct gtm_signing *signing,
			       uint16_t tag)
{
	signing->keys.lost_tag = tag;
	signing->keys.is_lost = signing->keys.is_placeholder = signing->keys.is_tentative = true;
	signing->base.is_withheld = true;
	if (conf->dnssec.is_shared) /* a new GTM of a cluster is about to get them */
		return;
	LOG_ERROR("dnssec.keys_lost", kv_str("zone", conf->name), kv_uint("key", tag),
		  kv_str("msg",
			 "the zone was signed with this key, which this GTM lacks, so queries "
			 "get SERVFAIL; restore or import the keys, or run `meridianctl "
			 "dnssec reset` and replace the DS record"));
}

static void withhold_for_ds(const struct ds_lookup *lookup, struct span rdata)
{
	if (rdata.len >= sizeof(uint16_t))
		withhold_lost_zone(lookup->conf, lookup->signing, wire_get_u16(rdata.at));
}

/* The DS records in the enclosing zone, if this GTM serves it. A resolver may be unable to get them
 * while the GTM starts. */
static const struct rrset_wire *find_own_parent_ds(const struct zone_set *zones, struct span apex)
{
	const struct zone *parent = apex.len > 1 ? zone_set_find(zones, wire_parent(apex)) : NULL;
	const struct zone_node *node = parent ? zone_exact(parent, apex) : NULL;

	return node ? zone_node_rrset(node, DNS_TYPE_DS) : NULL;
}

static void on_parent_ds(int r, struct dns_reply *reply, void *arg)
{
	const struct ds_lookup *lookup = arg;
	struct span rdata;

	lookup->all->n_left--;
	if (r == 0 && dns_reply_next(reply, &rdata))
		withhold_for_ds(lookup, rdata);
}

static int open_ds_lookups(struct ds_lookups *all, const struct gtm_dns_conf *dns)
{
	CLEANUP(buf_fini) struct buf list;

	buf_init(&list, SIZE_MAX);
	if (dns->n_ds_resolvers)
		target_cache_list_resolvers(&list, dns->ds_resolvers, dns->n_ds_resolvers);
	else
		target_cache_list_resolvers(&list, dns->resolvers, dns->n_resolvers);
	const struct resolver_conf conf = { .servers = list.len ? buf_text(&list) : NULL,
					    .timeout_ms = SERVER_MS };
	int r = list.failed ? err_new(-ENOMEM) : loop_new("ds", &all->loop);
	return err_pass(r < 0 ? r : name_servers_new(all->loop, &conf, &all->servers));
}

static int start_ds_lookup(struct ds_lookup *lookup, const struct gtm_dns_conf *dns)
{
	struct ds_lookups *all = lookup->all;
	const struct name_question question = { lookup->conf->name, DNS_TYPE_DS, on_parent_ds,
						.arg = lookup };
	int r = all->loop ? 0 : open_ds_lookups(all, dns);

	if (r == 0)
		r = name_servers_query(all->servers, &question, NULL);
	all->n_left += r == 0;
	return r == -EINVAL ? 0 : err_pass(r); /* such a name has no parent on the Internet */
}

static int check_parent_ds(struct ds_lookup *lookup, const struct gtm_config *config,
			   struct span apex)
{
	const struct rrset_wire *ds = find_own_parent_ds(config->zones, apex);

	if (!ds)
		return err_pass(start_ds_lookup(lookup, &config->gtm->dns));
	withhold_for_ds(lookup, rrset_record_data(ds->bytes));
	return 0;
}

int lost_keys_detect(const struct gtm_config *config)
{
	const struct gtm_dns_conf *dns = &config->gtm->dns;
	CLEANUP(free_drop) struct ds_lookup *lookups = calloc(dns->n_zones + 1, sizeof(*lookups));
	CLEANUP(json_drop) json_t *signed_before = NULL;
	struct ds_lookups all = { 0 };
	int r = lookups ? 0 : err_new(-ENOMEM);

	for (size_t i = 0; r == 0 && i < dns->n_zones; i++) {
		const struct zone *zone = zone_set_at(config->zones, i);
		struct gtm_signing *signing = gtm_signing_of(zone);
		char name[ZONE_MAX_NAME + 1];

		if (!signing || !signing->keys.is_first || signing->keys.is_lost)
			continue;
		signed_before = signed_before ?: signed_zones_ksks(config->gtm);
		const json_t *tag = json_object_get(
			signed_before, zone_name_to_text(zone_name(zone), name, sizeof(name)));
		lookups[i] = (struct ds_lookup){ &all, &dns->zones[i], signing };
		if (tag)
			withhold_lost_zone(&dns->zones[i], signing,
					   (uint16_t)json_integer_value(tag));
		else if (!signing->keys.keys.has_other_signer) /* the DS would be that signer's */
			r = check_parent_ds(&lookups[i], config, zone_name(zone));
	}
	mono_t deadline = mono_add_ms(mono_read(), WAIT_MS);
	while (r == 0 && all.n_left && mono_before(mono_read(), deadline))
		r = MIN(loop_turn(all.loop, TURN_MS), 0);
	name_servers_free(all.servers);
	loop_free(all.loop);
	return err_pass(r);
}
