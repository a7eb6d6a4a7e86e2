/* SPDX-License-Identifier: Apache-2.0
 *
 * query_sample: a replay ignores that a zone is withheld, because a checked configuration has no
 * DNSSEC keys yet.
 */
#include "gtm/answer/query_sample.h"

#include "core/base/hash.h"
#include "gtm/answer/answer_priv.h"

__attribute__((noinline)) void query_sample_add(const struct dns_response *a, uint32_t key)
{
	const struct query *query = &a->question->query;
	struct query_sample sample;

	memset(&sample, 0, offsetof(struct query_sample, name));
	sample.from = a->from->v6;
	sample.type = query->type;
	sample.transport = (uint8_t)a->transport;
	if (query->has_ecs && query->ecs_source_bits) {
		sample.ecs_family = query->ecs_family;
		sample.ecs_bits = query->ecs_source_bits;
		memcpy(sample.ecs, query->ecs_bytes.at,
		       MIN(query->ecs_bytes.len, sizeof(sample.ecs)));
	}
	sample.name_len = query->name_len;
	memcpy(sample.name, query->name, query->name_len);
	sampler_add(a->ctx->sampler, key,
		    span_of(&sample, offsetof(struct query_sample, name) + query->name_len));
}

static void summarize_answer(const struct dns_response *a, size_t records_at,
			     struct replayed_answer *answer)
{
	struct cursor c = cursor_over(span_from(span_of(a->out, a->len), records_at));
	size_t n_answers = a->n_records[SECTION_ANSWER];

	answer->rcode = a->rcode;
	answer->is_negative = a->is_negative;
	for (size_t i = 0; i < n_answers + a->n_records[SECTION_AUTHORITY]; i++) {
		wire_skip_name(&c);
		uint16_t type = cursor_u16(&c);
		cursor_skip(&c, 2);
		uint32_t ttl_s = cursor_u32(&c);
		struct span rdata = cursor_bytes(&c, cursor_u16(&c));

		answer->has_type |= i < n_answers && type == a->question->query.type;
		answer->is_referral |= i >= n_answers && type == DNS_TYPE_NS;
		if (type == DNS_TYPE_CNAME)
			answer->cname_len =
				(uint8_t)wire_read_name(span_of(a->out, a->len),
							(size_t)(rdata.at - a->out), answer->cname);
		if (type == DNS_TYPE_SOA) /* its serial changes with every edit */
			continue;
		answer->digest += hash_fixed(rdata, type);
		answer->ttl_sum += ttl_s;
	}
}

// NOLINTBEGIN(readability-non-const-parameter): `scratch` is written, through a.out
static struct replayed_answer replay_sample(const struct query_sample *sample, bool wants_dnssec,
					    struct answer_context ctx, uint8_t *scratch)
// NOLINTEND(readability-non-const-parameter)
{
	const struct span name = span_of(sample->name, sample->name_len);
	const struct addr from = { .len = sizeof(sample->from), .v6 = sample->from };
	struct replayed_answer answer = { .trace.steered = ZONE_NO_STEER };
	struct dns_request request = {
		.query = { .type = sample->type,
			   .class = CLASS_IN,
			   .name_len = sample->name_len,
			   .raw_name = name,
			   .wants_dnssec = wants_dnssec,
			   .has_ecs = sample->ecs_family != 0,
			   .ecs_family = sample->ecs_family,
			   .ecs_source_bits = sample->ecs_bits,
			   .ecs_bytes = span_of(sample->ecs, (sample->ecs_bits + 7u) / 8) }
	};
	int32_t steered = ZONE_NO_STEER;
	struct dns_response a = { .ctx = &ctx,
				  .question = &request,
				  .from = &from,
				  .transport = ANSWER_TCP,
				  .out = scratch,
				  .max_len = ANSWER_MAX,
				  .ret_steered = &steered };

	ctx.trace = &answer.trace;
	memcpy(request.query.name, name.at, name.len);
	answer.zone = find_query_zone(ctx.zones, &request.query);
	if (!answer.zone || zone_is_absent(answer.zone)) {
		answer.rcode = answer.zone ? RCODE_SERVFAIL : RCODE_REFUSED;
		return answer;
	}
	request.seek = zone_seek(answer.zone, name);
	add_question(&a);
	size_t records_at = a.len;
	answer_from_zone(&a);
	summarize_answer(&a, records_at, &answer);
	memset(scratch, 0, DNS_HEAD);
	wire_put_u16(scratch + 2, FLAG_QR | (answer.is_referral ? 0 : FLAG_AA) | (a.rcode & 15));
	wire_put_u16(scratch + 4, 1);
	for (size_t i = 0; i < N_SECTIONS; i++)
		wire_put_u16(scratch + 6 + 2 * i, a.n_records[i]);
	answer.len = a.len;
	answer.scope_bits = a.scope_bits;
	return answer;
}

struct replayed_answer query_sample_replay(const struct query_sample *sample,
					   struct answer_context ctx, uint8_t *scratch)
{
	return replay_sample(sample, false, ctx, scratch);
}

struct replayed_answer query_sample_replay_signed(const struct query_sample *sample,
						  struct answer_context ctx, uint8_t *scratch)
{
	return replay_sample(sample, true, ctx, scratch);
}
