/* SPDX-License-Identifier: Apache-2.0
 *
 * rdata_parse: converts one record's RDATA from text to wire form. Each thread needs its own
 * reader.
 */
#pragma once

#include "core/base/buf.h"

struct zone_rdata;

int zone_rdata_new(struct zone_rdata **ret_reader);
void zone_rdata_free(struct zone_rdata *reader); /* accepts NULL */

enum zone_rdata_outcome {
	ZONE_RDATA_READ = 0,
	ZONE_RDATA_INVALID = 1, /* zone_rdata_message() has the message; borrowed like the data */
	ZONE_RDATA_WARNING = 2, /* there is both data and a message */
};
/* `type` is as written ("MX", "TYPE731"), and `text` follows it. Names are relative to `origin`
 * (wire form). The result is borrowed until the next call. Errors: -ENOMEM. */
int zone_rdata_read(struct zone_rdata *reader, struct span type, struct span text,
		    struct span origin);
uint16_t zone_rdata_type(const struct zone_rdata *reader);
struct span zone_rdata_bytes(const struct zone_rdata *reader);
const char *zone_rdata_message(const struct zone_rdata *reader);
/* A name in the text that has no dot, such as "mail" or "@". Empty if there is none. */
struct span zone_rdata_dotless_name(const struct zone_rdata *reader);
/* True if both this release and release 0.1.0 read the text as `rdata`. For stored files. */
bool zone_rdata_reads_as(struct zone_rdata *reader, struct span type, struct span text,
			 struct span rdata);
