/* SPDX-License-Identifier: Apache-2.0
 *
 * answer_priv: an answer under way, as those who write a part of it see it: answer.c the frame,
 * answer_zone.c what the zone says, answer_denial.c what proves it, answer_chaos.c what the server
 * says of itself, answer_edns.c EDNS.
 */
#pragma once

#include "gtm/answer/answer.h"
#include "gtm/zone/wire.h"

enum {
	FLAG_QR = 0x8000,
	FLAG_AA = 0x0400,
	FLAG_TC = 0x0200,
	FLAG_RD = 0x0100,
};

enum section { SECTION_ANSWER, SECTION_AUTHORITY, SECTION_ADDITIONAL, N_SECTIONS };

/* RFC 8914 4 */
enum extended_error {
	EDE_NONE = 0,
	EDE_NOT_READY = 14,
	EDE_NOT_AUTHORITATIVE = 20,
};

struct answer {
	const struct serving *serving;
	const struct question *question;
	const struct addr *from;
	const struct tsig_key *key; /* that it is signed with; NULL: none */
	enum answer_transport transport;
	uint8_t *out;
	size_t len, room; /* room leaves place for the OPT */
	uint16_t n_records[N_SECTIONS];
	uint16_t flags;
	uint8_t rcode;      /* the upper bits leave in the OPT */
	uint8_t scope_bits; /* of the client's subnet (RFC 7871) */
	enum extended_error why;
	bool by_wildcard; /* any name below has the same answer */
	bool is_compact;  /* its code says more than its proof, as the asker knows (RFC 9824 5.1) */
	bool truncated;   /* what has to be there did not fit, and nothing comes behind it */
};

/* Copies a set whose owner stands at `owner_at` in the packet. False: it does not fit, and nothing
 * was changed. */
bool answer_put(struct answer *a, enum section section, const struct rr_image *image,
		size_t owner_at);
/* The same for one that has to be there: else the answer is truncated (RFC 2181 9). */
bool answer_add(struct answer *a, enum section section, const struct rr_image *image,
		size_t owner_at);

/* What the zone says to the question. */
void answer_from_zone(struct answer *a);
/* Names of class CH that tell who answers; REFUSED for what is not said. */
void answer_from_self(struct answer *a);

/* ---- proofs --------------------------------------------------------------------------------- */

enum { ANSWER_MAX_PROOFS = 24 }; /* a wildcard for each alias, and what a denial needs */

/* Whose NSEC or NSEC3 an answer needs; each once. */
struct proofs {
	const struct zone *zone; /* NULL: nobody wants any, or the zone has none */
	const struct answer *answer;
	enum sign_online style; /* where not SIGN_AHEAD, what covers a name is made now */
	bool is_missing;        /* one could not be made */
	bool hides_code;        /* they say that there is such a name (RFC 9824) */
	size_t n;
	const struct zone_node *deniers[ANSWER_MAX_PROOFS];
};
void proofs_init(struct proofs *proofs, const struct answer *a, const struct zone *zone);
/* `labels` of the name that was looked for, under its closest encloser. */
void proofs_of_no_name(struct proofs *proofs, struct span labels, const struct zone_node *encloser);
/* Also that a cut has no DS. */
void proofs_of_no_type(struct proofs *proofs, const struct zone_node *node);
/* The same by a node that is not the zone's: for a steered name. */
void proofs_of_no_address(struct proofs *proofs, const struct zone_node *denier);
/* That nothing nearer to the name was there than the wildcard, whatever that has. */
void proofs_of_wildcard(struct proofs *proofs, struct span labels, const struct zone_node *wild,
			bool has_type);
/* Into the authority section. False: one is missing, and the answer says that there is none. */
bool proofs_write(const struct proofs *proofs, struct answer *a, size_t zone_at);

/* What the OPT will take at most, and the OPT itself (RFC 6891 6.1.1); nothing without EDNS. */
size_t answer_opt_room(const struct answer *a);
void answer_add_opt(struct answer *a);
