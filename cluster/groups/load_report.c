/* SPDX-License-Identifier: Apache-2.0
 *
 * load_report: aggregates the load of a large region. Load changes at every edge every second,
 * which is too much for gossip. Each edge therefore sends it to the first reporter, which returns
 * the total and also sends it to the GTMs. Lost reports are not resent.
 */
#include "cluster/groups/groups_priv.h"

enum {
	PERIOD_MS = 1000,
	GATHER_MS = 3000, /* until a new reporter has every edge's load */
	FORGET_MS = 120000,
	N_TOLD_IN_TURN = 5, /* members other than GTMs only display the total */
	MAX_LOAD_BYTES = SWIM_MAX_DATAGRAM_BYTES - 128, /* the rest is for the enclosing message */
};

static bool is_large(const struct groups *groups)
{
	return group_n_live(groups, LEVEL_REGION) > GROUPS_REPRESENTATIVES;
}

/* ---- received loads ---- */

static struct heard_load *find(struct heard_load *table, const struct member_id *from)
{
	struct heard_load *heard;

	TABLE_FIND(table, span_of(from->bytes, MEMBER_ID_BYTES), heard);
	return heard;
}

static bool is_same(const struct content_load *a, const struct content_load *b)
{
	return memcmp(a, b, offsetof(struct content_load, traffic) + sizeof(a->traffic)) == 0 &&
	       a->errors.is_present == b->errors.is_present &&
	       a->errors.is_truncated == b->errors.is_truncated &&
	       a->errors.n_rows == b->errors.n_rows &&
	       memcmp(a->errors.rows, b->errors.rows, a->errors.n_rows * sizeof(*a->errors.rows)) ==
		       0;
}

/* True: the load has changed. */
static bool note(struct groups *groups, struct heard_load **table, const struct member_id *from,
		 const struct content_load *load)
{
	struct heard_load *heard = find(*table, from);
	bool is_news = !heard || !is_same(&heard->load, load);

	if (!heard) {
		heard = calloc(1, sizeof(*heard));
		if (!heard)
			return false;
		heard->from = *from;
		if (!TABLE_ADD(*table, span_of(heard->from.bytes, MEMBER_ID_BYTES), heard)) {
			free(heard);
			return false;
		}
	}
	heard->load = *load;
	heard->at = groups->now;
	return is_news;
}

static void forget_before(struct heard_load **table, mono_t at)
{
	struct heard_load *heard, *next;

	TABLE_FOREACH (*table, heard, next) {
		if (!mono_before(heard->at, at))
			continue;
		/* The analyser assumes that a non-empty table may have no first item. */
		TABLE_DELETE(*table, heard); /* NOLINT(clang-analyzer-core.NullDereference) */
		free(heard);
	}
}

void load_fini(struct groups *groups)
{
	forget_before(&groups->loads, MONO_NEVER);
	forget_before(&groups->totals, MONO_NEVER);
}

/* ---- messages ---- */

static void say(struct groups *groups, const struct member *to, struct swim_message message,
		const struct content_load *load)
{
	uint8_t bytes[CONTENT_MAX_BYTES];
	struct content_load sent = *load;
	size_t len;

	while ((len = content_pack_load(&sent, bytes)) > MAX_LOAD_BYTES && sent.errors.n_rows) {
		sent.errors.n_rows -= 1 + sent.errors.n_rows / 8;
		sent.errors.is_truncated = true;
	}
	message.load = span_of(bytes, len);
	groups_send(groups, &to->id, &to->alive.addr, SWIM_UDP, &message);
}

void load_publish(struct groups *groups, struct span bytes)
{
	if (!content_unpack_load(&groups->door, bytes, &groups->load))
		return;
	for (enum level level = 0; !is_large(groups) && level < N_LEVELS; level++)
		group_publish(groups, level, CONTENT_LOAD, bytes);
}

