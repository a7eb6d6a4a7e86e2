/* SPDX-License-Identifier: Apache-2.0
 *
 * vantage_points: rendezvous hashing in rounds. Each region's best score forms the first round, its
 * second best the next. A member that joins or leaves thus moves little but its own share.
 */
#include "daemon/probe/vantage_points.h"

#include <stdio.h>

#include "cluster/model/thresholds.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

#define NO_ROUND SIZE_MAX

struct vantage_point {
	const struct view_member *member;
	size_t first; /* index of its region's first point */
	uint64_t score;
	size_t round;
};

struct vantage {
	const struct vantage_point *self; /* NULL: this member is not eligible */
	size_t n;
	struct vantage_point points[]; /* sorted by region */
};

bool vantage_is_eligible(const struct view *view, const struct view_member *member)
{
	if (view->is_isolated && !member_id_equal(&member->id, &view->self))
		return false;
	return member_is_known_live(member) && member->gossip_role != GOSSIP_LOCAL;
}

static int compare_point_regions(const void *a, const void *b)
{
	const struct vantage_point *x = a, *y = b;

	return strcmp(x->member->region, y->member->region);
}

/* The eligible members for which `is_able` is true. */
static int vantage_new_among(const struct view *view,
			     bool (*is_able)(const struct view_member *member),
			     struct vantage **ret_vantage)
{
	struct vantage *vantage =
		calloc(1, sizeof(*vantage) + view->n_members * sizeof(struct vantage_point));

	if (!vantage)
		return err_new(-ENOMEM);
	struct vantage_point *points = vantage->points;
	for (size_t i = 0; i < view->n_members; i++) {
		if (vantage_is_eligible(view, &view->members[i]) && is_able(&view->members[i]))
			points[vantage->n++].member = &view->members[i];
	}
	qsort(points, vantage->n, sizeof(*points), compare_point_regions);
	for (size_t i = 0; i < vantage->n; i++) {
		bool follows = i > 0 && compare_point_regions(&points[i - 1], &points[i]) == 0;

		points[i].first = follows ? points[i - 1].first : i;
		if (member_id_equal(&points[i].member->id, &view->self))
			vantage->self = &points[i];
	}
	*ret_vantage = vantage;
	return 0;
}

static void score_vantage_points(struct vantage *vantage, const char *shard, const char *region)
{
	uint64_t seed = hash_fixed(span_str(shard), hash_fixed(span_str(region), 0));

	for (size_t i = 0; i < vantage->n; i++) {
		struct vantage_point *point = &vantage->points[i];

		point->score = hash_fixed(span_of(point->member->id.bytes, MEMBER_ID_BYTES), seed);
		if (strcmp(point->member->region, region) == 0) {
			point->round = point->member->roles & ROLE_EDGE ? NO_ROUND : vantage->n;
			continue;
		}
		point->round = 0;
		for (struct vantage_point *other = &vantage->points[point->first]; other < point;
		     other++)
			(other->score < point->score ? point : other)->round++;
	}
}

/* Returns how many members rank before this one, or SIZE_MAX if it is never chosen. */
static size_t vantage_rank(struct vantage *vantage, const char *shard, const char *region)
{
	const struct vantage_point *self = vantage->self;
	size_t n_before = 0;

	if (!self)
		return SIZE_MAX;
	score_vantage_points(vantage, shard, region);
	for (size_t i = 0; i < vantage->n; i++) {
		const struct vantage_point *point = &vantage->points[i];

		n_before += point->round != self->round ? point->round < self->round
							: point->score < self->score;
	}
	return self->round == NO_ROUND ? SIZE_MAX : n_before;
}

/* ---- address probes ---- */

/* A region's addresses are hashed into shards, and vantage points are
 * chosen per shard, so the cost does not grow with the number of edges. Only members that publish a
 * RECORD_REACH are chosen. IPv6 targets need a member with IPv6.
 */

enum { N_SHARDS = 32, N_FAMILIES = 2, MAX_REQUESTS = 8 };

/* When a member has more targets than it may probe, the later classes are dropped first. */
enum target_class { CLASS_FIRST_PORT, CLASS_EXPLICIT, CLASS_OTHER_PORT, CLASS_CLIENT, N_CLASSES };

struct chooser {
	const struct view *view;
	struct arena *arena;
	struct assignment *assignment;
	struct vantage *vantages[N_FAMILIES];
	struct buf classes[N_CLASSES]; /* of struct assigned */
	size_t n_found, n_http;
	bool is_gtm;
	/* For the current request: */
	const struct reach_request *request;
	const struct probe_request *http_requests[REACH_MAX_CHECKS];
	uint8_t ranks[REACH_MAX_REGIONS][N_FAMILIES][N_SHARDS]; /* plus 1; 0: not computed yet */
	uint64_t sampled_regions;
	uint8_t n_silent[REACH_MAX_REGIONS][REACH_MAX_CHECKS]; /* that it probes as a GTM */
};

