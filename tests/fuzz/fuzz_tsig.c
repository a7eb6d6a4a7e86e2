/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_tsig: what a primary answers is believed with its signature alone, which nobody can guess.
 */
#include "core/base/obj.h"
#include "gtm/answer/tsig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { NOW_S = 1700000000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct tsig_key key = { { (const uint8_t *)"\3key\4test\0", 10 },
					     &tsig_algorithms[2],
					     { (const uint8_t *)"secret", 6 } };
	uint8_t query[512] = { 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 6, 0, 1 };
	struct tsig_session session;
	struct buf before;

	buf_init(&before, 1 << 20);
	MUST(tsig_sign_query(&session, &key, query, 17, NOW_S) > 17);
	MUST(!tsig_verify_response(&session, span_of(data, size), &before, NOW_S));
	session.has_begun = true; /* then one may come unsigned, and waits for the next */
	bool taken = tsig_verify_response(&session, span_of(data, size), &before, NOW_S);
	MUST(!taken || before.len >= size);
	buf_fini(&before);
	return 0;
}
