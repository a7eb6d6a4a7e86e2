/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_sig_cache: signatures of what steered names may answer. Each is made once, when a steer
 * table first needs it, and kept for the tables that follow: between two of them hardly anything
 * changes.
 *
 * One thread writes; what it was given, others read for as long as they have a reference.
 */
#pragma once

#include "core/event/snapshot.h"
#include "gtm/dnssec/zone_sign.h"

struct sign_book;

enum { SIGN_BOOK_MAX_RECORDS = 16 }; /* of one set */

/* All its signatures begin as if made at `now_s`. Errors: -ENOMEM. */
int sign_book_new(int64_t now_s, struct sign_book **ret_book);
struct snapshot *sign_book_snapshot(struct sign_book *book);
int64_t sign_book_began_s(const struct sign_book *book);

struct sign_whom {
	const struct zone_signer *signer; /* but for its now_s */
	const struct zone *zone;
	struct span name; /* wire form, lower case */
};
/* The signatures of a set whose records are images of one record each. Borrowed. Errors: -ENOMEM,
 * -EIO. */
int sign_book_set(struct sign_book *book, const struct sign_whom *whom,
		  const struct rr_image *const *records, size_t n,
		  const struct rr_image **ret_signatures);
/* Who denies A or AAAA (those that the name `lacks` today) where the zone says that it may have
 * them: as zone_denier(), but without their bits. NULL: the zone's own is right. Borrowed. Errors:
 * -ENOMEM, -EIO. */
struct sign_lack {
	bool a, aaaa;
};
int sign_book_deny(struct sign_book *book, const struct sign_whom *whom, struct sign_lack lacks,
		   const struct zone_node **ret_denier);