static bool read_member_reach(const struct view *view, const struct view_member *member,
			      struct arena *arena, struct reach_record *ret_record)
{
	return vantage_is_eligible(view, member) &&
	       reach_record_read(member->records[RECORD_REACH], arena, ret_record);
}

static bool probes_ipv4(const struct view_member *member)
{
	return member->records[RECORD_REACH].len > 0;
}

static bool probes_ipv6(const struct view_member *member)
{
	CLEANUP(arena_fini) struct arena arena;
	struct reach_record record;

	arena_init(&arena, REACH_ARENA_BYTES);
	return reach_record_read(member->records[RECORD_REACH], &arena, &record) && record.has_ipv6;
}

static bool is_assigned_here(struct chooser *chooser, const struct reach_target *target, bool is_v6)
{
	const struct reach_check *check = target->check;
	unsigned shard = (unsigned)(hash_fixed(addr_ip(&target->addr), 0) % N_SHARDS);
	uint8_t *rank = &chooser->ranks[target->region][is_v6][shard];
	char name[16];

	if (!*rank) {
		snprintf(name, sizeof(name), "%u", shard);
		size_t position = vantage_rank(chooser->vantages[is_v6], name,
					       chooser->request->regions[target->region].name);
		*rank = (uint8_t)(1 + MIN(position, (size_t)PROBE_MAX_VANTAGE_POINTS));
	}
	return *rank <= (check ? check->n_vantage_points : DEFAULT_PROBE_VANTAGE_POINTS);
}

/* Another member's view may lack a silent edge, so each GTM probes a few of them itself. */
static bool takes_silent_target(struct chooser *chooser, const struct reach_target *target)
{
	if (!target->is_silent || !chooser->is_gtm || addr_ip(&target->addr).len != 4)
		return false;
	uint8_t *n = &chooser->n_silent[target->region][target->check - chooser->request->checks];

	if (*n == SILENT_ADDRESSES)
		return false;
	++*n;
	return true;
}

static void sample_ipv6(struct chooser *chooser, const struct reach_target *target)
{
	struct assignment *assignment = chooser->assignment;
	uint64_t bit = UINT64_C(1) << target->region;

	if (!(chooser->sampled_regions & bit) && assignment->n_ipv6_samples < REACH_MAX_REGIONS)
		assignment->ipv6_samples[assignment->n_ipv6_samples++] = target->addr;
	chooser->sampled_regions |= bit;
}

static void on_reach_target(const struct reach_target *target, void *arg)
{
	struct chooser *chooser = arg;
	const struct reach_check *check = target->check;
	bool is_v6 = addr_ip(&target->addr).len == 16, is_http = check && check->is_http;
	const struct assigned assigned = {
		*target, is_http ? chooser->http_requests[check - chooser->request->checks] : NULL
	};
	enum target_class class = target->is_first_port ? CLASS_FIRST_PORT : CLASS_OTHER_PORT;
	size_t max = target->layer == LAYER_BASIC ? REACH_MAX_RESULTS : ASSIGNMENT_MAX_CLIENT;

	if (check || target->layer != LAYER_BASIC)
		class = check ? CLASS_EXPLICIT : CLASS_CLIENT;
	struct buf *list = &chooser->classes[class];
	if (is_v6)
		sample_ipv6(chooser, target);
	if (!(target->is_probed || target->is_silent) || (is_http && !assigned.request))
		return;
	if (!takes_silent_target(chooser, target) && !is_assigned_here(chooser, target, is_v6))
		return;
	chooser->n_found++;
	chooser->n_http += is_http;
	if (list->len < max * sizeof(assigned) &&
	    (!is_http || chooser->n_http <= ASSIGNMENT_MAX_HTTP))
		buf_add(list, span_of(&assigned, sizeof(assigned)));
}

static void on_http_check_request(const struct probe_request *request, void *arg)
{
	struct chooser *chooser = arg;

	for (size_t i = 0; i < chooser->request->n_checks; i++) {
		const struct reach_check *check = &chooser->request->checks[i];

		if (check->port == request->port && strcmp(check->service, request->service) == 0)
			chooser->http_requests[i] = request;
	}
}

static void assign_request(struct chooser *chooser, const struct view_member *gtm,
			   struct span bytes)
{
	const struct view *view = chooser->view;

	chooser->request = reach_request_read(bytes, chooser->arena);
	if (!chooser->request)
		return;
	chooser->assignment->is_requested = true;
	memset(chooser->http_requests, 0, sizeof(chooser->http_requests));
	memset(chooser->ranks, 0, sizeof(chooser->ranks));
	memset(chooser->n_silent, 0, sizeof(chooser->n_silent));
	chooser->sampled_regions = 0;
	probe_requests_read(gtm->records[RECORD_PROBE_REQUESTS], chooser->arena,
			    on_http_check_request, chooser);
	/* Members start at different edges, so those with too many targets drop different ones. */
	size_t first = hash_fixed(span_of(view->self.bytes, MEMBER_ID_BYTES), 0) % view->n_members;
	(void)reach_targets_each(chooser->request, view, first, on_reach_target, chooser);
}

