/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_comparison: the regular results cannot judge a revision. They may take longer than a stage,
 * and vantage points send only one GTM's version of a gossiped probe. So the GTM sends both
 * versions itself: an outage fails both, and a mistake only the new one.
 */
#include "gtm/control/probe_comparison.h"

#include <stdio.h>

#include "daemon/probe/http_probe.h"
#include "daemon/probe/prober.h"
#include "daemon/probe/tcp_probe.h"
#include "gtm/control/control_priv.h"
#include "gtm/predict/probe_changes.h"

enum {
	MAX_COMPARED = 256, /* at a time */
	COMPARE_TICK_MS = 20,
	COMPARED_PER_TICK = 20,
	COMPARE_PAUSE_MS = 250,
	SUSPECT_STEPS = 3,
	MAX_LOCAL_ERRORS = 8,
	CHANGES_BYTES = 256 * 1024 * 1024,
};

/* Not alternating, or a load balancer with one bad server of two could fail only the new probe. */
static const bool step_is_new[] = { true, false, false, true, true, false, false, true };

struct compared_config {
	struct gtm_config *config;  /* a reference */
	struct target_set *targets; /* likewise; may be NULL */
	struct probe_plan *plan;    /* owned */
};

struct comparison_slot {
	struct probe_comparison *comparison;
	const struct probe_change *change; /* NULL: free */
	size_t step, n_pending, n_local_errors;
	bool is_ipv6;
	mono_t due_at;
	struct http_probe *http;
	struct tcp_probe tcp[PROBE_MAX_ADDRESSES];
	char reason[HTTP_PROBE_REASON_MAX]; /* of the new probe's last failure */
};

struct probe_comparison {
	struct gtm_control *control;
	struct compared_config before, after;
	struct unreachable *failed; /* a reference; as of `before` */
	struct http_client *client;
	struct buf changes; /* of struct probe_change */
	size_t n_taken;
	bool has_started;
	struct loop_timer tick;
	struct changed_probes result;
	struct comparison_slot slots[MAX_COMPARED];
};

/* ---- one change ---- */

static const struct probe_subject *compared_subject(const struct comparison_slot *slot)
{
	return step_is_new[slot->step] ? &slot->change->after : &slot->change->before;
}

static void stop_compared_probes(struct comparison_slot *slot)
{
	http_probe_free(TAKE(slot->http));
	for (size_t i = 0; i < ARRAY_LEN(slot->tcp); i++)
		tcp_probe_stop(&slot->tcp[i]);
	slot->due_at = mono_add_ms(loop_now(slot->comparison->control->loop), COMPARE_PAUSE_MS);
}

static void describe_probe_change(const struct comparison_slot *slot,
				  enum changed_probes_state state,
				  struct changed_probes *ret_result)
{
	const struct probe_subject *subject = &slot->change->after;
	const char *where = subject->host ? subject->host->text : "the edges";
	char ip[IP_TEXT_MAX];

	ret_result->state = state;
	snprintf(ret_result->text, sizeof(ret_result->text),
		 "the new probe of %.80s fails at %.80s in %.32s (%.80s), %s",
		 subject->service->lead->name,
		 subject->addr ? addr_ip_text(subject->addr, ip) : where, subject->region->name,
		 slot->reason,
		 slot->change->before.check ? "where the previous probe passes" : "previously up");
}

/* `outcome` is an enum reach_outcome, or negative for a local error. `reason` may be NULL. */
static void end_comparison_step(struct comparison_slot *slot, int outcome, const char *reason)
{
	const struct reach_check *check = compared_subject(slot)->check;
	bool is_new = step_is_new[slot->step], is_inverted = check && check->is_inverted;
	bool passes = (outcome == REACH_OK) != is_inverted;

	stop_compared_probes(slot);
	if (outcome < 0 && ++slot->n_local_errors < MAX_LOCAL_ERRORS)
		return;
	if (outcome < 0 || (outcome == REACH_NO_ROUTE && slot->is_ipv6) || passes == is_new) {
		slot->change = NULL;
		return;
	}
	if (is_new)
		snprintf(slot->reason, sizeof(slot->reason), "%s",
			 is_inverted ? reach_outcome_text(REACH_INVERTED)
				     : reason ?: reach_outcome_text((enum reach_outcome)outcome));
	if (++slot->step < ARRAY_LEN(step_is_new))
		return;
	describe_probe_change(slot, CHANGED_PROBES_FAILING, &slot->comparison->result);
	slot->change = NULL;
}

