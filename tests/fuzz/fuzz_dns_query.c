/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_dns_query: any packet gets silence or a well-formed answer with its id that is not longer
 * than the asker takes. None is a fresh GTM's proof.
 */
#include "core/base/obj.h"
#include "gtm/answer/query_parse.h"
#include "tests/unit/gtm/answer/dns_stage.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct stage *stage, struct span packet, enum answer_transport transport)
{
	static uint8_t out[ANSWER_MAX];
	struct query query = { 0 };
	struct reply reply;
	int outcome = query_parse(packet, &query);
	size_t room = transport == ANSWER_UDP ? DNS_MAX_UDP : ANSWER_MAX;
	size_t len = answer_make(&stage->serving, packet, &stage->resolver, transport, out, room);

	MUST((len == 0) == (outcome == QUERY_IGNORE));
	if (len == 0)
		return;
	/* A signature that is refused comes back with its names, however long (RFC 8945 5.2). */
	MUST(len <= (transport == ANSWER_UDP && !query.signature_at ? query.udp_bytes : room));
	MUST(reply_parse(span_of(out, len), &reply));
	MUST(reply.id == (packet.at[0] << 8 | packet.at[1]));
	MUST(reply.has_opt == query.has_edns);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct view_secret secrets[VIEW_MAX_SECRETS] = { { .has_probe_key = true } };
	static const _Atomic int64_t no_lease;
	static struct stale_view fresh = { .current_ns = INT64_MAX / 2 };
	static struct stage *stage;
	struct stale_nonce nonce;

	if (!stage) {
		stage = stage_new();
		stage->serving.stale = &fresh;
		stage->serving.secrets = secrets;
		stage->serving.yields_until_ns = &no_lease;
	}
	MUST(!stale_challenge_verify(secrets, span_of(data, size), &nonce));
	check(stage, span_of(data, size), ANSWER_UDP);
	check(stage, span_of(data, size), ANSWER_TCP);
	return 0;
}
