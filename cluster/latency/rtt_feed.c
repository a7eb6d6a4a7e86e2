/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_feed: the reader holds all state that matters, so a repeated request repairs any loss. At
 * most one reply to a reader is in flight, so nothing queues up for a slow reader.
 */
#include "cluster/latency/rtt_feed.h"

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

#define FEED_KIND OBJ_KIND('f', 'e', 'e', 'd')

enum {
	PACE_MS = 4,          /* between two runs that send, which spreads the replies out */
	GATHER_MS = 1000,     /* a reader that is up to date lets changes accumulate */
	LOOK_MS = 500,        /* between checks for changes while a request waits */
	FIRST_AGAIN_MS = 500, /* a source may not know this member yet */
	AGAIN_MS = 8000,
	HOLD_MS = AGAIN_MS + 2000, /* how long a request waits */
	MAX_SPEAKERS = 8,          /* two, and some that are about to give up the role */
};

struct source {
	struct member_id id;
	uint64_t incarnation, life;
	struct rtt_bookmark mark;
	uint32_t seq; /* of the pending request; 0: none */
	int32_t again_ms;
	mono_t ask_at;
};

struct reader {
	struct member_id id;
	uint32_t seq;
	struct rtt_bookmark mark;
	mono_t look_at, until;
};

struct feed {
	uint32_t kind;
	struct feed_conf conf;
	struct view *view;
	struct source *sources; /* sorted by id, like a view's members */
	size_t n_sources;
	uint32_t seq;
	struct reader readers[FEED_MAX_READERS]; /* those that wait for a reply */
	size_t n_readers;
	mono_t run_from, answer_from;
	struct buf packed;
	struct digest_row rows[DIGEST_MAX_ROWS];
};

int feed_new(const struct feed_conf *conf, struct feed **ret_feed)
{
	struct feed *feed = OBJ_NEW(struct feed, FEED_KIND);

	if (!feed)
		return err_new(-ENOMEM);
	feed->conf = *conf;
	feed->seq = (uint32_t)conf->life; /* so replies to the previous process do not match */
	buf_init(&feed->packed, DIGEST_MAX_BYTES);
	*ret_feed = feed;
	return 0;
}

void feed_free(struct feed *feed)
{
	if (!feed)
		return;
	view_unref(feed->view);
	free(feed->sources);
	buf_fini(&feed->packed);
	OBJ_FREE(feed);
}

/* Returns when the bandwidth budget has recovered from a reply. */
static mono_t paid_at(const struct feed *feed, const struct feed_message *answer, mono_t now)
{
	mono_t at = now;

	(void)limit_rate_send(feed->conf.bytes_per_s, FEED_OVERHEAD_BYTES + answer->rows.len, now,
			      &at.ns);
	return at;
}

/* ---- choosing the sources ---- */

struct speakers {
	const struct view_member *of[MAX_SPEAKERS];
	size_t n;
};

/* A NULL `region` matches any region. */
static bool is_edge_at_hand(const struct feed *feed, const struct view_member *member,
			    const char *region)
{
	return (member->roles & ROLE_EDGE) && member_is_known_live(member) && !member->is_told &&
	       (!region || strcmp(member->region, region) == 0) &&
	       feed->conf.takes_part(feed->conf.arg, &member->id);
}

static struct speakers speakers_of(const struct feed *feed, const char *region)
{
	struct speakers speakers = { .n = 0 };

	for (size_t i = 0; i < feed->view->n_members && speakers.n < MAX_SPEAKERS; i++) {
		const struct view_member *member = &feed->view->members[i];

		if (member->post == POST_SPEAKS && is_edge_at_hand(feed, member, region))
			speakers.of[speakers.n++] = member;
	}
	return speakers;
}

