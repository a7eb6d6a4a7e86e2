/* SPDX-License-Identifier: Apache-2.0
 *
 * stale_view: a challenge asks for NONCE+MAC.fresh.server, in binary. Its own MAC selects the key
 * during a rotation, and hides the GTM's state from others.
 */
#include "gtm/answer/stale_view.h"

#include "cluster/model/thresholds.h"
#include "core/base/crypto.h"
#include "core/base/obj.h"
#include "core/base/siphash.h"
#include "gtm/zone/wire.h"

#define CHALLENGE_DOMAIN SPAN_LIT("\5fresh\6server\0")

enum {
	NONCE_BYTES = sizeof(struct stale_nonce),
	LABEL_BYTES = NONCE_BYTES + STALE_PROOF_BYTES,
	PROOF_AT = STALE_CHALLENGE_BYTES + WIRE_RECORD_HEAD + 1,
};
enum mac_purpose { MAC_OF_QUERY = 'Q', MAC_OF_RESPONSE = 'R' };

_Static_assert(VIEW_FRESH_MS + FRESH_LEASE_MS < VIEW_STALE_MS,
	       "a lease ends before the GTM that gave it is stale, so one GTM always answers");

mono_t stale_view_begins(const struct stale_view *view)
{
	return mono_add_ms(mono_max(view->started_at, (mono_t){ view->current_ns }), VIEW_STALE_MS);
}

/* The input of a probe proof, which has the same key, begins with a digit. */
static void put_challenge_mac(const struct view_secret *secret, enum mac_purpose purpose,
			      const uint8_t *nonce, uint8_t *ret_mac)
{
	uint8_t input[1 + NONCE_BYTES] = { (uint8_t)purpose };

	memcpy(input + 1, nonce, NONCE_BYTES);
	uint64_t mac = htole64(siphash(secret->probe_key, span_of(input, sizeof(input))));
	memcpy(ret_mac, &mac, STALE_PROOF_BYTES);
}

static const struct view_secret *find_challenge_key(const struct view_secret *secrets,
						    enum mac_purpose purpose, const uint8_t *nonce,
						    const uint8_t *mac)
{
	uint8_t expected[STALE_PROOF_BYTES];

	for (size_t i = 0; i < VIEW_MAX_SECRETS; i++) {
		if (!secrets[i].has_probe_key)
			continue;
		put_challenge_mac(&secrets[i], purpose, nonce, expected);
		if (crypto_equal(span_of(mac, sizeof(expected)),
				 span_of(expected, sizeof(expected))))
			return &secrets[i];
	}
	return NULL;
}

bool stale_challenge_write(const struct view_secret *secrets, const struct stale_nonce *nonce,
			   uint8_t ret_query[STALE_CHALLENGE_BYTES])
{
	uint8_t name[ZONE_MAX_NAME] = { LABEL_BYTES };

	memcpy(name + 1, nonce, NONCE_BYTES);
	memcpy(name + 1 + LABEL_BYTES, CHALLENGE_DOMAIN.at, CHALLENGE_DOMAIN.len);
	for (size_t i = 0; i < VIEW_MAX_SECRETS; i++) {
		if (!secrets[i].in_use || !secrets[i].has_probe_key)
			continue;
		put_challenge_mac(&secrets[i], MAC_OF_QUERY, name + 1, name + 1 + NONCE_BYTES);
		size_t len = wire_put_query(ret_query, (uint16_t)nonce->sent_ms, 0,
					    span_of(name, 1 + LABEL_BYTES + CHALLENGE_DOMAIN.len),
					    DNS_TYPE_TXT);
		MUST(len == STALE_CHALLENGE_BYTES);
		wire_put_u16(ret_query + len - sizeof(uint16_t), CLASS_CH);
		return true;
	}
	return false;
}

bool stale_challenge_answer(const struct stale_view *view, mono_t now,
			    const struct view_secret *secrets, const struct query *query,
			    uint8_t ret_proof[STALE_PROOF_BYTES])
{
	const mono_t current_at = { view->current_ns };
	const struct span name = span_of(query->name, query->name_len);

	if (name.at[0] != LABEL_BYTES || !span_eq(wire_parent(name), CHALLENGE_DOMAIN))
		return false;
	if (!current_at.ns || mono_diff_ms(now, current_at) > VIEW_FRESH_MS)
		return false;
	const uint8_t *nonce = query->raw_name.at + 1;
	const struct view_secret *secret =
		find_challenge_key(secrets, MAC_OF_QUERY, nonce, nonce + NONCE_BYTES);
	if (secret)
		put_challenge_mac(secret, MAC_OF_RESPONSE, nonce, ret_proof);
	return secret != NULL;
}

/* The MAC decides, so nothing else in the response is read. */
bool stale_challenge_verify(const struct view_secret *secrets, struct span response,
			    struct stale_nonce *ret_nonce)
{
	if (response.len < PROOF_AT + STALE_PROOF_BYTES)
		return false;
	const uint8_t *nonce = response.at + WIRE_QUESTION_AT + 1;

	memcpy(ret_nonce, nonce, NONCE_BYTES);
	return find_challenge_key(secrets, MAC_OF_RESPONSE, nonce, response.at + PROOF_AT) != NULL;
}
