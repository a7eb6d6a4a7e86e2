/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log_conf: keys and validation of `access_log`: destination, format, sampling and
 * redaction.
 */
#include "core/conf/conf_empty_list.h"
#include "core/conf/path_warnings.h"
#include "core/conf/status_set.h"
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice formats[] = {
	{ "text", ACCESS_LOG_TEXT }, { "combined", ACCESS_LOG_COMBINED }, { "json", ACCESS_LOG_JSON }, { NULL, 0 }
};

static const struct conf_key sample_keys[] = {
	CONF_COUNT   (struct access_log_sample_conf, one_in, 0, 1000000000, "1", "Logs one in this many requests, at random. 0 logs only the requests that `always` and `slower_than` select."),
	{ .name = "always", .type = CONF_TYPE_LIST, .offset = offsetof(struct access_log_sample_conf, always), .n_offset = offsetof(struct access_log_sample_conf, n_always), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct access_log_sample_conf, always_set), .max_items = 64, .help = "Status codes that are always logged, such as `[429, 5xx]`. Without it, `5xx` is used. A response that fails partway also matches the status for that failure: a 200 that is cut short by an origin timeout matches 504." },
	CONF_DURATION(struct access_log_sample_conf, "slower_than", slower_than_ms, 0, DAY_MS, "0s", "Requests that take longer than this to complete are always logged. `0s` disables this."),
	CONF_END
};
static const struct conf_section sample_section = {
	.name = "access_log[].sample", .struct_size = sizeof(struct access_log_sample_conf), .keys = sample_keys,
	.help = "Sampling reduces the size of an access log by writing only some requests. Each line's `weight` field (`$log_weight` in a template) gives the number of requests that the line represents.",
};

static const struct conf_key access_log_keys[] = {
	{ .name = "file", .type = CONF_TYPE_PATH, .offset = offsetof(struct access_log_conf, target.file), .is_output = true, .help = "The log file, which SIGUSR1 reopens for log rotation. Without `file` or `syslog`, lines go to standard error." },
	{ .name = "syslog", .type = CONF_TYPE_SECTION, .offset = offsetof(struct access_log_conf, target.syslog), .section = &syslog_section,
	  .set_offset = offsetof(struct access_log_conf, target.to_syslog), .help = "Sends each line to a syslog server instead of a file. `{}` selects the local syslog socket." },
	CONF_CHOICE (struct access_log_conf, format, formats, "text", "The log format. `combined` is the nginx and Apache format, `text` appends `key=value` fields to it, and `json` writes one object per line."),
	CONF_TEMPLATE(struct access_log_conf, template, CONF_OPTIONAL, CONF_NO_INITIAL, "A custom log format with variables, like nginx's `log_format`: `$client_address \"$method $target\" $status`. `format` then selects only how values are escaped."),
	CONF_LIST_OF(struct access_log_conf, services, n_services, CONF_TYPE_STRING, CONF_OPTIONAL, "Logs only the requests of these services. Without it, all requests are logged, including those that match no service."),
	CONF_SECTION(struct access_log_conf, sample, &sample_section, CONF_OPTIONAL, "Logs only a sample of the requests."),
	{ .name = "truncate_addresses", .type = CONF_TYPE_BOOL, .offset = offsetof(struct access_log_conf, redact.truncate_addresses), .help = "Anonymizes client IP addresses to their /24 (IPv4) or /48 (IPv6) network, also in headers such as `X-Forwarded-For`. `true` here or in the `log` section applies to all logs. `false` exempts this access log." },
	{ .name = "drop_query", .type = CONF_TYPE_BOOL, .offset = offsetof(struct access_log_conf, redact.drop_query), .initial = "false", .help = "Omits query strings, also in headers such as `Referer` and `Location`." },
	{ .name = "secrets", .type = CONF_TYPE_LIST, .offset = offsetof(struct access_log_conf, secrets), .n_offset = offsetof(struct access_log_conf, n_secrets), .item = CONF_TYPE_STRING,
	  .max_items = 256, .help = "More query parameters, cookies and headers whose values all logs redact as `***`, besides the built-in names. An entry matches whole words of a name: `iban` matches `payee_iban` and `payeeIban`." },
	CONF_END
};
const struct conf_section access_log_section = {
	.name = "access_log[]", .struct_size = sizeof(struct access_log_conf), .keys = access_log_keys,
	.help = "An access log, with one line per request. Use a list for several logs.",
};
/* clang-format on */

static bool service_exists(const struct edge_conf *edge, const char *name)
{
	for (size_t i = 0; i < edge->n_services; i++) {
		if (edge->services[i].name && strcmp(edge->services[i].name, name) == 0)
			return true;
	}
	return false;
}

static void access_log_check(struct conf *conf, const struct edge_conf *edge,
			     struct access_log_conf *log)
{
	if (log->target.file && log->target.to_syslog)
		conf_error(conf, &log->target.file, "expected either \"file\" or \"syslog\"");
	for (size_t i = 0; i < log->n_services; i++) {
		if (!service_exists(edge, log->services[i]))
			conf_error(conf, &log->services[i], "there is no service \"%s\"",
				   log->services[i]);
	}
	path_output_warn(conf, &log->target.file, "access_log");
	template_check(conf, &log->template);
	status_ranges_check(conf, log->sample.always, log->sample.n_always);
	conf_refuse_empty_names(conf, &log->services, &log->n_services);
}

void access_logs_check(struct conf *conf, const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_access_logs; i++)
		access_log_check(conf, edge, &edge->access_logs[i]);
}
