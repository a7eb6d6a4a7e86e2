/* SPDX-License-Identifier: Apache-2.0
 *
 * acme_state: what members say of certificates by ACME (NOTE_ACME). An edge says which it serves
 * and how it stands with each; who orders one asks that challenges be answered; GTMs and edges say
 * what they have done about them. A board is all that the others say in one view. Pure; one thread.
 * docs/internals/acme.md
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/arena.h"
#include "core/base/buf.h"

enum {
	ACME_MAX_CERTIFICATES = 256, /* of one edge */
	ACME_MAX_HOSTS = 50,         /* of one certificate */
	ACME_MAX_CHALLENGES = 256,   /* of one note */
	ACME_MAX_FAILURES = 1000000,
	ACME_HOST_TEXT = 254, /* these with their NUL */
	ACME_ANSWER_TEXT = 192,
	ACME_PROBLEM_TEXT = 400,
};

struct acme_standing {
	uint64_t id;         /* of the certificate: the same for the same hosts and authority */
	int64_t edition;     /* of the one that he has: when it was made, in ms; 0: none */
	uint32_t n_failures; /* of anybody's orders for the next */
	int64_t retry_at_s;  /* nobody orders before */
	bool is_ordering;
	const char *problem; /* of the last failure; may be empty */
	/* On a board: who says so, and the public key to which a certificate is sealed for him. */
	const struct view_member *member;
	const uint8_t *lock;
};

/* The numbers are on the wire. */
enum acme_kind { ACME_DNS_01 = 0, ACME_HTTP_01 = 1 };
enum acme_word {
	ACME_ASKED = 0,
	ACME_ANSWERED = 1,
	ACME_REFUSED = 2, /* a GTM's configuration does not allow it */
	ACME_FOREIGN = 3, /* the name is in no zone of that GTM */
};
struct acme_challenge {
	uint64_t id;
	enum acme_kind kind;
	enum acme_word word;
	const char *host;                 /* without "*." */
	const char *answer;               /* the TXT record's text, or the response's body */
	const struct view_member *member; /* on a board */
};
static inline bool acme_challenge_is_same(const struct acme_challenge *a,
					  const struct acme_challenge *b)
{
	return strcmp(a->host, b->host) == 0 && strcmp(a->answer, b->answer) == 0;
}

struct acme_note {
	struct span lock;
	const struct acme_standing *standings;
	size_t n_standings;
	const struct acme_challenge *challenges;
	size_t n_challenges;
};
/* Nothing, if there is nothing to say. The last problems and challenges are left out if there is no
 * room for all. Errors: -ENOMEM, -EMSGSIZE. */
int acme_note_pack(const struct acme_note *note, struct buf *out);

/* Zeroed, it is empty. */
struct acme_board {
	struct view *view; /* a reference; its members are as they were when a note last changed */
	uint64_t stamp;
	struct arena texts;
	struct acme_standing *standings; /* of edges, by id */
	size_t n_standings;
	struct acme_challenge *challenges;
	size_t n_challenges;
};
void acme_board_fini(struct acme_board *board);
/* Of all who live, but ourselves; what is malformed is passed over. False: it stays as it is, for
 * nothing has changed, or there is no memory. */
bool acme_board_read(struct acme_board *board, struct view *view);
/* Where the standings of a certificate begin, or would. */
size_t acme_board_find(const struct acme_board *board, uint64_t id);
/* What a member has done about a challenge; ACME_ASKED: nothing yet. */
enum acme_word acme_board_word(const struct acme_board *board, const struct member_id *who,
			       const struct acme_challenge *challenge);

/* Labels of a-z, 0-9 and '-', with dots between them. */
bool acme_is_host(const char *text);
/* base64url and dots: safe in a URL, a body and a record. */
bool acme_is_answer(const char *text);
/* Is it one of these? Without any, all are. */
bool acme_region_is_among(const char *region, const char *const *regions, size_t n);
