/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_svcb: the parameters of SVCB and HTTPS records (RFC 9460 2.1, 7 and appendix A).
 */
#pragma once

#include "gtm/zone/zone_fields.h"

/* Parses the rest of the record, and appends the parameters in the order of their keys. */
bool zone_svcb_read(struct field_parser *parser);
