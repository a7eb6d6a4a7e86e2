/* SPDX-License-Identifier: Apache-2.0
 *
 * vantage_points: rendezvous hashing in rounds. Each region's best score forms the first round, its
 * second best the next. A member that joins or leaves thus moves little but its own share.
 */
#include "daemon/probe/vantage_points.h"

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

int vantage_new(const struct view *view, struct vantage **ret_vantage)
{
	return err_pass(vantage_new_among(view, NULL, ret_vantage));
}

int vantage_new_among(const struct view *view, bool (*is_able)(const struct view_member *member),
		      struct vantage **ret_vantage)
{
	struct vantage *vantage =
		calloc(1, sizeof(*vantage) + view->n_members * sizeof(struct vantage_point));

	if (!vantage)
		return err_new(-ENOMEM);
	struct vantage_point *points = vantage->points;
	for (size_t i = 0; i < view->n_members; i++) {
		if (vantage_is_eligible(view, &view->members[i]) &&
		    (!is_able || is_able(&view->members[i])))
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

void vantage_free(struct vantage *vantage)
{
	free(vantage);
}

static void score_vantage_points(struct vantage *vantage, const char *service, const char *region)
{
	uint64_t seed = hash_fixed(span_str(service), hash_fixed(span_str(region), 0));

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

bool vantage_is_selected(struct vantage *vantage, const char *service, const char *region,
			 uint32_t n_points)
{
	return vantage_rank(vantage, service, region) < n_points;
}

size_t vantage_rank(struct vantage *vantage, const char *service, const char *region)
{
	const struct vantage_point *self = vantage->self;
	size_t n_before = 0;

	if (!self)
		return SIZE_MAX;
	score_vantage_points(vantage, service, region);
	for (size_t i = 0; i < vantage->n; i++) {
		const struct vantage_point *point = &vantage->points[i];

		n_before += point->round != self->round ? point->round < self->round
							: point->score < self->score;
	}
	return self->round == NO_ROUND ? SIZE_MAX : n_before;
}
