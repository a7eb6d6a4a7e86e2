/* SPDX-License-Identifier: Apache-2.0
 *
 * log_pull: a digest that still differs after a pull belongs to a log that is behind or permanently
 * different, or the source has withheld entries. These cases look alike. The digest is therefore
 * pulled again from another member, with exponential backoff.
 */
#include "cluster/rollout/log_pull.h"

#include "core/base/obj.h"

struct foreign_digest {
	uint64_t digest;
	size_t n_members, n_members_at_pull; /* that advertise it: now, and the most at any pull */
	unsigned n_merges, n_failures;
	int64_t backoff_ms; /* 0: not pulled yet */
	mono_t pulled_at, retry_at;
	struct member_id last_source;
	struct source_pace pace;
};

void log_pull_init(struct log_pull *pull, struct rng *rng)
{
	*pull = (struct log_pull){ .wake_at = MONO_NEVER, .rng = rng, .gives_up_at = MONO_NEVER };
}

void log_pull_fini(struct log_pull *pull)
{
	free(TAKE(pull->foreign));
	pull->n_foreign = 0;
}

/* ---- digests ---- */

/* 0 is the digest of the empty log. */
static bool digest_is_recent(const struct log_pull *pull, uint64_t digest)
{
	for (size_t i = 0; i < LOG_PULL_RECENT; i++) {
		if (pull->recent[(pull->newest + LOG_PULL_RECENT - i) % LOG_PULL_RECENT] == digest)
			return true;
	}
	return digest == 0;
}

static struct foreign_digest *find_foreign_digest(const struct log_pull *pull, uint64_t digest)
{
	for (size_t i = 0; i < pull->n_foreign; i++) {
		if (pull->foreign[i].digest == digest)
			return &pull->foreign[i];
	}
	return NULL;
}

/* False: out of memory. */
static bool count_foreign_digest(struct log_pull *pull, uint64_t digest)
{
	struct foreign_digest *foreign = find_foreign_digest(pull, digest);

	if (!foreign) {
		foreign = reallocarray(pull->foreign, pull->n_foreign + 1, sizeof(*foreign));
		if (!foreign)
			return false;
		pull->foreign = foreign;
		foreign += pull->n_foreign++;
		*foreign = (struct foreign_digest){ .digest = digest };
	}
	foreign->n_members++;
	return true;
}

/* One member's answer does not count for the others, because it may have withheld entries. */
static bool digest_is_settled(const struct foreign_digest *foreign)
{
	return foreign->n_merges >= MIN(foreign->n_members, (size_t)2) ||
	       foreign->n_failures >= LOG_PULL_MAX_FAILURES;
}

void log_pull_update(struct log_pull *pull, const struct view *view, uint64_t digest, mono_t now)
{
	bool is_settled = true;
	size_t n_kept = 0;

	if (pull->recent[pull->newest] != digest) {
		pull->newest = (pull->newest + 1) % LOG_PULL_RECENT;
		pull->recent[pull->newest] = digest;
	}
	for (size_t i = 0; i < pull->n_foreign; i++)
		pull->foreign[i].n_members = 0;
	for (size_t i = 0; i < view->n_members; i++) {
		struct rollout_record record;

		if (source_record_read(view, &view->members[i], &record) &&
		    !digest_is_recent(pull, record.log_digest))
			is_settled &= count_foreign_digest(pull, record.log_digest);
	}
	for (size_t i = 0; i < pull->n_foreign; i++) {
		if (pull->foreign[i].n_members == 0)
			continue;
		is_settled &= digest_is_settled(&pull->foreign[i]);
		pull->foreign[n_kept++] = pull->foreign[i];
	}
	pull->n_foreign = n_kept;
	pull->gives_up_at =
		is_settled ? MONO_NEVER
			   : mono_min(pull->gives_up_at, mono_add_ms(now, LOG_PULL_UNSYNCED_MS));
	pull->is_synced = is_settled || !mono_before(now, pull->gives_up_at);
}

/* ---- pulls ---- */

struct pull_search {
	const struct log_pull *pull;
	const struct foreign_digest *foreign;
};

