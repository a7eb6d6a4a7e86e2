/* SPDX-License-Identifier: Apache-2.0
 *
 * reject: every outcome has a reason, and what a person can mend is hinted at.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/transport/reject_reasons.h"

static void every_outcome_has_a_reason(void **state)
{
	(void)state;
	assert_int_equal(reject_of_envelope(ENVELOPE_MALFORMED), REJECT_MALFORMED);
	assert_int_equal(reject_of_envelope(ENVELOPE_OTHER_VERSION), REJECT_OTHER_VERSION);
	assert_int_equal(reject_of_envelope(ENVELOPE_OTHER_GROUP), REJECT_OTHER_GROUP);
	assert_int_equal(reject_of_envelope(ENVELOPE_NO_SECRET), REJECT_NO_SECRET);
	assert_int_equal(reject_of_envelope(ENVELOPE_BROKEN), REJECT_BAD_TAG);
	assert_int_equal(reject_of_envelope(ENVELOPE_REPLAYED), REJECT_REPLAYED);
	assert_int_equal(reject_of_handshake(HANDSHAKE_MALFORMED), REJECT_MALFORMED);
	assert_int_equal(reject_of_handshake(HANDSHAKE_OTHER_SESSION), REJECT_UNSOLICITED);
	assert_int_equal(reject_of_handshake(HANDSHAKE_SELF), REJECT_OWN_ID);
	assert_int_equal(reject_of_handshake(HANDSHAKE_FORGED), REJECT_FORGED);
	for (int i = 0; i < N_REJECTS; i++)
		assert_non_null(reject_name((enum reject)i));
}

static void what_a_person_can_mend_is_hinted_at(void **state)
{
	(void)state;
	for (int i = 0; i < N_REJECTS; i++) {
		bool hinted = i == REJECT_OTHER_GROUP || i == REJECT_NO_SECRET ||
			      i == REJECT_CERTIFICATE || i == REJECT_EVICTED ||
			      i == REJECT_OTHER_RELEASE;

		assert_int_equal(reject_hint((enum reject)i) != 0, hinted);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_outcome_has_a_reason),
		cmocka_unit_test(what_a_person_can_mend_is_hinted_at),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
