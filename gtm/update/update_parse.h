/* SPDX-License-Identifier: Apache-2.0
 *
 * update_parse: reads and writes UPDATE messages (RFC 2136 2). Any thread.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/buf.h"

/* The class of a record selects its meaning (RFC 2136 2.4, 2.5):
 *
 *   class  type   RDATA  prerequisite                 update
 *   IN     any    yes    the RRset has these records  add the record
 *   ANY    any    no     the RRset exists             delete the RRset
 *   ANY    ANY    no     the name is in use           delete all RRsets of the name
 *   NONE   any    no     the RRset does not exist
 *   NONE   ANY    no     the name is not in use
 *   NONE   any    yes                                 delete the record
 */
enum { UPDATE_CLASS_IN = 1, UPDATE_CLASS_NONE = 254, UPDATE_CLASS_ANY = 255 };

struct update_record {
	struct span name; /* wire form, lower case */
	uint16_t type, class;
	uint32_t ttl_s;    /* 0, except to add a record */
	struct span rdata; /* uncompressed; not yet validated */
};

struct update_message {
	uint16_t id;
	struct span zone; /* wire form, lower case */
	uint16_t zone_class;
	const struct update_record *prerequisites, *updates;
	size_t n_prerequisites, n_updates;
};

enum { UPDATE_MALFORMED = 1 };
/* The result borrows from `packet` and `arena`. The additional section is not read. Returns 0,
 * UPDATE_MALFORMED (respond with FORMERR) or -ENOMEM. */
int update_parse(struct span packet, struct arena *arena, struct update_message *ret_message);
/* Reads the record at `c`, which is within any DNS message. It borrows likewise, and sets c->failed
 * if the record is malformed. Errors: -ENOMEM. */
struct cursor;
int update_parse_record(struct span packet, struct cursor *c, struct arena *arena,
			struct update_record *ret_record);

/* Appends the message to `out`, unsigned and without compression. With `has_edns` it has an OPT
 * record, so that the response can have an error text. Errors: -ENOMEM, -EMSGSIZE (no space would
 * be left for a TSIG record). */
int update_write(const struct update_message *message, bool has_edns, struct buf *out);
