/* SPDX-License-Identifier: Apache-2.0
 *
 * prober_assign: creates and removes the prober's monitors, as the requests in gossip and a GTM's
 * local probes change.
 */
#include "daemon/probe/prober_priv.h"

#include <sys/resource.h>

#include "cluster/model/thresholds.h"

/* ---- assigning addresses ---- */

static bool port_may_refuse(const struct public_ports *ports, uint16_t port)
{
	for (size_t i = 0; i < ports->n; i++) {
		if (ports->at[i].port == port)
			return ports->offer.ports[i] & OFFER_MAY_REFUSE;
	}
	return false;
}

/* Returns the monitor, or NULL if it has been assigned already or memory has run out. */
static struct monitor *assign_address_monitor(struct monitor_set *set,
					      const struct assigned *assigned)
{
	struct prober *prober = set->prober;
	const struct reach_target *target = &assigned->target;
	const struct reach_check *check = target->check;
	uint64_t key = target->local_key ?: target->key;
	struct monitor *mon = monitor_find(set, key);
	uint64_t slot = hash_fixed(check && !check->local_id ? span_str(check->service) : SPAN_NONE,
				   (check ? check->local_id : 0) + addr_ip(&target->addr).len +
					   target->layer);

	if (mon && mon->is_assigned)
		return NULL;
	if (mon && !mon->request != !assigned->request)
		monitor_free(set, TAKE(mon));
	mon = mon ?: monitor_new(set, key);
	if (!mon)
		return NULL;
	loop_timer_stop(&mon->expiry);
	mon->is_assigned = true;
	mon->addr = target->addr;
	snprintf(mon->host, sizeof(mon->host), "%s", target->host ?: "");
	snprintf(mon->region, sizeof(mon->region), "%s", target->region_name ?: "");
	mon->may_refuse =
		target->edge && port_may_refuse(&target->edge->ports, addr_port(&target->addr));
	mon->history.layer = target->layer;
	mon->history.peers = &prober->peers[slot % N_PEER_SLOTS];
	mon->request = assigned->request;
	mon->interval_ms = check ? check->interval_ms : REACH_INTERVAL_MS;
	mon->timeout_ms = check ? check->timeout_ms : REACH_TIMEOUT_MS;
	mon->history.fall = mon->request ? REACH_FALL : 0;
	return mon;
}

/* Once a member has had IPv6, it keeps its IPv6 targets and reports the loss of its route. */
void prober_check_route(void *arg)
{
	struct prober *prober = OBJ_CAST(struct prober, arg, PROBER_KIND);
	const struct assignment *assignment = &prober->assignment;

	if (prober->has_ipv6 || assignment->n_ipv6_samples == 0)
		return;
	for (size_t i = 0; !prober->has_ipv6 && i < assignment->n_ipv6_samples; i++)
		prober->has_ipv6 = host_has_route(&assignment->ipv6_samples[i]);
	if (prober->has_ipv6)
		monitor_set_publish_soon(&prober->addresses);
	else
		loop_timer_set(&prober->route_check, prober_in_ms(prober, RETRY_MS));
}

static void finish_address_assignment(struct monitor_set *set)
{
	struct prober *prober = set->prober;

	monitor_set_end_update(set);
	metric_set(prober->metrics, HTTP_TARGETS, prober->addresses.n_http + prober->local.n_http);
	metric_set(prober->metrics, ADDRESS_TARGETS,
		   prober->addresses.n_assigned + prober->local.n_assigned);
}

static void assign_address_monitors(struct prober *prober, const struct view *view)
{
	struct monitor_set *set = &prober->addresses;
	struct assignment *assignment = &prober->assignment;
	uint64_t hash = assignment_hash(view);
	bool was_requested = assignment->is_requested, had_too_many = assignment->n_left_out;

	if (hash == set->inputs_hash)
		return;
	monitor_set_begin_update(set, hash);
	int r = assignment_make(view, &set->arena, assignment);
	if (r < 0)
		set->inputs_hash = 0;
	for (size_t i = 0; r == 0 && i < assignment->n; i++)
		(void)assign_address_monitor(set, &assignment->all[i]);
	finish_address_assignment(set);
	if (assignment->n_left_out && !had_too_many)
		LOG_WARN("probe.too_many", kv_uint("left_out", assignment->n_left_out),
			 kv_str("msg",
				"more addresses and ports are assigned to this member than it "
				"may probe; see the limits in docs/guides/dns/probes.md"));
	if (assignment->is_requested != was_requested)
		monitor_set_publish_soon(set);
	prober_check_route(prober);
}

/* ---- assigning local probes ---- */

