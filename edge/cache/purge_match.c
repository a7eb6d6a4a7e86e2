/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_match: a ring of records, which are matched by hash where possible. Also parses a
 * response's tags (Surrogate-Key and Cache-Tag).
 */
#include "edge/cache/purge_match.h"

#include <pthread.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

const char *const purge_kind_names[PURGE_N_KINDS] = {
	[PURGE_URL] = "url",
	[PURGE_PREFIX] = "prefix",
	[PURGE_TAG] = "tag",
	[PURGE_ALL] = "all",
};

#define PURGE_LOG_KIND OBJ_KIND('p', 'r', 'g', 'l')

/* An object's tags end with this value and the hash of its service's name. Both are on disk. */
enum { SERVICE_FOLLOWS = 0x73727663, N_SERVICE_TAGS = 2 };

struct purge_record {
	enum purge_kind kind;
	enum purge_mode mode;
	uint64_t number;
	struct purge_mark mark;
	uint64_t hash; /* of the URL or the tag */
	uint32_t service_hash;
	bool has_service, has_tag;
	uint8_t *text; /* owned */
	size_t len;
};

struct purge_log {
	uint32_t kind;
	uint64_t newest; /* atomic */
	pthread_rwlock_t lock;
	struct purge_sources sources;   /* the purging thread reads it without the lock */
	struct purge_marks applied;     /* of `sources`, ordered by log position */
	struct purge_marks overwritten; /* of the records that have left the ring */
	size_t n; /* records ever added; the newest is at (n - 1) % PURGE_LOG_SIZE */
	struct purge_record records[PURGE_LOG_SIZE]; /* ordered by number, with gaps */
};

uint64_t purge_url_hash(struct span url)
{
	return hash_keyed(url);
}

/* Tag hashes are stored on disk, so they must be the same in every run. */
uint32_t purge_tag_hash(struct span tag)
{
	return (uint32_t)hash_fixed(tag, 0);
}

int purge_log_new(struct purge_log **ret_log)
{
	struct purge_log *log = OBJ_NEW(struct purge_log, PURGE_LOG_KIND);

	if (!log)
		return err_new(-ENOMEM);
	pthread_rwlock_init(&log->lock, NULL);
	*ret_log = log;
	return 0;
}

void purge_log_free(struct purge_log *log)
{
	if (!log)
		return;
	for (size_t i = 0; i < PURGE_LOG_SIZE; i++)
		free(log->records[i].text);
	purge_sources_fini(&log->sources);
	pthread_rwlock_destroy(&log->lock);
	OBJ_FREE(log);
}

uint64_t purge_position(const struct purge_log *log)
{
	return __atomic_load_n(&log->newest, __ATOMIC_ACQUIRE);
}

struct purge_sources *purge_log_sources(struct purge_log *log)
{
	return &log->sources;
}

static void purge_record_set_tag(struct purge_record *record, struct span text)
{
	struct span tag = span_first(text, span_find(text, PURGE_SERVICE_MARK[0]));

	record->hash = purge_tag_hash(tag);
	record->has_service = tag.len < text.len;
	record->has_tag = tag.len > 0 || !record->has_service;
	record->service_hash = purge_tag_hash(span_from(text, tag.len + 1));
}

static int purge_record_init(const struct purge *purge, struct purge_record *record)
{
	*record = (struct purge_record){ .kind = purge->kind,
					 .mode = purge->mode,
					 .mark = purge->mark };
	if (purge->text.len > PURGE_MAX_BYTES)
		return err_new(-EMSGSIZE);
	record->text = malloc(purge->text.len + 1);
	if (!record->text)
		return err_new(-ENOMEM);
	record->len = purge->text.len;
	if (purge->text.len)
		memcpy(record->text, purge->text.at, purge->text.len);
	if (purge->kind == PURGE_URL)
		record->hash = purge_url_hash(purge->text);
	else if (purge->kind == PURGE_TAG)
		purge_record_set_tag(record, purge->text);
	return 0;
}

/* A `number` of 0 assigns the next one. */
static int purge_record_add(struct purge_log *log, const struct purge *purge, uint64_t number,
			    uint64_t *ret_number)
{
	struct purge_record record;
	int r = purge_record_init(purge, &record);

	MUST(log->kind == PURGE_LOG_KIND);
	if (r < 0)
		return err_pass(r);
	pthread_rwlock_wrlock(&log->lock);
	record.number = number ? number : log->newest + 1;
	MUST(record.number > log->newest);
	struct purge_record *slot = &log->records[log->n++ % PURGE_LOG_SIZE];
	if (slot->text)
		purge_marks_add(&log->overwritten, &slot->mark);
	free(slot->text);
	*slot = record;
	__atomic_store_n(&log->newest, record.number, __ATOMIC_RELEASE);
	pthread_rwlock_unlock(&log->lock);
	*ret_number = record.number;
	return 0;
}

