/* SPDX-License-Identifier: Apache-2.0
 *
 * survey: all that matters is with the reader, so whatever is lost, a question that is asked again
 * mends it. A reader has one answer under way at most: nothing piles up before a slow one.
 */
#include "cluster/latency/survey.h"

#include "core/error.h"
#include "core/hash.h"
#include "core/limit_rate.h"
#include "core/obj.h"

#define SURVEY_KIND OBJ_KIND('s', 'r', 'v', 'y')

enum {
	PACE_MS = 4,          /* between two runs that send: answers do not come all in one turn */
	GATHER_MS = 1000,     /* who has read all lets news gather */
	LOOK_MS = 500,        /* for news, while a question waits */
	FIRST_AGAIN_MS = 500, /* a source may not have heard of us yet */
	AGAIN_MS = 8000,
	HOLD_MS = AGAIN_MS + 2000, /* a question */
	MAX_SPEAKERS = 8,          /* two, and some who are about to give it up */
};

struct source {
	struct member_id id;
	uint64_t incarnation, life;
	struct rtt_bookmark mark;
	uint32_t seq; /* of the question that is open; 0: none is */
	int32_t again_ms;
	mono_t ask_at;
};

struct reader {
	struct member_id id;
	uint32_t seq;
	struct rtt_bookmark mark;
	mono_t look_at, until;
};

struct survey {
	uint32_t kind;
	struct survey_conf conf;
	struct view *view;
	struct source *sources; /* by id, as a view's members */
	size_t n_sources;
	uint32_t seq;
	struct reader readers[SURVEY_MAX_READERS]; /* who wait for an answer */
	size_t n_readers;
	mono_t run_from, answer_from;
	struct buf packed;
	struct digest_row rows[DIGEST_MAX_ROWS];
};

int survey_new(const struct survey_conf *conf, struct survey **ret_survey)
{
	struct survey *survey = OBJ_NEW(struct survey, SURVEY_KIND);

	if (!survey)
		return err_new(-ENOMEM);
	survey->conf = *conf;
	survey->seq = (uint32_t)conf->life; /* what was meant for our last life is not for us */
	buf_init(&survey->packed, DIGEST_MAX_BYTES);
	*ret_survey = survey;
	return 0;
}

void survey_free(struct survey *survey)
{
	if (!survey)
		return;
	view_unref(survey->view);
	free(survey->sources);
	buf_fini(&survey->packed);
	OBJ_FREE(survey);
}

/* When the budget has made up for an answer. */
static mono_t paid_at(const struct survey *survey, const struct survey_message *answer, mono_t now)
{
	mono_t at = now;

	(void)limit_rate_send(survey->conf.bytes_per_s, SURVEY_OVERHEAD_BYTES + answer->rows.len,
			      now, &at.ns);
	return at;
}

/* --- whom we read --------------------------------------------------------------------------- */

struct speakers {
	const struct view_member *of[MAX_SPEAKERS];
	size_t n;
};

/* `region` NULL: of any. */
static bool is_edge_at_hand(const struct survey *survey, const struct view_member *member,
			    const char *region)
{
	return (member->roles & ROLE_EDGE) && member_is_live(member->state) && !member->is_told &&
	       !member->remembered && (!region || strcmp(member->region, region) == 0) &&
	       survey->conf.takes_part(survey->conf.arg, &member->id);
}

static struct speakers speakers_of(const struct survey *survey, const char *region)
{
	struct speakers speakers = { .n = 0 };

	for (size_t i = 0; i < survey->view->n_members && speakers.n < MAX_SPEAKERS; i++) {
		const struct view_member *member = &survey->view->members[i];

		if (member->post == POST_SPEAKS && is_edge_at_hand(survey, member, region))
			speakers.of[speakers.n++] = member;
	}
	return speakers;
}

/* By rendezvous. */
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

/* No speaker reads another, so no row goes round in a circle. */
static bool is_source(const struct survey *survey, const struct view_member *self,
		      const struct speakers *speakers, const struct view_member *member)
{
	bool is_spoken_for = member->post == POST_WARD || member->post == POST_REPRESENTS;

	if (!survey->conf.table)
		return member != self && !is_spoken_for && is_edge_at_hand(survey, member, NULL);
	return self->post == POST_SPEAKS && is_spoken_for &&
	       is_edge_at_hand(survey, member, self->region) &&
	       speaker_for(speakers, &member->id) == self;
}

static int by_id(const void *id, const void *source)
{
	return memcmp(id, &((const struct source *)source)->id, MEMBER_ID_BYTES);
}

static struct source *source_find(const struct survey *survey, const struct member_id *id)
{
	if (survey->n_sources == 0)
		return NULL;
	return bsearch(id, survey->sources, survey->n_sources, sizeof(struct source), by_id);
}

static struct source source_of(const struct survey *survey, const struct view_member *member)
{
	const struct source *known = source_find(survey, &member->id);
	struct source source = known ? *known : (struct source){ .id = member->id };

	if (!known || known->incarnation != member->incarnation) {
		source.incarnation = member->incarnation;
		source.ask_at = MONO_ZERO;
		source.again_ms = FIRST_AGAIN_MS;
	}
	return source;
}

void survey_set_view(struct survey *survey, struct view *view)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	size_t max = MIN(view->n_members, (size_t)SURVEY_MAX_SOURCES), n = 0;
	struct source *sources = self ? calloc(max, sizeof(*sources)) : NULL;

	if (!sources)
		return; /* the next view tries again */
	view_unref(survey->view);
	survey->view = view_ref(view);
	const struct speakers speakers = speakers_of(survey, self->region);

	for (size_t i = 0; i < view->n_members && n < max; i++)
		if (is_source(survey, self, &speakers, &view->members[i]))
			sources[n++] = source_of(survey, &view->members[i]);
	free(survey->sources);
	survey->sources = sources;
	survey->n_sources = n;
}

