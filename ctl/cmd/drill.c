/* SPDX-License-Identifier: Apache-2.0
 *
 * drill: the subcommands of `meridianctl drill`. ctl/drill/ runs the failover drill itself.
 */
#include "core/base/error.h"
#include "ctl/drill/report_html.h"
#include "ctl/drill/report_json.h"
#include "ctl/drill/report_store.h"
#include "ctl/drill/report_text.h"
#include "ctl/drill/run_phases.h"

#define DEFAULT_DIR "state/drills"

struct drill_args {
	const char *arg; /* the argument of the subcommand, or NULL */
	const char *dir, *reason;
	const char *url, *ca, *target; /* if set, these override the drill file */
	bool as_html;
};

static int show_drill(struct ctl *ctl, const json_t *json,
		      int (*print)(struct buf *, const json_t *), bool passed)
{
	if (ctl->as_json)
		report_add_json(&ctl->out, json);
	else if (print(&ctl->out, json) < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	return passed ? COMMAND_OK : COMMAND_NO;
}

static int run_and_report(struct ctl *ctl, const struct drill *drill,
			  const struct precheck *precheck, const char *dir)
{
	CLEANUP(json_drop) json_t *report = NULL;
	int r = report_store_prepare(dir);

	if (r < 0)
		return command_fail(
			ctl, COMMAND_FAILED,
			"cannot write reports to %s: %s; choose another directory with --out", dir,
			err_text(r));
	int status = drill_run(ctl, drill, precheck, &report);
	if (status != COMMAND_OK)
		return status;
	buf_add_byte(&ctl->err, '\n');
	command_flush(ctl);
	r = report_store_put(dir, report);
	status = show_drill(ctl, report, drill_print_report, has_text(report, "outcome", "pass"));
	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED,
				    "cannot save the report in %s: %s; check the free space and "
				    "the permissions",
				    dir, err_text(r));
	return status;
}

/* A NULL `dir` makes this a dry run. */
static int precheck_and_run(struct ctl *ctl, struct conf *conf, struct drill *drill,
			    const char *target, const char *dir)
{
	CLEANUP(precheck_fini) struct precheck precheck;
	int status = precheck_run(ctl, conf, drill, target, &precheck);

	if (status != COMMAND_OK)
		return status;
	if (dir && precheck.passed)
		return run_and_report(ctl, drill, &precheck, dir);
	status = show_drill(ctl, precheck.plan, drill_print_plan, precheck.passed);
	if (!ctl->as_json)
		buf_printf(&ctl->out, "\n%s %s. Nothing was changed.\n", drill->name,
			   precheck.passed ? "can start: all pre-checks passed"
					   : "CANNOT start: a pre-check failed");
	return status;
}

