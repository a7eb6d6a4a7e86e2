/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_transfer: the DNS messages, in DYNAMIC_CLASS, that replicate dynamic records between
 * GTMs (docs/internals/dns-updates.md). The caller provides TCP and TSIG. One thread at a time.
 *
 * A request has the sender's version. The response to an SOA request, a poll, has only the
 * responder's version. The response to an IXFR request has the changes, or the full state, or only
 * the version if the requester has nothing to adopt. AXFR always gets the full state.
 */
#pragma once

#include "core/base/small_file.h"
#include "gtm/update/dynamic_codec.h"
#include "gtm/update/dynamic_journal.h"

enum { DYNAMIC_MESSAGE_BYTES = 60000 }; /* leaves space for TSIG */

/* Appends one message, without a length prefix. `qtype` is SOA, IXFR or AXFR. Errors: -ENOMEM. */
int dynamic_transfer_request(const struct dynamic_records *records, uint16_t id, uint16_t qtype,
			     struct buf *out);
/* Adds the changes after version `since` to a request, if they fit. Errors: -ENOMEM. */
int dynamic_transfer_push(const struct dynamic_records *records, uint64_t since,
			  struct buf *request);
/* Appends the response's messages, each after its 16-bit length, and stores the requester's
 * version. The request's additional section is ignored. Errors: -EBADMSG (FORMERR), -ENOMEM. */
int dynamic_transfer_respond(const struct dynamic_records *records, struct span request,
			     struct buf *out, struct dynamic_version *ret_peer);

/* Reads only the version of a request. False: the request is malformed. */
bool dynamic_transfer_request_version(struct span apex, struct span request,
				      struct dynamic_version *ret_peer);

/* ---- receiving a response ---- */

struct dynamic_transfer;

int dynamic_transfer_new(struct span apex, struct dynamic_transfer **ret_transfer);
void dynamic_transfer_free(struct dynamic_transfer *transfer); /* accepts NULL */

enum dynamic_transfer_status {
	DYNAMIC_TRANSFER_DONE = 0,
	DYNAMIC_TRANSFER_MORE = 1,
	DYNAMIC_TRANSFER_INVALID = 2, /* see dynamic_transfer_error() */
};
/* Takes the next message, whose ID and TSIG the caller has checked. Errors: -ENOMEM. */
int dynamic_transfer_feed(struct dynamic_transfer *transfer, struct span message);
/* Takes the changes that a request has pushed, in place of a response. Without any, it returns
 * DYNAMIC_TRANSFER_INVALID. Errors: -ENOMEM. */
int dynamic_transfer_feed_push(struct dynamic_transfer *transfer, struct span request);
/* After DYNAMIC_TRANSFER_DONE: the responder's version, for dynamic_version_compare(). */
const struct dynamic_version *dynamic_transfer_version(const struct dynamic_transfer *transfer);
/* The reason for DYNAMIC_TRANSFER_INVALID, or for an error of dynamic_transfer_apply(). */
const char *dynamic_transfer_error(const struct dynamic_transfer *transfer);

struct dynamic_loss {
	size_t n_rrsets;                /* local changes that the adopted state lacks */
	char path[SMALL_FILE_PATH_MAX]; /* the nsupdate script that has them; "" if there is none */
};
enum { DYNAMIC_NEEDS_AXFR = 4 }; /* the changes do not fit the local entries */
/* After DYNAMIC_TRANSFER_DONE, with the journal locked and refreshed, outside a transaction: stores
 * the response in the journal and in `records`, unless it is older or loses a fork. Returns
 * DYNAMIC_UNCHANGED, DYNAMIC_CHANGED, DYNAMIC_REPLACED or DYNAMIC_NEEDS_AXFR. After the latter,
 * request an AXFR and apply it with `has_diverged`, which saves the entries that differ. After an
 * error, `records` is unchanged. */
int dynamic_transfer_apply(struct dynamic_transfer *transfer, struct dynamic_records *records,
			   struct dynamic_journal *journal, bool has_diverged,
			   struct dynamic_loss *ret_loss);