static enum source_state log_source_state(const struct view_member *member,
					  const struct rollout_record *record, const void *arg)
{
	const struct pull_search *search = arg;
	const struct foreign_digest *foreign = search->foreign;

	if (record->log_digest != foreign->digest)
		return SOURCE_LACKS;
	for (size_t i = 0; i < LOG_PULL_SLOTS; i++) {
		const struct log_pull_slot *slot = &search->pull->slots[i];

		if (slot->is_used && member_id_equal(&slot->source, &member->id))
			return SOURCE_SKIPPED;
	}
	return foreign->n_members > 1 && member_id_equal(&foreign->last_source, &member->id)
		       ? SOURCE_SKIPPED
		       : SOURCE_READY;
}

/* The next digest is predictable, so a member could advertise it early to build up the backoff. The
 * backoff therefore does not apply once twice as many members advertise the digest. */
static mono_t digest_due_at(const struct foreign_digest *foreign)
{
	if (foreign->n_members < 2 * foreign->n_members_at_pull)
		return foreign->retry_at;
	return mono_min(foreign->retry_at, mono_add_ms(foreign->pulled_at, LOG_PULL_RETRY_MS));
}

static const struct view_member *start_digest_pull(struct log_pull *pull, const struct view *view,
						   struct foreign_digest *foreign, mono_t now)
{
	struct source_choice choice = { .member = NULL };
	mono_t due_at = digest_due_at(foreign);

	if (!mono_before(now, due_at)) {
		choice = source_choose(view, log_source_state,
				       &(struct pull_search){ pull, foreign }, pull->rng);
		due_at = choice.member ? source_pace_due_at(&foreign->pace, &choice, now, pull->rng)
				       : MONO_NEVER;
	}
	if (!choice.member || mono_before(now, due_at)) {
		pull->wake_at = mono_min(pull->wake_at, due_at);
		return NULL;
	}
	foreign->backoff_ms = MIN(MAX(2 * foreign->backoff_ms, (int64_t)LOG_PULL_RETRY_MS),
				  (int64_t)LOG_PULL_MAX_RETRY_MS);
	foreign->pulled_at = now;
	foreign->retry_at = mono_add_ms(now, foreign->backoff_ms);
	foreign->n_members_at_pull = MAX(foreign->n_members_at_pull, foreign->n_members);
	foreign->last_source = choice.member->id;
	foreign->pace.is_waiting = false;
	return choice.member;
}

const struct view_member *log_pull_next(struct log_pull *pull, const struct view *view, mono_t now,
					size_t *ret_slot)
{
	size_t slot = 0;

	pull->wake_at = pull->is_synced ? MONO_NEVER : pull->gives_up_at;
	while (slot < LOG_PULL_SLOTS && pull->slots[slot].is_used)
		slot++;
	if (slot == LOG_PULL_SLOTS || pull->n_foreign == 0)
		return NULL;
	size_t first = rng_below(pull->rng, pull->n_foreign);
	for (size_t i = 0; i < pull->n_foreign; i++) {
		struct foreign_digest *foreign = &pull->foreign[(first + i) % pull->n_foreign];
		const struct view_member *source = start_digest_pull(pull, view, foreign, now);

		if (source) {
			pull->slots[slot] =
				(struct log_pull_slot){ true, source->id, foreign->digest };
			*ret_slot = slot;
			return source;
		}
	}
	return NULL;
}

void log_pull_done(struct log_pull *pull, size_t slot, bool is_merged, mono_t now)
{
	MUST(slot < LOG_PULL_SLOTS && pull->slots[slot].is_used);
	struct foreign_digest *foreign = find_foreign_digest(pull, pull->slots[slot].digest);

	pull->slots[slot].is_used = false;
	if (!foreign)
		return;
	if (is_merged) {
		foreign->n_merges++;
		return;
	}
	foreign->n_failures++;
	if (foreign->n_merges == 0)
		foreign->retry_at =
			mono_min(foreign->retry_at, mono_add_ms(now, LOG_PULL_FAILED_MS));
}