/* GTMs with the same configuration publish the same request. */
static void assign_requests(struct chooser *chooser)
{
	const struct view *view = chooser->view;
	struct span taken[MAX_REQUESTS];
	size_t n_taken = 0;

	for (size_t i = 0; i < view->n_members && n_taken < MAX_REQUESTS; i++) {
		const struct view_member *gtm = &view->members[i];
		struct reach_record record;
		size_t at = 0;

		if (!(gtm->roles & ROLE_GTM) ||
		    !read_member_reach(view, gtm, chooser->arena, &record))
			continue;
		while (at < n_taken && !span_eq(taken[at], record.request))
			at++;
		if (at < n_taken)
			continue;
		taken[n_taken++] = record.request;
		assign_request(chooser, gtm, record.request);
	}
}

static int merge_target_classes(const struct chooser *chooser)
{
	struct assignment *assignment = chooser->assignment;
	size_t max = MIN(chooser->n_found, (size_t)REACH_MAX_RESULTS);

	assignment->all = arena_take(chooser->arena, (max + 1) * sizeof(struct assigned));
	for (size_t i = 0; i < N_CLASSES; i++) {
		const struct buf *list = &chooser->classes[i];
		size_t n = MIN(list->len / sizeof(struct assigned), max - assignment->n);

		if (list->failed || !assignment->all)
			return err_new(-ENOMEM);
		if (n > 0)
			memcpy(assignment->all + assignment->n, list->at,
			       n * sizeof(struct assigned));
		assignment->n += n;
	}
	assignment->n_left_out = chooser->n_found - assignment->n;
	return 0;
}

int assignment_make(const struct view *view, struct arena *arena, struct assignment *assignment)
{
	struct chooser chooser = { .view = view, .arena = arena, .assignment = assignment };
	const struct view_member *self = view_member_by_id(view, &view->self);

	*assignment = (struct assignment){ .n = 0 };
	if (!self || !vantage_is_eligible(view, self))
		return 0;
	chooser.is_gtm = self->roles & ROLE_GTM;
	for (size_t i = 0; i < N_CLASSES; i++)
		buf_init(&chooser.classes[i], REACH_MAX_RESULTS * sizeof(struct assigned));
	int r = vantage_new_among(view, probes_ipv4, &chooser.vantages[0]);
	if (r == 0)
		r = vantage_new_among(view, probes_ipv6, &chooser.vantages[1]);
	if (r == 0) {
		assign_requests(&chooser);
		r = merge_target_classes(&chooser);
	}
	for (size_t i = 0; i < N_FAMILIES; i++)
		free(chooser.vantages[i]);
	for (size_t i = 0; i < N_CLASSES; i++)
		buf_fini(&chooser.classes[i]);
	return err_pass(r);
}

static uint64_t hash_edge_targets(const struct view_member *edge, bool has_checks, uint64_t hash)
{
	for (size_t i = 0; i < edge->n_addresses; i++)
		hash = hash_fixed(addr_ip(&edge->addresses[i]), hash);
	for (size_t i = 0; i < edge->ports.n; i++)
		hash = hash * 31 +
		       ((uint64_t)edge->ports.at[i].port << 8 | edge->ports.at[i].addresses);
	hash = hash_fixed(span_of(&edge->ports.offer, sizeof(edge->ports.offer)), hash);
	for (size_t i = 0; has_checks && i < edge->n_services; i++)
		hash = hash_fixed(span_str(edge->services[i].name),
				  hash + edge->services[i].health);
	return hash * 31 + (edge->draining ? 2U : 0U) + edge->ports.is_published;
}

uint64_t assignment_hash(const struct view *view)
{
	CLEANUP(arena_fini) struct arena arena;
	uint64_t hash = 0;
	bool has_checks = false;

	arena_init(&arena, REACH_ARENA_BYTES);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		struct reach_record record;

		if (member->is_indirect)
			continue;
		arena_reset(&arena);
		if (!read_member_reach(view, member, &arena, &record))
			continue;
		const struct reach_request *request = reach_request_read(record.request, &arena);
		has_checks |= request && request->n_checks > 0;
		hash = hash_fixed(span_of(member->id.bytes, MEMBER_ID_BYTES),
				  hash + record.has_ipv6);
		hash = hash_fixed(record.request,
				  hash_fixed(member->records[RECORD_PROBE_REQUESTS], hash));
	}
	return hash + assignment_edges_hash(view, has_checks);
}

uint64_t assignment_edges_hash(const struct view *view, bool has_checks)
{
	uint64_t hash = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (i + VIEW_PREFETCH_DISTANCE < view->n_members) {
			__builtin_prefetch(&member[VIEW_PREFETCH_DISTANCE].ports);
			__builtin_prefetch(&member[VIEW_PREFETCH_DISTANCE].addresses);
		}
		view_prefetch(view, i);
		if (member_is_known_live(member))
			hash = hash_edge_targets(member, has_checks,
						 hash + (member->gossip_role == GOSSIP_LOCAL));
		else if (has_checks && member->state != MEMBER_LEFT)
			hash = ~hash_edge_targets(member, has_checks, hash);
	}
	return hash;
}
