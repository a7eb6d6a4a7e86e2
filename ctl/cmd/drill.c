/* SPDX-License-Identifier: Apache-2.0
 *
 * drill: the subcommands of `meridianctl drill`. ctl/drill/ runs the failover drill itself.
 */
#include "core/base/error.h"
#include "ctl/drill/report_html.h"
#include "ctl/drill/report_json.h"
#include "ctl/drill/report_store.h"
#include "ctl/drill/report_text.h"
#include "ctl/drill/run.h"

#define USUAL_FOLDER "state/drills"

struct given {
	const char *word; /* the argument of the subcommand, or NULL */
	const char *folder, *reason;
	const char *url, *ca, *target; /* if set, these override the drill file */
	bool as_html;
};

static int show(struct ctl *ctl, const json_t *json, int (*print)(struct buf *, const json_t *),
		bool is_well)
{
	if (ctl->as_json)
		report_add_json(&ctl->out, json);
	else if (print(&ctl->out, json) < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	return is_well ? COMMAND_OK : COMMAND_NO;
}

static int run_and_report(struct ctl *ctl, const struct drill *drill, const struct survey *survey,
			  const char *folder)
{
	CLEANUP(json_drop) json_t *report = NULL;
	int r = shelf_prepare(folder);

	if (r < 0)
		return command_fail(
			ctl, COMMAND_FAILED,
			"cannot write reports to %s: %s; choose another directory with --out",
			folder, err_text(r));
	int status = drill_run(ctl, drill, survey, &report);
	if (status != COMMAND_OK)
		return status;
	buf_add_byte(&ctl->err, '\n');
	command_flush(ctl);
	r = shelf_put(folder, report);
	status = show(ctl, report, drill_print_report, has_text(report, "outcome", "pass"));
	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED,
				    "cannot save the report in %s: %s; check the free space and "
				    "the permissions",
				    folder, err_text(r));
	return status;
}

/* A NULL `dir` makes this a dry run. */
static int rehearse(struct ctl *ctl, struct conf *conf, struct drill *drill, const char *target,
		    const char *folder)
{
	CLEANUP(survey_fini) struct survey survey;
	int status = survey_take(ctl, conf, drill, target, &survey);

	if (status != COMMAND_OK)
		return status;
	if (folder && survey.is_clear)
		return run_and_report(ctl, drill, &survey, folder);
	status = show(ctl, survey.plan, drill_print_plan, survey.is_clear);
	if (!ctl->as_json)
		buf_printf(&ctl->out, "\n%s %s. Nothing was changed.\n", drill->name,
			   survey.is_clear ? "can start: all pre-checks passed"
					   : "CANNOT start: a pre-check failed");
	return status;
}

static int rehearse_file(struct ctl *ctl, const struct given *given, const char *folder)
{
	struct script_place place;
	struct conf *conf;
	void *root;
	int status = COMMAND_CONFIG;

	if (!given->word)
		return command_usage(ctl);
	if (given->url && !script_place_parse(given->url, &place))
		return command_fail(ctl, COMMAND_USAGE,
				    "--url %s: expected a URL such as https://NAME[:PORT][/PATH] "
				    "or http://NAME",
				    given->url);
	if (conf_read_file(given->word, &drill_section, &conf, &root) < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	struct drill *drill = root;
	if (given->url)
		drill->clients.url = given->url;
	if (given->ca)
		drill->clients.ca = given->ca;
	drill_check(conf, drill);
	if (conf_n_errors(conf) > 0)
		conf_print_errors(conf, &ctl->err);
	else
		status = rehearse(ctl, conf, drill, given->target, folder);
	conf_free(conf);
	return status;
}

static int do_plan(struct ctl *ctl, const struct given *given)
{
	return rehearse_file(ctl, given, NULL);
}

static int do_run(struct ctl *ctl, const struct given *given)
{
	return rehearse_file(ctl, given, given->folder);
}

static int order(struct ctl *ctl, const char *what, const char *reason, const char *done)
{
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_printf(&path, "/drill?do=%s", what);
	path_add(&path, "reason", reason);
	return command_do(ctl,
			  &(struct ask){ .path = buf_text(&path), .method = "POST", .at = "@gtm" },
			  "%s", done);
}

/* A drill name is accepted and ignored, because only one drill runs at a time. */
static int do_abort(struct ctl *ctl, const struct given *given)
{
	return order(ctl, "abort", given->reason,
		     "the drill was aborted; the members are removing the fault");
}

static int do_incident(struct ctl *ctl, const struct given *given)
{
	if (given->word && strcmp(given->word, "open") == 0 && given->reason)
		return order(ctl, "open-incident", given->reason,
			     "an incident is open: drills are blocked until `meridianctl drill "
			     "incident close`");
	if (given->word && strcmp(given->word, "close") == 0)
		return order(ctl, "close-incident", NULL, "no incident is open: drills can run");
	return command_usage(ctl);
}

static int do_list(struct ctl *ctl, const struct given *given)
{
	static const struct command_view view = { .print = drill_print_leases };

	if (given->word)
		return command_usage(ctl);
	return command_show(ctl, &(struct ask){ .path = "/drill", .at = "@gtm" }, &view);
}

static int do_report(struct ctl *ctl, const struct given *given)
{
	const bool is_file = given->word && strpbrk(given->word, "./");
	CLEANUP(json_drop)
	json_t *report = is_file ? shelf_read(given->word) : shelf_find(given->folder, given->word);

	if (!report && is_file)
		return command_fail(ctl, COMMAND_FAILED,
				    "cannot read %s as a drill report; give the .json file that "
				    "`drill run` wrote",
				    given->word);
	if (!report)
		return command_fail(ctl, COMMAND_FAILED,
				    "no matching report in %s; reports are stored on the host that "
				    "ran the drill, and --out selects the directory",
				    given->folder);
	if (!given->as_html)
		return show(ctl, report, drill_print_report, true);
	page_write(&ctl->out, report);
	return COMMAND_OK;
}

static int do_reference(struct ctl *ctl, const struct given *given)
{
	if (given->word)
		return command_usage(ctl);
	conf_print_reference(&drill_section, &ctl->out);
	return COMMAND_OK;
}

static int run(struct ctl *ctl, int argc, char **argv)
{
	static const struct {
		const char *word;
		int (*fn)(struct ctl *ctl, const struct given *given);
	} verbs[] = {
		{ "plan", do_plan },           { "run", do_run },       { "abort", do_abort },
		{ "list", do_list },           { "report", do_report }, { "incident", do_incident },
		{ "reference", do_reference },
	};
	struct given given = { .folder = USUAL_FOLDER };
	const struct command_option options[] = {
		{ "out", &given.folder, NULL },
		{ "reason", &given.reason, NULL },
		{ "url", &given.url, NULL },
		{ "url-ca", &given.ca, NULL },
		{ "target", &given.target, NULL },
		{ "html", NULL, &given.as_html },
		{ .name = NULL },
	};

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	given.word = argc == 3 ? argv[2] : NULL;
	for (size_t i = 0; (argc == 2 || argc == 3) && i < ARRAY_LEN(verbs); i++) {
		if (strcmp(argv[1], verbs[i].word) == 0)
			return verbs[i].fn(ctl, &given);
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
		  "directory, " USUAL_FOLDER " by default. Ctrl-C aborts the drill and removes the "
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
	.run = run,
};
