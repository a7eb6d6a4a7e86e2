/* SPDX-License-Identifier: Apache-2.0
 *
 * common_conf: the keys of `log`, `admin` and `geography`, and the checks across keys.
 */
#include "core/conf/common_conf.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/conf/path_check.h"
#include "core/event/syslog_thread.h"

static const struct conf_choice levels[] = { { "error", LOG_LEVEL_ERROR },
					     { "warn", LOG_LEVEL_WARN },
					     { "info", LOG_LEVEL_INFO },
					     { "debug", LOG_LEVEL_DEBUG },
					     { NULL, 0 } };
static const struct conf_choice formats[] = { { "text", LOG_FORMAT_TEXT },
					      { "json", LOG_FORMAT_JSON },
					      { NULL, 0 } };
static const struct conf_choice targets[] = { { "stderr", LOG_TARGET_STDERR },
					      { "file", LOG_TARGET_FILE },
					      { "syslog", LOG_TARGET_SYSLOG },
					      { NULL, 0 } };

/* RFC 5424 6.2.1 */
static const struct conf_choice facilities[] = {
	{ "user", 1 },    { "mail", 2 },    { "daemon", 3 },  { "auth", 4 },    { "cron", 9 },
	{ "local0", 16 }, { "local1", 17 }, { "local2", 18 }, { "local3", 19 }, { "local4", 20 },
	{ "local5", 21 }, { "local6", 22 }, { "local7", 23 }, { NULL, 0 }
};

static const struct conf_choice transports[] = { { "udp", SYSLOG_UDP },
						 { "tcp", SYSLOG_TCP },
						 { NULL, 0 } };
static const struct conf_choice syslog_formats[] = { { "auto", SYSLOG_FORMAT_AUTO },
						     { "rfc5424", SYSLOG_FORMAT_RFC5424 },
						     { "rfc3164", SYSLOG_FORMAT_RFC3164 },
						     { NULL, 0 } };
static const struct conf_choice framings[] = { { "length", SYSLOG_FRAMING_LENGTH },
					       { "newline", SYSLOG_FRAMING_NEWLINE },
					       { NULL, 0 } };

/* clang-format off */
static const struct conf_key syslog_keys[] = {
	{ .name = "server", .type = CONF_TYPE_ADDRESS, .offset = offsetof(struct syslog_conf, server), .initial = "unix:/dev/log", .help = "The address of the syslog server, such as `127.0.0.1:514`, or a Unix socket." },
	CONF_CHOICE(struct syslog_conf, transport, transports, "udp", "The transport protocol. `tcp` uses one persistent connection; with a Unix socket it selects a stream socket."),
	CONF_CHOICE(struct syslog_conf, format, syslog_formats, "auto", "The message format. `auto` sends RFC 5424 to an IP address, and RFC 3164 without a host name to a Unix socket, as journald expects."),
	CONF_CHOICE(struct syslog_conf, framing, framings, "length", "How messages are delimited over `tcp` (RFC 6587): by octet counting, which rsyslog detects automatically, or by newlines."),
	CONF_CHOICE(struct syslog_conf, facility, facilities, "daemon", "The syslog facility of each message."),
	CONF_END
};
const struct conf_section syslog_section = {
	.name = "syslog", .struct_size = sizeof(struct syslog_conf), .keys = syslog_keys,
	.help = "A syslog server, for the program's log or an access log.",
};

static const struct conf_key log_keys[] = {
	CONF_CHOICE(struct log_section, level,  levels,  "info",   "The log level: the lowest severity that is written."),
	CONF_CHOICE(struct log_section, format, formats, "text",   "The log format: `key=value` pairs, or one JSON object per line."),
	CONF_CHOICE(struct log_section, target, targets, "stderr", "The destination of the log."),
	CONF_PATH  (struct log_section, file, CONF_OPTIONAL, CONF_NO_INITIAL, "The log file, with `target: file`. SIGUSR1 reopens it after rotation."),
	{ .name = "syslog", .type = CONF_TYPE_SECTION, .offset = offsetof(struct log_section, syslog.conf), .section = &syslog_section,
	  .set_offset = offsetof(struct log_section, syslog.set), .help = "The syslog server, with `target: syslog`. The default is the local one." },
	CONF_BOOL  (struct log_section, truncate_addresses, "false", "Anonymizes client IP addresses in this log, by truncating IPv4 to /24 and IPv6 to /48."),
	CONF_END
};
const struct conf_section log_section = {
	.name = "log", .struct_size = sizeof(struct log_section), .keys = log_keys,
	.help = "The program's own log (nginx's `error_log`).",
};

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
	.help = "The admin API over HTTPS. Changes to these files apply to new connections within 10 seconds.",
};

