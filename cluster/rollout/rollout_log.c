/* SPDX-License-Identifier: Apache-2.0
 *
 * rollout_log: a small sorted array. Every entry has been verified, including those from disk.
 */
#include "cluster/rollout/rollout_log.h"

#include <stdio.h>

#include "cluster/identity/retirement.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "proto/rollout.pb-c.h"

void rollout_log_init(struct rollout_log *log, const uint8_t ca_public[CRYPTO_KEY_BYTES])
{
	*log = (struct rollout_log){ .n_entries = 0 };
	memcpy(log->ca_public, ca_public, CRYPTO_KEY_BYTES);
}

static void remove_log_entry(struct rollout_log *log, size_t index)
{
	buf_fini(&log->entries[index]->signed_revision);
	buf_fini(&log->entries[index]->signed_status);
	free(log->entries[index]);
	log->n_entries--;
	for (size_t i = index; i < log->n_entries; i++)
		log->entries[i] = log->entries[i + 1];
}

void rollout_log_fini(struct rollout_log *log)
{
	while (log->n_entries > 0)
		remove_log_entry(log, log->n_entries - 1);
}

/* ---- reading ---- */

bool rollout_entry_is_complete(const struct rollout_entry *entry)
{
	return !entry->revision.plan_serial && entry->status.phase == ROLLOUT_COMPLETE;
}

const struct rollout_entry *rollout_log_find(const struct rollout_log *log, uint64_t id)
{
	for (size_t i = 0; i < log->n_entries; i++) {
		if (log->entries[i]->revision.id == id)
			return log->entries[i];
	}
	return NULL;
}

/* By both clocks, so that one that is ahead supersedes nothing later. */
static int64_t entry_time_s(const struct rollout_entry *entry)
{
	return MIN(entry->revision.created_s, entry->status.at_s);
}

/* A cluster that is bootstrapped again counts from 1. Its first revision supersedes the earlier
 * ones, which surviving members bring back. */
static bool entry_is_superseded(const struct rollout_log *log, const struct rollout_entry *entry)
{
	const struct rollout_entry *root = NULL;

	for (size_t i = 0; i < log->n_entries; i++) {
		const struct rollout_entry *other = log->entries[i];

		if (!other->revision.parent && rollout_entry_is_complete(other) &&
		    (!root || entry_time_s(other) > entry_time_s(root)))
			root = other;
	}
	if (!root || entry->revision.created_s >= entry_time_s(root))
		return false;
	for (size_t i = 0; i < log->n_entries; i++) {
		if (log->entries[i]->revision.id == entry->revision.parent)
			entry = log->entries[i];
	}
	return entry != root;
}

const struct rollout_entry *rollout_log_head(const struct rollout_log *log)
{
	for (size_t i = 0; i < log->n_entries; i++) {
		if (rollout_entry_is_complete(log->entries[i]) &&
		    !entry_is_superseded(log, log->entries[i]))
			return log->entries[i];
	}
	return NULL;
}

const struct rollout_entry *rollout_log_plan(const struct rollout_log *log)
{
	for (size_t i = 0; i < log->n_entries; i++) {
		if (log->entries[i]->revision.plan_serial)
			return log->entries[i];
	}
	return NULL;
}

const struct rollout_entry *rollout_log_active(const struct rollout_log *log, mono_t now)
{
	const struct rollout_entry *head = rollout_log_head(log), *plan = NULL;

	for (size_t i = 0; i < log->n_entries && log->entries[i] != head; i++) {
		const struct rollout_entry *entry = log->entries[i];

		if (rollout_phase_is_final(entry->status.phase) ||
		    !mono_before(now, entry->lease_ends_at) ||
		    entry->revision.parent != (head ? head->revision.id : 0))
			continue;
		if (!entry->revision.plan_serial)
			return entry;
		plan = entry;
	}
	return plan;
}

uint32_t rollout_log_next_number(const struct rollout_log *log)
{
	for (size_t i = 0; i < log->n_entries; i++) {
		if (!log->entries[i]->revision.plan_serial)
			return log->entries[i]->revision.number + 1;
	}
	return 1;
}

/* Whether `id` is the revision's parent, or a conflict that it resolves. */
static bool revision_follows(const struct revision *revision, uint64_t id)
{
	for (size_t i = 0; i < revision->n_resolves; i++) {
		if (revision->resolves[i] == id)
			return true;
	}
	return revision->parent == id;
}

