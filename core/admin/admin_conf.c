/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_conf: the keys of the `admin` section, and their checks.
 */
#include "core/conf/common_conf.h"

#include <errno.h>

#include "core/admin/admin.h"
#include "core/base/obj.h"
#include "core/conf/path_warnings.h"

/* clang-format off */
static const struct conf_key admin_tls_keys[] = {
	CONF_SCALAR(struct admin_tls_conf, CONF_TYPE_LISTEN, listen, CONF_REQUIRED, "The listen address for HTTPS. It may be any address of this host."),
	CONF_PATH  (struct admin_tls_conf, certificate, CONF_REQUIRED, CONF_NO_INITIAL, "The server certificate chain in PEM format, with the leaf certificate first."),
	CONF_PATH  (struct admin_tls_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "The private key in PEM format. By default it is read from the certificate file."),
	CONF_PATH  (struct admin_tls_conf, client_ca, CONF_OPTIONAL, CONF_NO_INITIAL, "The CA certificates for mTLS. A client certificate from one of them grants full read and write access, so use a CA that issues only to operators."),
	CONF_PATH  (struct admin_tls_conf, client_crl, CONF_OPTIONAL, CONF_NO_INITIAL, "Certificate revocation lists (CRLs) for `client_ca`. A revoked certificate is refused."),
	CONF_END
};
static const struct conf_section admin_tls_section = {
	.name = "admin.tls", .struct_size = sizeof(struct admin_tls_conf), .keys = admin_tls_keys,
	.help = "The admin API over HTTPS. A changed certificate, key or CA file applies to new connections within 10 seconds.",
};

static const struct conf_key admin_keys[] = {
	CONF_SCALAR(struct admin_section, CONF_TYPE_LISTEN, listen, CONF_OPTIONAL, "The listen address for plain HTTP, which serves `/metrics`, `/status`, `/healthz` and the dashboard. It must be a loopback address unless `allow` is set."),
	CONF_LIST_OF(struct admin_section, allow, n_allow, CONF_TYPE_PREFIX, CONF_OPTIONAL, "The networks, besides this host, that have read access without a token or a client certificate, such as `[10.0.0.0/8]`."),
	CONF_PATH  (struct admin_section, socket, CONF_OPTIONAL, CONF_NO_INITIAL, "The path of a Unix socket that gives root and the program's own user read and write access."),
	CONF_PATH  (struct admin_section, token_file, CONF_OPTIONAL, CONF_NO_INITIAL, "A file with a token of at least 16 bytes. A request that sends it as `Authorization: Bearer` gets write access: at `admin.tls` from any host, and at `admin.listen` only from this host."),
	CONF_SECTION_OPTIONAL(struct admin_section, tls, &admin_tls_section, "An HTTPS endpoint for remote operators."),
	{ .name = "cluster_listen", .type = CONF_TYPE_LISTEN, CONF_AT(struct admin_section, cluster_listen), .default_port = ADMIN_CLUSTER_PORT, .help = "The listen address of the cluster TLS endpoint, which meridianctl addresses as `cluster://HOST`. The port defaults to 7948. It presents the member's certificate and requires an operator key, or a join token from a joining host, so it may be reachable from the internet." },
	CONF_PATH  (struct admin_section, audit_log, CONF_OPTIONAL, CONF_NO_INITIAL, "The audit log: an append-only, hash-chained file that records each change and its author."),
	CONF_END
};
const struct conf_section admin_section = {
	.name = "admin", .struct_size = sizeof(struct admin_section), .keys = admin_keys,
	.help = "The admin API, which serves meridianctl, metrics and the dashboard.",
};
/* clang-format on */

static void admin_listen_check(struct conf *conf, const struct addr *listen, bool may_be_any)
{
	char text[ADDR_TEXT_MAX];

	if (listen->any.sa_family == AF_UNIX)
		conf_error(conf, listen,
			   "expected an IP address and port; \"socket\" takes a path");
	else if (!may_be_any && !addr_is_loopback(listen))
		conf_error(
			conf, listen,
			"expected a loopback address such as 127.0.0.1:9100 or [::1]:9100, found "
			"\"%s\"; to listen on other addresses, list the clients in `allow`",
			addr_text(listen, text));
}

static void admin_files_check(struct conf *conf, const struct admin_section *admin)
{
	const char *const *paths[] = { &admin->token_file, &admin->tls.certificate, &admin->tls.key,
				       &admin->tls.client_ca, &admin->tls.client_crl };

	for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
		if (*paths[i] && access(*paths[i], F_OK) < 0 && errno == ENOENT)
			conf_warn_host(conf, paths[i], "cannot %s without %s, which does not exist",
				       paths[i] == &admin->token_file ? "start"
								      : "serve `admin.tls`",
				       *paths[i]);
	}
	path_output_warn(conf, &admin->socket, "socket");
	path_output_warn(conf, &admin->audit_log, "audit_log");
	secret_file_check(conf, &admin->token_file);
	secret_file_check(conf, &admin->tls.key);
}

void admin_cluster_check(struct conf *conf, const struct admin_section *admin, bool has_cluster)
{
	if (admin->cluster_listen.len && !has_cluster)
		conf_error(conf, &admin->cluster_listen,
			   "`cluster_listen` needs the member certificate of a `cluster` section; "
			   "use `tls` on a standalone member");
}

void admin_section_check(struct conf *conf, const struct admin_section *admin)
{
	enum { MAX_PATH_BYTES = sizeof(admin->listen.un.sun_path) - 1 };

	if (!admin->set)
		return;
	if (admin->listen.len)
		admin_listen_check(conf, &admin->listen, admin->n_allow > 0);
	if (admin->tls.listen.len)
		admin_listen_check(conf, &admin->tls.listen, true);
	if (admin->cluster_listen.len)
		admin_listen_check(conf, &admin->cluster_listen, true);
	if (!admin->listen.len && !admin->socket && !admin->tls.set && !admin->cluster_listen.len)
		conf_error(conf, admin, "neither \"listen\" nor \"socket\" is given");
	if (admin->socket && strlen(admin->socket) > MAX_PATH_BYTES)
		conf_error(conf, &admin->socket,
			   "longer than %d bytes, the limit for the path of a Unix socket: %s",
			   MAX_PATH_BYTES, admin->socket);
	admin_files_check(conf, admin);
	if (admin->n_allow && !admin->listen.len && !admin->tls.set)
		conf_warn(conf, &admin->allow, "`allow` has no effect without `listen` or `tls`");
	if (admin->tls.client_crl && !admin->tls.client_ca)
		conf_refuse(conf, &admin->tls.client_crl, "no certificate is checked",
			    "`client_crl` has no effect without `client_ca`");
	if (admin->token_file && !admin->listen.len && !admin->tls.set)
		conf_error(conf, &admin->token_file,
			   "`token_file` has no effect without `listen` or `tls`");
}
