/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a TSIG key file. It yields a secret, or an error message on one line.
 */
#include "core/base/must.h"
#include "gtm/conf/tsig_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char error[TSIG_FILE_ERROR_MAX];
	struct tsig_file_key key;

	if (tsig_key_file_parse(span_of(data, size), SPAN_LIT("\1k\0"), &key, error))
		MUST(key.secret_len > 0 && key.secret_len <= sizeof(key.secret));
	else
		MUST(error[0] && !strchr(error, '\n'));
	return 0;
}
