/* SPDX-License-Identifier: Apache-2.0
 *
 * region_load_report: aggregates the load of a large region. Load changes at every edge every
 * second, which is too much for gossip. Each edge therefore sends it to the first reporter, which
 * returns the total and also sends it to the GTMs. Lost reports are not resent.
 */
#include "cluster/groups/groups_priv.h"

enum {
	PERIOD_MS = 1000,
	GATHER_MS = 3000, /* until a new reporter has every edge's load */
	LOAD_EXPIRY_MS = 120000,
	N_ROTATING_RECIPIENTS = 5, /* members other than GTMs only display the total */
	MAX_LOAD_BYTES = SWIM_MAX_DATAGRAM_BYTES - 128, /* the rest is for the enclosing message */
};

static bool is_large_region(const struct groups *groups)
{
	return group_n_live(groups, LEVEL_REGION) > GROUPS_GATEWAYS;
}

/* ---- received loads ---- */

static struct load_entry *find_load_entry(struct load_entry *table, const struct member_id *from)
{
	struct load_entry *entry;

	TABLE_FIND(table, span_of(from->bytes, MEMBER_ID_BYTES), entry);
	return entry;
}

static bool load_equal(const struct load_fact *a, const struct load_fact *b)
{
	return memcmp(a, b, offsetof(struct load_fact, traffic) + sizeof(a->traffic)) == 0 &&
	       a->errors.is_present == b->errors.is_present &&
	       a->errors.is_truncated == b->errors.is_truncated &&
	       a->errors.n_rows == b->errors.n_rows &&
	       memcmp(a->errors.rows, b->errors.rows, a->errors.n_rows * sizeof(*a->errors.rows)) ==
		       0;
}

/* True: the load has changed. */
static bool store_load(struct groups *groups, struct load_entry **table,
		       const struct member_id *from, const struct load_fact *load)
{
	struct load_entry *entry = find_load_entry(*table, from);
	bool changed = !entry || !load_equal(&entry->load, load);

	if (!entry) {
		entry = calloc(1, sizeof(*entry));
		if (!entry)
			return false;
		entry->from = *from;
		if (!TABLE_ADD(*table, span_of(entry->from.bytes, MEMBER_ID_BYTES), entry)) {
			free(entry);
			return false;
		}
	}
	entry->load = *load;
	entry->at = groups->now;
	return changed;
}

static void expire_loads(struct load_entry **table, mono_t at)
{
	struct load_entry *entry, *next;

	TABLE_FOREACH (*table, entry, next) {
		if (!mono_before(entry->at, at))
			continue;
		/* The analyser assumes that a non-empty table may have no first item. */
		TABLE_DELETE(*table, entry); /* NOLINT(clang-analyzer-core.NullDereference) */
		free(entry);
	}
}

void load_report_fini(struct groups *groups)
{
	expire_loads(&groups->loads, MONO_NEVER);
	expire_loads(&groups->totals, MONO_NEVER);
}

/* ---- messages ---- */

static void send_load(struct groups *groups, const struct member *to, struct swim_message message,
		      const struct load_fact *load)
{
	uint8_t bytes[FACT_MAX_BYTES];
	struct load_fact sent = *load;
	size_t len;

	while ((len = fact_pack_load(&sent, bytes)) > MAX_LOAD_BYTES && sent.errors.n_rows) {
		sent.errors.n_rows -= 1 + sent.errors.n_rows / 8;
		sent.errors.is_truncated = true;
	}
	message.load = span_of(bytes, len);
	groups_send(groups, &to->id, &to->alive.addr, SWIM_UDP, &message);
}

void load_report_publish(struct groups *groups, struct span bytes)
{
	if (!fact_unpack_load(&groups->decoder, bytes, &groups->load))
		return;
	for (enum group_level level = 0; !is_large_region(groups) && level < N_LEVELS; level++)
		group_publish(groups, level, FACT_LOAD, bytes);
}

void load_report_on_load(struct groups *groups, const struct swim_event *event)
{
	const struct member *from = group_find(groups, LEVEL_REGION, &event->from);
	const struct load_entry *total = find_load_entry(groups->totals, &groups->self.id);
	const struct swim_message answer = { .kind = SWIM_TOTAL,
					     .group = groups->region_group,
					     .addr = groups->remote_peer };
	struct load_fact load;

	if (!from || !fact_unpack_load(&groups->decoder, event->message->load, &load))
		return;
	(void)store_load(groups, &groups->loads, &from->id, &load);
	if (total && mono_diff_ms(groups->now, total->at) < GATHER_MS)
		send_load(groups, from, answer, &total->load);
}

