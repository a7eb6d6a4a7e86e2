/* SPDX-License-Identifier: Apache-2.0
 *
 * crash_watch: selects the members to keep a TCP connection to, so that the kernel reports their
 * crash immediately. These are this member's successors in the ring of ids. Every member therefore
 * has as many watchers as it watches, without any coordination.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/obj.h"

static uint64_t distance(const struct swim *swim, const struct member_id *id)
{
	uint64_t from = 0, to = 0;

	for (size_t i = 0; i < MEMBER_ID_BYTES; i++) {
		from = from << 8 | swim->me->id.bytes[i];
		to = to << 8 | id->bytes[i];
	}
	return to - from;
}

/* Inserts into the sorted array. If that is full, the farthest member drops out. */
static size_t insert(const struct swim *swim, struct member **nearest, size_t n, size_t max,
		     struct member *member)
{
	size_t at = n;

	while (at > 0 && distance(swim, &nearest[at - 1]->id) > distance(swim, &member->id))
		at--;
	if (at >= max)
		return n;
	if (n == max)
		n--;
	memmove(&nearest[at + 1], &nearest[at], (n - at) * sizeof(struct member *));
	nearest[at] = member;
	return n + 1;
}

static size_t choose(const struct swim *swim, struct swim_keep_line lines[SWIM_MAX_KEPT])
{
	struct member *nearest[SWIM_MAX_KEPT];
	size_t n = 0, max = MIN(swim->conf->n_watched, (uint32_t)SWIM_MAX_KEPT);

	if (swim->leaving || max == 0)
		return 0;
	for (size_t i = 0; i < swim->members.n_live; i++)
		n = insert(swim, nearest, n, max, swim->members.live[i]);
	for (size_t i = 0; i < n; i++)
		lines[i] = (struct swim_keep_line){ nearest[i]->id, nearest[i]->alive.addr };
	return n;
}

static bool same_line(const struct swim_keep_line *a, const struct swim_keep_line *b)
{
	return member_id_equal(&a->id, &b->id) && addr_eq(&a->addr, &b->addr);
}

void watch_note(struct swim *swim, const struct member *member)
{
	size_t n = swim->n_kept, max = MIN(swim->conf->n_watched, (uint32_t)SWIM_MAX_KEPT);

	swim->ring_changed |=
		n < max || distance(swim, &member->id) <= distance(swim, &swim->kept[n - 1].id);
}

bool watch_run(struct swim *swim)
{
	if (!swim->ring_changed)
		return false;
	swim->ring_changed = false;
	struct swim_keep_line lines[SWIM_MAX_KEPT] = { 0 };
	size_t n = choose(swim, lines);
	bool same = n == swim->n_kept;
	for (size_t i = 0; i < n && same; i++)
		same = same_line(&lines[i], &swim->kept[i]);
	if (same)
		return false;
	memcpy(swim->kept, lines, sizeof(lines));
	swim->n_kept = n;
	return true;
}
