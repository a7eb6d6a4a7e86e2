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

#define RTT_FEED_KIND OBJ_KIND('f', 'e', 'e', 'd')

enum {
	PACE_MS = 4,          /* between two runs that send, which spreads the replies out */
	BATCH_MS = 1000,      /* a reader that is up to date lets changes accumulate */
	CHECK_MS = 500,       /* between checks for changes while a request waits */
	FIRST_RETRY_MS = 500, /* a source may not know this member yet */
	RETRY_MS = 8000,
	HOLD_MS = RETRY_MS + 2000, /* how long a request waits */
	MAX_REPORTERS = 8,         /* two, and some that are about to give up the role */
};

struct rtt_source {
	struct member_id id;
	uint64_t incarnation, epoch;
	struct rtt_cursor cursor;
	uint32_t seq; /* of the pending request; 0: none */
	int32_t retry_ms;
	mono_t request_at;
};

struct rtt_reader {
	struct member_id id;
	uint32_t seq;
	struct rtt_cursor cursor;
	mono_t check_at, until;
};

struct rtt_feed {
	uint32_t kind;
	struct rtt_feed_conf conf;
	struct view *view;
	struct rtt_source *sources; /* sorted by id, like a view's members */
	size_t n_sources;
	uint32_t seq;
	struct rtt_reader readers[RTT_FEED_MAX_READERS]; /* those that wait for a reply */
	size_t n_readers;
	mono_t run_from, reply_from;
	struct buf packed, paths;
	struct digest_row rows[DIGEST_MAX_ROWS];
};

int rtt_feed_new(const struct rtt_feed_conf *conf, struct rtt_feed **ret_feed)
{
	struct rtt_feed *feed = OBJ_NEW(struct rtt_feed, RTT_FEED_KIND);

	if (!feed)
		return err_new(-ENOMEM);
	feed->conf = *conf;
	feed->seq = (uint32_t)conf->epoch; /* so replies to the previous process do not match */
	buf_init(&feed->packed, DIGEST_MAX_BYTES);
	buf_init(&feed->paths, DIGEST_MAX_PATH_BYTES);
	*ret_feed = feed;
	return 0;
}

void rtt_feed_free(struct rtt_feed *feed)
{
	if (!feed)
		return;
	view_unref(feed->view);
	free(feed->sources);
	buf_fini(&feed->packed);
	buf_fini(&feed->paths);
	OBJ_FREE(feed);
}

/* Returns when the bandwidth budget has recovered from a reply. */
static mono_t rtt_budget_free_at(const struct rtt_feed *feed, const struct rtt_feed_message *reply,
				 mono_t now)
{
	mono_t at = now;

	(void)gcra_send_delay(feed->conf.bytes_per_s,
			      RTT_FEED_OVERHEAD_BYTES + reply->rows.len + reply->paths.len, now,
			      &at.ns);
	return at;
}

/* ---- choosing the sources ---- */

struct rtt_reporters {
	const struct view_member *of[MAX_REPORTERS];
	size_t n;
};

/* A NULL `region` matches any region. */
static bool is_readable_edge(const struct view_member *member, const char *region)
{
	return (member->roles & ROLE_EDGE) && member_is_known_live(member) &&
	       !member->is_indirect && (!region || strcmp(member->region, region) == 0);
}

static struct rtt_reporters rtt_reporters_of(const struct rtt_feed *feed, const char *region)
{
	struct rtt_reporters reporters = { .n = 0 };

	for (size_t i = 0; i < feed->view->n_members && reporters.n < MAX_REPORTERS; i++) {
		const struct view_member *member = &feed->view->members[i];

		if (member->gossip_role == GOSSIP_REPORTER && is_readable_edge(member, region))
			reporters.of[reporters.n++] = member;
	}
	return reporters;
}

/* Uses rendezvous hashing. */
static const struct view_member *rtt_reporter_for(const struct rtt_reporters *reporters,
						  const struct member_id *id)
{
	const struct view_member *best = NULL;
	uint64_t best_score = 0;

	for (size_t i = 0; i < reporters->n; i++) {
		const struct member_id pair[] = { *id, reporters->of[i]->id };
		uint64_t score = hash_fixed(span_of(pair, sizeof(pair)), 0);

		if (score >= best_score) {
			best_score = score;
			best = reporters->of[i];
		}
	}
	return best;
}

