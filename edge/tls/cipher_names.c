/* SPDX-License-Identifier: Apache-2.0
 *
 * cipher_names: each entry is tried alone on a scratch context.
 */
#include "edge/tls/cipher_names.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <ctype.h>
#include <stdio.h>

enum { NAME_BYTES = 128 };

static bool cipher_is_known(SSL_CTX *ctx, struct span entry, bool is_tls_1_3)
{
	char name[NAME_BYTES];

	snprintf(name, sizeof(name), "%.*s", SPAN_FMT(entry));
	int r = is_tls_1_3 ? SSL_CTX_set_ciphersuites(ctx, name)
			   : SSL_CTX_set_cipher_list(ctx, name);
	ERR_clear_error();
	return r == 1 && (!is_tls_1_3 || span_starts(entry, SPAN_LIT("TLS_")));
}

struct span cipher_names_unknown(const char *list, bool is_tls_1_3)
{
	SSL_CTX *ctx = list ? SSL_CTX_new(TLS_server_method()) : NULL;
	struct span unknown = SPAN_NONE;

	while (ctx && *list && !unknown.len) {
		struct span entry = span_of(list, strcspn(list, ":, "));

		if (isalnum((unsigned char)*list) && !cipher_is_known(ctx, entry, is_tls_1_3))
			unknown = entry;
		list += entry.len + (list[entry.len] != '\0');
	}
	SSL_CTX_free(ctx);
	return unknown;
}
