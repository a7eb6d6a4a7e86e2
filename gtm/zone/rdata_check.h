/* SPDX-License-Identifier: Apache-2.0
 *
 * rdata_check: validates uncompressed RDATA, at least as strictly as BIND 9.18 and 9.20. One
 * invalid record makes a secondary reject the whole zone transfer. Any thread.
 */
#pragma once

#include "core/base/span.h"

enum { RDATA_TYPE_RESINFO = 261 }; /* a name can have only one (RFC 9606 3) */

/* Returns NULL if the data is valid, and otherwise a static text that says why it is not. */
const char *rdata_check(uint16_t type, struct span rdata);
/* The first part of rdata_check(). Journals and older GTMs hold records that pass only this part,
 * and older GTMs reject those that fail it, so its result must not change. */
bool rdata_check_fields(uint16_t type, struct span rdata);
/* True if the value of an SVCB parameter has its key's wire format. */
bool rdata_check_svc_value(int key, struct span value);
/* False for the types that are reserved or occur only in messages (RFC 6895 3.1). */
bool rdata_check_type(uint16_t type);
