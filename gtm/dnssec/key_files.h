/* SPDX-License-Identifier: Apache-2.0
 *
 * key_files: new keys, and what changes of old ones, in the folder that dnskeys_read() reads. Of a
 * new key both halves appear, or none that anybody would read; nobody but its owner and his group
 * ever reads a secret.
 */
#pragma once

#include "gtm/dnssec/dnskey.h"

/* A key that is in no file yet (DNSKEY_NEW). Errors: -EIO, -ENOMEM. */
int dnskey_make(uint8_t algorithm, uint16_t flags, struct span zone, struct dnskey *ret_key);

/* One of several servers writes at a time: until key_files_unlock(). -EWOULDBLOCK: another does.
 * Errors: -errno. */
int key_files_lock(const char *folder, int *ret_lock);
void key_files_unlock(int lock);
/* As root: gives the keys' files to whom the folder belongs, who will have to read and write them.
 */
void key_files_leave(const char *folder, struct span zone, const struct dnskeys *keys);
/* Writes what has changed, as each key's `change` says, and clears it; removed ones are dropped.
 * Errors: -errno, for the first that failed; it can be repeated. */
int key_files_save(const char *folder, struct span zone, struct dnskeys *keys);
