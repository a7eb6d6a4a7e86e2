/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_guard_basic: `guards[].basic`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key basic_keys[] = {
	CONF_STRING(struct basic_conf, name, CONF_OPTIONAL, "basic", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_STRING(struct basic_conf, realm, CONF_OPTIONAL, "restricted", "The realm in the `WWW-Authenticate` header, which a browser may show in its password prompt."),
	CONF_PATH  (struct basic_conf, users, CONF_REQUIRED, CONF_NO_INITIAL, "An htpasswd file of `NAME:HASH` lines, as `htpasswd -B` writes it. The edge rereads it when it changes."),
	CONF_BOOL  (struct basic_conf, forward, "true", "Passes the `Authorization` header, with the user name and password, to the origin."),
	CONF_BOOL  (struct basic_conf, dry_run, "false", "Dry run: lets every request pass, but logs and counts the requests that the rule would refuse."),
	CONF_END
};
/* clang-format on */
const struct conf_section basic_section = {
	.name = "guards[].basic",
	.struct_size = sizeof(struct basic_conf),
	.keys = basic_keys,
	.help = "HTTP basic authentication (RFC 7617). Use it only over HTTPS, because the client "
		"sends the password unencrypted.",
};
