/* SPDX-License-Identifier: Apache-2.0
 *
 * tsig_keys: reads the TSIG keys of `dns.keys`, and finds the key that a setting refers to. A
 * key file's format is detected: a secret in base64, BIND's `key` statements, Knot's `key:`
 * section, or lines of `[algorithm:]name:secret`. Any thread.
 */
#pragma once

#include "gtm/answer/tsig.h"
#include "gtm/conf/gtm_conf.h"

enum { TSIG_FILE_MAX_BYTES = 64 << 10, TSIG_MAX_SECRET_BYTES = 768, TSIG_FILE_ERROR_MAX = 512 };

struct tsig_file_key {
	const struct tsig_algorithm *algorithm; /* NULL: the file states none */
	size_t secret_len;
	uint8_t secret[TSIG_MAX_SECRET_BYTES];
};

/* Finds the key `name` (wire form, lower case); a bare secret matches any name. Returns false with
 * the cause and the remedy in `error`, which never quotes a secret. The caller wipes *ret_key. */
bool tsig_key_file_parse(struct span text, struct span name, struct tsig_file_key *ret_key,
			 char error[TSIG_FILE_ERROR_MAX]);

/* Allocates in conf's memory, and adds problems to conf's errors. Blocks. Errors: -ENOMEM. */
int tsig_keyring_read(struct conf *conf, const struct gtm_dns_conf *dns,
		      struct tsig_keys *ret_keys);
/* `name` is a setting. Returns NULL if it is unset, or after an error about an unknown key. */
const struct tsig_key *tsig_keyring_find(struct conf *conf, const struct tsig_keys *keys,
					 const char *const *name);
