/* SPDX-License-Identifier: Apache-2.0
 *
 * acme_state: views arrive ten times a second, but these records change a few times a month, so
 * they are only decoded when their hash changes.
 */
#include "cluster/records/acme_state.h"

#include "cluster/identity/pb_decode.h"
#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "proto/acme.pb-c.h"

enum { MAX_PROBLEMS = 8, MAX_LABEL = 63 };
#define MAX_TIME   (UINT64_C(1) << 53)
#define HOST_CHARS "abcdefghijklmnopqrstuvwxyz0123456789-"

bool acme_is_host(const char *text)
{
	for (const char *at = text;; at++) {
		size_t len = strspn(at, HOST_CHARS);
		if (len == 0 || len > MAX_LABEL)
			return false;
		at += len;
		if (*at != '.')
			return !*at && at - text < ACME_HOST_TEXT;
	}
}

bool acme_is_answer(const char *text)
{
	size_t len = strspn(text, HOST_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZ_.");

	return len > 0 && len < ACME_ANSWER_TEXT && !text[len];
}

bool acme_region_is_among(const char *region, const char *const *regions, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (span_eq(span_str(regions[i]), span_str(region)))
			return true;
	}
	return n == 0;
}

/* ---- encoding ---- */

struct rows {
	Meridian__AcmeStanding standings[ACME_MAX_CERTIFICATES],
		*to_standings[ACME_MAX_CERTIFICATES];
	Meridian__AcmeChallenge challenges[ACME_MAX_CHALLENGES],
		*to_challenges[ACME_MAX_CHALLENGES];
};

static void standings_lend(const struct acme_note *note, struct rows *rows)
{
	size_t n_problems = 0;

	MUST(note->n_standings <= ACME_MAX_CERTIFICATES);
	for (size_t i = 0; i < note->n_standings; i++) {
		const struct acme_standing *from = &note->standings[i];
		Meridian__AcmeStanding *row = rows->to_standings[i] = &rows->standings[i];
		meridian__acme_standing__init(row);
		row->id = from->id;
		row->edition = (uint64_t)from->edition;
		row->n_failures = from->n_failures;
		row->retry_at_s = (uint64_t)from->retry_at_s;
		row->is_ordering = from->is_ordering;
		bool is_told = from->n_failures && n_problems++ < MAX_PROBLEMS;
		row->problem = door_lend(is_told ? span_str(from->problem) : SPAN_LIT(""));
	}
}

static void challenges_lend(const struct acme_note *note, struct rows *rows)
{
	MUST(note->n_challenges <= ACME_MAX_CHALLENGES);
	for (size_t i = 0; i < note->n_challenges; i++) {
		const struct acme_challenge *from = &note->challenges[i];
		Meridian__AcmeChallenge *row = rows->to_challenges[i] = &rows->challenges[i];
		meridian__acme_challenge__init(row);
		row->id = from->id;
		row->kind = from->kind;
		row->word = from->word;
		row->host = door_lend(span_str(from->host));
		row->answer = door_lend(span_str(from->answer));
	}
}

int acme_note_pack(const struct acme_note *note, struct buf *out)
{
	Meridian__AcmeNote to = MERIDIAN__ACME_NOTE__INIT;

	if (note->n_standings == 0 && note->n_challenges == 0)
		return 0;
	CLEANUP(free_drop) struct rows *rows = malloc(sizeof(*rows));
	if (!rows)
		return err_new(-ENOMEM);
	standings_lend(note, rows);
	challenges_lend(note, rows);
	to.lock = door_lend(note->lock.len ? note->lock : SPAN_LIT(""));
	to.standings = rows->to_standings;
	to.n_standings = note->n_standings;
	to.challenges = rows->to_challenges;
	to.n_challenges = note->n_challenges;
	while (to.n_challenges && meridian__acme_note__get_packed_size(&to) > NOTE_MAX_BYTES)
		to.n_challenges--;
	return door_pack_note(&to.base, out);
}

/* ---- decoding ---- */

struct hearing {
	struct arena texts;
	struct buf standings, challenges; /* arrays of structs */
	bool failed;
};

static const char *text_keep(struct hearing *hearing, struct span text)
{
	const char *kept = text.len ? arena_copy_str(&hearing->texts, text) : "";

	hearing->failed |= !kept;
	return kept;
}

static void standings_hear(struct hearing *hearing, const struct view_member *member,
			   const Meridian__AcmeNote *note)
{
	char problem[ACME_PROBLEM_TEXT];

	if (!(member->roles & ROLE_EDGE) || note->lock.len != CRYPTO_KEY_BYTES)
		return;
	const char *lock = text_keep(hearing, door_bytes(&note->lock));
	for (size_t i = 0; i < MIN(note->n_standings, (size_t)ACME_MAX_CERTIFICATES); i++) {
		const Meridian__AcmeStanding *row = note->standings[i];
		if (!door_read_text(row->problem, problem, sizeof(problem)))
			problem[0] = '\0';
		const struct acme_standing standing = {
			.id = row->id,
			.edition = (int64_t)MIN(row->edition, MAX_TIME),
			.n_failures = MIN(row->n_failures, (uint32_t)ACME_MAX_FAILURES),
			.retry_at_s = (int64_t)MIN(row->retry_at_s, MAX_TIME),
			.is_ordering = row->is_ordering,
			.problem = text_keep(hearing, span_str(problem)),
			.member = member,
			.lock = (const uint8_t *)lock,
		};
		buf_add(&hearing->standings, span_of(&standing, sizeof(standing)));
	}
}

