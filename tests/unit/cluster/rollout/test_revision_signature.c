/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/rollout/revision_signature.h"

#include <stdio.h>

#include "cluster/rollout/stage_summary.h"
#include "tests/unit/cluster/rollout/signer_fixture.h"

static struct signers signers, other_cluster;
static char error[ROLLOUT_ERROR_MAX];

static bool sign_and_open(const struct signers *by, struct revision *revision)
{
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, REVISION_MAX_BYTES);
	assert_int_equal(revision_sign(revision, &by->operator_key, &bytes), 0);
	return revision_open(signers.operator_key.ca_public, buf_span(&bytes), revision, error);
}

/* The key has the longest possible certificate. */
static bool sign_with_scopes(const char *scopes, struct revision *revision)
{
	char name[CERTIFICATE_NAME_MAX] = "", list[SCOPES_MAX] = "", why[IDENTITY_ERROR_MAX];
	struct signers scoped = signers;
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, OPERATOR_FILE_MAX_BYTES);
	memset(name, 'n', sizeof(name) - 1);
	snprintf(list, sizeof(list), "%s,purge:", scopes);
	memset(list + strlen(list), 's', sizeof(list) - 1 - strlen(list));
	assert_int_equal(operator_key_generate(signers.ca, name, list, INT64_MAX, &text), 0);
	assert_int_equal(operator_key_parse(buf_span(&text), 0, &scoped.operator_key, why), 0);
	bool is_valid = sign_and_open(&scoped, revision);
	operator_key_fini(&scoped.operator_key);
	return is_valid;
}

static void the_largest_revision_and_status_fit(void **state)
{
	struct revision revision = { .number = UINT32_MAX,
				     .parent = UINT64_MAX,
				     .bundle.n_bytes = BUNDLE_MAX_BYTES,
				     .resolves = { [REVISION_MAX_RESOLVES - 1] = 9 },
				     .n_resolves = REVISION_MAX_RESOLVES,
				     .wait_ms = ROLLOUT_MAX_WAIT_MS };
	struct rollout_status status = { .step = UINT32_MAX, .phase = ROLLOUT_ROLLED_BACK }, opened;
	CLEANUP(buf_fini) struct buf bytes;

	(void)state;
	buf_init(&bytes, REVISION_MAX_BYTES);
	memset(revision.message, 'm', sizeof(revision.message) - 1);
	memset(revision.canary, 'c', sizeof(revision.canary) - 1);
	memset(status.member_name, 'n', sizeof(status.member_name) - 1);
	memset(status.region, 'r', sizeof(status.region) - 1);
	memset(status.reason, 'w', sizeof(status.reason) - 1);
	memset(status.stages, 's', sizeof(status.stages) - 1);
	status.is_invalid = true;
	sign_key_public(signers.coordinator, revision.coordinator_key);
	assert_true(sign_with_scopes("rollout", &revision));
	assert_true(sign_and_open(&signers, &revision));
	assert_string_equal(revision.author.name, "alice");
	assert_int_equal(strlen(revision.message), REVISION_MESSAGE_MAX - 1);
	assert_int_equal(revision.resolves[REVISION_MAX_RESOLVES - 1], 9);
	assert_int_equal(rollout_status_sign(&status, &revision, signers.coordinator, &bytes), 0);
	assert_true(rollout_status_open(&revision, buf_span(&bytes), &opened));
	assert_string_equal(opened.reason, status.reason);
	assert_true(opened.is_invalid);
}

static void refuses_another_ca_an_expired_key_and_invalid_fields(void **state)
{
	const struct revision good = { .number = 1, .bundle.n_bytes = 1 };
	struct revision revision = good;

	(void)state;
	assert_false(sign_and_open(&other_cluster, &revision));
	assert_non_null(strstr(error, "another CA"));
	assert_false(sign_with_scopes("read,purge,records,traffic", &revision));
	assert_non_null(strstr(error, "scope rollout"));
	revision.created_s = signers.operator_key.cert.not_after_s + 1;
	assert_false(sign_and_open(&signers, &revision));
	assert_non_null(strstr(error, "expired"));
	revision = good;
	revision.bundle.n_bytes = BUNDLE_MAX_BYTES + 1;
	assert_false(sign_and_open(&signers, &revision));
	assert_non_null(strstr(error, "too large"));
	revision = good;
	revision.message[0] = '\033';
	assert_false(sign_and_open(&signers, &revision));
}

