/* SPDX-License-Identifier: Apache-2.0
 *
 * common_conf: the tables of `log`, `admin` and `process`, and what cannot be said in a table.
 */
#include "core/common_conf.h"

#include "core/error.h"
#include "core/obj.h"
#include "core/path_check.h"
#include "core/rights.h"
#include "core/sandbox.h"
#include "core/small_file.h"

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

static const struct conf_choice sandboxes[] = {
	{ "enforce", SANDBOX_ENFORCE }, { "log", SANDBOX_LOG }, { "off", SANDBOX_OFF }, { NULL, 0 }
};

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
	{ .name = "server", .type = CONF_TYPE_ADDRESS, .offset = offsetof(struct syslog_conf, server), .initial = "unix:/dev/log", .help = "where to: `127.0.0.1:514`, or a unix socket" },
	CONF_CHOICE(struct syslog_conf, transport, transports, "udp", "`tcp`: by one connection that stays; for a unix socket: a stream, not datagrams"),
	CONF_CHOICE(struct syslog_conf, format, syslog_formats, "auto", "`auto`: RFC 5424 to an address, and to a unix socket what journald and other local loggers read (RFC 3164, without a host)"),
	CONF_CHOICE(struct syslog_conf, framing, framings, "length", "with `tcp`: how messages are parted (RFC 6587): by their length, which rsyslog reads by itself, or by newlines"),
	CONF_CHOICE(struct syslog_conf, facility, facilities, "daemon", "by which the server sorts"),
	CONF_END
};
const struct conf_section syslog_section = {
	.name = "syslog", .struct_size = sizeof(struct syslog_conf), .keys = syslog_keys,
	.help = "A syslog server.",
};

static const struct conf_key log_keys[] = {
	CONF_CHOICE(struct log_section, level,  levels,  "info",   "the least important lines to write"),
	CONF_CHOICE(struct log_section, format, formats, "text",   "`key=value` lines or one JSON object a line"),
	CONF_CHOICE(struct log_section, target, targets, "stderr", "where lines go"),
	CONF_PATH  (struct log_section, file, CONF_OPTIONAL, CONF_NO_INITIAL, "with target `file`: its path; SIGUSR1 opens it anew"),
	{ .name = "syslog", .type = CONF_TYPE_SECTION, .offset = offsetof(struct log_section, syslog.conf), .section = &syslog_section,
	  .set_offset = offsetof(struct log_section, syslog.set), .help = "with target `syslog`: the server; not given: this machine's" },
	CONF_BOOL  (struct log_section, truncate_addresses, "false", "of clients only the network, `192.0.2.0` (/24) or `2001:db8:1::` (/48), where a line names one"),
	CONF_END
};
const struct conf_section log_section = {
	.name = "log", .struct_size = sizeof(struct log_section), .keys = log_keys,
	.help = "Where the program says what it does.",
};

