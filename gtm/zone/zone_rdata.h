/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_rdata: the data of one record, from text to wire form. One thread a reader.
 */
#pragma once

#include "core/base/buf.h"

struct zone_rdata;

int zone_rdata_new(struct zone_rdata **ret_reader);
void zone_rdata_free(struct zone_rdata *reader); /* NULL is fine */

enum zone_rdata_outcome {
	ZONE_RDATA_READ = 0,
	ZONE_RDATA_WRONG = 1,   /* zone_rdata_why() has the message; borrowed like the data */
	ZONE_RDATA_WARNING = 2, /* there is both data and a message */
};
/* `type` as written ("MX", "TYPE731"); `text` is what stands behind it, relative to `origin` (wire
 * form). The data is borrowed until the next call. Errors: -ENOMEM. */
int zone_rdata_read(struct zone_rdata *reader, struct span type, struct span text,
		    struct span origin);
uint16_t zone_rdata_type(const struct zone_rdata *reader);
struct span zone_rdata_bytes(const struct zone_rdata *reader);
const char *zone_rdata_why(const struct zone_rdata *reader);
/* True if both this release and release 0.1.0 read the text as `rdata`. For files that are stored.
 */
bool zone_rdata_reads_as(struct zone_rdata *reader, struct span type, struct span text,
			 struct span rdata);

enum { ZONE_TYPE_TEXT = 16 };
/* "MX", "TYPE731"; also of what is asked for alone, as "ANY". Any thread. */
const char *zone_type_text(uint16_t type, char text[ZONE_TYPE_TEXT]);