static void on_compared_http(const struct http_probe_result *result, void *arg)
{
	bool is_local_error =
		result->outcome == PROBE_INCONCLUSIVE && result->detail != REACH_NO_ROUTE;

	end_comparison_step(arg, is_local_error ? -EIO : (int)result->detail, result->reason);
}

static void on_compared_tcp(int outcome, void *arg)
{
	struct comparison_slot *slot = arg;

	if (--slot->n_pending == 0 || outcome == REACH_OK)
		end_comparison_step(slot, outcome, NULL);
}

/* As in steering, IPv4 decides if there is any. */
static void add_compared_address(struct probe_target *target, const struct addr *addr)
{
	if (target->n_addresses && addr->len < target->addresses[0].len)
		target->n_addresses = 0;
	if (target->n_addresses == 0 ||
	    (target->n_addresses < PROBE_MAX_ADDRESSES && addr->len == target->addresses[0].len))
		target->addresses[target->n_addresses++] = *addr;
}

static void add_compared_edges(const struct probe_comparison *comparison,
			       const struct probe_subject *subject, struct probe_target *target)
{
	const struct view *view = comparison->control->daemon.view;
	const struct gtm_region_conf *region = subject->region;

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *edge = &view->members[i];

		if (!member_is_known_live(edge) || edge->draining ||
		    strcmp(edge->region, region->name) != 0)
			continue;
		const struct view_service *service =
			view_service_by_name(edge, subject->check->service);
		if (!service ||
		    (service->health != HEALTH_UP && service->health != HEALTH_DEGRADED))
			continue;
		for (size_t k = 0; k < edge->n_addresses; k++) {
			if (prefixes_have(region->addresses, region->n_addresses,
					  &edge->addresses[k]) &&
			    !unreachable_has(comparison->failed, &edge->addresses[k], NULL))
				add_compared_address(target, &edge->addresses[k]);
		}
	}
}

/* False: the first lookup of its `probe.target` has not finished. */
static bool list_compared_addresses(const struct probe_comparison *comparison,
				    const struct probe_subject *subject,
				    struct probe_target *target)
{
	const struct target_set *targets = gtm_targets_served(comparison->control->targets);
	const struct addr *addr;

	if (!subject->endpoints) {
		if (subject->addr)
			add_compared_address(target, subject->addr);
		else
			add_compared_edges(comparison, subject, target);
		return true;
	}
	const struct endpoint_options *options =
		endpoints_options(subject->endpoints, subject->index);
	if (endpoint_target_is_pending(options,
				       targets)) /* a former target is no longer resolved */
		targets = comparison->before.targets;
	for (size_t k = 0;
	     (addr = endpoints_probed_address(subject->endpoints, targets, subject->index, k)); k++)
		add_compared_address(target, addr);
	return !endpoint_target_is_pending(options, targets);
}

static void send_compared_probe(struct comparison_slot *slot, const struct reach_check *check,
				struct probe_target *target)
{
	const struct probe_comparison *comparison = slot->comparison;
	const struct probe_sender sender = { .client = comparison->client,
					     .secret = probe_proof_secret(
						     comparison->control->daemon.view) };

	slot->due_at = MONO_NEVER;
	slot->n_pending = target->n_addresses;
	slot->is_ipv6 = addr_ip(&target->addresses[0]).len == 16;
	if (check->http &&
	    http_probe_new(&sender, check->http, target, on_compared_http, slot, &slot->http) < 0)
		end_comparison_step(slot, -ENOMEM, NULL);
	for (size_t i = 0; !check->http && i < target->n_addresses; i++) {
		addr_set_port(&target->addresses[i], check->port);
		tcp_probe_start(&slot->tcp[i], comparison->control->loop, &target->addresses[i],
				check->timeout_ms, on_compared_tcp, slot);
	}
}

/* Returns its cost for the rate limit. */
static size_t start_comparison_step(struct comparison_slot *slot)
{
	const struct probe_subject *subject = compared_subject(slot);
	const struct reach_check *check = subject->check;
	struct probe_target target = { .region = subject->region->name };

	if (!check)
		end_comparison_step(slot, REACH_OK, NULL);
	else if (!list_compared_addresses(slot->comparison, subject, &target))
		return 0;
	else if (target.n_addresses == 0)
		slot->change = NULL;
	else if (target.addresses[0].len == 0)
		end_comparison_step(slot, REACH_UNRESOLVED, NULL);
	else
		send_compared_probe(slot, check, &target);
	return target.n_addresses *
	       (check && check->http && check->http->tls ? PROBER_TLS_COST : 1);
}

/* ---- all changes ---- */

