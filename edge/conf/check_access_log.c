/* SPDX-License-Identifier: Apache-2.0
 *
 * check_access_log: one place to write to, and services that there are.
 */
#include "core/conf/path_check.h"
#include "core/conf/status_set.h"
#include "edge/conf/check_priv.h"

static bool has_service(const struct edge_conf *edge, const char *name)
{
	for (size_t i = 0; i < edge->n_services; i++) {
		if (edge->services[i].name && strcmp(edge->services[i].name, name) == 0)
			return true;
	}
	return false;
}

static void access_log_check(struct conf *conf, const struct edge_conf *edge,
			     const struct access_log_conf *log)
{
	if (log->target.file && log->target.to_syslog)
		conf_fault(conf, &log->target.file, "expected either \"file\" or \"syslog\"");
	for (size_t i = 0; i < log->n_services; i++) {
		if (!has_service(edge, log->services[i]))
			conf_fault(conf, &log->services[i], "there is no service \"%s\"",
				   log->services[i]);
	}
	path_output_warn(conf, &log->target.file, "access_log");
	template_check(conf, &log->template);
	statuses_check(conf, log->sample.always, log->sample.n_always);
}

void access_logs_check(struct conf *conf, const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_access_logs; i++)
		access_log_check(conf, edge, &edge->access_logs[i]);
}
