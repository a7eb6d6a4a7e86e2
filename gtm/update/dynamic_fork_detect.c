/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_fork_detect: one primary writes all versions of a term, so two histories that share a
 * term are equal up to the earlier of their two ends of that term.
 */
#include "gtm/update/dynamic_fork_detect.h"

#include "core/base/obj.h"

static int compare_dynamic_terms(const struct dynamic_term *a, const struct dynamic_term *b)
{
	if (a->number != b->number)
		return a->number > b->number ? 1 : -1;
	if (a->first_sequence != b->first_sequence)
		return a->first_sequence > b->first_sequence ? 1 : -1;
	/* A primary that has lost its journal starts term 1 again, and must not win with it. */
	if (a->started_s != b->started_s)
		return a->started_s < b->started_s ? 1 : -1;
	return (a->id > b->id) - (a->id < b->id);
}

static uint64_t last_sequence_of_term(const struct dynamic_version *version, size_t i)
{
	return i + 1 < version->n_terms ? version->terms[i + 1].first_sequence - 1
					: version->sequence;
}

uint64_t dynamic_version_common(const struct dynamic_version *a, const struct dynamic_version *b)
{
	for (size_t i = a->n_terms; i-- > 0;) {
		for (size_t k = b->n_terms; k-- > 0;) {
			if (compare_dynamic_terms(&a->terms[i], &b->terms[k]) == 0)
				return MIN(last_sequence_of_term(a, i),
					   last_sequence_of_term(b, k));
		}
	}
	return 0;
}

enum dynamic_relation dynamic_version_compare(const struct dynamic_version *local,
					      const struct dynamic_version *peer)
{
	uint64_t common = dynamic_version_common(local, peer);

	if (common == local->sequence && common == peer->sequence)
		return local->digest == peer->digest ? DYNAMIC_PEER_SAME : DYNAMIC_PEER_DIVERGED;
	if (common == local->sequence)
		return DYNAMIC_PEER_AHEAD;
	if (common == peer->sequence)
		return DYNAMIC_PEER_BEHIND;
	return compare_dynamic_terms(dynamic_version_term(peer), dynamic_version_term(local)) > 0
		       ? DYNAMIC_PEER_WINS
		       : DYNAMIC_PEER_LOSES;
}

bool dynamic_primary_is_valid(struct span name)
{
	for (size_t i = 0; i < name.len; i++) {
		if (name.at[i] < ' ' || name.at[i] == 127)
			return false;
	}
	return name.len > 0 && name.len < DYNAMIC_PRIMARY_MAX;
}

const char *dynamic_relation_text(enum dynamic_relation relation)
{
	static const char *const texts[] = {
		[DYNAMIC_PEER_SAME] = "same",   [DYNAMIC_PEER_BEHIND] = "behind",
		[DYNAMIC_PEER_AHEAD] = "ahead", [DYNAMIC_PEER_WINS] = "wins",
		[DYNAMIC_PEER_LOSES] = "loses", [DYNAMIC_PEER_DIVERGED] = "diverged",
	};

	return texts[relation];
}
