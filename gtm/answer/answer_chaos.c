/* SPDX-License-Identifier: Apache-2.0
 *
 * answer_chaos: answers id.server, version.bind and their aliases in class CH (RFC 4892).
 */
#include "core/base/obj.h"
#include "gtm/answer/answer_priv.h"

static struct span chaos_text(const struct server_identity *self, struct span name)
{
	const struct {
		struct span name, text;
	} rows[] = {
		{ SPAN_LIT("\7version\4bind\0"), self->version },
		{ SPAN_LIT("\7version\6server\0"), self->version },
		{ SPAN_LIT("\10hostname\4bind\0"), self->identity },
		{ SPAN_LIT("\2id\6server\0"), self->identity },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		if (span_eq(rows[i].name, name))
			return rows[i].text;
	}
	return SPAN_NONE;
}

void answer_chaos(struct dns_response *a)
{
	const struct query *q = &a->question->query;
	struct span text = chaos_text(a->ctx->self, span_of(q->name, q->name_len));
	uint8_t proof[STALE_PROOF_BYTES];

	if (a->ctx->stale && stale_challenge_answer(a->ctx->stale, loop_now(a->ctx->loop),
						    a->ctx->secrets, a->ctx->zones, q, proof))
		text = span_of(proof, sizeof(proof));
	size_t len = WIRE_RECORD_HEAD + 1 + text.len;

	if (text.len == 0 || (q->type != DNS_TYPE_TXT && q->type != DNS_TYPE_ANY)) {
		a->rcode = RCODE_REFUSED;
		return;
	}
	if (len > a->max_len - a->len) {
		a->truncated = true;
		return;
	}
	uint8_t *at = a->out + a->len;
	wire_put_head(at, DNS_TYPE_TXT, 0, 1 + text.len);
	wire_put_u16(at + 4, CLASS_CH);
	at[WIRE_RECORD_HEAD] = (uint8_t)text.len;
	memcpy(at + WIRE_RECORD_HEAD + 1, text.at, text.len);
	a->len += len;
	a->n_records[SECTION_ANSWER]++;
	a->flags |= FLAG_AA;
}
