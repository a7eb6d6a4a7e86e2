/* SPDX-License-Identifier: Apache-2.0
 *
 * close_reasons: why an exchange ended or a connection was closed. close_reasons.def lists the
 * reasons.
 */
#pragma once

#include <stdint.h>

/* clang-format off */
enum close_reason {
#define X(ID, word, status, help) REASON_##ID,
#include "edge/http/close_reasons.def"
#undef X
	REASON_N
};
/* clang-format on */

const char *reason_name(enum close_reason reason); /* "origin-closed" */
unsigned reason_status(enum close_reason reason);  /* 502; 0: no response is sent */
const char *reason_help(enum close_reason reason);