void load_report_on_total(struct groups *groups, const struct swim_event *event)
{
	const struct member *from = groups_member(groups, &event->from);
	struct load_fact load;

	if (!from || !fact_unpack_load(&groups->decoder, event->message->load, &load))
		return;
	if (from == gateway_first_reporter(groups) && event->message->addr.len != 0)
		groups->remote_peer = event->message->addr;
	if (store_load(groups, &groups->totals, &from->id, &load))
		groups_view_changed(groups);
}

/* Utilization weighted by traffic, so that a drained or unhealthy edge adds no spare capacity. */
struct busy_mean {
	uint64_t sum, weight;
};

static void add_utilization(struct busy_mean *mean, const struct load_fact *load)
{
	uint64_t weight = (uint64_t)load->requests_per_second + load->open_connections + 1;

	mean->sum += weight * load->busy_permille;
	mean->weight += load->busy_permille > 0 ? weight : 0;
}

static struct load_fact sum_region_load(const struct groups *groups)
{
	struct load_fact total = groups->load;
	struct busy_mean busy = { 0 };
	struct load_entry *entry, *next;

	add_utilization(&busy, &groups->load);
	TABLE_FOREACH (groups->loads, entry, next) {
		const struct member *member = group_find(groups, LEVEL_REGION, &entry->from);

		if (!member || !member_is_live(member->state))
			continue;
		load_fact_add(&total, &entry->load);
		add_utilization(&busy, &entry->load);
	}
	total.busy_permille = busy.weight > 0 ? (uint32_t)(busy.sum / busy.weight) : 0;
	return total;
}

static void send_region_load(struct groups *groups)
{
	const struct load_fact total = sum_region_load(groups);
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);

	if (store_load(groups, &groups->totals, &groups->self.id, &total))
		groups_view_changed(groups);
	for (size_t i = 0, first = groups->next_recipient, n_seen = 0; i < n; i++) {
		const struct member *member = all[(first + i) % n];
		const struct certificate *certificate = member_certificate(groups, member);

		if (!member_is_live(member->state) ||
		    is_edge_in_region(certificate, groups->region))
			continue;
		if (n_seen++ < N_ROTATING_RECIPIENTS) {
			groups->next_recipient = first + i + 1;
			groups->remote_peer = member->alive.addr;
		} else if (!(certificate->roles & ROLE_GTM)) {
			continue;
		}
		send_load(groups, member, (struct swim_message){ .kind = SWIM_TOTAL }, &total);
	}
}

mono_t load_report_run(struct groups *groups)
{
	if (!is_large_region(groups) && !groups->totals && !groups->loads)
		return MONO_NEVER;
	if (!groups_due(groups, groups->load_at))
		return groups->load_at;
	groups->load_at = mono_add_ms(groups->now, PERIOD_MS);
	expire_loads(&groups->loads, mono_add_ms(groups->now, -LOAD_EXPIRY_MS));
	expire_loads(&groups->totals, mono_add_ms(groups->now, -LOAD_EXPIRY_MS));

	const struct member *reporter =
		is_large_region(groups) ? gateway_first_reporter(groups) : NULL;
	bool sums_here = reporter && reporter->is_self;
	groups->sums_from =
		sums_here ? mono_min(groups->sums_from, mono_add_ms(groups->now, GATHER_MS))
			  : MONO_NEVER;
	if (reporter && !sums_here)
		send_load(groups, reporter,
			  (struct swim_message){ .kind = SWIM_LOAD, .group = groups->region_group },
			  &groups->load);
	if (groups_due(groups, groups->sums_from))
		send_region_load(groups);
	return groups->load_at;
}

/* ---- views ---- */

static bool is_live_edge_of(const struct view_member *member, const char *region)
{
	return (member->roles & ROLE_EDGE) && member_is_live(member->state) &&
	       strcmp(member->region, region) == 0;
}