/* Uses rendezvous hashing. */
static const struct view_member *speaker_for(const struct speakers *speakers,
					     const struct member_id *id)
{
	const struct view_member *best = NULL;
	uint64_t best_lot = 0;

	for (size_t i = 0; i < speakers->n; i++) {
		const struct member_id pair[] = { *id, speakers->of[i]->id };
		uint64_t lot = hash_fixed(span_of(pair, sizeof(pair)), 0);

		if (lot >= best_lot) {
			best_lot = lot;
			best = speakers->of[i];
		}
	}
	return best;
}

/* No reporter reads another reporter, so rows cannot loop. */
static bool is_source(const struct feed *feed, const struct view_member *self,
		      const struct speakers *speakers, const struct view_member *member)
{
	bool is_spoken_for = member->post == POST_WARD || member->post == POST_REPRESENTS;

	if (!feed->conf.table)
		return member != self && !is_spoken_for && is_edge_at_hand(feed, member, NULL);
	return self->post == POST_SPEAKS && is_spoken_for &&
	       is_edge_at_hand(feed, member, self->region) &&
	       speaker_for(speakers, &member->id) == self;
}

static int by_id(const void *id, const void *source)
{
	return memcmp(id, &((const struct source *)source)->id, MEMBER_ID_BYTES);
}

static struct source *source_find(const struct feed *feed, const struct member_id *id)
{
	if (feed->n_sources == 0)
		return NULL;
	return bsearch(id, feed->sources, feed->n_sources, sizeof(struct source), by_id);
}

static struct source source_of(const struct feed *feed, const struct view_member *member)
{
	const struct source *known = source_find(feed, &member->id);
	struct source source = known ? *known : (struct source){ .id = member->id };

	if (!known || known->incarnation != member->incarnation) {
		source.incarnation = member->incarnation;
		source.ask_at = MONO_ZERO;
		source.again_ms = FIRST_AGAIN_MS;
	}
	return source;
}

void feed_set_view(struct feed *feed, struct view *view)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	size_t max = MIN(view->n_members, (size_t)FEED_MAX_SOURCES), n = 0;
	struct source *sources = self ? calloc(max, sizeof(*sources)) : NULL;

	if (!sources)
		return; /* the next view tries again */
	view_unref(feed->view);
	feed->view = view_ref(view);
	const struct speakers speakers = speakers_of(feed, self->region);

	for (size_t i = 0; i < view->n_members && n < max; i++)
		if (is_source(feed, self, &speakers, &view->members[i]))
			sources[n++] = source_of(feed, &view->members[i]);
	free(feed->sources);
	feed->sources = sources;
	feed->n_sources = n;
}

/* ---- as a reader ---- */

static bool on_rows(struct feed *feed, const struct member_id *from,
		    const struct feed_message *answer, mono_t now)
{
	struct source *source = source_find(feed, from);
	size_t n;

	if (!source || source->seq == 0 || source->seq != answer->seq)
		return true; /* a duplicate reply, or no longer a source */
	if (!digest_unpack(answer->rows, feed->rows, &n))
		return false;
	source->seq = 0;
	source->life = answer->life;
	source->mark = answer->mark;
	source->again_ms = AGAIN_MS;
	source->ask_at = mono_max(paid_at(feed, answer, now),
				  mono_add_ms(now, answer->mark.slot == 0 ? GATHER_MS : 0));
	if (n > 0)
		feed->conf.take(feed->conf.arg, from, feed->rows, n);
	return true;
}

/* Sends the earliest request if it is due. Returns `now` if it did, or else when it will be due. */
static mono_t ask_next(struct feed *feed, mono_t now)
{
	struct source *source = feed->sources;

	if (feed->n_sources == 0)
		return MONO_NEVER;
	for (size_t i = 1; i < feed->n_sources; i++)
		if (mono_before(feed->sources[i].ask_at, source->ask_at))
			source = &feed->sources[i];
	if (mono_before(now, source->ask_at))
		return source->ask_at;
	while (source->seq == 0)
		source->seq = ++feed->seq;
	source->ask_at = mono_add_ms(now, source->again_ms);
	source->again_ms = MIN(2 * source->again_ms, AGAIN_MS);
	const struct feed_message question = {
		.kind = FEED_ASK, .seq = source->seq, .life = source->life, .mark = source->mark
	};

	feed->conf.send(feed->conf.arg, &source->id, &question);
	return now;
}