static void no_byte_can_be_changed(void **state)
{
	struct signed_entry entry =
		fixture_entry(&signers, (struct revision){ .number = 1 }, 1, ROLLOUT_CANARY);
	const struct span bytes = span_of(entry.revision, entry.revision_len);
	const uint8_t *ca = signers.operator_key.ca_public;
	struct rollout_status status;
	struct revision revision;

	(void)state;
	for (size_t i = 0; i < entry.revision_len; i++) {
		entry.revision[i] ^= 1;
		assert_false(revision_open(ca, bytes, &revision, error));
		entry.revision[i] ^= 1;
	}
	assert_true(revision_open(ca, bytes, &revision, error));
	for (size_t i = 0; i < entry.status_len; i++) {
		entry.status[i] ^= 1;
		assert_false(rollout_status_open(&revision, span_of(entry.status, entry.status_len),
						 &status));
		entry.status[i] ^= 1;
	}
}

static void a_status_is_valid_only_for_its_revision_and_never_tries_a_plan(void **state)
{
	const struct signed_entry entry =
		fixture_entry(&signers, (struct revision){ .number = 1 }, 1, ROLLOUT_CANARY);
	const struct span bytes = span_of(entry.status, entry.status_len);
	struct revision revision = { .id = entry.id };
	struct rollout_status status;

	(void)state;
	sign_key_public(signers.coordinator, revision.coordinator_key);
	assert_true(rollout_status_open(&revision, bytes, &status));
	revision.plan_serial = 1;
	assert_false(rollout_status_open(&revision, bytes, &status));
	revision.plan_serial = 0;
	revision.id++;
	assert_false(rollout_status_open(&revision, bytes, &status));
}

static void each_phase_includes_more_members(void **state)
{
	static const struct {
		struct member_id id;
		const char *region;
		enum member_role role;
	} members[] = { { { { 5 } }, "a", ROLE_EDGE },
			{ { { 6 } }, "a", ROLE_EDGE },
			{ { { 7 } }, "b", ROLE_EDGE },
			{ { { 4 } }, "a", ROLE_GTM },
			{ { { 8 } }, "a", ROLE_GTM } };
	struct rollout_status status = { .member = members[0].id, .region = "a" };

	(void)state;
	for (; status.phase <= ROLLOUT_ROLLED_BACK; status.phase++) {
		size_t n = rollout_phase_is_final(status.phase) ? 0 : status.phase;

		for (size_t i = 0; i < ARRAY_LEN(members); i++)
			assert_int_equal(rollout_status_includes(&status, &members[i].id,
								 members[i].region,
								 members[i].role),
					 i < n);
	}
}

static void stage_summaries_give_way_to_the_longest_reason(void **state)
{
	CLEANUP(fixture_signers_fini) struct signers own = fixture_signers(1);
	struct rollout_status status = { .step = UINT32_MAX,
					 .phase = ROLLOUT_GTMS,
					 .at_s = INT64_MAX };
	struct revision revision = { .id = 1 };
	CLEANUP(buf_fini) struct buf packed;

	(void)state;
	buf_init(&packed, REVISION_MAX_BYTES);
	sign_key_public(own.coordinator, revision.coordinator_key);
	memset(status.member_name, 'm', sizeof(status.member_name) - 1);
	memset(status.region, 'r', sizeof(status.region) - 1);
	memset(status.reason, 'x', sizeof(status.reason) - 1);
	for (int i = 0; i < 100; i++)
		stage_summary_add(&status,
				  &(struct stage_summary){ .n_requests = 7, .n_checks = 1 });
	assert_int_equal(rollout_status_sign(&status, &revision, own.coordinator, &packed), 0);
	assert_true(rollout_status_open(&revision, buf_span(&packed), &status));
	assert_int_equal(strlen(status.reason), ROLLOUT_REASON_MAX - 1);
	CLEANUP(json_drop) json_t *stages = stage_summary_json(&status, &revision);
	assert_int_equal(json_array_size(stages), 3);
	assert_string_equal(
		json_string_value(json_object_get(json_array_get(stages, 2), "summary")),
		"tested 7 client queries and 1 check");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stage_summaries_give_way_to_the_longest_reason),
		cmocka_unit_test(the_largest_revision_and_status_fit),
		cmocka_unit_test(refuses_another_ca_an_expired_key_and_invalid_fields),
		cmocka_unit_test(no_byte_can_be_changed),
		cmocka_unit_test(a_status_is_valid_only_for_its_revision_and_never_tries_a_plan),
		cmocka_unit_test(each_phase_includes_more_members),
	};

	signers = fixture_signers(1);
	other_cluster = fixture_signers(2);
	int n_failed = cmocka_run_group_tests(tests, NULL, NULL);
	fixture_signers_fini(&signers);
	fixture_signers_fini(&other_cluster);
	return n_failed;
}