/* No reporter reads another reporter, so rows cannot loop. */
static bool is_rtt_source(const struct rtt_feed *feed, const struct view_member *self,
			  const struct rtt_reporters *reporters, const struct view_member *member)
{
	bool has_reporter =
		member->gossip_role == GOSSIP_LOCAL || member->gossip_role == GOSSIP_GATEWAY;

	if (!feed->conf.table)
		return member != self && !has_reporter && is_readable_edge(member, NULL);
	return self->gossip_role == GOSSIP_REPORTER && has_reporter &&
	       is_readable_edge(member, self->region) &&
	       rtt_reporter_for(reporters, &member->id) == self;
}

static int compare_rtt_source(const void *id, const void *source)
{
	return memcmp(id, &((const struct rtt_source *)source)->id, MEMBER_ID_BYTES);
}

static struct rtt_source *rtt_source_find(const struct rtt_feed *feed, const struct member_id *id)
{
	if (feed->n_sources == 0)
		return NULL;
	return bsearch(id, feed->sources, feed->n_sources, sizeof(struct rtt_source),
		       compare_rtt_source);
}

static struct rtt_source rtt_source_of(const struct rtt_feed *feed,
				       const struct view_member *member)
{
	const struct rtt_source *known = rtt_source_find(feed, &member->id);
	struct rtt_source source = known ? *known : (struct rtt_source){ .id = member->id };

	if (!known || known->incarnation != member->incarnation) {
		source.incarnation = member->incarnation;
		source.request_at = MONO_ZERO;
		source.retry_ms = FIRST_RETRY_MS;
	}
	return source;
}

void rtt_feed_set_view(struct rtt_feed *feed, struct view *view)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	size_t max = MIN(view->n_members, (size_t)RTT_FEED_MAX_SOURCES), n = 0;
	struct rtt_source *sources = self ? malloc(max * sizeof(*sources)) : NULL;

	if (!sources)
		return; /* the next view tries again */
	view_unref(feed->view);
	feed->view = view_ref(view);
	const struct rtt_reporters reporters = feed->conf.table
						       ? rtt_reporters_of(feed, self->region)
						       : (struct rtt_reporters){ .n = 0 };

	for (size_t i = 0; i < view->n_members && n < max; i++)
		if (is_rtt_source(feed, self, &reporters, &view->members[i]))
			sources[n++] = rtt_source_of(feed, &view->members[i]);
	free(feed->sources);
	feed->sources = sources;
	feed->n_sources = n;
}

/* ---- as a reader ---- */

static bool on_rtt_reply(struct rtt_feed *feed, const struct member_id *from,
			 const struct rtt_feed_message *reply, mono_t now)
{
	struct rtt_source *source = rtt_source_find(feed, from);
	size_t n;

	if (!source || source->seq == 0 || source->seq != reply->seq)
		return true; /* a duplicate reply, or no longer a source */
	if (!digest_unpack(reply->rows, feed->rows, &n) ||
	    !digest_unpack_paths(reply->paths, feed->rows, n))
		return false;
	source->seq = 0;
	source->epoch = reply->epoch;
	source->cursor = reply->cursor;
	source->retry_ms = RETRY_MS;
	source->request_at = mono_max(rtt_budget_free_at(feed, reply, now),
				      mono_add_ms(now, reply->cursor.slot == 0 ? BATCH_MS : 0));
	if (n > 0)
		feed->conf.on_rows(feed->conf.arg, from, feed->rows, n);
	return true;
}

/* Sends the earliest request if it is due. Returns `now` if it did, or else when it will be due. */
static mono_t send_due_request(struct rtt_feed *feed, mono_t now)
{
	struct rtt_source *source = feed->sources;

	if (feed->n_sources == 0)
		return MONO_NEVER;
	for (size_t i = 1; i < feed->n_sources; i++)
		if (mono_before(feed->sources[i].request_at, source->request_at))
			source = &feed->sources[i];
	if (mono_before(now, source->request_at))
		return source->request_at;
	while (source->seq == 0)
		source->seq = ++feed->seq;
	source->request_at = mono_add_ms(now, source->retry_ms);
	source->retry_ms = MIN(2 * source->retry_ms, RETRY_MS);
	const struct rtt_feed_message request = { .kind = RTT_FEED_REQUEST,
						  .seq = source->seq,
						  .epoch = source->epoch,
						  .cursor = source->cursor };

	feed->conf.send(feed->conf.arg, &source->id, &request);
	return now;
}