static struct compared_config compared_config_take(struct gtm_control *control)
{
	struct target_set *targets = gtm_targets_served(control->targets);

	target_set_ref(targets);
	return (struct compared_config){ gtm_config_ref(control->config), targets, NULL };
}

static void compared_config_fini(struct compared_config *compared)
{
	probe_plan_free(TAKE(compared->plan));
	target_set_unref(TAKE(compared->targets));
	gtm_config_unref(TAKE(compared->config));
}

/* Keeps only the result, because the previous configuration may have large zones. */
static void probe_comparison_stop(struct probe_comparison *comparison)
{
	loop_timer_stop(&comparison->tick);
	for (size_t i = 0; i < MAX_COMPARED; i++) {
		if (TAKE(comparison->slots[i].change))
			stop_compared_probes(&comparison->slots[i]);
	}
	http_client_free(TAKE(comparison->client));
	compared_config_fini(&comparison->before);
	compared_config_fini(&comparison->after);
}

static void on_comparison_tick(void *arg)
{
	struct probe_comparison *comparison = arg;
	const struct probe_change *changes = (void *)comparison->changes.at;
	size_t n_changes = comparison->changes.len / sizeof(*changes), cost = 0;
	mono_t now = loop_now(comparison->control->loop);
	bool is_busy = false;

	for (size_t i = 0; i < MAX_COMPARED; i++) {
		struct comparison_slot *slot = &comparison->slots[i];

		if (slot->change && cost < COMPARED_PER_TICK && !mono_before(now, slot->due_at))
			cost += start_comparison_step(slot);
	}
	for (size_t i = 0; i < MAX_COMPARED; i++) {
		struct comparison_slot *slot = &comparison->slots[i];

		if (!slot->change && cost < COMPARED_PER_TICK && comparison->n_taken < n_changes) {
			*slot = (struct comparison_slot){ comparison,
							  .change =
								  &changes[comparison->n_taken++] };
			cost += start_comparison_step(slot);
		}
		is_busy |= slot->change || comparison->n_taken < n_changes;
	}
	if (!is_busy && comparison->result.state == CHANGED_PROBES_PENDING)
		comparison->result.state = CHANGED_PROBES_PASSING;
	if (comparison->result.state == CHANGED_PROBES_PENDING)
		loop_timer_set(&comparison->tick, mono_add_ms(now, COMPARE_TICK_MS));
	else
		probe_comparison_stop(comparison);
}

static void probe_comparison_start(struct probe_comparison *comparison)
{
	struct compared_config *before = &comparison->before, *after = &comparison->after;

	comparison->has_started = true;
	*after = compared_config_take(comparison->control);
	if (probe_plan_new(before->config->gtm, before->targets, &before->plan) < 0 ||
	    gtm_probes_plan(comparison->control, after->config->gtm, after->targets, &after->plan) <
		    0 ||
	    http_client_new(comparison->control->loop, &comparison->client) < 0) {
		comparison->changes.failed = true;
		return;
	}
	probe_changes_list(before->plan, after->plan, comparison->failed, &comparison->changes);
	comparison->result.state = CHANGED_PROBES_PENDING;
	on_comparison_tick(comparison);
}

bool probe_comparison_poll(struct probe_comparison *comparison, struct changed_probes *ret_result)
{
	if (!comparison->has_started)
		probe_comparison_start(comparison);
	*ret_result = comparison->result;
	for (size_t i = 0; ret_result->state == CHANGED_PROBES_PENDING && i < MAX_COMPARED; i++) {
		const struct comparison_slot *slot = &comparison->slots[i];

		if (slot->change && slot->step >= SUSPECT_STEPS)
			describe_probe_change(slot, CHANGED_PROBES_SUSPECT, ret_result);
	}
	return !comparison->changes.failed;
}

struct probe_comparison *probe_comparison_new(struct gtm_control *control)
{
	struct probe_comparison *comparison = calloc(1, sizeof(*comparison));
	const struct decision *decision = planner_decision(control->planner);

	if (!comparison)
		return NULL;
	comparison->control = control;
	comparison->before = compared_config_take(control);
	comparison->failed = decision ? unreachable_ref(decision->unreachable) : NULL;
	buf_init(&comparison->changes, CHANGES_BYTES);
	loop_timer_init(&comparison->tick, control->loop, on_comparison_tick, comparison);
	return comparison;
}

void probe_comparison_free(struct probe_comparison *comparison)
{
	if (!comparison)
		return;
	probe_comparison_stop(comparison);
	unreachable_unref(comparison->failed);
	buf_fini(&comparison->changes);
	free(comparison);
}
