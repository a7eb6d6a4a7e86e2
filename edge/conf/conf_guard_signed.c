/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_guard_signed: `guards[].signed_url`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key signed_keys[] = {
	CONF_STRING(struct signed_conf, name, CONF_OPTIONAL, "signed-url", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_PATH  (struct signed_conf, keys, CONF_REQUIRED, CONF_NO_INITIAL, "A file of `ID:SECRET` lines, with secrets of at least 16 bytes. The edge rereads it when it changes."),
	{ .name = "parameters", .type = CONF_TYPE_LIST, CONF_AT(struct signed_conf, parameters), .n_offset = offsetof(struct signed_conf, n_parameters), .item = CONF_TYPE_STRING, .set_offset = offsetof(struct signed_conf, parameters_set), .help = "The query parameters that the signature covers. Clients may change the others. Without it, the whole query string is signed." },
	CONF_BOOL  (struct signed_conf, dry_run, "false", "Dry run: lets every request pass, but logs and counts the requests that the rule would refuse."),
	CONF_END
};
/* clang-format on */
const struct conf_section signed_section = {
	.name = "guards[].signed_url",
	.struct_size = sizeof(struct signed_conf),
	.keys = signed_keys,
	.help = "Requires an unexpired URL with an HMAC-SHA256 signature. The edge removes "
		"`expires`, `key_id` and `signature` from the query string before the cache and "
		"the origin see it.",
};
