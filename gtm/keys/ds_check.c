/* SPDX-License-Identifier: Apache-2.0
 *
 * ds_check: every resolver must return the DS, because a parent's servers update one by one.
 */
#include "gtm/keys/ds_check.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/net/resolver.h"
#include "gtm/zone/wire.h"

enum { MAX_PERIOD_S = 60, DS_TIMEOUT_MS = 2000 };

/* The queries for one key's DS. */
struct inquiry {
	LIST_ENTRY(inquiry) link;
	struct parents *parents;
	const struct gtm_zone_conf *zone; /* borrowed from the configuration */
	uint16_t tag;
	uint8_t ds[DNSKEY_DS];
	size_t n_left;
	bool is_known;
};

struct parents {
	uint32_t kind;
	struct loop *loop;
	struct loop_timer timer;
	struct gtm_plan *plan;       /* a reference; initially NULL */
	struct resolver **resolvers; /* owned */
	size_t n_resolvers;
	LIST_HEAD(, inquiry) inquiries;
};

#define PARENTS_KIND OBJ_KIND('p', 'r', 'n', 't')

static void end_inquiry(struct inquiry *inquiry)
{
	const struct gtm_zone_conf *zone = inquiry->zone;

	if (inquiry->is_known) {
		int r = gtm_keys_saw_ds(zone, inquiry->tag, loop_wall_s(inquiry->parents->loop));
		if (r == GTM_DS_NOTED)
			LOG_INFO("dnssec.ds_seen", kv_str("zone", zone->name),
				 kv_uint("key", inquiry->tag));
		else if (r < 0 && r != -EWOULDBLOCK)
			LOG_ERROR("dnssec.ds_seen", kv_str("zone", zone->name), kv_err(r),
				  kv_str("then", "this is retried"));
	}
	LIST_REMOVE(inquiry, link);
	free(inquiry);
}

static void on_answer(const struct resolved_message *answer, void *arg)
{
	struct inquiry *inquiry = arg;

	inquiry->is_known &=
		answer->r == 0 && wire_answers(answer->message, DNS_TYPE_DS,
					       span_of(inquiry->ds, sizeof(inquiry->ds)));
	if (--inquiry->n_left == 0)
		end_inquiry(inquiry);
}

static void ask(struct parents *parents, const struct gtm_zone_conf *zone, const struct dnskey *key,
		struct span name)
{
	struct inquiry *inquiry = calloc(1, sizeof(*inquiry));

	if (!inquiry)
		return; /* retried at the next poll */
	*inquiry = (struct inquiry){ .parents = parents, .zone = zone, .tag = key->tag };
	inquiry->is_known = dnskey_ds(key, name, inquiry->ds) == 0;
	LIST_INSERT_HEAD(&parents->inquiries, inquiry, link);
	for (size_t i = 0; i < parents->n_resolvers; i++) {
		int r = resolver_ask_message(parents->resolvers[i], zone->name, DNS_TYPE_DS,
					     on_answer, inquiry);
		inquiry->n_left += r == 0;
		inquiry->is_known &= r == 0;
	}
	if (inquiry->n_left == 0)
		end_inquiry(inquiry);
}

static bool is_asked(const struct parents *parents, const struct gtm_zone_conf *zone)
{
	const struct inquiry *inquiry;

	LIST_FOREACH (inquiry, &parents->inquiries, link) {
		if (inquiry->zone == zone)
			return true;
	}
	return false;
}

static void on_timer(void *arg)
{
	struct parents *parents = OBJ_CAST(struct parents, arg, PARENTS_KIND);
	const struct gtm_plan *plan = parents->plan;
	int64_t now_s = loop_wall_s(parents->loop), period_s = MAX_PERIOD_S;

	for (size_t i = 0; i < zone_set_n_zones(plan->zones); i++) {
		const struct gtm_zone_conf *conf = &plan->gtm->dns.zones[i];
		const struct zone *zone = zone_set_at(plan->zones, i);
		const struct gtm_signing *signing = gtm_signing_of(zone);
		if (!signing || conf->dnssec.policy == GTM_POLICY_FILES)
			continue;
		const struct dnskey *key = key_policy_awaits_ds(&signing->keys.keys, now_s);
		period_s = MIN(period_s, gtm_keys_wait_s(conf, &signing->keys, now_s));
		if (key && !is_asked(parents, conf))
			ask(parents, conf, key, zone_name(zone));
	}
	loop_timer_set(&parents->timer, mono_add_ms(loop_now(parents->loop), period_s * MS_PER_S));
}

static void forget(struct parents *parents)
{
	struct inquiry *inquiry, *next;

	loop_timer_stop(&parents->timer);
	for (size_t i = 0; i < parents->n_resolvers; i++)
		resolver_free(parents->resolvers[i]); /* cancels its queries */
	free(TAKE(parents->resolvers));
	parents->n_resolvers = 0;
	LIST_FOREACH_SAFE (inquiry, &parents->inquiries, link, next)
		free(inquiry);
	LIST_INIT(&parents->inquiries);
	gtm_plan_unref(TAKE(parents->plan));
}

int parents_watch(struct parents *parents, struct gtm_plan *plan)
{
	const struct gtm_dns_conf *dns = &plan->gtm->dns;

	forget(parents);
	parents->plan = gtm_plan_ref(plan);
	if (!dns->n_ds_resolvers)
		return 0;
	parents->resolvers = calloc(dns->n_ds_resolvers, sizeof(struct resolver *));
	if (!parents->resolvers)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < dns->n_ds_resolvers; i++) {
		char server[ADDR_TEXT_MAX];
		addr_text(&dns->ds_resolvers[i], server);
		const struct resolver_conf conf = { .servers = server,
						    .timeout_ms = DS_TIMEOUT_MS };
		int r = resolver_new(parents->loop, &conf, &parents->resolvers[i]);
		if (r < 0)
			return err_pass(r);
		parents->n_resolvers++;
	}
	loop_timer_set(&parents->timer, loop_now(parents->loop));
	return 0;
}

int parents_new(struct loop *loop, struct parents **ret_parents)
{
	struct parents *parents = OBJ_NEW(struct parents, PARENTS_KIND);

	if (!parents)
		return err_new(-ENOMEM);
	parents->loop = loop;
	LIST_INIT(&parents->inquiries);
	loop_timer_init(&parents->timer, loop, on_timer, parents);
	*ret_parents = parents;
	return 0;
}

void parents_free(struct parents *parents)
{
	if (!parents)
		return;
	forget(parents);
	OBJ_FREE(parents);
}
