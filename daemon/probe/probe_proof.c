/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_proof: the text is TIME.MAC in decimal. The MAC is SipHash, which needs no allocation.
 */
#include "daemon/probe/probe_proof.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "cluster/records/region_probe_record.h"
#include "core/base/siphash.h"

/* Case and a host's trailing dot are ignored, because HTTP software normalizes them. */
static uint64_t probe_claim_mac(const struct view_secret *secret, const struct probe_claim *claim)
{
	char text[U64_MAX_DIGITS + VIEW_NAME_MAX + PROBE_MAX_HOST_BYTES + PROBE_MAX_PATH_BYTES + 8];
	struct span host =
		span_first(claim->host, claim->host.len - span_ends(claim->host, SPAN_LIT(".")));
	size_t len = 0;

	_Static_assert(sizeof(secret->probe_key) == SIPHASH_KEY_BYTES, "the whole key is used");
	snprintf(text, sizeof(text), "%" PRId64 " %s %.*s %.*s", claim->wall_s, claim->region,
		 SPAN_FMT(host), SPAN_FMT(claim->target));
	for (; text[len]; len++)
		text[len] = (char)tolower((unsigned char)text[len]);
	return siphash(secret->probe_key, span_of(text, len));
}

struct view_secret probe_proof_secret(const struct view *view)
{
	for (size_t i = 0; view && i < view->n_secrets; i++) {
		if (view->secrets[i].in_use)
			return view->secrets[i];
	}
	return (struct view_secret){ 0 };
}

void probe_proof_write(const struct view_secret *secret, const struct probe_claim *claim,
		       char ret_text[PROBE_PROOF_MAX])
{
	snprintf(ret_text, PROBE_PROOF_MAX, "%" PRId64 ".%" PRIu64, claim->wall_s,
		 probe_claim_mac(secret, claim));
}

bool probe_proof_is_valid(const struct view_secret *secrets, size_t n, struct probe_claim claim,
			  struct span text)
{
	size_t dot = span_find(text, '.');
	uint64_t sent_s, mac;

	if (!span_to_u64(span_first(text, dot), (uint64_t)claim.wall_s + PROBE_PROOF_VALID_S,
			 &sent_s) ||
	    (int64_t)sent_s < claim.wall_s - PROBE_PROOF_VALID_S ||
	    !span_to_u64(span_from(text, dot + 1), UINT64_MAX, &mac))
		return false;
	claim.wall_s = (int64_t)sent_s;
	for (size_t i = 0; i < n; i++) {
		if (secrets[i].has_probe_key && probe_claim_mac(&secrets[i], &claim) == mac)
			return true;
	}
	return false;
}