void load_on_load(struct groups *groups, const struct swim_event *event)
{
	const struct member *from = group_find(groups, LEVEL_REGION, &event->from);
	const struct heard_load *total = find(groups->totals, &groups->self.id);
	const struct swim_message answer = { .kind = SWIM_TOTAL,
					     .group = groups->region_group,
					     .addr = groups->way_out };
	struct content_load load;

	if (!from || !content_unpack_load(&groups->door, event->message->load, &load))
		return;
	(void)note(groups, &groups->loads, &from->id, &load);
	if (total && mono_diff_ms(groups->now, total->at) < GATHER_MS)
		say(groups, from, answer, &total->load);
}

void load_on_total(struct groups *groups, const struct swim_event *event)
{
	const struct member *from = groups_member(groups, &event->from);
	struct content_load load;

	if (!from || !content_unpack_load(&groups->door, event->message->load, &load))
		return;
	if (from == post_speaker(groups) && event->message->addr.len != 0)
		groups->way_out = event->message->addr;
	if (note(groups, &groups->totals, &from->id, &load))
		groups_view_changed(groups);
}

/* Utilization weighted by traffic, so that a drained or unhealthy edge adds no spare capacity. */
struct busy_mean {
	uint64_t sum, weight;
};

static void add_busy(struct busy_mean *mean, const struct content_load *load)
{
	uint64_t weight = (uint64_t)load->requests_per_second + load->open_connections + 1;

	mean->sum += weight * load->busy_permille;
	mean->weight += load->busy_permille > 0 ? weight : 0;
}

static struct content_load sum_up(const struct groups *groups)
{
	struct content_load total = groups->load;
	struct busy_mean busy = { 0 };
	struct heard_load *heard, *next;

	add_busy(&busy, &groups->load);
	TABLE_FOREACH (groups->loads, heard, next) {
		const struct member *member = group_find(groups, LEVEL_REGION, &heard->from);

		if (!member || !member_is_live(member->state))
			continue;
		content_add_load(&total, &heard->load);
		add_busy(&busy, &heard->load);
	}
	total.busy_permille = busy.weight > 0 ? (uint32_t)(busy.sum / busy.weight) : 0;
	return total;
}

static void tell_total(struct groups *groups)
{
	const struct content_load total = sum_up(groups);
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);

	if (note(groups, &groups->totals, &groups->self.id, &total))
		groups_view_changed(groups);
	for (size_t i = 0, first = groups->next_told, n_told = 0; i < n; i++) {
		const struct member *member = all[(first + i) % n];
		const struct certificate *certificate = certificate_of(groups, member);

		if (!member_is_live(member->state) || is_edge_of(certificate, groups->region))
			continue;
		if (n_told++ < N_TOLD_IN_TURN) {
			groups->next_told = first + i + 1;
			groups->way_out = member->alive.addr;
		} else if (!(certificate->roles & ROLE_GTM)) {
			continue;
		}
		say(groups, member, (struct swim_message){ .kind = SWIM_TOTAL }, &total);
	}
}

mono_t load_run(struct groups *groups)
{
	if (!is_large(groups) && !groups->totals && !groups->loads)
		return MONO_NEVER;
	if (!groups_due(groups, groups->load_at))
		return groups->load_at;
	groups->load_at = mono_add_ms(groups->now, PERIOD_MS);
	forget_before(&groups->loads, mono_add_ms(groups->now, -FORGET_MS));
	forget_before(&groups->totals, mono_add_ms(groups->now, -FORGET_MS));

	const struct member *speaker = is_large(groups) ? post_speaker(groups) : NULL;
	bool we_sum = speaker && speaker->is_self;
	groups->sums_from =
		we_sum ? mono_min(groups->sums_from, mono_add_ms(groups->now, GATHER_MS))
		       : MONO_NEVER;
	if (speaker && !we_sum)
		say(groups, speaker,
		    (struct swim_message){ .kind = SWIM_LOAD, .group = groups->region_group },
		    &groups->load);
	if (groups_due(groups, groups->sums_from))
		tell_total(groups);
	return groups->load_at;
}

/* ---- views ---- */

static bool carries(const struct view_member *member, const char *region)
{
	return (member->roles & ROLE_EDGE) && member_is_live(member->state) &&
	       strcmp(member->region, region) == 0;
}