/* Only an edge may request challenges, and only for one order at a time. */
static void challenges_hear(struct hearing *hearing, const struct view_member *member,
			    const Meridian__AcmeNote *note)
{
	char host[ACME_HOST_TEXT], answer[ACME_ANSWER_TEXT];
	size_t n_asked = 0, max_asked = member->roles & ROLE_EDGE ? ACME_MAX_HOSTS : 0;

	for (size_t i = 0; i < MIN(note->n_challenges, (size_t)ACME_MAX_CHALLENGES); i++) {
		const Meridian__AcmeChallenge *row = note->challenges[i];
		if (row->kind > ACME_HTTP_01 || row->word > ACME_FOREIGN ||
		    !door_read_text(row->host, host, sizeof(host)) || !acme_is_host(host) ||
		    !door_read_text(row->answer, answer, sizeof(answer)) || !acme_is_answer(answer))
			continue;
		if (row->word == ACME_ASKED && ++n_asked > max_asked)
			continue;
		const struct acme_challenge challenge = {
			.id = row->id,
			.kind = (enum acme_kind)row->kind,
			.word = (enum acme_word)row->word,
			.host = text_keep(hearing, span_str(host)),
			.answer = text_keep(hearing, span_str(answer)),
			.member = member,
		};
		buf_add(&hearing->challenges, span_of(&challenge, sizeof(challenge)));
	}
}

static bool is_heard(const struct view *view, const struct view_member *member)
{
	return member->notes[NOTE_ACME].len && member_is_known_live(member) &&
	       !member_id_equal(&member->id, &view->self);
}

static void view_hear(struct hearing *hearing, const struct view *view)
{
	CLEANUP(door_fini) struct door door;

	door_init(&door, NOTE_MAX_BYTES);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		if (!is_heard(view, member))
			continue;
		const Meridian__AcmeNote *note = (void *)door_unpack(
			&door, &meridian__acme_note__descriptor, member->notes[NOTE_ACME]);
		if (note) {
			standings_hear(hearing, member, note);
			challenges_hear(hearing, member, note);
		}
	}
}

static uint64_t stamp_of(const struct view *view)
{
	uint64_t stamp = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		if (!is_heard(view, member))
			continue;
		stamp = hash_fixed(span_of(member->id.bytes, MEMBER_ID_BYTES),
				   stamp + member->post);
		stamp = hash_fixed(member->notes[NOTE_ACME], stamp);
	}
	return stamp;
}

static int compare_standings(const void *a, const void *b)
{
	const struct acme_standing *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

void acme_board_fini(struct acme_board *board)
{
	view_unref(board->view);
	arena_fini(&board->texts);
	free(board->standings);
	free(board->challenges);
	*board = (struct acme_board){ 0 };
}

bool acme_board_read(struct acme_board *board, struct view *view)
{
	struct hearing hearing = { .failed = false };
	uint64_t stamp = stamp_of(view);

	if (stamp == board->stamp)
		return false;
	arena_init(&hearing.texts, SIZE_MAX); /* each member's part is bounded */
	buf_init(&hearing.standings, SIZE_MAX);
	buf_init(&hearing.challenges, SIZE_MAX);
	view_hear(&hearing, view);
	struct acme_board fresh = {
		.view = view_ref(view),
		.stamp = stamp,
		.texts = hearing.texts,
		.standings = (void *)hearing.standings.at,
		.n_standings = hearing.standings.len / sizeof(struct acme_standing),
		.challenges = (void *)hearing.challenges.at,
		.n_challenges = hearing.challenges.len / sizeof(struct acme_challenge),
	};
	if (hearing.failed || hearing.standings.failed || hearing.challenges.failed) {
		acme_board_fini(&fresh);
		return false;
	}
	if (fresh.n_standings)
		qsort(fresh.standings, fresh.n_standings, sizeof(*fresh.standings),
		      compare_standings);
	acme_board_fini(board);
	*board = fresh;
	return true;
}

size_t acme_board_find(const struct acme_board *board, uint64_t id)
{
	size_t first = 0, end = board->n_standings;

	while (first < end) {
		size_t middle = first + (end - first) / 2;
		if (board->standings[middle].id < id)
			first = middle + 1;
		else
			end = middle;
	}
	return first;
}

enum acme_word acme_board_word(const struct acme_board *board, const struct member_id *who,
			       const struct acme_challenge *challenge)
{
	for (size_t i = 0; i < board->n_challenges; i++) {
		const struct acme_challenge *said = &board->challenges[i];
		if (member_id_equal(&said->member->id, who) &&
		    acme_challenge_is_same(said, challenge))
			return said->word;
	}
	return ACME_ASKED;
}