bool rollout_log_is_conflict(const struct rollout_log *log, const struct rollout_entry *entry)
{
	const struct revision *ancestors[ROLLOUT_LOG_MAX_ENTRIES + 1];
	const struct rollout_entry *head = rollout_log_head(log);
	size_t n = 0;

	if (!rollout_entry_is_complete(entry))
		return false;
	/* Ancestors have lower numbers, so one pass from the head finds them all. */
	for (size_t i = 0; i < log->n_entries; i++) {
		const struct rollout_entry *older = log->entries[i];
		bool is_ancestor = older == head;

		for (size_t k = 0; k < n && !is_ancestor; k++)
			is_ancestor = revision_follows(ancestors[k], older->revision.id);
		if (older == entry)
			return !is_ancestor;
		if (is_ancestor)
			ancestors[n++] = &older->revision;
	}
	return false;
}

const char *rollout_log_state(const struct rollout_log *log, const struct rollout_entry *entry,
			      mono_t now)
{
	if (!rollout_phase_is_final(entry->status.phase) && entry != rollout_log_active(log, now))
		return "abandoned";
	return rollout_phase_name(entry->status.phase);
}

/* ---- merging ---- */

static bool revision_is_newer(const struct revision *a, const struct revision *b)
{
	if (a->number != b->number)
		return a->number > b->number;
	return a->plan_serial != b->plan_serial ? a->plan_serial > b->plan_serial : a->id > b->id;
}

static void trim_log(struct rollout_log *log)
{
	const struct rollout_entry *head = rollout_log_head(log), *plan = rollout_log_plan(log);
	size_t n_revisions = 0;

	for (size_t i = 0; i < log->n_entries; i++)
		n_revisions += !log->entries[i]->revision.plan_serial;
	/* Superseded revisions go first, or they would outlast the one that supersedes them. */
	for (size_t i = log->n_entries; n_revisions > ROLLOUT_LOG_REVISIONS && i-- > 0;) {
		if (!log->entries[i]->revision.plan_serial &&
		    entry_is_superseded(log, log->entries[i])) {
			remove_log_entry(log, i);
			n_revisions--;
		}
	}
	n_revisions = 0;
	for (size_t i = 0; i < log->n_entries;) {
		const struct rollout_entry *entry = log->entries[i];
		bool is_kept = entry->revision.plan_serial
				       ? entry == plan
				       : ++n_revisions <= ROLLOUT_LOG_REVISIONS || entry == head;

		if (is_kept)
			i++;
		else
			remove_log_entry(log, i);
	}
}

/* NULL: out of memory. */
static struct rollout_entry *insert_log_entry(struct rollout_log *log,
					      const struct revision *revision, struct span bytes)
{
	struct rollout_entry *entry = calloc(1, sizeof(*entry));
	size_t at = log->n_entries;

	if (!entry)
		return NULL;
	entry->revision = *revision;
	buf_init(&entry->signed_revision, REVISION_MAX_BYTES);
	buf_init(&entry->signed_status, REVISION_MAX_BYTES);
	buf_add(&entry->signed_revision, bytes);
	/* Later statuses then cannot fail to fit. */
	if (entry->signed_revision.failed ||
	    !buf_reserve(&entry->signed_status, REVISION_MAX_BYTES)) {
		buf_fini(&entry->signed_revision);
		buf_fini(&entry->signed_status);
		free(entry);
		return NULL;
	}
	for (; at > 0 && revision_is_newer(revision, &log->entries[at - 1]->revision); at--)
		log->entries[at] = log->entries[at - 1];
	log->entries[at] = entry;
	log->n_entries++;
	return entry;
}

/* A final status outranks all others, so that a restarted coordinator need not know its last step.
 */
static uint32_t status_rank(const struct rollout_status *status)
{
	return rollout_phase_is_final(status->phase) ? UINT32_MAX
						     : MIN(status->step, UINT32_MAX - 1);
}

/* A revision that the log already trusts vouches for its parent, whoever signed that. */
static bool log_has_successor(const struct rollout_log *log, const struct retirement *retirement,
			      uint64_t id)
{
	for (size_t i = 0; i < log->n_entries; i++) {
		const struct rollout_entry *entry = log->entries[i];

		if (revision_follows(&entry->revision, id) &&
		    (rollout_entry_is_complete(entry) ||
		     !retirement_find(retirement, &entry->revision.author.id)))
			return true;
	}
	return false;
}

enum status_trust { STATUS_TRUSTED, STATUS_UNPROVEN, STATUS_REVOKED };

