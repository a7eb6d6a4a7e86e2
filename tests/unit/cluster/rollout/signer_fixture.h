/* SPDX-License-Identifier: Apache-2.0
 *
 * signer_fixture: a CA, an operator and a coordinator, which sign revisions and statuses.
 */
#pragma once

#include "cluster/rollout/rollout_log.h"
#include "tests/unit/cluster/fixture.h"

struct signers {
	struct sign_key *ca, *coordinator;
	struct operator_key operator_key;
};

static inline struct signers fixture_signers(uint8_t seed)
{
	char error[IDENTITY_ERROR_MAX];
	CLEANUP(buf_fini) struct buf text;
	struct signers signers;

	buf_init(&text, OPERATOR_FILE_MAX_BYTES);
	assert_int_equal(sign_key_new((uint8_t[CRYPTO_KEY_BYTES]){ seed }, &signers.ca), 0);
	assert_int_equal(sign_key_new((uint8_t[CRYPTO_KEY_BYTES]){ seed, 1 }, &signers.coordinator),
			 0);
	assert_int_equal(
		operator_key_generate(signers.ca, "alice", "", FIXTURE_NOW_S + 1000, &text), 0);
	assert_int_equal(
		operator_key_parse(buf_span(&text), FIXTURE_NOW_S, &signers.operator_key, error),
		0);
	return signers;
}

static inline void fixture_signers_fini(struct signers *signers)
{
	sign_key_free(signers->ca);
	sign_key_free(signers->coordinator);
	operator_key_fini(&signers->operator_key);
}

struct signed_entry {
	uint64_t id;
	uint8_t revision[REVISION_MAX_BYTES], status[REVISION_MAX_BYTES];
	size_t revision_len, status_len;
};

/* Sets the revision's coordinator, date and bundle. */
static inline struct signed_entry fixture_entry(const struct signers *signers,
						struct revision revision, uint32_t step,
						enum rollout_phase phase)
{
	const struct rollout_status status = { .step = step,
					       .phase = phase,
					       .at_s = FIXTURE_NOW_S };
	char error[ROLLOUT_ERROR_MAX];
	CLEANUP(buf_fini) struct buf bytes;
	struct signed_entry entry;

	buf_init(&bytes, REVISION_MAX_BYTES);
	sign_key_public(signers->coordinator, revision.coordinator_key);
	revision.created_s = revision.created_s ? revision.created_s : FIXTURE_NOW_S;
	revision.bundle.n_bytes = 1;
	assert_int_equal(revision_sign(&revision, &signers->operator_key, &bytes), 0);
	assert_true(
		revision_open(signers->operator_key.ca_public, buf_span(&bytes), &revision, error));
	entry.id = revision.id;
	memcpy(entry.revision, bytes.at, entry.revision_len = bytes.len);
	buf_reset(&bytes);
	assert_int_equal(rollout_status_sign(&status, &revision, signers->coordinator, &bytes), 0);
	memcpy(entry.status, bytes.at, entry.status_len = bytes.len);
	return entry;
}

static inline int fixture_add_in(struct rollout_log *log, const struct rollout_context *context,
				 const struct signed_entry *entry)
{
	char error[ROLLOUT_ERROR_MAX];

	return rollout_log_add(log, context, span_of(entry->revision, entry->revision_len),
			       span_of(entry->status, entry->status_len), UINT32_MAX, error);
}

/* Adds an entry at MONO_ZERO, and returns its ID. */
static inline uint64_t fixture_add(struct rollout_log *log, const struct signers *signers,
				   struct revision revision, uint32_t step,
				   enum rollout_phase phase)
{
	const struct signed_entry entry = fixture_entry(signers, revision, step, phase);

	assert_int_equal(
		fixture_add_in(log, &(struct rollout_context){ .wall_s = FIXTURE_NOW_S }, &entry),
		ROLLOUT_MERGE_CHANGED);
	return entry.id;
}

/* A bundle with the file zones/a.zone, of `n_bytes` bytes. */
static inline struct bundle_id fixture_bundle(size_t n_bytes, struct buf *ret_bytes)
{
	CLEANUP(free_drop) uint8_t *content = malloc(n_bytes);
	struct bundle_file file = { "zones/a.zone", span_of(content, n_bytes) };
	char error[ROLLOUT_ERROR_MAX];
	struct bundle_id id;

	for (size_t i = 0; i < n_bytes; i++)
		content[i] = (uint8_t)(i % 251);
	buf_init(ret_bytes, BUNDLE_MAX_BYTES);
	assert_int_equal(bundle_pack(&file, 1, ret_bytes, error), 0);
	assert_int_equal(bundle_id_of(buf_span(ret_bytes), &id), 0);
	return id;
}