static const struct conf_key admin_tls_keys[] = {
	CONF_SCALAR(struct admin_tls_conf, CONF_TYPE_LISTEN, listen, CONF_REQUIRED, "any address of this machine"),
	CONF_PATH  (struct admin_tls_conf, certificate, CONF_REQUIRED, CONF_NO_INITIAL, "PEM, the leaf first"),
	CONF_PATH  (struct admin_tls_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM; none: it stands in the certificate's file"),
	CONF_PATH  (struct admin_tls_conf, client_ca, CONF_OPTIONAL, CONF_NO_INITIAL, "whoever has a certificate of these authorities may read and change everything: use one that signs operators alone"),
	CONF_PATH  (struct admin_tls_conf, client_crl, CONF_OPTIONAL, CONF_NO_INITIAL, "but those who are on these lists"),
	CONF_END
};
static const struct conf_section admin_tls_section = {
	.name = "admin.tls", .struct_size = sizeof(struct admin_tls_conf), .keys = admin_tls_keys,
	.help = "The same pages by HTTPS. What changes in these files holds for new connections within ten seconds.",
};

static const struct conf_key admin_keys[] = {
	CONF_SCALAR(struct admin_section, CONF_TYPE_LISTEN, listen, CONF_OPTIONAL, "plain HTTP for reading: `/metrics`, `/status`, `/healthz`; a loopback address, unless `allow` is given"),
	CONF_LIST_OF(struct admin_section, allow, n_allow, CONF_TYPE_PREFIX, CONF_OPTIONAL, "who else than this machine may read without token or certificate: `[10.0.0.0/8]`"),
	CONF_PATH  (struct admin_section, socket, CONF_OPTIONAL, CONF_NO_INITIAL, "a unix socket for reading and changing, by root and our own user"),
	CONF_PATH  (struct admin_section, token_file, CONF_OPTIONAL, CONF_NO_INITIAL, "a secret of 16 bytes or more: who sends it as `Authorization: Bearer` may change things over `tls`, and from this machine over `listen`"),
	CONF_SECTION_OPTIONAL(struct admin_section, tls, &admin_tls_section, "a port for operators on other machines"),
	CONF_PATH  (struct admin_section, audit_log, CONF_OPTIONAL, CONF_NO_INITIAL, "a file of who changed what, only appended to, with a chain of hashes"),
	CONF_END
};
const struct conf_section admin_section = {
	.name = "admin", .struct_size = sizeof(struct admin_section), .keys = admin_keys,
	.help = "The operator's port.",
};

static const struct conf_key process_keys[] = {
	CONF_STRING(struct process_section, user, CONF_OPTIONAL, CONF_NO_INITIAL, "the user to become once all sockets are bound; what is read later (keys at a reload, identities) must be readable to it"),
	CONF_PATH  (struct process_section, pid_file, CONF_OPTIONAL, CONF_NO_INITIAL, "where to write the process id"),
	CONF_PATH  (struct process_section, takeover, CONF_OPTIONAL, CONF_NO_INITIAL, "a unix socket by which a newly started process takes over all listening sockets; the old one then drains"),
	CONF_BOOL  (struct process_section, watch, "no", "reload when this file, or a zone's, has changed and was left alone for a second"),
	CONF_CHOICE(struct process_section, sandbox, sandboxes, "enforce", "system calls that serving does not need: `enforce` refuses, counts and logs them; `log` lets them pass, and the kernel's log names them; `off`"),
	CONF_BOOL  (struct process_section, core_dumps, "no", "for debugging: let a crash write our memory, with all keys in it, to a file, and let our user's other processes look into it"),
	CONF_END
};
const struct conf_section process_section = {
	.name = "process", .struct_size = sizeof(struct process_section), .keys = process_keys,
	.help = "The process itself.",
};

static const struct conf_key geography_keys[] = {
	CONF_PATH   (struct geography_conf, database, CONF_OPTIONAL, CONF_NO_INITIAL, "an MMDB, by country or by city; none: nobody knows. Another is taken by a reload"),
	CONF_LIST_OF(struct geography_conf, country_path, n_country_path, CONF_TYPE_STRING, CONF_OPTIONAL, "where a record keeps its country's ISO code; none: country.iso_code, then country_code"),
	CONF_END
};
const struct conf_section geography_section = {
	.name = "geography", .struct_size = sizeof(struct geography_conf), .keys = geography_keys,
	.help = "Where clients are.",
};
/* clang-format on */

void secret_file_check(struct conf *conf, const char *const *path)
{
	if (*path && small_file_check_private(*path) == -EPERM)
		conf_warn(conf, path,
			  "everybody may read the secret in %s, or others change it: give it to "
			  "the group of process.user, and chmod 640",
			  *path);
}

void syslog_section_check(struct conf *conf, const struct syslog_conf *syslog)
{
	if (syslog->framing == SYSLOG_FRAMING_NEWLINE && syslog->transport != SYSLOG_TCP)
		conf_warn(conf, &syslog->framing,
			  "`framing` has no effect without `transport: tcp`");
}

void log_section_check(struct conf *conf, const struct log_section *log)
{
	if (log->target == LOG_TARGET_FILE && !log->file)
		conf_fault(conf, &log->target, "\"file\" is missing: the target is a file");
	if (log->target != LOG_TARGET_FILE && log->file)
		conf_fault(conf, &log->file, "a file is given, but \"target\" is not \"file\"");
	if (log->target != LOG_TARGET_SYSLOG && log->syslog.set)
		conf_fault(conf, &log->syslog,
			   "a server is given, but \"target\" is not \"syslog\"");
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
		.name = program,
		.truncate_clients = log->truncate_addresses,
	};

	return err_pass(log_open(&conf));
}

static void listen_check(struct conf *conf, const struct addr *listen, bool may_be_any)
{
	char text[ADDR_TEXT_MAX];

	if (listen->any.sa_family == AF_UNIX)
		conf_fault(conf, listen,
			   "expected an IP address and port; \"socket\" takes a path");
	else if (!may_be_any && !addr_is_loopback(listen))
		conf_fault(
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
		listen_check(conf, &admin->listen, admin->n_allow > 0);
	if (admin->tls.listen.len)
		listen_check(conf, &admin->tls.listen, true);
	if (!admin->listen.len && !admin->socket && !admin->tls.set)
		conf_fault(conf, admin, "neither \"listen\" nor \"socket\" is given");
	if (admin->socket && strlen(admin->socket) > MAX_PATH_BYTES)
		conf_fault(conf, &admin->socket,
			   "longer than %d bytes, which is the most for a unix socket: %s",
			   MAX_PATH_BYTES, admin->socket);
	admin_files_check(conf, admin);
	if (admin->n_allow && !admin->listen.len && !admin->tls.set)
		conf_warn(conf, &admin->allow, "`allow` has no effect without `listen` or `tls`");
	if (admin->tls.client_crl && !admin->tls.client_ca)
		conf_warn(conf, &admin->tls.client_crl,
			  "`client_crl` has no effect without `client_ca`");
	if (admin->token_file && !admin->listen.len && !admin->tls.set)
		conf_fault(conf, &admin->token_file, "of no use without \"listen\"");
}

void process_section_check(struct conf *conf, const struct process_section *process)
{
	enum { MAX_PATH_BYTES = sizeof(((struct sockaddr_un *)0)->sun_path) - 1 };
	struct rights_user user;

	if (process->takeover && strlen(process->takeover) > MAX_PATH_BYTES)
		conf_fault(conf, &process->takeover,
			   "longer than %d bytes, which is the most for a unix socket: %s",
			   MAX_PATH_BYTES, process->takeover);
	path_output_warn(conf, &process->pid_file, "pid_file");
	path_output_warn(conf, &process->takeover, "takeover");
	if (process->user && rights_user_find(process->user, &user) == -ENOENT)
		conf_warn(conf, &process->user, "cannot start as user \"%s\", which does not exist",
			  process->user);
}
