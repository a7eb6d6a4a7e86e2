/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the input as a bundle, a rollout log, a record, and the body of a revision or a status. A
 * body is signed first, because a fuzzer cannot get past a signature.
 */
#include "cluster/identity/signed_bytes.h"
#include "cluster/rollout/rollout_log.h"
#include "cluster/rollout/rollout_record.h"
#include "cluster/rollout/stage_summary.h"
#include "core/base/obj.h"
#include "proto/rollout.pb-c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char error[ROLLOUT_ERROR_MAX];

static const struct operator_key *fuzz_operator(void)
{
	static struct operator_key key;
	struct sign_key *ca;
	struct buf text;

	if (key.key)
		return &key;
	buf_init(&text, OPERATOR_FILE_MAX_BYTES);
	MUST(sign_key_new((uint8_t[CRYPTO_KEY_BYTES]){ 1 }, &ca) == 0);
	MUST(operator_key_generate(ca, "alice", "", INT32_MAX, &text) == 0);
	MUST(operator_key_parse(buf_span(&text), 0, &key, error) == 0);
	sign_key_free(ca);
	buf_fini(&text);
	return &key;
}

static void fuzz_bundle(struct span input)
{
	CLEANUP(bundle_fini) struct bundle bundle;
	CLEANUP(buf_fini) struct buf again;

	buf_init(&again, BUNDLE_MAX_BYTES);
	if (bundle_parse(input, &bundle, error) < 0)
		return;
	for (size_t i = 0; i < bundle.n_files; i++) {
		const char *path = bundle.files[i].path;

		MUST(path[0] != '/' && strncmp(path, "../", 3) != 0 && !strstr(path, "/../"));
		MUST(bundle_find(&bundle, path) == &bundle.files[i]);
	}
	MUST(bundle_pack(bundle.files, bundle.n_files, &again, error) == 0);
}

static void fuzz_log(struct span input)
{
	CLEANUP(rollout_log_fini) struct rollout_log log, copy;
	const struct rollout_context context = { .now = MONO_ZERO };
	CLEANUP(buf_fini) struct buf packed;

	buf_init(&packed, ROLLOUT_LOG_MAX_BYTES);
	rollout_log_init(&log, fuzz_operator()->ca_public);
	rollout_log_init(&copy, fuzz_operator()->ca_public);
	(void)rollout_log_merge(&log, &context, input, error);
	MUST(rollout_log_pack(&log, SPAN_NONE, MONO_ZERO, &packed) == 0);
	MUST(rollout_log_merge(&copy, &context, buf_span(&packed), error) == log.n_entries);
	MUST(rollout_log_digest(&copy) == rollout_log_digest(&log));
	buf_reset(&packed);
	MUST(rollout_log_pack(&log, input, MONO_ZERO, &packed) == 0);
}

static void fuzz_signed_bodies(struct span input)
{
	const struct operator_key *key = fuzz_operator();
	Meridian__SignedRevision outer = MERIDIAN__SIGNED_REVISION__INIT;
	CLEANUP(buf_fini) struct buf body, bytes;
	struct revision revision = { .id = 1 };
	struct rollout_status status;

	buf_init(&body, SIZE_MAX);
	buf_init(&bytes, SIZE_MAX);
	sign_key_public(key->key, revision.coordinator_key);
	MUST(signed_bytes_pack(key->key, "meridian rollout status 1", input, &body) == 0);
	if (rollout_status_open(&revision, buf_span(&body), &status))
		MUST(rollout_phase_name(status.phase) &&
		     strlen(status.reason) < ROLLOUT_REASON_MAX);
	buf_reset(&body);
	MUST(signed_bytes_pack(key->key, "meridian revision 1", input, &body) == 0);
	outer.operator_certificate = pb_borrow(operator_key_cert(key));
	outer.body = pb_borrow(buf_span(&body));
	MUST(pb_pack_into(&outer.base, &bytes) == 0);
	if (!revision_open(key->ca_public, buf_span(&bytes), &revision, error))
		return;
	buf_reset(&bytes);
	MUST(revision_sign(&revision, key, &bytes) == 0);
	MUST(revision_open(key->ca_public, buf_span(&bytes), &revision, error));
}

static void fuzz_stage_summaries(struct span input)
{
	struct rollout_status status = { .step = 0 };

	if (pb_read_text(pb_borrow(input), status.stages, sizeof(status.stages)))
		json_decref(stage_summary_json(&status, &(struct revision){ .id = 1 }));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span input = span_of(data, size);
	struct rollout_record record;

	fuzz_bundle(input);
	fuzz_log(input);
	fuzz_stage_summaries(input);
	if (size <= REVISION_MAX_BYTES)
		fuzz_signed_bodies(input);
	if (rollout_record_read(&(struct view_member){ .records[RECORD_ROLLOUT] = input }, &record))
		MUST(rollout_result_name(record.result));
	return 0;
}
