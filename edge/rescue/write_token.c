/* SPDX-License-Identifier: Apache-2.0
 *
 * write_token: the text is TIME.PRIMARY.MAC in decimal. The key is that of the probes' proofs,
 * which every edge derives from the gossip keyring, so it survives restarts and follows key
 * rotation. A proof's signed text begins with a digit, and a token's with a letter.
 */
#include "edge/rescue/write_token.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/model/service_limits.h"
#include "core/base/siphash.h"

static uint64_t write_token_mac(const struct view_secret *secret, const char *service,
				struct write_token token)
{
	char text[sizeof("last-write ") + WRITE_TOKEN_MAX + SERVICE_REPORT_MAX_NAME_BYTES];

	snprintf(text, sizeof(text), "last-write %" PRId64 " %" PRIu32 " %s", token.wall_ms,
		 token.primary, service);
	return siphash(secret->probe_key, span_str(text));
}

bool write_token_format(const struct view_secret *secrets, size_t n, const char *service,
			struct write_token token, char ret_text[WRITE_TOKEN_MAX])
{
	for (size_t i = 0; i < n; i++) {
		if (!secrets[i].in_use || !secrets[i].has_probe_key)
			continue;
		snprintf(ret_text, WRITE_TOKEN_MAX, "%" PRId64 ".%" PRIu32 ".%" PRIu64,
			 token.wall_ms, token.primary,
			 write_token_mac(&secrets[i], service, token));
		return true;
	}
	return false;
}

struct write_token write_token_parse(const struct view_secret *secrets, size_t n,
				     const char *service, struct span text)
{
	size_t first = span_find(text, '.');
	struct span rest = span_from(text, first + 1);
	size_t second = span_find(rest, '.');
	uint64_t wall_ms, primary, mac;

	if (!span_to_u64(span_first(text, first), INT64_MAX / 2, &wall_ms) ||
	    !span_to_u64(span_first(rest, second), UINT32_MAX, &primary) ||
	    !span_to_u64(span_from(rest, second + 1), UINT64_MAX, &mac))
		return (struct write_token){ 0 };
	const struct write_token token = { (int64_t)wall_ms, (uint32_t)primary };
	for (size_t i = 0; i < n; i++) {
		if (secrets[i].has_probe_key && write_token_mac(&secrets[i], service, token) == mac)
			return token;
	}
	return (struct write_token){ 0 };
}
