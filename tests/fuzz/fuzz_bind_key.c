/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_bind_key: a key's .key, .private and .state files, separated by NUL bytes.
 */
#include "core/base/obj.h"
#include "ctl/import/dnssec_key_files.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bind_key key = { .state = span_of(data, size) };
	CLEANUP(buf_fini) struct buf secret;

	(void)span_cut(&key.state, '\0', &key.record);
	(void)span_cut(&key.state, '\0', &key.secret);
	buf_init(&secret, key.secret.len + 1);
	bool is_used = bind_key_filter(&key, "20270131120000", &secret);
	MUST(!secret.failed && (is_used || !secret.len));
	return 0;
}