/* One of a region's totals, while it is distributed among the edges. */
struct pot {
	uint32_t left;
	uint64_t capacity_left; /* of the edges that have no share yet */
};

/* Applies one pass of the distribution to an edge with this capacity and value. */
typedef void (*pot_fn)(struct pot *pot, uint64_t capacity, uint32_t *its);

/* NOLINTNEXTLINE(readability-non-const-parameter): it is a pot_fn */
static void take_known(struct pot *pot, uint64_t capacity, uint32_t *its)
{
	(void)capacity;
	pot->left -= MIN(pot->left, *its);
}

static void queue_up(struct pot *pot, uint64_t capacity, uint32_t *its)
{
	pot->capacity_left += capacity;
	*its = 0;
}

/* Divides the remainder by the remaining capacity, so that the shares add up exactly. */
static void take_part(struct pot *pot, uint64_t capacity, uint32_t *its)
{
	*its = (uint32_t)(pot->left * capacity / MAX(pot->capacity_left, capacity));
	pot->left -= *its;
	pot->capacity_left -= capacity;
}

struct pots {
	const struct content_load *total;
	struct pot requests, connections;
	/* indexed like `total`, plus an empty one */
	struct pot services[CONTENT_LOAD_SERVICES + 1];
};

static void at_each_pot(struct pots *pots, struct view_member *member, pot_fn fn)
{
	uint64_t capacity = MAX(member->capacity_rps, 1U);

	fn(&pots->requests, capacity, &member->load_rps);
	fn(&pots->connections, capacity, &member->open_connections);
	for (size_t i = 0; i < member->n_services; i++) {
		struct view_service *service = &member->services[i];

		fn(&pots->services[content_find_service_load(pots->total, service->name)], capacity,
		   &service->load_rps);
	}
}

/* This member keeps its exact load. `edges` is scratch space for all members. */
static void share_out(struct view *view, const char *region, const struct content_load *total,
		      struct view_member **edges)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	struct pots pots = { .total = total,
			     .requests.left = total->requests_per_second,
			     .connections.left = total->open_connections };
	size_t n = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		if (carries(&view->members[i], region))
			edges[n++] = &view->members[i];
	}
	if (n <= GROUPS_REPRESENTATIVES)
		return;
	for (size_t i = 0; i < total->n_services; i++)
		pots.services[i].left = total->services_rps[i];
	for (size_t i = 0; i < n; i++)
		at_each_pot(&pots, edges[i], edges[i] == self ? take_known : queue_up);
	for (size_t i = 0; i < n; i++) {
		edges[i]->traffic = i == 0 ? total->traffic : (struct traffic){ 0 };
		edges[i]->errors = i == 0 ? view_errors(view, &total->errors) : NULL;
		edges[i]->load_is_share = edges[i] != self;
		if (!edges[i]->load_is_share)
			continue;
		at_each_pot(&pots, edges[i], take_part);
		edges[i]->busy_permille = total->busy_permille;
	}
}

/* NULL: the sender is unknown or not an edge. */
static const char *region_of(const struct groups *groups, const struct heard_load *total)
{
	const struct member *from = groups_member(groups, &total->from);
	const struct certificate *certificate = from ? certificate_of(groups, from) : NULL;

	return certificate && (certificate->roles & ROLE_EDGE) ? certificate->region : NULL;
}

static bool is_latest(const struct groups *groups, const struct heard_load *total,
		      const char *region)
{
	struct heard_load *other, *next;

	TABLE_FOREACH (groups->totals, other, next) {
		const char *its =
			mono_before(total->at, other->at) ? region_of(groups, other) : NULL;

		if (its && strcmp(its, region) == 0)
			return false;
	}
	return true;
}

void load_share_out(const struct groups *groups, struct view *view)
{
	CLEANUP(free_drop)
	struct view_member **edges = calloc(view->n_members + 1, sizeof(struct view_member *));
	struct heard_load *total, *next;

	TABLE_FOREACH (groups->totals, total, next) {
		const char *region = region_of(groups, total);

		if (edges && region && is_latest(groups, total, region))
			share_out(view, region, &total->load, edges);
	}
}
