/* SPDX-License-Identifier: Apache-2.0
 *
 * stale_view: a challenge asks for NONCE+MAC.ZONE, in binary. Its own MAC ties the nonce to the
 * zone, selects the key during a rotation, and hides the GTM's state from others.
 */
#include "gtm/answer/stale_view.h"

#include "cluster/model/thresholds.h"
#include "core/base/crypto.h"
#include "core/base/obj.h"
#include "core/base/siphash.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_attachment.h"

enum {
	NONCE_BYTES = sizeof(struct stale_nonce),
	LABEL_BYTES = NONCE_BYTES + STALE_PROOF_BYTES,
};

_Static_assert(VIEW_FRESH_MS + FRESH_LEASE_MS < VIEW_STALE_MS,
	       "a lease ends before the GTM that gave it is stale, so one GTM always answers");

mono_t stale_view_begins(const struct stale_view *view)
{
	return mono_add_ms(mono_max(view->started_at, (mono_t){ view->current_ns }), VIEW_STALE_MS);
}

/* A response's MAC has no zone. The input of a probe proof, with the same key, begins with a digit.
 */
static void put_challenge_mac(const struct view_secret *secret, const uint8_t *nonce,
			      struct span zone, uint8_t *ret_mac)
{
	uint8_t input[1 + NONCE_BYTES + ZONE_MAX_NAME] = { 'F' };

	memcpy(input + 1, nonce, NONCE_BYTES);
	if (zone.len)
		memcpy(input + 1 + NONCE_BYTES, zone.at, zone.len);
	uint64_t mac =
		htole64(siphash(secret->probe_key, span_of(input, 1 + NONCE_BYTES + zone.len)));
	memcpy(ret_mac, &mac, STALE_PROOF_BYTES);
}

static const struct view_secret *find_challenge_key(const struct view_secret *secrets,
						    const uint8_t *nonce, struct span zone,
						    const uint8_t *mac)
{
	uint8_t expected[STALE_PROOF_BYTES];

	for (size_t i = 0; i < VIEW_MAX_SECRETS; i++) {
		if (!secrets[i].has_probe_key)
			continue;
		put_challenge_mac(&secrets[i], nonce, zone, expected);
		if (crypto_equal(span_of(mac, sizeof(expected)),
				 span_of(expected, sizeof(expected))))
			return &secrets[i];
	}
	return NULL;
}

size_t stale_challenge_write(const struct view_secret *secrets, const struct stale_nonce *nonce,
			     struct span zone, uint8_t ret_query[STALE_CHALLENGE_BYTES])
{
	uint8_t name[ZONE_MAX_NAME] = { LABEL_BYTES };

	if (1 + LABEL_BYTES + zone.len > sizeof(name))
		return 0;
	memcpy(name + 1, nonce, NONCE_BYTES);
	memcpy(name + 1 + LABEL_BYTES, zone.at, zone.len);
	for (size_t i = 0; i < VIEW_MAX_SECRETS; i++) {
		if (!secrets[i].in_use || !secrets[i].has_probe_key)
			continue;
		put_challenge_mac(&secrets[i], name + 1, zone, name + 1 + NONCE_BYTES);
		size_t len =
			wire_put_query(ret_query, (uint16_t)nonce->sent_ms, 0,
				       span_of(name, 1 + LABEL_BYTES + zone.len), DNS_TYPE_TXT);
		wire_put_u16(ret_query + len - sizeof(uint16_t), CLASS_CH);
		return len;
	}
	return 0;
}

bool stale_challenge_answer(const struct stale_view *view, mono_t now,
			    const struct view_secret *secrets, const struct zone_set *zones,
			    const struct query *query, uint8_t ret_proof[STALE_PROOF_BYTES])
{
	const mono_t current_at = { view->current_ns };

	if (query->name[0] != LABEL_BYTES)
		return false;
	if (!current_at.ns || mono_diff_ms(now, current_at) > VIEW_FRESH_MS)
		return false;
	const struct span apex = wire_parent(span_of(query->name, query->name_len));
	const struct zone *zone = zone_set_find(zones, apex);

	if (!zone || zone_is_unavailable(zone) || !span_eq(zone_name(zone), apex))
		return false;
	const uint8_t *nonce = query->raw_name.at + 1;
	const struct view_secret *secret =
		find_challenge_key(secrets, nonce, apex, nonce + NONCE_BYTES);
	if (secret)
		put_challenge_mac(secret, nonce, SPAN_NONE, ret_proof);
	return secret != NULL;
}

/* The MAC at the end decides, so nothing else in the response is read. */
bool stale_challenge_verify(const struct view_secret *secrets, struct span response,
			    struct stale_nonce *ret_nonce)
{
	if (response.len < WIRE_QUESTION_AT + 1 + LABEL_BYTES)
		return false;
	const uint8_t *nonce = response.at + WIRE_QUESTION_AT + 1;

	memcpy(ret_nonce, nonce, NONCE_BYTES);
	return find_challenge_key(secrets, nonce, SPAN_NONE,
				  response.at + response.len - STALE_PROOF_BYTES) != NULL;
}