/* ---- as a source ---- */

/* Edges of other regions must not learn where this edge's clients are. */
static bool may_read(const struct view *view, const struct member_id *id)
{
	const struct view_member *member = view ? view_member_by_id(view, id) : NULL;

	return member && !member->is_told &&
	       ((member->roles & ROLE_GTM) ||
		strcmp(member->region, view_member_by_id(view, &view->self)->region) == 0);
}

static void on_ask(struct feed *feed, const struct member_id *from,
		   const struct feed_message *question, mono_t now)
{
	size_t i = 0;

	while (i < feed->n_readers && !member_id_equal(&feed->readers[i].id, from))
		i++;
	if (!feed->conf.table || i == FEED_MAX_READERS || !may_read(feed->view, from))
		return;
	struct reader *reader = &feed->readers[i];

	if (i == feed->n_readers) {
		*reader = (struct reader){ .id = *from, .look_at = now };
		feed->n_readers++;
	}
	reader->seq = question->seq;
	reader->mark =
		question->life == feed->conf.life ? question->mark : (struct rtt_bookmark){ 0 };
	reader->until = mono_add_ms(now, HOLD_MS);
}

/* Returns false if there are no changes. */
static bool tell(struct feed *feed, struct reader *reader, mono_t now)
{
	size_t n =
		rtt_table_read(feed->conf.table, &reader->mark, now, DIGEST_MAX_ROWS, feed->rows);

	if (n == 0)
		return false;
	buf_empty(&feed->packed);
	if (digest_pack(feed->rows, n, &feed->packed) < 0)
		return true; /* treated as a lost reply */
	const struct feed_message answer = { .kind = FEED_ROWS,
					     .seq = reader->seq,
					     .life = feed->conf.life,
					     .mark = reader->mark,
					     .rows = buf_span(&feed->packed) };

	feed->answer_from = paid_at(feed, &answer, now);
	feed->conf.send(feed->conf.arg, &reader->id, &answer);
	return true;
}

/* Like send_due_request(), for replies. */
static mono_t answer_next(struct feed *feed, mono_t now)
{
	struct reader *reader = feed->readers;

	if (feed->n_readers == 0)
		return MONO_NEVER;
	for (size_t i = 1; i < feed->n_readers; i++)
		if (mono_before(feed->readers[i].look_at, reader->look_at))
			reader = &feed->readers[i];
	mono_t at = mono_max(reader->look_at, feed->answer_from);

	if (mono_before(now, at))
		return at;
	reader->look_at = mono_add_ms(now, LOOK_MS);
	if (mono_before(reader->until, now) || !may_read(feed->view, &reader->id) ||
	    tell(feed, reader, now))
		*reader = feed->readers[--feed->n_readers];
	return now;
}

bool feed_hear(struct feed *feed, const struct member_id *from, const struct feed_message *message,
	       mono_t now)
{
	MUST(feed->kind == FEED_KIND);
	if (message->kind == FEED_ROWS)
		return on_rows(feed, from, message, now);
	on_ask(feed, from, message, now);
	return true;
}

mono_t feed_run(struct feed *feed, mono_t now)
{
	MUST(feed->kind == FEED_KIND);
	if (mono_before(now, feed->run_from))
		return feed->run_from;
	mono_t ask_at = ask_next(feed, now);
	mono_t at = mono_min(ask_at, answer_next(feed, now));

	if (mono_before(now, at))
		return at;
	feed->run_from = mono_add_ms(now, PACE_MS);
	return feed->run_from;
}
