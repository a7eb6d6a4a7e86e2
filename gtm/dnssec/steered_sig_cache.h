/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_sig_cache: caches signatures of the possible answers for steered names. Each is made when
 * a steering table first needs it, and reused by later tables, which differ little. One thread
 * writes; other threads may read returned entries while they hold a reference.
 */
#pragma once

#include "core/event/snapshot.h"
#include "gtm/dnssec/zone_sign.h"

struct sign_book;

enum { SIGN_BOOK_MAX_RECORDS = 16 }; /* per RRset */

/* All signatures are dated `now_s`. Errors: -ENOMEM. */
int sign_book_new(int64_t now_s, struct sign_book **ret_book);
struct snapshot *sign_book_snapshot(struct sign_book *book);
int64_t sign_book_began_s(const struct sign_book *book);

struct sign_whom {
	const struct zone_signer *signer; /* its now_s is ignored */
	const struct zone *zone;
	struct span name; /* wire form, lower case */
};
/* Returns borrowed RRSIGs for the union of `records` (one record each). Errors: -ENOMEM, -EIO. */
int sign_book_set(struct sign_book *book, const struct sign_whom *whom,
		  const struct rr_image *const *records, size_t n,
		  const struct rr_image **ret_signatures);
/* Returns a borrowed copy of zone_nsec_node() without the A or AAAA bits that the name currently
 * `lacks`, or NULL if the zone's own record is correct. Errors: -ENOMEM, -EIO. */
struct sign_lack {
	bool a, aaaa;
};
int sign_book_deny(struct sign_book *book, const struct sign_whom *whom, struct sign_lack lacks,
		   const struct zone_node **ret_denier);