static const struct conf_key admin_keys[] = {
	CONF_SCALAR(struct admin_section, CONF_TYPE_LISTEN, listen, CONF_OPTIONAL, "The listen address for plain HTTP, which serves `/metrics`, `/status`, `/healthz` and the dashboard. It must be a loopback address unless `allow` is set."),
	CONF_LIST_OF(struct admin_section, allow, n_allow, CONF_TYPE_PREFIX, CONF_OPTIONAL, "The networks, besides this host, that have read access without a token or a client certificate, such as `[10.0.0.0/8]`."),
	CONF_PATH  (struct admin_section, socket, CONF_OPTIONAL, CONF_NO_INITIAL, "The path of a Unix socket that gives root and the program's own user read and write access."),
	CONF_PATH  (struct admin_section, token_file, CONF_OPTIONAL, CONF_NO_INITIAL, "A file with a token of at least 16 bytes. A request that sends it as `Authorization: Bearer` gets write access: at `admin.tls` from any host, and at `admin.listen` only from this host."),
	CONF_SECTION_OPTIONAL(struct admin_section, tls, &admin_tls_section, "An HTTPS endpoint for remote operators."),
	CONF_PATH  (struct admin_section, audit_log, CONF_OPTIONAL, CONF_NO_INITIAL, "The audit log: an append-only, hash-chained file that records each change and its author."),
	CONF_END
};
const struct conf_section admin_section = {
	.name = "admin", .struct_size = sizeof(struct admin_section), .keys = admin_keys,
	.help = "The admin API, which serves meridianctl, metrics and the dashboard.",
};

static const struct conf_key geography_keys[] = {
	CONF_PATH   (struct geography_conf, database, CONF_OPTIONAL, CONF_NO_INITIAL, "The GeoIP database, in MaxMind DB (MMDB) format, at country or city level. A reload reads it again. Without it, client locations are unknown."),
	CONF_LIST_OF(struct geography_conf, country_path, n_country_path, CONF_TYPE_STRING, CONF_OPTIONAL, "The path to the ISO country code inside a database record. By default `country.iso_code` is tried, then `country_code`."),
	CONF_END
};
const struct conf_section geography_section = {
	.name = "geography", .struct_size = sizeof(struct geography_conf), .keys = geography_keys,
	.help = "IP geolocation of clients.",
};
/* clang-format on */

void secret_file_check(struct conf *conf, const char *const *path)
{
	if (*path && small_file_check_private(*path) == -EPERM)
		conf_warn(conf, path,
			  "the secret in %s is world-readable or writable by others: give it to "
			  "the group of process.user, and chmod 640",
			  *path);
}

static void syslog_section_check(struct conf *conf, const struct syslog_conf *syslog)
{
	if (syslog->framing == SYSLOG_FRAMING_NEWLINE && syslog->transport != SYSLOG_TCP)
		conf_warn(conf, &syslog->framing,
			  "`framing` has no effect without `transport: tcp`");
}

void log_section_check(struct conf *conf, const struct log_section *log)
{
	if (log->target == LOG_TARGET_FILE && !log->file)
		conf_error(conf, &log->target,
			   "\"file\" is missing: it is required with `target: file`");
	if (log->target != LOG_TARGET_FILE && log->file)
		conf_error(conf, &log->file, "a file is given, but \"target\" is not \"file\"");
	if (log->target != LOG_TARGET_SYSLOG && log->syslog.set)
		conf_error(conf, &log->syslog,
			   "a syslog server is given, but \"target\" is not \"syslog\"");
	path_output_warn(conf, &log->file, "log");
	syslog_section_check(conf, &log->syslog.conf);
}

int log_section_open(const struct log_section *log, const char *program)
{
	const struct log_conf conf = {
		.level = (enum log_level)log->level,
		.format = (enum log_format)log->format,
		.target = (enum log_target)log->target,
		.file = log->file,
		.syslog = log->syslog.conf,
		.sink = &syslog_thread_sink,
		.name = program,
		.truncate_clients = log->truncate_addresses,
	};

	return err_pass(log_open(&conf));
}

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
			conf_warn(conf, paths[i], "cannot start without %s, which does not exist",
				  *paths[i]);
	}
	path_output_warn(conf, &admin->socket, "socket");
	path_output_warn(conf, &admin->audit_log, "audit_log");
	secret_file_check(conf, &admin->token_file);
	secret_file_check(conf, &admin->tls.key);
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
	if (!admin->listen.len && !admin->socket && !admin->tls.set)
		conf_error(conf, admin, "neither \"listen\" nor \"socket\" is given");
	if (admin->socket && strlen(admin->socket) > MAX_PATH_BYTES)
		conf_error(conf, &admin->socket,
			   "longer than %d bytes, the limit for the path of a Unix socket: %s",
			   MAX_PATH_BYTES, admin->socket);
	admin_files_check(conf, admin);
	if (admin->n_allow && !admin->listen.len && !admin->tls.set)
		conf_warn(conf, &admin->allow, "`allow` has no effect without `listen` or `tls`");
	if (admin->tls.client_crl && !admin->tls.client_ca)
		conf_warn(conf, &admin->tls.client_crl,
			  "`client_crl` has no effect without `client_ca`");
	if (admin->token_file && !admin->listen.len && !admin->tls.set)
		conf_error(conf, &admin->token_file,
			   "`token_file` has no effect without `listen` or `tls`");
}
