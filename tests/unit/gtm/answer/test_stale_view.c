/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"
#include "tests/unit/gtm/answer/dns_stage.h"

enum { SLACK_MS = 600000 }; /* more than a test takes */

static struct stale_view view;
static _Atomic int64_t yields_until_ns;
static struct view_secret own[VIEW_MAX_SECRETS], asker[VIEW_MAX_SECRETS];
static const struct stale_nonce nonce = { 0x4142436162630001, 3, 250 }; /* with both cases */
static uint8_t response[DNS_MAX_UDP];

static int64_t ns_from_now(int64_t ms)
{
	return mono_add_ms(mono_read(), ms).ns;
}

/* The answering GTM has gone on to a newer key. */
static int set_up(void **state)
{
	struct stage *stage = *state = stage_new();

	own[0] = (struct view_secret){ .in_use = true, .has_probe_key = true, .probe_key = "new" };
	own[1] = (struct view_secret){ .has_probe_key = true, .probe_key = "old" };
	asker[0] =
		(struct view_secret){ .in_use = true, .has_probe_key = true, .probe_key = "old" };
	view.started_at.ns = ns_from_now(-SLACK_MS);
	view.current_ns = ns_from_now(SLACK_MS);
	yields_until_ns = 0;
	stage->serving.stale = &view;
	stage->serving.secrets = own;
	stage->serving.yields_until_ns = &yields_until_ns;
	return 0;
}

static int tear_down(void **state)
{
	stage_free(*state);
	return 0;
}

static struct span send_query(struct stage *stage, const uint8_t *query, size_t len)
{
	assert_int_not_equal(len, 0);
	return span_of(response, answer_make(&stage->serving, span_of(query, len), &stage->resolver,
					     ANSWER_UDP, response, sizeof(response)));
}

static struct span challenge_for(struct stage *stage, struct span zone)
{
	uint8_t query[STALE_CHALLENGE_BYTES];

	return send_query(stage, query, stale_challenge_write(asker, &nonce, zone, query));
}

static struct span challenge(struct stage *stage)
{
	return challenge_for(stage, zone_name(stage->zone));
}

static bool is_proof(struct span bytes)
{
	struct stale_nonce echoed;

	return stale_challenge_verify(asker, bytes, &echoed);
}

static void only_a_fresh_gtm_of_the_cluster_gives_a_proof(void **state)
{
	struct stale_nonce echoed;

	assert_true(stale_challenge_verify(asker, challenge(*state), &echoed));
	assert_memory_equal(&echoed, &nonce, sizeof(nonce));
	view.current_ns = ns_from_now(-VIEW_FRESH_MS - 1);
	assert_false(is_proof(challenge(*state)));
	view.current_ns = 0;
	view.started_at = mono_read();
	assert_false(is_proof(challenge(*state)));
	view.current_ns = ns_from_now(SLACK_MS);
	own[1].probe_key[0] ^= 1;
	assert_int_equal(challenge(*state).at[3] & 15, RCODE_REFUSED);
}

static void a_proof_is_only_for_a_zone_that_is_served(void **state)
{
	uint8_t query[STALE_CHALLENGE_BYTES], long_zone[ZONE_MAX_NAME] = { 0 };

	assert_false(is_proof(challenge_for(*state, SPAN_LIT("\5other\4test\0"))));
	assert_false(is_proof(challenge_for(*state, SPAN_LIT("\3geo\7example\4test\0"))));
	size_t len = stale_challenge_write(asker, &nonce, SPAN_LIT("\7example\4text\0"), query);
	query[len - 7] = 's'; /* example.test */
	assert_false(is_proof(send_query(*state, query, len)));
	assert_int_not_equal(stale_challenge_write(asker, &nonce, span_of(long_zone, 222), query),
			     0);
	assert_int_equal(stale_challenge_write(asker, &nonce, span_of(long_zone, 223), query), 0);
}

static void a_changed_or_short_response_is_no_proof(void **state)
{
	enum { NONCE_AT = WIRE_QUESTION_AT + 1, QUERY_MAC_AT = NONCE_AT + sizeof(nonce) };
	const struct span good = challenge(*state);
	const size_t proof_at = good.len - STALE_PROOF_BYTES;

	for (size_t i = 0; i < good.len; i++) {
		bool is_covered = i >= proof_at || (i >= NONCE_AT && i < QUERY_MAC_AT);

		assert_false(is_proof(span_first(good, i)));
		response[i] ^= 1;
		assert_int_equal(is_proof(good), !is_covered);
		response[i] ^= 1;
	}
	memcpy(response + proof_at, response + QUERY_MAC_AT, STALE_PROOF_BYTES);
	assert_false(is_proof(good));
}

static unsigned rcode_of(struct stage *stage, const char *name)
{
	struct reply reply;

	stage_ask(stage, &(struct ask){ .name = name, .type = DNS_TYPE_A, .edns = true }, &reply);
	return reply.rcode;
}

static void steered_names_fail_only_while_stale_and_with_a_lease(void **state)
{
	yields_until_ns = ns_from_now(SLACK_MS);
	assert_int_equal(rcode_of(*state, "www.geo.example.test"), RCODE_NOERROR);
	view.current_ns = ns_from_now(-VIEW_STALE_MS);
	assert_int_equal(rcode_of(*state, "www.geo.example.test"), RCODE_SERVFAIL);
	assert_int_equal(rcode_of(*state, "www.example.test"), RCODE_NOERROR);
	yields_until_ns = ns_from_now(0);
	assert_int_equal(rcode_of(*state, "www.geo.example.test"), RCODE_NOERROR);
}

#define STAGED(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(only_a_fresh_gtm_of_the_cluster_gives_a_proof),
		STAGED(a_proof_is_only_for_a_zone_that_is_served),
		STAGED(a_changed_or_short_response_is_no_proof),
		STAGED(steered_names_fail_only_while_stale_and_with_a_lease),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