int purge_add(struct purge_log *log, const struct purge *purge, uint64_t *ret_number)
{
	return err_pass(purge_record_add(log, purge, 0, ret_number));
}

int purge_restore(struct purge_log *log, const struct purge *purge, uint64_t number)
{
	uint64_t assigned;

	if (number <= log->newest)
		return 0;                 /* a duplicate in the file */
	if (log->n == PURGE_LOG_SIZE - 1) /* a compacted file has lost the earlier marks */
		log->overwritten.dropped_seq = log->records[0].mark.seq;
	return err_pass(purge_record_add(log, purge, number, &assigned));
}

size_t purge_each(const struct purge_log *log,
		  void (*fn)(struct buf *out, const struct purge *purge, uint64_t number),
		  struct buf *out)
{
	size_t n = MIN(log->n, PURGE_LOG_SIZE);

	for (size_t i = log->n - n; i < log->n; i++) {
		const struct purge_record *record = &log->records[i % PURGE_LOG_SIZE];
		const struct purge purge = { record->kind, record->mode,
					     span_of(record->text, record->len), record->mark };
		fn(out, &purge, record->number);
	}
	return n;
}

/* Releases up to 0.2.0 recorded no service, so what they stored may belong to any. */
static bool purge_knows_service(const struct purge_subject *subject)
{
	return subject->n_tags >= N_SERVICE_TAGS &&
	       subject->tags[subject->n_tags - N_SERVICE_TAGS] == SERVICE_FOLLOWS;
}

static bool purge_has_tag(const struct purge_subject *subject, uint64_t hash)
{
	size_t n = subject->n_tags - (purge_knows_service(subject) ? N_SERVICE_TAGS : 0);

	for (size_t i = 0; i < n; i++) {
		if (subject->tags[i] == hash)
			return true;
	}
	return subject->tags_unknown;
}

static bool purge_matches(const struct purge_record *record, const struct purge_subject *subject)
{
	switch (record->kind) {
	case PURGE_URL:
		return record->hash == subject->url_hash;
	case PURGE_PREFIX:
		return span_starts(subject->url, span_of(record->text, record->len));
	case PURGE_TAG:
		if (record->has_service && purge_knows_service(subject) &&
		    subject->tags[subject->n_tags - 1] != record->service_hash)
			return false;
		return !record->has_tag || purge_has_tag(subject, record->hash);
	case PURGE_ALL:
		return true;
	}
	UNREACHABLE();
}

static enum purge_verdict purge_mode_verdict(enum purge_mode mode)
{
	switch (mode) {
	case PURGE_MODE_DELETE:
		return PURGE_HARD;
	case PURGE_MODE_STALE:
		return PURGE_SOFT;
	case PURGE_MODE_REVALIDATE:
		return PURGE_REVALIDATE;
	}
	UNREACHABLE();
}

enum purge_verdict purge_check(struct purge_log *log, const struct purge_subject *subject,
			       uint64_t after, uint64_t *ret_position)
{
	enum purge_verdict verdict = PURGE_NO_MATCH;

	MUST(log->kind == PURGE_LOG_KIND);
	pthread_rwlock_rdlock(&log->lock);
	*ret_position = log->newest;
	size_t n = MIN(log->n, PURGE_LOG_SIZE);
	if (log->n > PURGE_LOG_SIZE && after < log->records[log->n % PURGE_LOG_SIZE].number - 1)
		verdict = PURGE_REVALIDATE; /* an overwritten purge may have matched */
	/* Newest first, because usually few records follow `after`. */
	for (size_t i = 0; i < n && verdict != PURGE_HARD; i++) {
		const struct purge_record *record =
			&log->records[(log->n - 1 - i) % PURGE_LOG_SIZE];
		if (record->number <= after)
			break;
		if (purge_matches(record, subject))
			verdict = MAX(verdict, purge_mode_verdict(record->mode));
	}
	pthread_rwlock_unlock(&log->lock);
	return verdict;
}

/* ---- objects of other edges ---- */

/* Digests the numbers of the members that are not listed. The lock must be held. */
static uint64_t digest_other_members(const struct purge_log *log, const struct purge_marks *listed)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < log->sources.n; i++) {
		const struct purge_source *source = &log->sources.at[i];
		if (source->member_hash && !purge_marks_find(listed, source->member_hash))
			sum += hash_fixed(span_str(source->name), source->number);
	}
	return sum;
}