void prober_local_begin(struct prober *prober)
{
	struct rlimit fds = { .rlim_cur = RLIM_INFINITY };

	(void)getrlimit(RLIMIT_NOFILE, &fds);
	for (size_t i = QUEUE_LOCAL; i <= QUEUE_LOCAL_DEFAULT; i++)
		prober->queues[i].limits.max_open =
			MIN(fds.rlim_cur / 4, (size_t)PROBER_MAX_LOCAL_CONNECTIONS);
	monitor_set_begin_update(&prober->local, 0);
}

void prober_local_add(struct prober *prober, const struct reach_target *target, bool is_down)
{
	const struct reach_check *check = target->check;
	const struct assigned assigned = { *target, check ? check->http : NULL };
	struct monitor *mon = assign_address_monitor(&prober->local, &assigned);

	if (!mon || !check)
		return;
	mon->host_key = target->host_key ? target->host_key ^ check->local_id : 0;
	mon->is_inverted = check->is_inverted;
	mon->history.fall = check->fall;
	mon->history.rise = check->rise;
	mon->history.starts_down = is_down;
	mon->history.expects_route = addr_ip(&target->addr).len == 4;
}

static bool monitor_has_samples(const struct monitor *mon)
{
	return mon->history.n_failed || mon->history.n_passed;
}

/* By host name; then those with samples, the healthiest first. */
static int compare_host_monitors(const void *left, const void *right)
{
	const struct monitor *a = *(struct monitor *const *)left,
			     *b = *(struct monitor *const *)right;

	if (a->host_key != b->host_key)
		return a->host_key > b->host_key ? 1 : -1;
	if (monitor_has_samples(a) != monitor_has_samples(b))
		return monitor_has_samples(a) ? -1 : 1;
	return (a->history.n_failed > b->history.n_failed) -
	       (a->history.n_failed < b->history.n_failed);
}

/* A host name's addresses may change before any of them reaches `fall` or `rise`. A new address
 * therefore continues the count of the healthiest earlier one. */
static void continue_host_counts(struct monitor_set *set)
{
	CLEANUP(free_drop)
	struct monitor **all = calloc(TABLE_COUNT(set->monitors) + 1, sizeof(void *));
	struct monitor *mon, *next;
	size_t n = 0;

	if (!all)
		return;
	TABLE_FOREACH (set->monitors, mon, next) {
		if (mon->host_key)
			all[n++] = mon;
	}
	qsort(all, n, sizeof(void *), compare_host_monitors);
	for (size_t i = 0, best = 0; i < n; i++) {
		if (all[i]->host_key != all[best]->host_key)
			best = i;
		if (monitor_has_samples(all[i]))
			continue;
		all[i]->history.n_failed = all[best]->history.n_failed;
		all[i]->history.n_passed = all[best]->history.n_passed;
		all[i]->history.first_failed_at = all[best]->history.first_failed_at;
	}
}

void prober_local_end(struct prober *prober)
{
	continue_host_counts(&prober->local);
	finish_address_assignment(&prober->local);
	prober->disputes_hash = 0;
}

static struct span other_gtm_record(const struct view *view, size_t i)
{
	const struct view_member *member = &view->members[i];

	return (member->roles & ROLE_GTM) && vantage_is_eligible(view, member) &&
			       !member_id_equal(&member->id, &view->self)
		       ? member->records[RECORD_REACH]
		       : SPAN_NONE;
}

static void on_other_gtm_result(const struct reach_result *result, void *arg)
{
	struct monitor *mon = result->outcome == REACH_OK ? NULL : monitor_find(arg, result->key);

	if (mon)
		mon->is_disputed = true;
}

static void mark_disputed_monitors(struct prober *prober, const struct view *view)
{
	CLEANUP(arena_fini) struct arena arena;
	struct monitor *mon, *next;
	struct reach_record record;
	uint64_t hash = 1;

	arena_init(&arena, REACH_ARENA_BYTES);
	for (size_t i = 0; i < view->n_members; i++)
		hash = hash_fixed(other_gtm_record(view, i), hash);
	if (hash == prober->disputes_hash)
		return;
	prober->disputes_hash = hash;
	TABLE_FOREACH (prober->local.monitors, mon, next)
		mon->is_disputed = false;
	for (size_t i = 0; i < view->n_members; i++) {
		arena_reset(&arena);
		if (reach_record_read(other_gtm_record(view, i), &arena, &record))
			reach_results_each(record.results, on_other_gtm_result, &prober->local);
	}
	monitor_set_publish_soon(&prober->local);
}

void prober_set_view(struct prober *prober, const struct view *view)
{
	MUST(prober->kind == PROBER_KIND);
	prober->sender.secret = probe_proof_secret(view);
	assign_address_monitors(prober, view);
	if (prober->local.monitors)
		mark_disputed_monitors(prober, view);
}