/* One of a region's totals, while it is distributed among the edges. */
struct load_pool {
	uint32_t left;
	uint64_t capacity_left; /* of the edges that have no share yet */
};

/* Applies one pass of the distribution to an edge with this capacity and value. */
typedef void (*load_pool_fn)(struct load_pool *pool, uint64_t capacity, uint32_t *value);

/* NOLINTNEXTLINE(readability-non-const-parameter): it is a load_pool_fn */
static void subtract_known_load(struct load_pool *pool, uint64_t capacity, uint32_t *value)
{
	(void)capacity;
	pool->left -= MIN(pool->left, *value);
}

static void add_pool_capacity(struct load_pool *pool, uint64_t capacity, uint32_t *value)
{
	pool->capacity_left += capacity;
	*value = 0;
}

/* Divides the remainder by the remaining capacity, so that the shares add up exactly. */
static void assign_load_share(struct load_pool *pool, uint64_t capacity, uint32_t *value)
{
	*value = (uint32_t)(pool->left * capacity / MAX(pool->capacity_left, capacity));
	pool->left -= *value;
	pool->capacity_left -= capacity;
}

struct load_pools {
	const struct load_fact *total;
	struct load_pool requests, connections;
	/* indexed like `total`, plus an empty one */
	struct load_pool services[FACT_LOAD_SERVICES + 1];
};

static void for_each_load_pool(struct load_pools *pools, struct view_member *member,
			       load_pool_fn fn)
{
	uint64_t capacity = MAX(member->capacity_rps, 1U);

	fn(&pools->requests, capacity, &member->load_rps);
	fn(&pools->connections, capacity, &member->open_connections);
	for (size_t i = 0; i < member->n_services; i++) {
		struct view_service *service = &member->services[i];

		fn(&pools->services[load_fact_find_service(pools->total, service->name)], capacity,
		   &service->load_rps);
	}
}

/* This member keeps its exact load. `edges` is scratch space for all members. */
static void distribute_region_load(struct view *view, const char *region,
				   const struct load_fact *total, struct view_member **edges)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	struct load_pools pools = { .total = total,
				    .requests.left = total->requests_per_second,
				    .connections.left = total->open_connections };
	size_t n = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		if (is_live_edge_of(&view->members[i], region))
			edges[n++] = &view->members[i];
	}
	if (n <= GROUPS_GATEWAYS)
		return;
	for (size_t i = 0; i < total->n_services; i++)
		pools.services[i].left = total->services_rps[i];
	for (size_t i = 0; i < n; i++)
		for_each_load_pool(&pools, edges[i],
				   edges[i] == self ? subtract_known_load : add_pool_capacity);
	for (size_t i = 0; i < n; i++) {
		edges[i]->traffic = i == 0 ? total->traffic : (struct traffic){ 0 };
		edges[i]->errors = i == 0 ? view_errors(view, &total->errors) : NULL;
		edges[i]->load_is_share = edges[i] != self;
		if (!edges[i]->load_is_share)
			continue;
		for_each_load_pool(&pools, edges[i], assign_load_share);
		edges[i]->busy_permille = total->busy_permille;
	}
}

/* NULL: the sender is unknown or not an edge. */
static const char *load_sender_region(const struct groups *groups, const struct load_entry *total)
{
	const struct member *from = groups_member(groups, &total->from);
	const struct certificate *certificate = from ? member_certificate(groups, from) : NULL;

	return certificate && (certificate->roles & ROLE_EDGE) ? certificate->region : NULL;
}

static bool is_latest_total(const struct groups *groups, const struct load_entry *total,
			    const char *region)
{
	struct load_entry *other, *next;

	TABLE_FOREACH (groups->totals, other, next) {
		const char *value = mono_before(total->at, other->at)
					    ? load_sender_region(groups, other)
					    : NULL;

		if (value && strcmp(value, region) == 0)
			return false;
	}
	return true;
}

void load_report_distribute(const struct groups *groups, struct view *view)
{
	CLEANUP(free_drop)
	struct view_member **edges = calloc(view->n_members + 1, sizeof(struct view_member *));
	struct load_entry *total, *next;

	TABLE_FOREACH (groups->totals, total, next) {
		const char *region = load_sender_region(groups, total);

		if (edges && region && is_latest_total(groups, total, region))
			distribute_region_load(view, region, &total->load, edges);
	}
}