static int run_drill_file(struct ctl *ctl, const struct drill_args *args, const char *dir)
{
	struct script_endpoint place;
	struct conf *conf;
	void *root;
	int status = COMMAND_CONFIG;

	if (!args->arg)
		return command_usage(ctl);
	if (args->url && !script_parse_url(args->url, &place))
		return command_fail(ctl, COMMAND_USAGE,
				    "--url %s: expected a URL such as https://NAME[:PORT][/PATH] "
				    "or http://NAME",
				    args->url);
	if (!strpbrk(args->arg, "./") && access(args->arg, F_OK) < 0)
		return command_fail(ctl, COMMAND_CONFIG,
				    "%s: no such file; give the path of a drill file, such as "
				    "/usr/share/meridian/drills/brownout.yaml",
				    args->arg);
	if (conf_read_file(args->arg, &drill_section, &conf, &root) < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	struct drill *drill = root;
	if (args->url)
		drill->clients.url = args->url;
	if (args->ca)
		drill->clients.ca = args->ca;
	drill_check(conf, drill);
	if (conf_n_errors(conf) > 0)
		conf_print_errors(conf, &ctl->err);
	else
		status = precheck_and_run(ctl, conf, drill, args->target, dir);
	conf_free(conf);
	return status;
}

static int cmd_drill_plan(struct ctl *ctl, const struct drill_args *args)
{
	return run_drill_file(ctl, args, NULL);
}

static int cmd_drill_run(struct ctl *ctl, const struct drill_args *args)
{
	return run_drill_file(ctl, args, args->dir);
}

static int post_drill(struct ctl *ctl, const char *what, const char *reason, const char *done)
{
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_printf(&path, "/drill?do=%s", what);
	path_add(&path, "reason", reason);
	return command_do(
		ctl,
		&(struct api_request){ .path = buf_text(&path), .method = "POST", .at = "@gtm" },
		"%s", done);
}

/* A drill name is accepted and ignored, because only one drill runs at a time. */
static int cmd_drill_abort(struct ctl *ctl, const struct drill_args *args)
{
	return post_drill(ctl, "abort", args->reason,
			  "the drill was aborted; the members are removing the fault");
}

static int cmd_drill_incident(struct ctl *ctl, const struct drill_args *args)
{
	if (args->arg && strcmp(args->arg, "open") == 0 && args->reason)
		return post_drill(
			ctl, "open-incident", args->reason,
			"an incident is open: drills are blocked until `meridianctl drill "
			"incident close`");
	if (args->arg && strcmp(args->arg, "close") == 0)
		return post_drill(ctl, "close-incident", NULL,
				  "no incident is open: drills can run");
	return command_usage(ctl);
}

static int cmd_drill_list(struct ctl *ctl, const struct drill_args *args)
{
	static const struct command_view view = { .print = drill_print_leases };

	if (args->arg)
		return command_usage(ctl);
	return command_show(ctl, &(struct api_request){ .path = "/drill", .at = "@gtm" }, &view);
}

static int cmd_drill_report(struct ctl *ctl, const struct drill_args *args)
{
	const bool is_file = args->arg && strpbrk(args->arg, "./");
	CLEANUP(json_drop)
	json_t *report =
		is_file ? report_store_read(args->arg) : report_store_find(args->dir, args->arg);

	if (!report && is_file)
		return command_fail(ctl, COMMAND_FAILED,
				    "cannot read %s as a drill report; give the .json file that "
				    "`drill run` wrote",
				    args->arg);
	if (!report)
		return command_fail(ctl, COMMAND_FAILED,
				    "no matching report in %s: see meridianctl drill list. Reports "
				    "are stored on the host that "
				    "ran the drill, and --out selects the directory",
				    args->dir);
	if (!args->as_html)
		return show_drill(ctl, report, drill_print_report, true);
	report_html_write(&ctl->out, report);
	return COMMAND_OK;
}

static int cmd_drill_reference(struct ctl *ctl, const struct drill_args *args)
{
	if (args->arg)
		return command_usage(ctl);
	conf_print_reference(&drill_section, &ctl->out);
	return COMMAND_OK;
}

static int cmd_drill(struct ctl *ctl, int argc, char **argv)
{
	static const struct {
		const char *arg;
		int (*fn)(struct ctl *ctl, const struct drill_args *args);
	} verbs[] = {
		{ "plan", cmd_drill_plan },           { "run", cmd_drill_run },
		{ "abort", cmd_drill_abort },         { "list", cmd_drill_list },
		{ "report", cmd_drill_report },       { "incident", cmd_drill_incident },
		{ "reference", cmd_drill_reference },
	};
	struct drill_args args = { .dir = DEFAULT_DIR };
	const struct command_option options[] = {
		{ "out", &args.dir, NULL },
		{ "reason", &args.reason, NULL },
		{ "url", &args.url, NULL },
		{ "url-ca", &args.ca, NULL },
		{ "target", &args.target, NULL },
		{ "html", NULL, &args.as_html },
		{ .name = NULL },
	};

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	args.arg = argc == 3 ? argv[2] : NULL;
	for (size_t i = 0; (argc == 2 || argc == 3) && i < ARRAY_LEN(verbs); i++) {
		if (strcmp(argv[1], verbs[i].arg) == 0)
			return verbs[i].fn(ctl, &args);
	}
	return command_usage(ctl);
}

const struct command command_drill = {
	.name = "drill",
	.summary = "run a failover drill (fault injection)",
	.forms = COMMAND_FORMS(
		{ "plan FILE [--target NAME] [--url URL] [--url-ca FILE]",
		  "Dry run: shows which traffic would move, the objectives and the pre-checks, and "
		  "changes nothing. Exits with 2 if a pre-check fails. The options override the "
		  "file's target (a region or a member), URL and CA certificates." },
		{ "run FILE [--target NAME] [--url URL] [--url-ca FILE] [--out DIRECTORY]",
		  "Runs the drill through a GTM and writes an HTML and a JSON report to the "
		  "directory, " DEFAULT_DIR " by default. Ctrl-C aborts the drill and removes the "
		  "fault. Exits with 2 unless the drill passes." },
		{ "abort [--reason TEXT]",
		  "Aborts the running drill, even if another operator started it." },
		{ "list", "Lists the running drill, recent drills and any open incident." },
		{ "report [NAME] [--out DIRECTORY] [--html]",
		  "Shows a stored report. NAME is a drill name, a drill ID or a JSON file; the "
		  "default is the newest report in the directory. --html prints it as HTML." },
		{ "incident open --reason TEXT",
		  "Aborts the running drill and blocks new drills." },
		{ "incident close", "Allows drills again." },
		{ "reference", "Prints the keys of a drill file as Markdown." }),
	.run = cmd_drill,
};
