/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_guard_limit: `guards[].limits[]`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice limit_announces[] = {
	{ "refused", LIMIT_ANNOUNCE_REFUSED }, { "always", LIMIT_ANNOUNCE_ALWAYS }, { "never", LIMIT_ANNOUNCE_NEVER }, { NULL, 0 }
};
static const struct conf_choice limit_scopes[] = { { "edge", LIMIT_SCOPE_EDGE }, { "region", LIMIT_SCOPE_REGION }, { NULL, 0 } };
static const struct conf_key limit_keys[] = {
	CONF_STRING(struct limit_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "of the rule, for the log, the metrics and the RateLimit fields"),
	CONF_STRING(struct limit_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "whose requests are counted together: a template of variables, such as `$client_subscriber`, `$client_net`, `$header_x_api_key` or `$service$path`. A request for which it is empty is not limited. A constant: all together"),
	{ .name = "rate", .type = CONF_TYPE_RATE, .offset = offsetof(struct limit_conf, rate_per_s), .has_range = true, .min = 0.0001, .max = 1e6, .help = "how many requests may come: `10/s`, `30/m`. This, `concurrent` or `bandwidth`" },
	CONF_COUNT (struct limit_conf, burst, 0, 1000000, "0", "with `rate`: how many may come before their time"),
	{ .name = "delay_after", .type = CONF_TYPE_COUNT, .offset = offsetof(struct limit_conf, delay_after), .has_range = true, .min = 0, .max = 1000000,
	  .set_offset = offsetof(struct limit_conf, delays), .help = "of the `burst`, how many pass at once; the others wait until it is time. Not given: all pass at once" },
	CONF_COUNT (struct limit_conf, concurrent, 1, 1000000, CONF_NO_INITIAL, "how many requests may be in hand at a time"),
	CONF_BANDWIDTH(struct limit_conf, "bandwidth", bandwidth_bytes, 1, 0x1p40, CONF_NO_INITIAL, "how many bytes of responses' bodies may leave in a second: `512KiB`. Without a `key`: of each response"),
	CONF_SIZE  (struct limit_conf, "after", after_bytes, 0, 0x1p50, "0", "with `bandwidth`: so much of each response leaves as fast as it can"),
	CONF_CHOICE(struct limit_conf, scope, limit_scopes, "edge", "whose limit it is. `region`: that of all edges of the region together, each of which gives out its part of it: for keys whose requests come to all of them, such as an API key's, and not for single clients, whom DNS sends to one edge"),
	CONF_COUNT (struct limit_conf, status, 400, 599, "429", "of the refusal; with Retry-After"),
	CONF_CHOICE(struct limit_conf, announce, limit_announces, "refused", "which responses have the fields RateLimit and RateLimit-Policy, by which clients can keep to the limit by themselves"),
	CONF_COUNT (struct limit_conf, max_keys, 1, 100000000, "100000", "for so many keys at a time there is memory, 64 bytes each; with more, those that have used least are forgotten"),
	CONF_BOOL  (struct limit_conf, dry_run, "false", "refuse and delay nobody, but count and log who would be"),
	CONF_END
};
const struct conf_section limit_section = {
	.name = "guards[].limits[]", .struct_size = sizeof(struct limit_conf), .keys = limit_keys,
	.help = "How much of it: each has to let a request pass. Counted for the whole edge; a reload changes nothing of what was counted.",
};
/* clang-format on */
