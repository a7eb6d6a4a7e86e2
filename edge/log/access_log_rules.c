/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log_rules: the built-in formats, and the sampling decision.
 */
#include "edge/log/access_log_rules.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/log/variables.h"

enum { TEMPLATE_BYTES = 16 * 1024, RETERR_BYTES = 160 };

#define COMBINED_LINE                                                                              \
	"$client_address - $user [$time_log] \"$method $target $version\" $status "                \
	"$response_body_bytes \"$header_referer\" \"$header_user_agent\""

/* A sampled log appends `weight`, except in the combined format, which is fixed. */
static const struct {
	const char *line, *weight, *end;
} formats[] = {
	[ACCESS_LOG_COMBINED] = { COMBINED_LINE, "", "" },
	[ACCESS_LOG_TEXT] = { COMBINED_LINE
			      " host=\"$host\" rescue=$rescue service=$service guard=$guard "
			      "pool=$pool "
			      "origin=$origin "
			      "tries=$tries ms=$duration_ms first_byte_ms=$first_byte_ms "
			      "received=$request_body_bytes reason=$reason",
			      " weight=$log_weight", "" },
	[ACCESS_LOG_JSON] = { "{\"time\":\"$time\",\"client\":\"$client_address\",\"user\":"
			      "\"$user\",\"method\":\"$method\",\"scheme\":\"$scheme\","
			      "\"host\":\"$host\",\"target\":\"$target\","
			      "\"version\":\"$version\",\"status\":$status,"
			      "\"response_body_bytes\":$response_body_bytes,\"request_body_bytes\":"
			      "$request_body_bytes,\"duration_ms\":$duration_ms,\"first_byte_ms\":"
			      "$first_byte_ms,\"service\":\"$service\",\"guard\":\"$guard\","
			      "\"pool\":\"$pool\",\"rescue\":\"$rescue\","
			      "\"origin\":"
			      "\"$origin\",\"tries\":$tries,\"reason\":\"$reason\",\"referer\":"
			      "\"$header_referer\",\"user_agent\":\"$header_user_agent\",\"tls\":"
			      "\"$tls_version\",\"cache\":\"$cache_status\","
			      "\"request_id\":\"$request_id\",\"trace_id\":\"$trace_id\"",
			      ",\"weight\":$log_weight", "}" },
};

static int compile_log_template(struct access_log_rules *rules, char *reterr)
{
	const struct access_log_conf *conf = rules->conf;
	struct buf buf;

	buf_init(&buf, TEMPLATE_BYTES);
	buf_add_str(&buf, conf->template ? conf->template : formats[conf->format].line);
	if (!conf->template && conf->sample.one_in != 1)
		buf_add_str(&buf, formats[conf->format].weight);
	if (!conf->template)
		buf_add_str(&buf, formats[conf->format].end);
	buf_add_byte(&buf, '\n');
	int r = buf.failed ? err_new(-EINVAL) : 0;
	if (r < 0)
		snprintf(reterr, RETERR_BYTES, "longer than %d bytes", TEMPLATE_BYTES);
	else
		r = var_compile(edge_vars, buf_span(&buf), &rules->template, reterr);
	buf_fini(&buf);
	return err_pass(r);
}

static struct status_set always_logged_statuses(const struct access_log_sample_conf *sample)
{
	static const char *const errors[] = { "5xx" };

	return sample->always_set ? status_set_of(sample->always, sample->n_always)
				  : status_set_of(errors, ARRAY_LEN(errors));
}

int access_log_rules_init(struct access_log_rules *rules, const struct access_log_conf *conf,
			  char *reterr)
{
	bool is_json = conf->format == ACCESS_LOG_JSON;

	*rules = (struct access_log_rules){
		.conf = conf,
		.escape = is_json ? VALUE_ESCAPE_JSON : VALUE_ESCAPE_TEXT,
		.always = always_logged_statuses(&conf->sample),
		.redact = redact_of(&conf->redact),
	};
	int r = compile_log_template(rules, reterr);
	if (r < 0)
		return err_pass(r);
	if (!is_json)
		var_set_missing(rules->template, "-");
	return 0;
}

void access_log_rules_fini(struct access_log_rules *rules)
{
	var_free(TAKE(rules->template));
	access_log_writer_unref(TAKE(rules->writer));
}

bool access_log_rules_lack_weight(const struct access_log_rules *rules)
{
	const struct var_def *def;
	struct span rest;

	if (rules->conf->sample.one_in <= 1)
		return false;
	for (size_t i = 0; (def = var_at(rules->template, i, &rest)); i++) {
		if (strcmp(def->name, "log_weight") == 0)
			return false;
	}
	return true;
}

static bool logs_service(const struct access_log_conf *conf, const char *service)
{
	for (size_t i = 0; service && i < conf->n_services; i++) {
		if (strcmp(conf->services[i], service) == 0)
			return true;
	}
	return conf->n_services == 0;
}

/* A response that fails after its head was sent has a success status, so its reason counts too. */
static bool is_always_logged(const struct access_log_rules *rules, const struct request_info *info)
{
	int64_t slower_than_us = rules->conf->sample.slower_than_ms * 1000;

	return status_set_has(&rules->always, info->status) ||
	       status_set_has(&rules->always, reason_status(info->reason)) ||
	       (slower_than_us && info->duration_us > slower_than_us);
}

uint32_t access_log_weight(const struct access_log_rules *rules, const struct request_info *info,
			   uint64_t draw)
{
	uint32_t one_in = rules->conf->sample.one_in;

	if (!logs_service(rules->conf, info->service))
		return 0;
	if (one_in == 1 || is_always_logged(rules, info))
		return 1;
	return one_in && draw % one_in == 0 ? one_in : 0;
}
