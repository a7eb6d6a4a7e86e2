/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_lenient: reads record data with ldns, which accepts some invalid text. Release 0.1.0 read
 * all records this way, so a zone file that it loaded must still load. Any thread.
 */
#pragma once

#include "core/base/buf.h"

/* Appends the wire form to `out`. Returns 1 on success, 0 if ldns rejects the text, or -ENOMEM. */
int zone_lenient_read(struct span type, struct span text, struct span origin, struct buf *out,
		      uint16_t *ret_type);
