/* SPDX-License-Identifier: Apache-2.0
 *
 * eab_key: the RFC recommends base64url, but CAs also issue padded and standard base64. The text
 * is converted to padded standard base64, so that one decoder handles all of them.
 */
#include "edge/acme/eab_key.h"

#include <ctype.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "edge/acme/cert_bundle.h"

bool eab_key_parse(struct span text, struct eab_key *ret_key)
{
	uint8_t standard[EAB_KEY_MAX_TEXT_BYTES + 3];
	size_t len = 0;

	if (text.len > EAB_KEY_MAX_TEXT_BYTES)
		return false;
	text = span_skip_bom(text);
	for (size_t i = 0; i < text.len; i++) {
		if (!isspace(text.at[i]))
			standard[len++] = text.at[i] == '-'   ? '+'
					  : text.at[i] == '_' ? '/'
							      : text.at[i];
	}
	while (len % 4)
		standard[len++] = '=';
	bool is_valid =
		len && crypto_from_base64(span_of(standard, len), ret_key->bytes, &ret_key->len);
	crypto_wipe(standard, sizeof(standard));
	return is_valid;
}

const char *eab_key_read(const char *path, struct eab_key *ret_key)
{
	CLEANUP(cert_bundle_fini) struct buf text;

	bundle_init(&text);
	int r = small_file_check_regular(path);
	if (r == 0)
		r = small_file_read(path, &text);
	if (r < 0)
		return err_text(r);
	return eab_key_parse(buf_span(&text), ret_key)
		       ? NULL
		       : "expected only the key, in base64url or base64, in at most 1024 bytes";
}

void eab_key_wipe(struct eab_key *key)
{
	crypto_wipe(key, sizeof(*key));
}
