/* SPDX-License-Identifier: Apache-2.0
 *
 * message: validates gossip messages, and serializes claims and facts for signing. The signed bytes
 * do not come from the encoder, so no library's choice of encoding can change them.
 */
#include "cluster/swim/message.h"

#include "core/base/must.h"
#include "core/base/obj.h"

static size_t claims_in_piece(const struct swim_message *message, size_t from)
{
	enum { PIECE_CLAIMS = 4 };
	size_t to = MIN(from + PIECE_CLAIMS, message->n_claims);

	while (to < message->n_claims &&
	       memcmp(&message->claims[to].subject, &message->claims[to - 1].subject,
		      sizeof(struct member_id)) == 0)
		to++;
	return to - from;
}

bool swim_message_piece(const struct swim_message *message, struct swim_piece_cursor *rest,
			struct swim_message *ret_piece)
{
	enum { PIECE_FACTS = 4 };
	size_t n_facts = MIN(message->n_facts - rest->next_fact, (size_t)PIECE_FACTS);

	*ret_piece = *message;
	ret_piece->claims = message->claims + rest->next_claim;
	ret_piece->n_claims = rest->next_claim < message->n_claims
				      ? claims_in_piece(message, rest->next_claim)
				      : 0;
	ret_piece->facts = message->facts + rest->next_fact;
	ret_piece->n_facts = ret_piece->n_claims > 0 ? 0 : n_facts;
	rest->next_claim += ret_piece->n_claims;
	rest->next_fact += ret_piece->n_facts;
	return rest->next_claim < message->n_claims || rest->next_fact < message->n_facts;
}

size_t swim_claim_bytes(const struct swim_claim *claim)
{
	switch (claim->kind) {
	case SWIM_ALIVE:
		return SWIM_ALIVE_BYTES + claim->certificate.len;
	case SWIM_SUSPECT:
	case SWIM_DEAD:
		return SWIM_ACCUSATION_BYTES;
	case SWIM_LEFT:
		return SWIM_LEFT_BYTES;
	}
	UNREACHABLE();
}

size_t swim_fact_bytes(const struct swim_fact *fact)
{
	return SWIM_FACT_BYTES + fact->bytes.len;
}

static bool alive_ok(const struct swim_claim *claim)
{
	return addr_ip(&claim->addr).len && addr_port(&claim->addr) &&
	       claim->protocol_min <= claim->protocol_max && claim->certificate.len &&
	       claim->certificate.len <= SWIM_MAX_CERTIFICATE_BYTES;
}

static bool claim_ok(const struct swim_claim *claim)
{
	bool by_itself = member_id_equal(&claim->subject, &claim->signer);

	/* The upper half of the range is reserved, so that adding one never overflows. */
	if (claim->incarnation == 0 || claim->incarnation > INT64_MAX)
		return false;
	switch (claim->kind) {
	case SWIM_ALIVE:
		return by_itself && alive_ok(claim);
	case SWIM_LEFT:
		return by_itself;
	case SWIM_SUSPECT:
	case SWIM_DEAD:
		return !by_itself;
	}
	return false;
}

static bool fact_ok(const struct swim_fact *fact)
{
	return fact->generation && fact->generation <= INT64_MAX && fact->version &&
	       fact->version <= INT64_MAX && fact->bytes.len <= SWIM_MAX_FACT_BYTES;
}

bool swim_message_ok(const struct swim_message *message)
{
	if (message->kind < SWIM_PING || message->kind > SWIM_TOTAL)
		return false;
	if (message->kind == SWIM_REDIRECT && addr_port(&message->addr) == 0)
		return false;
	if ((message->kind == SWIM_SYNC_OPEN) != (message->hashes != NULL))
		return false;
	if (message->n_claims > SWIM_MAX_PIGGYBACK || message->n_facts > SWIM_MAX_PIGGYBACK)
		return false;
	for (size_t i = 0; i < message->n_claims; i++)
		if (!claim_ok(&message->claims[i]))
			return false;
	for (size_t i = 0; i < message->n_facts; i++)
		if (!fact_ok(&message->facts[i]))
			return false;
	return true;
}

/* Writes big-endian values into a buffer that is known to be large enough. */
struct signed_writer {
	uint8_t *at;
	size_t len, max;
};

static void put_signed_bytes(struct signed_writer *w, struct span bytes)
{
	MUST(bytes.len <= w->max - w->len);
	if (bytes.len)
		memcpy(w->at + w->len, bytes.at, bytes.len);
	w->len += bytes.len;
}

static void put_signed_uint(struct signed_writer *w, uint64_t value, size_t n_bytes)
{
	MUST(n_bytes <= w->max - w->len);
	for (size_t i = n_bytes; i-- > 0;)
		w->at[w->len++] = (uint8_t)(value >> (8 * i));
}

/* The WAN group has no suffix, for compatibility with releases that had only one group. */
static size_t end_with_group(struct signed_writer *w, uint32_t group)
{
	if (group != SWIM_WAN)
		put_signed_uint(w, group, 4);
	return w->len;
}

size_t claim_signed_bytes(const struct swim_claim *claim, uint32_t group,
			  uint8_t at[SWIM_SIGNED_CLAIM_MAX])
{
	static const char domain[] = "meridian claim 1";
	struct signed_writer w = { .at = at,
				   .len = sizeof(domain) - 1,
				   .max = SWIM_SIGNED_CLAIM_MAX };

	memcpy(at, domain, sizeof(domain) - 1);
	put_signed_uint(&w, claim->kind, 1);
	put_signed_bytes(&w, span_of(claim->subject.bytes, MEMBER_ID_BYTES));
	put_signed_uint(&w, claim->incarnation, 8);
	put_signed_bytes(&w, span_of(claim->signer.bytes, MEMBER_ID_BYTES));
	put_signed_uint(&w, claim->kind == SWIM_SUSPECT && claim->refused, 1);
	if (claim->kind == SWIM_ALIVE) {
		struct span ip = addr_ip(&claim->addr);

		put_signed_uint(&w, ip.len, 1);
		put_signed_bytes(&w, ip);
		put_signed_uint(&w, addr_port(&claim->addr), 2);
		put_signed_uint(&w, claim->protocol_min, 1);
		put_signed_uint(&w, claim->protocol_max, 1);
		put_signed_uint(&w, claim->certificate.len, 2);
		put_signed_bytes(&w, claim->certificate);
	}
	return end_with_group(&w, group);
}

size_t fact_signed_bytes(const struct swim_fact *fact, uint32_t group,
			 uint8_t at[SWIM_SIGNED_FACT_MAX])
{
	static const char domain[] = "meridian fact 1";
	struct signed_writer w = { .at = at,
				   .len = sizeof(domain) - 1,
				   .max = SWIM_SIGNED_FACT_MAX };

	memcpy(at, domain, sizeof(domain) - 1);
	put_signed_bytes(&w, span_of(fact->owner.bytes, MEMBER_ID_BYTES));
	put_signed_uint(&w, fact->key, 4);
	put_signed_uint(&w, fact->generation, 8);
	put_signed_uint(&w, fact->version, 8);
	put_signed_uint(&w, fact->bytes.len, 4);
	put_signed_bytes(&w, fact->bytes);
	return end_with_group(&w, group);
}
