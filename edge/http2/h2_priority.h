/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_priority: parses the Priority header (RFC 9218 4), which orders responses. Pure.
 */
#pragma once

#include "core/base/span.h"

enum { H2_URGENCIES = 8, H2_URGENCY_DEFAULT = 3 };

struct h2_priority {
	uint8_t urgency;  /* 0 is the highest */
	bool incremental; /* interleaved with other streams of its urgency */
};
#define H2_PRIORITY_DEFAULT ((struct h2_priority){ .urgency = H2_URGENCY_DEFAULT })

/* Updates `priority` from an RFC 8941 dictionary. Unknown and invalid members are ignored. */
void h2_priority_parse(struct span value, struct h2_priority *priority);
