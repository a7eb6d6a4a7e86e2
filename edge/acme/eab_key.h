/* SPDX-License-Identifier: Apache-2.0
 *
 * eab_key: the HMAC key for external account binding (RFC 8555 7.3.4). Any thread.
 */
#pragma once

#include "core/base/span.h"

enum { EAB_KEY_MAX_TEXT_BYTES = 1024 };

struct eab_key {
	uint8_t bytes[EAB_KEY_MAX_TEXT_BYTES];
	size_t len;
};

/* Accepts base64url and base64, with or without padding, white space and a byte order mark. */
bool eab_key_parse(struct span text, struct eab_key *ret_key);
/* Returns NULL, or the cause of the failure as static text that never contains the key. */
const char *eab_key_read(const char *path, struct eab_key *ret_key);
void eab_key_wipe(struct eab_key *key);
