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
static bool store_load(struct groups *groups, struct load_entry **table, const struct member *from,
		       const struct load_fact *load)
{
	const struct certificate *certificate = member_certificate(groups, from);
	struct load_entry *entry = find_load_entry(*table, &from->id);
	bool changed = !entry || !load_equal(&entry->load, load);

	if (!entry) {
		entry = calloc(1, sizeof(*entry));
		if (!entry)
			return false;
		entry->from = from->id;
		if (!TABLE_ADD(*table, span_of(entry->from.bytes, MEMBER_ID_BYTES), entry)) {
			free(entry);
			return false;
		}
	}
	if (certificate->roles & ROLE_EDGE)
		memcpy(entry->region, certificate->region, sizeof(entry->region));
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

	message.load = span_of(bytes, fact_pack_load_within(load, MAX_LOAD_BYTES, bytes));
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
	error_report_set_edge(&load.errors, member_id_number(&from->id));
	(void)store_load(groups, &groups->loads, from, &load);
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
	if (store_load(groups, &groups->totals, from, &load))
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

	error_report_set_edge(&total.errors, member_id_number(&groups->self.id));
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

/* GTMs get every total. */
static void send_region_load(struct groups *groups)
{
	const struct load_fact total = sum_region_load(groups);
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);

	if (store_load(groups, &groups->totals, groups_me(groups), &total))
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

const struct load_fact *load_report_total(const struct groups *groups, const char *region)
{
	struct load_entry *total, *next, *latest = NULL;

	TABLE_FOREACH (groups->totals, total, next) {
		if (strcmp(total->region, region) == 0 && groups_member(groups, &total->from) &&
		    !(latest && mono_before(total->at, latest->at)))
			latest = total;
	}
	return latest ? &latest->load : NULL;
}
