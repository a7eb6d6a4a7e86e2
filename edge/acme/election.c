/* SPDX-License-Identifier: Apache-2.0
 *
 * election: edges are ranked by a hash of their ID and the certificate's.
 */
#include "edge/acme/election.h"

#include "core/base/clock.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum {
	MAX_DOUBLINGS = 8,
	MAX_PAUSE_S = 18 * 3600,
	MAX_AHEAD_S = 86400, /* a version further in the future could never be superseded */
	SHORT_LIFE_S = 10 * 86400,
	MIN_POLL_S = 60, /* RFC 9773 4.3 */
	DEFAULT_POLL_S = 6 * 3600,
};

const struct acme_standing *acme_circle_next(const struct acme_circle *circle,
					     const struct acme_standing *before)
{
	const struct acme_board *board = circle->board;
	const struct acme_certificate_conf *wanted = circle->wanted;
	size_t i = before ? (size_t)(before - board->standings) + 1
			  : acme_board_find(board, wanted->id);

	for (; i < board->n_standings && board->standings[i].id == wanted->id; i++) {
		const struct acme_standing *peer = &board->standings[i];
		if (peer->edition / MS_PER_S <= circle->now_s + MAX_AHEAD_S &&
		    acme_region_is_among(peer->member->region, wanted->regions, wanted->n_regions))
			return peer;
	}
	return NULL;
}

static uint64_t rank_of(const struct member_id *member, uint64_t seed)
{
	return hash_fixed(span_of(member->bytes, MEMBER_ID_BYTES), seed);
}

const struct acme_standing *acme_circle_source(const struct acme_circle *circle, int64_t edition,
					       uint64_t chance)
{
	const struct acme_standing *peer = NULL, *source = NULL;

	while ((peer = acme_circle_next(circle, peer))) {
		if (peer->edition > edition &&
		    (!source ||
		     rank_of(&peer->member->id, chance) < rank_of(&source->member->id, chance)))
			source = peer;
	}
	return source;
}

const struct acme_standing *acme_circle_wiser(const struct acme_circle *circle,
					      const struct acme_standing *own)
{
	const struct acme_standing *peer = NULL, *wisest = own;

	while ((peer = acme_circle_next(circle, peer))) {
		if (peer->edition == own->edition && peer->n_failures > wisest->n_failures)
			wisest = peer;
	}
	return wisest == own ? NULL : wisest;
}

/* Each failure rotates the queue, because the next edge may be able to reach the CA. */
int acme_circle_position(const struct acme_circle *circle, const struct member_id *self,
			 const struct acme_standing *own)
{
	const struct acme_standing *peer = NULL;
	uint32_t n_all = 1, n_before = 0;

	while ((peer = acme_circle_next(circle, peer))) {
		if (peer->is_ordering)
			return -1;
		if (peer->edition != own->edition || peer->member->post == POST_WARD)
			continue;
		n_all++;
		n_before += rank_of(&peer->member->id, own->id) < rank_of(self, own->id);
	}
	return (int)((n_before + n_all - own->n_failures % n_all) % n_all);
}

static int64_t life_s(struct validity validity)
{
	return MAX(validity.until_s - validity.from_s, 0);
}

static int64_t up_to(int64_t most, uint64_t chance)
{
	return (int64_t)(chance % ((uint64_t)most + 1));
}

static uint64_t renewal_chance(uint64_t id, struct validity validity)
{
	return hash_fixed(SPAN_LIT("renewal"), id + (uint64_t)validity.from_s);
}

int64_t acme_renew_at_s(uint64_t id, struct validity validity)
{
	int64_t life = life_s(validity), left_s = life / (life < SHORT_LIFE_S ? 2 : 3);

	return validity.until_s - left_s - up_to(life / 15, renewal_chance(id, validity));
}

int64_t acme_renew_in_window_s(uint64_t id, struct validity validity, struct acme_window window)
{
	int64_t latest_s = acme_overdue_at_s(validity) - life_s(validity) / 30;
	int64_t start_s = MIN(window.start_s, latest_s), end_s = MIN(window.end_s, latest_s);

	return start_s + up_to(end_s - start_s, renewal_chance(id, validity));
}

int64_t acme_poll_delay_s(int64_t first_s, int64_t retry_after_s, uint32_t n_transient,
			  struct validity validity)
{
	int64_t delay_s = MIN(life_s(validity) / 30, DEFAULT_POLL_S);

	if (retry_after_s)
		delay_s = retry_after_s;
	else if (n_transient)
		delay_s = MIN(acme_pause_s(first_s, n_transient, validity, 0), delay_s);
	return MAX(delay_s, MIN(first_s, MIN_POLL_S));
}

int64_t acme_overdue_at_s(struct validity validity)
{
	return validity.until_s - life_s(validity) / 4;
}

int64_t acme_pause_s(int64_t first_s, uint32_t n_failures, struct validity validity,
		     uint64_t chance)
{
	MUST(n_failures > 0);
	int64_t pause_s = MIN(first_s << MIN(n_failures - 1, (uint32_t)MAX_DOUBLINGS), MAX_PAUSE_S);

	if (life_s(validity)) /* even a short lifetime allows several attempts */
		pause_s = MIN(pause_s, life_s(validity) / 30);
	pause_s = MAX(pause_s, first_s);
	return pause_s + up_to(pause_s / 4, chance);
}
