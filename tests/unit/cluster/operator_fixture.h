/* SPDX-License-Identifier: Apache-2.0
 *
 * operator_fixture: the key file of the operator "alice", from a fixed CA.
 */
#pragma once

#include "tests/unit/cluster/fixture.h"

#include "cluster/identity/operator_key.h"

enum { FIXTURE_KEY_EXPIRY_S = FIXTURE_NOW_S + 1000 };

/* Initializes `text`. */
static inline void fixture_operator_text(struct buf *text)
{
	struct sign_key *ca;

	buf_init(text, OPERATOR_FILE_MAX_BYTES);
	assert_int_equal(sign_key_new((uint8_t[CRYPTO_KEY_BYTES]){ 1 }, &ca), 0);
	assert_int_equal(operator_key_generate(ca, "alice", "", FIXTURE_KEY_EXPIRY_S, text), 0);
	sign_key_free(ca);
}