int purge_set_applied(struct purge_log *log, struct span source, uint64_t number)
{
	struct purge_mark mark = purge_marks_make(source, number);

	pthread_rwlock_wrlock(&log->lock);
	int r = purge_sources_update(&log->sources, source, number);
	if (r == 0) {
		bool was_listed = purge_marks_find(&log->applied, mark.source) != NULL;
		mark.seq = log->newest;
		purge_marks_add(&log->applied, &mark);
		if (!was_listed)
			log->applied.others = digest_other_members(log, &log->applied);
	}
	pthread_rwlock_unlock(&log->lock);
	return err_pass(r);
}

void purge_get_applied(struct purge_log *log, struct purge_marks *ret_marks)
{
	pthread_rwlock_rdlock(&log->lock);
	*ret_marks = log->applied;
	pthread_rwlock_unlock(&log->lock);
}

/* What another edge has applied. */
struct peer_purges {
	const struct purge_marks *listed;
	struct purge_sources others; /* this edge's, if the digests agree; borrowed */
};

static bool peer_has_applied(const struct peer_purges *peer, const struct purge_mark *mark)
{
	const struct purge_mark *listed = purge_marks_find(peer->listed, mark->source);

	if (!mark->source)
		return false;
	for (size_t i = 0; !listed && i < peer->others.n; i++) {
		if (peer->others.at[i].member_hash == mark->source)
			return peer->others.at[i].number >= mark->number;
	}
	return listed && listed->number >= mark->number;
}

static bool overwritten_may_match(const struct purge_marks *overwritten, uint64_t fetch_seq,
				  const struct peer_purges *peer)
{
	for (size_t i = 0; i < overwritten->n; i++) {
		const struct purge_mark *mark = &overwritten->at[i];
		if (mark->seq > fetch_seq && !peer_has_applied(peer, mark))
			return true;
	}
	return overwritten->dropped_seq > fetch_seq;
}

enum purge_verdict purge_check_foreign(struct purge_log *log, const struct purge_subject *subject,
				       uint64_t fetch_seq, const struct purge_marks *passed)
{
	enum purge_verdict verdict = PURGE_NO_MATCH;
	struct peer_purges peer = { .listed = passed };

	pthread_rwlock_rdlock(&log->lock);
	if (passed->others && passed->others == digest_other_members(log, passed))
		peer.others = log->sources;
	if (overwritten_may_match(&log->overwritten, fetch_seq, &peer))
		verdict = PURGE_REVALIDATE;
	for (size_t i = 0; i < MIN(log->n, PURGE_LOG_SIZE) && verdict != PURGE_HARD; i++) {
		const struct purge_record *record =
			&log->records[(log->n - 1 - i) % PURGE_LOG_SIZE];
		if (record->mark.seq <= fetch_seq)
			break;
		if (purge_matches(record, subject) && !peer_has_applied(&peer, &record->mark))
			verdict = MAX(verdict, purge_mode_verdict(record->mode));
	}
	pthread_rwlock_unlock(&log->lock);
	return verdict;
}

/* ---- tags in a response ---- */

enum { MAX_TAGS = 65535 /* stored in 16 bits */ };

bool is_tag_header(struct span name)
{
	return span_ieq(name, SPAN_LIT("Surrogate-Key")) || span_ieq(name, SPAN_LIT("Cache-Tag"));
}

/* Surrogate-Key separates tags by spaces, and Cache-Tag by commas. A tag contains neither. */
void surrogate_keys_read(struct surrogate_keys *tags, struct span list)
{
	struct span rest = list, part, tag;

	while (span_cut(&rest, ',', &part)) {
		while (span_cut(&part, ' ', &tag)) {
			tag = span_trim(tag);
			if (tag.len && tags->hashes)
				tags->hashes[tags->n] = purge_tag_hash(tag);
			tags->n += tag.len > 0;
		}
	}
}

int surrogate_keys_init(struct surrogate_keys *tags, const struct http_head *response,
			struct arena *arena)
{
	struct surrogate_keys counted = { .n = N_SERVICE_TAGS };

	for (size_t i = 0; i < response->n_headers; i++) {
		if (is_tag_header(response->headers[i].name))
			surrogate_keys_read(&counted, response->headers[i].value);
	}
	*tags = (struct surrogate_keys){ 0 };
	if (counted.n <= MAX_TAGS)
		tags->hashes = arena_take(arena, counted.n * sizeof(uint32_t));
	return tags->hashes ? 0 : err_new(-ENOBUFS);
}

uint16_t surrogate_keys_add_service(uint32_t *hashes, uint16_t n, const char *service)
{
	hashes[n++] = SERVICE_FOLLOWS;
	hashes[n++] = purge_tag_hash(span_str(service));
	return n;
}
