/* SPDX-License-Identifier: Apache-2.0
 *
 * write_token: the text is TIME.MAC in decimal. The key is that of the probes' proofs, which every
 * edge derives from the gossip keyring, so it survives restarts and follows key rotation. A proof's
 * signed text begins with a digit, and a token's with a letter.
 */
#include "edge/rescue/write_token.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/model/service_limits.h"
#include "core/base/siphash.h"

static uint64_t write_token_mac(const struct view_secret *secret, const char *service,
				int64_t wall_ms)
{
	char text[sizeof("last-write  ") + U64_MAX_DIGITS + SERVICE_REPORT_MAX_NAME_BYTES];

	snprintf(text, sizeof(text), "last-write %" PRId64 " %s", wall_ms, service);
	return siphash(secret->probe_key, span_str(text));
}

bool write_token_format(const struct view_secret *secrets, size_t n, const char *service,
			int64_t wall_ms, char ret_text[WRITE_TOKEN_MAX])
{
	for (size_t i = 0; i < n; i++) {
		if (!secrets[i].in_use || !secrets[i].has_probe_key)
			continue;
		snprintf(ret_text, WRITE_TOKEN_MAX, "%" PRId64 ".%" PRIu64, wall_ms,
			 write_token_mac(&secrets[i], service, wall_ms));
		return true;
	}
	return false;
}

int64_t write_token_parse(const struct view_secret *secrets, size_t n, const char *service,
			  struct span text)
{
	size_t dot = span_find(text, '.');
	uint64_t wall_ms, mac;

	if (!span_to_u64(span_first(text, dot), INT64_MAX / 2, &wall_ms) ||
	    !span_to_u64(span_from(text, dot + 1), UINT64_MAX, &mac))
		return 0;
	for (size_t i = 0; i < n; i++) {
		if (secrets[i].has_probe_key &&
		    write_token_mac(&secrets[i], service, (int64_t)wall_ms) == mac)
			return (int64_t)wall_ms;
	}
	return 0;
}