/* ---- as a source ---- */

/* Edges of other regions must not learn where this edge's clients are. */
static bool may_read_rtts(const struct view *view, const struct member_id *id)
{
	const struct view_member *member = view ? view_member_by_id(view, id) : NULL;

	return member && !member->is_indirect &&
	       ((member->roles & ROLE_GTM) ||
		strcmp(member->region, view_member_by_id(view, &view->self)->region) == 0);
}

static void on_rtt_request(struct rtt_feed *feed, const struct member_id *from,
			   const struct rtt_feed_message *request, mono_t now)
{
	size_t i = 0;

	while (i < feed->n_readers && !member_id_equal(&feed->readers[i].id, from))
		i++;
	if (!feed->conf.table || i == RTT_FEED_MAX_READERS || !may_read_rtts(feed->view, from))
		return;
	struct rtt_reader *reader = &feed->readers[i];

	if (i == feed->n_readers) {
		*reader = (struct rtt_reader){ .id = *from, .check_at = now };
		feed->n_readers++;
	}
	reader->seq = request->seq;
	reader->cursor =
		request->epoch == feed->conf.epoch ? request->cursor : (struct rtt_cursor){ 0 };
	reader->until = mono_add_ms(now, HOLD_MS);
}

/* Returns false if there are no changes. */
static bool send_rtt_reply(struct rtt_feed *feed, struct rtt_reader *reader, mono_t now)
{
	size_t n =
		rtt_table_read(feed->conf.table, &reader->cursor, now, DIGEST_MAX_ROWS, feed->rows);

	if (n == 0)
		return false;
	buf_reset(&feed->packed);
	buf_reset(&feed->paths);
	if (digest_pack(feed->rows, n, &feed->packed) < 0 ||
	    digest_pack_paths(feed->rows, n, &feed->paths) < 0)
		return true; /* treated as a lost reply */
	const struct rtt_feed_message reply = { .kind = RTT_FEED_ROWS,
						.seq = reader->seq,
						.epoch = feed->conf.epoch,
						.cursor = reader->cursor,
						.rows = buf_span(&feed->packed),
						.paths = buf_span(&feed->paths) };

	feed->reply_from = rtt_budget_free_at(feed, &reply, now);
	feed->conf.send(feed->conf.arg, &reader->id, &reply);
	return true;
}

/* Like send_due_request(), for replies. */
static mono_t send_due_reply(struct rtt_feed *feed, mono_t now)
{
	struct rtt_reader *reader = feed->readers;

	if (feed->n_readers == 0)
		return MONO_NEVER;
	for (size_t i = 1; i < feed->n_readers; i++)
		if (mono_before(feed->readers[i].check_at, reader->check_at))
			reader = &feed->readers[i];
	mono_t at = mono_max(reader->check_at, feed->reply_from);

	if (mono_before(now, at))
		return at;
	reader->check_at = mono_add_ms(now, CHECK_MS);
	if (mono_before(reader->until, now) || !may_read_rtts(feed->view, &reader->id) ||
	    send_rtt_reply(feed, reader, now))
		*reader = feed->readers[--feed->n_readers];
	return now;
}

bool rtt_feed_receive(struct rtt_feed *feed, const struct member_id *from,
		      const struct rtt_feed_message *message, mono_t now)
{
	MUST(feed->kind == RTT_FEED_KIND);
	if (message->kind == RTT_FEED_ROWS)
		return on_rtt_reply(feed, from, message, now);
	on_rtt_request(feed, from, message, now);
	return true;
}

mono_t rtt_feed_run(struct rtt_feed *feed, mono_t now)
{
	MUST(feed->kind == RTT_FEED_KIND);
	if (mono_before(now, feed->run_from))
		return feed->run_from;
	mono_t request_at = send_due_request(feed, now);
	mono_t at = mono_min(request_at, send_due_reply(feed, now));

	if (mono_before(now, at))
		return at;
	feed->run_from = mono_add_ms(now, PACE_MS);
	return feed->run_from;
}
