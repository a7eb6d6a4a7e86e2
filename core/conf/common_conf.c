/* SPDX-License-Identifier: Apache-2.0
 *
 * common_conf: the keys of `log` and `geography`, and the checks across keys.
 */
#include "core/conf/common_conf.h"

#include "core/base/error.h"
#include "core/conf/path_warnings.h"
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
	CONF_BOOL  (struct log_section, truncate_addresses, "false", "Anonymizes client IP addresses in all logs, by truncating IPv4 to /24 and IPv6 to /48."),
	CONF_END
};
const struct conf_section log_section = {
	.name = "log", .struct_size = sizeof(struct log_section), .keys = log_keys,
	.help = "The program's own log (nginx's `error_log`).",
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
		conf_error(conf, &log->file,
			   "a file is given, but \"target\" is not \"file\"; set `target: file`");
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