static enum status_trust status_trust_of(const struct rollout_log *log,
					 const struct rollout_context *context,
					 const struct revision *revision,
					 const struct rollout_status *status)
{
	const struct retirement *retirement = &context->retirement;
	const struct retired_key *author = retirement_find(retirement, &revision->author.id);
	bool is_known = rollout_log_find(log, revision->id) != NULL;
	struct member_id coordinator;

	if (context->evicted.len == 0)
		return STATUS_TRUSTED;
	if (member_id_of(revision->coordinator_key, &coordinator) < 0)
		return STATUS_UNPROVEN;
	if (retirement_keeps(
		    retirement,
		    retirement_mark_revision(revision->id, rollout_phase_name(status->phase))) ||
	    (status->phase == ROLLOUT_COMPLETE && log_has_successor(log, retirement, revision->id)))
		return STATUS_TRUSTED;
	if (retirement_find(retirement, &coordinator))
		return author ? STATUS_REVOKED : STATUS_UNPROVEN;
	if (!author)
		return is_known || !member_ids_contain(context->evicted, &revision->author.id)
			       ? STATUS_TRUSTED
			       : STATUS_UNPROVEN;
	if (!rollout_phase_is_final(status->phase) || revision->plan_serial)
		return STATUS_REVOKED;
	bool is_witnessed =
		status->at_s <= retirement_time_s(author) &&
		retirement_keeps(retirement, retirement_mark_witness(&author->id, &coordinator));
	return is_witnessed || (is_known && status->phase != ROLLOUT_COMPLETE) ? STATUS_TRUSTED
									       : STATUS_REVOKED;
}

size_t rollout_log_revoke(struct rollout_log *log, const struct rollout_context *context)
{
	size_t n_removed = 0;

	/* Newest first, so that a removed revision does not vouch for its parent. */
	for (size_t i = 0; i < log->n_entries;) {
		struct rollout_entry *entry = log->entries[i];
		enum status_trust trust =
			status_trust_of(log, context, &entry->revision, &entry->status);

		/* For a revoked author, the coordinator rolls back, and says why. */
		if (trust == STATUS_UNPROVEN)
			entry->lease_ends_at = MONO_ZERO;
		bool is_revoked = rollout_entry_is_complete(entry) && trust == STATUS_REVOKED;
		if (!is_revoked && entry == rollout_log_head(log))
			break; /* nothing below the head runs */
		n_removed += is_revoked;
		/* Such a plan could outrank the next one of a coordinator that lacks it. */
		if (is_revoked || (entry->revision.plan_serial && trust != STATUS_TRUSTED))
			remove_log_entry(log, i);
		else
			i++;
	}
	return n_removed;
}

static void note_unproven_revision(struct rollout_log *log, const struct revision *revision,
				   const struct rollout_status *status)
{
	const struct rollout_entry *head = rollout_log_head(log);

	if (!revision->plan_serial && status->phase == ROLLOUT_COMPLETE &&
	    (!head || revision_is_newer(revision, &head->revision)) &&
	    revision->number >= log->unproven_number) {
		log->unproven_id = revision->id;
		log->unproven_number = revision->number;
	}
}

int rollout_log_add(struct rollout_log *log, const struct rollout_context *context,
		    struct span revision, struct span status, uint32_t lease_ms, char *reterr)
{
	struct rollout_entry *entry = NULL;
	struct rollout_status next;
	struct revision opened;

	for (size_t i = 0; i < log->n_entries && !entry; i++) {
		if (span_eq(buf_span(&log->entries[i]->signed_revision), revision))
			entry = log->entries[i];
	}
	if (entry)
		opened = entry->revision;
	else if (!revision_open(log->ca_public, revision, &opened, reterr))
		return ROLLOUT_MERGE_INVALID;
	for (size_t i = 0; i < log->n_entries && !entry; i++) {
		if (log->entries[i]->revision.id == opened.id)
			entry = log->entries[i];
	}
	if (!rollout_status_open(&opened, status, &next)) {
		snprintf(reterr, ROLLOUT_ERROR_MAX,
			 "the status of revision %" PRIu32 " is not signed by its coordinator",
			 opened.number);
		return ROLLOUT_MERGE_INVALID;
	}
	if (entry && status_rank(&next) <= status_rank(&entry->status))
		return ROLLOUT_MERGE_KNOWN;
	enum status_trust trust = status_trust_of(log, context, &opened, &next);
	if (trust == STATUS_UNPROVEN)
		note_unproven_revision(log, &opened, &next);
	if (trust != STATUS_TRUSTED)
		return ROLLOUT_MERGE_KNOWN;
	if (!entry && !(entry = insert_log_entry(log, &opened, revision)))
		return err_new(-ENOMEM);
	/* The lease is not signed, so the date limits for how long a status can be replayed. */
	bool is_recent = context->wall_s - next.at_s < CERTIFICATE_CLOCK_SLACK_S;
	entry->status = next;
	entry->lease_ends_at = mono_add_ms(
		context->now, is_recent ? MIN(lease_ms, (uint32_t)ROLLOUT_LEASE_MS) : 0);
	buf_reset(&entry->signed_status);
	buf_add(&entry->signed_status, status);
	trim_log(log);
	return rollout_log_find(log, opened.id) ? ROLLOUT_MERGE_CHANGED : ROLLOUT_MERGE_KNOWN;
}