/* --- as a reader ---------------------------------------------------------------------------- */

static bool on_rows(struct survey *survey, const struct member_id *from,
		    const struct survey_message *answer, mono_t now)
{
	struct source *source = source_find(survey, from);
	size_t n;

	if (!source || source->seq == 0 || source->seq != answer->seq)
		return true; /* we had asked twice, or read him no more */
	if (!digest_unpack(answer->rows, survey->rows, &n))
		return false;
	source->seq = 0;
	source->life = answer->life;
	source->mark = answer->mark;
	source->again_ms = AGAIN_MS;
	source->ask_at = mono_max(paid_at(survey, answer, now),
				  mono_add_ms(now, answer->mark.slot == 0 ? GATHER_MS : 0));
	if (n > 0)
		survey->conf.take(survey->conf.arg, from, survey->rows, n);
	return true;
}

/* Whose turn it is, if it is time. Returns when that is, or was. */
static mono_t ask_next(struct survey *survey, mono_t now)
{
	struct source *source = survey->sources;

	if (survey->n_sources == 0)
		return MONO_NEVER;
	for (size_t i = 1; i < survey->n_sources; i++)
		if (mono_before(survey->sources[i].ask_at, source->ask_at))
			source = &survey->sources[i];
	if (mono_before(now, source->ask_at))
		return source->ask_at;
	while (source->seq == 0)
		source->seq = ++survey->seq;
	source->ask_at = mono_add_ms(now, source->again_ms);
	source->again_ms = MIN(2 * source->again_ms, AGAIN_MS);
	const struct survey_message question = {
		.kind = SURVEY_ASK, .seq = source->seq, .life = source->life, .mark = source->mark
	};

	survey->conf.send(survey->conf.arg, &source->id, &question);
	return now;
}

/* --- as a source ---------------------------------------------------------------------------- */

/* Where our clients are is nothing for the edges of other regions. */
static bool may_read(const struct view *view, const struct member_id *id)
{
	const struct view_member *member = view ? view_member_by_id(view, id) : NULL;

	return member && !member->is_told &&
	       ((member->roles & ROLE_GTM) ||
		strcmp(member->region, view_member_by_id(view, &view->self)->region) == 0);
}

static void on_ask(struct survey *survey, const struct member_id *from,
		   const struct survey_message *question, mono_t now)
{
	size_t i = 0;

	while (i < survey->n_readers && !member_id_equal(&survey->readers[i].id, from))
		i++;
	if (!survey->conf.table || i == SURVEY_MAX_READERS || !may_read(survey->view, from))
		return;
	struct reader *reader = &survey->readers[i];

	if (i == survey->n_readers) {
		*reader = (struct reader){ .id = *from, .look_at = now };
		survey->n_readers++;
	}
	reader->seq = question->seq;
	reader->mark =
		question->life == survey->conf.life ? question->mark : (struct rtt_bookmark){ 0 };
	reader->until = mono_add_ms(now, HOLD_MS);
}

/* False: nothing is new. */
static bool tell(struct survey *survey, struct reader *reader, mono_t now)
{
	size_t n = rtt_table_read(survey->conf.table, &reader->mark, now, DIGEST_MAX_ROWS,
				  survey->rows);

	if (n == 0)
		return false;
	buf_empty(&survey->packed);
	if (digest_pack(survey->rows, n, &survey->packed) < 0)
		return true; /* as if it were lost */
	const struct survey_message answer = { .kind = SURVEY_ROWS,
					       .seq = reader->seq,
					       .life = survey->conf.life,
					       .mark = reader->mark,
					       .rows = buf_span(&survey->packed) };

	survey->answer_from = paid_at(survey, &answer, now);
	survey->conf.send(survey->conf.arg, &reader->id, &answer);
	return true;
}

/* As ask_next(). */
static mono_t answer_next(struct survey *survey, mono_t now)
{
	struct reader *reader = survey->readers;

	if (survey->n_readers == 0)
		return MONO_NEVER;
	for (size_t i = 1; i < survey->n_readers; i++)
		if (mono_before(survey->readers[i].look_at, reader->look_at))
			reader = &survey->readers[i];
	mono_t at = mono_max(reader->look_at, survey->answer_from);

	if (mono_before(now, at))
		return at;
	reader->look_at = mono_add_ms(now, LOOK_MS);
	if (mono_before(reader->until, now) || !may_read(survey->view, &reader->id) ||
	    tell(survey, reader, now))
		*reader = survey->readers[--survey->n_readers];
	return now;
}

bool survey_hear(struct survey *survey, const struct member_id *from,
		 const struct survey_message *message, mono_t now)
{
	MUST(survey->kind == SURVEY_KIND);
	if (message->kind == SURVEY_ROWS)
		return on_rows(survey, from, message, now);
	on_ask(survey, from, message, now);
	return true;
}

mono_t survey_run(struct survey *survey, mono_t now)
{
	MUST(survey->kind == SURVEY_KIND);
	if (mono_before(now, survey->run_from))
		return survey->run_from;
	mono_t ask_at = ask_next(survey, now);
	mono_t at = mono_min(ask_at, answer_next(survey, now));

	if (mono_before(now, at))
		return at;
	survey->run_from = mono_add_ms(now, PACE_MS);
	return survey->run_from;
}
