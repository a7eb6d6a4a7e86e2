/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_stage: the key of RFC 8080 6.1 in a folder of its own, for the tests of who signs.
 */
#pragma once

#include "gtm/dnssec/zone_sign.h"

#define KEY_TEXT                                                                                   \
	"; comments stand before it\n"                                                             \
	"example.com. 3600 IN DNSKEY 257 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"
#define SECRET_TEXT                                                                                \
	"Private-key-format: v1.3\nAlgorithm: 15 (ED25519)\n"                                      \
	"PrivateKey: ODIyNjAzODQ2MjgwODAxMjI2NDUxOTAyMDQxNDIyNjI=\nCreated: 20000101000000\n"      \
	"Publish: 20000101000000\n"
#define KEY_NAME "Kexample.com.+015+03613"

enum { KEY_NOW_S = 1000000000 };

struct key_folder {
	char path[64];
	struct buf errors;
	struct dnskeys keys;
};

struct key_folder *key_folder_new(void); /* empty */
void key_folder_put(struct key_folder *folder, const char *name, const char *text);
/* Of example.com, as dnskeys_read() has it, with the roles of KEY_NOW_S. */
int key_folder_read(struct key_folder *folder);
void key_folder_free(struct key_folder *folder);
/* With the key above, read. */
struct key_folder *key_folder_ready(void);
/* The zone example.com of that text, signed; www is steered. The errors of zone_load(), which are
 * in folder->errors. */
int key_folder_try(struct key_folder *folder, const char *text, const struct zone_signer *signer,
		   struct zone **ret_zone);
/* The same for one that is right. */
struct zone *key_folder_sign(struct key_folder *folder, const char *text,
			     const struct zone_signer *signer);