size_t rollout_log_merge(struct rollout_log *log, const struct rollout_context *context,
			 struct span packed, char *reterr)
{
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;
	size_t n_changes = 0;

	pb_decoder_init(&decoder, ROLLOUT_LOG_MAX_BYTES);
	reterr[0] = '\0';
	const Meridian__RolloutLog *message =
		packed.len > ROLLOUT_LOG_MAX_BYTES
			? NULL
			: (void *)pb_unpack(&decoder, &meridian__rollout_log__descriptor, packed);
	if (!message || message->n_entries > ROLLOUT_LOG_MAX_ENTRIES) {
		snprintf(reterr, ROLLOUT_ERROR_MAX, "the rollout log is malformed");
		return 0;
	}
	for (size_t i = 0; i < message->n_entries && !reterr[0]; i++) {
		const Meridian__RolloutEntry *entry = message->entries[i];

		n_changes += rollout_log_add(log, context, pb_span(&entry->revision),
					     pb_span(&entry->status), entry->lease_ms,
					     reterr) == ROLLOUT_MERGE_CHANGED;
	}
	return n_changes;
}

/* ---- sending ---- */

/* The ID and the status's rank, big-endian, so that marks of one revision compare as bytes. */
static void write_entry_mark(const struct rollout_entry *entry,
			     uint8_t mark[ROLLOUT_LOG_MARK_BYTES])
{
	const uint64_t id = htobe64(entry->revision.id);
	const uint32_t rank = htobe32(status_rank(&entry->status));

	memcpy(mark, &id, sizeof(id));
	memcpy(mark + sizeof(id), &rank, sizeof(rank));
}

void rollout_log_marks(const struct rollout_log *log, struct buf *out)
{
	uint8_t mark[ROLLOUT_LOG_MARK_BYTES];

	for (size_t i = 0; i < log->n_entries; i++) {
		write_entry_mark(log->entries[i], mark);
		buf_add(out, span_of(mark, sizeof(mark)));
	}
}

uint64_t rollout_log_digest(const struct rollout_log *log)
{
	uint8_t mark[ROLLOUT_LOG_MARK_BYTES];
	uint64_t digest = 0;

	for (size_t i = 0; i < log->n_entries; i++) {
		write_entry_mark(log->entries[i], mark);
		digest = hash_fixed(span_of(mark, sizeof(mark)), digest);
	}
	return digest;
}

static bool marks_cover(struct span marks, const struct rollout_entry *entry)
{
	uint8_t mark[ROLLOUT_LOG_MARK_BYTES];

	write_entry_mark(entry, mark);
	for (; marks.len >= sizeof(mark); marks = span_from(marks, sizeof(mark))) {
		if (memcmp(marks.at, mark, sizeof(uint64_t)) == 0)
			return memcmp(marks.at, mark, sizeof(mark)) >= 0;
	}
	return false;
}

int rollout_log_pack(const struct rollout_log *log, struct span marks, mono_t now, struct buf *out)
{
	Meridian__RolloutEntry entries[ROLLOUT_LOG_MAX_ENTRIES], *list[ROLLOUT_LOG_MAX_ENTRIES];
	Meridian__RolloutLog message = MERIDIAN__ROLLOUT_LOG__INIT;

	message.entries = list;
	for (size_t i = 0; i < log->n_entries; i++) {
		const struct rollout_entry *from = log->entries[i];
		Meridian__RolloutEntry *to = &entries[message.n_entries];

		if (marks_cover(marks, from))
			continue;
		meridian__rollout_entry__init(to);
		to->revision = pb_borrow(buf_span(&from->signed_revision));
		to->status = pb_borrow(buf_span(&from->signed_status));
		to->has_lease_ms = mono_before(now, from->lease_ends_at);
		to->lease_ms =
			to->has_lease_ms ? (uint32_t)mono_diff_ms(from->lease_ends_at, now) : 0;
		list[message.n_entries++] = to;
	}
	return err_pass(pb_pack_into(&message.base, out));
}
