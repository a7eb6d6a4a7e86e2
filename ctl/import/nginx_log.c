/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_log: error_log, access_log and log_format.
 */
#include "ctl/import/nginx.h"

static const char STANDARD_STREAMS[] =
	"stderr /dev/stderr /dev/stdout /dev/fd/1 /dev/fd/2 /proc/self/fd/1 /proc/self/fd/2";

/* Sets `syslog` or `file`. Neither means standard error. */
static void set_log_target(struct nginx *nginx, struct directive *log, json_t *node)
{
	struct span rest = span_str(log->args[0]), option;

	if (!span_starts(rest, SPAN_LIT("syslog:"))) {
		if (!word_list_has(STANDARD_STREAMS, log->args[0]))
			tree_set_text(node, "file", nginx_argument(nginx, log, NGINX_PATH));
		return;
	}
	tree_set_text(node, "syslog.facility", "local7");
	tree_set_text(node, "syslog.format", "rfc3164");
	for (rest = span_from(rest, strlen("syslog:")); span_cut(&rest, ',', &option);) {
		const char *value =
			import_copy(nginx->import, span_from(option, span_find(option, '=') + 1));
		if (span_starts(option, SPAN_LIT("server=")))
			tree_set_text(node, "syslog.server",
				      strchr(value, ':') && !span_ends(option, SPAN_LIT("]"))
					      ? value
					      : import_printf(nginx->import, "%s:514", value));
		else if (span_starts(option, SPAN_LIT("facility=")))
			tree_set_text(node, "syslog.facility", value);
		else
			NGINX_WARN(nginx, log, "the syslog option \"%.*s\" is left out",
				   SPAN_FMT(option));
	}
}

void nginx_error_log(struct nginx *nginx)
{
	struct directive *http = nginx_own(nginx->root, "http"),
			 *log = nginx_find(http ? http : nginx->root, "error_log");
	CLEANUP(json_drop) json_t *node = json_object();

	if (!log)
		return;
	set_log_target(nginx, log, node);
	if (json_object_size(node))
		tree_set_text(node, "target", tree_get(node, "syslog") ? "syslog" : "file");
	if (log->n_args == 2 && !word_list_has("info notice", log->args[1]))
		tree_set_text(node, "level",
			      word_list_has("debug warn", log->args[1]) ? log->args[1] : "error");
	if (json_object_size(node))
		tree_set(nginx->import->config, "log", TAKE(node));
}

/* One `access_log off` disables all logs of its block. */
static bool are_logs_off(struct directive *first)
{
	bool is_discarded = true;

	NGINX_EACH (log, first) {
		if (strcmp(log->args[0], "off") == 0)
			return true;
		is_discarded &= strcmp(log->args[0], "/dev/null") == 0;
	}
	return is_discarded;
}

static void set_log_format(struct nginx *nginx, struct directive *log, json_t *node)
{
	const struct nginx_request request = { .scope = log->parent, .unknown_variable = "-" };
	const char *name =
		log->n_args > 1 && !strchr(log->args[1], '=') ? log->args[1] : "combined";
	struct directive *format = nginx_definition(nginx, log, "log_format", name);
	const char *template = "";

	tree_set_text(node, "format", "combined");
	if (!format && strcmp(name, "combined") != 0)
		NGINX_WARN(nginx, log,
			   "no log_format defines \"%s\", so the combined format is used", name);
	for (size_t i = 1; format && i < format->n_args; i++) {
		if (i == 1 && strncmp(format->args[i], "escape=", strlen("escape=")) == 0) {
			tree_set_text(node, "format",
				      strcmp(format->args[i], "escape=json") == 0 ? "json" : NULL);
			continue;
		}
		const char *part = nginx_template(nginx, &request, format, format->args[i]);
		template = nginx_join(nginx, template, part ? part : "");
	}
	tree_set_text(node, "template", template[0] ? template : NULL);
}

void nginx_access_logs(struct nginx *nginx, struct directive *server, const char *service)
{
	struct directive *first = nginx_find(server, "access_log");

	NGINX_EACH (log, are_logs_off(first) ? NULL : first) {
		CLEANUP(json_drop) json_t *node = import_config_node(nginx->import, log);
		set_log_target(nginx, log, node);
		set_log_format(nginx, log, node);
		if (nginx_option(log, "if") || nginx_option(log, "gzip"))
			NGINX_WARN(nginx, log,
				   "every request is logged, without compression; see "
				   "`access_log[].sample`");
		const char *text = tree_flow(nginx->import, node);
		if (!json_object_get(nginx->logs, text))
			(void)json_object_set_nocheck(
				nginx->logs, text,
				tree_append(nginx->import->config, "access_log", TAKE(node)));
		tree_append_text(json_object_get(nginx->logs, text), "services", service);
	}
}

void nginx_route_access_log(struct nginx *nginx, struct directive *scope, json_t *route)
{
	struct directive *log = nginx_find(scope, "access_log");
	struct directive *of_server = nginx_find(nginx_enclosing(scope, "server"), "access_log");

	if (log == of_server)
		return;
	if (are_logs_off(log))
		tree_set_text(route, "access_log", "false");
	else
		NGINX_WARN(nginx, log,
			   "a route has no log of its own, so its requests go to the service's");
}
