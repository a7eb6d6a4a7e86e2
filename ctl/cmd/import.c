/* SPDX-License-Identifier: Apache-2.0
 *
 * import: `meridianctl import` translates an nginx or HAProxy configuration into an edge.yaml, or
 * a Route 53 zone into a gtm.yaml and a zone file.
 */
#include <libgen.h>

#include "core/base/error.h"
#include "ctl/import/config_tree.h"
#include "ctl/import/daemon_check.h"
#include "ctl/import/import_report.h"
#include "ctl/import/import_source.h"
#include "ctl/import/route53_command.h"
#include "ctl/import/simplify_output.h"
#include "ctl/lib/command.h"

static const struct importer *const importers[] = { &nginx_importer, &haproxy_importer };

static void print_directive_tables(struct buf *out)
{
	static const struct {
		const char *title, *column;
		enum finding_kind kind;
	} tables[] = {
		{ "Translated", "Meridian", FINDING_WARNING },
		{ "Ignored", "Reason", FINDING_IGNORED },
		{ "Not translated", "Nearest alternative", FINDING_ERROR },
	};

	for (size_t i = 0; i < ARRAY_LEN(importers); i++) {
		buf_printf(out, "\n## %s directives\n", importers[i]->name);
		for (size_t k = 0; k < ARRAY_LEN(tables); k++) {
			buf_printf(out, "\n| %s | %s |\n| --- | --- |\n", tables[k].title,
				   tables[k].column);
			importers[i]->print_directives(out, tables[k].kind);
		}
	}
}

/* Reports a message from the edge at the source of that line of the result. */
static void report_check_error(struct import *import, const struct daemon_finding *finding,
			       const json_t *sources, const char *file)
{
	struct directive place = { .name = "", .file = file, .line = 1 };
	const char *source = json_string_value(json_array_get(sources, finding->line - 1));
	const char *colon = source ? strrchr(source, ':') : NULL;
	const char *text = import_copy(import, finding->text);
	uint64_t number;

	if (colon && span_to_u64(span_str(colon + 1), UINT32_MAX, &number)) {
		place.file = import_copy(import, span_of(source, (size_t)(colon - source)));
		place.line = (unsigned)number;
	}
	/* The source's files and users may exist only on the host that will run the edge. */
	if (finding->depends_on_host)
		import_report(
			import, &place, FINDING_WARNING, "%s%s",
			finding->is_warning ? "" : "the edge cannot start on this host: ", text);
	else if (!finding->is_warning)
		import_report(import, &place, FINDING_ERROR, "the edge refuses the translation: %s",
			      text);
}

static void check_result(struct ctl *ctl, struct import *import, struct span yaml,
			 const json_t *sources, const char *file)
{
	CLEANUP(memory_file_close) struct memory_file result = memory_file_of(yaml);
	CLEANUP(buf_fini) struct buf errors;
	struct daemon_finding finding;

	buf_init(&errors, COMMAND_MAX_OUTPUT_BYTES);
	if (daemon_check_run(ctl, "meridian-edge", &result, STDOUT_FILENO, &errors))
		return;
	for (struct span rest = buf_span(&errors); daemon_check_next(&rest, &finding);) {
		if (daemon_check_locate(&finding, &result))
			report_check_error(import, &finding, sources, file);
	}
}

static int print_import(struct ctl *ctl, struct import *import, const char *file, bool is_partial)
{
	CLEANUP(json_drop) json_t *sources = json_array();
	CLEANUP(buf_fini) struct buf yaml;

	buf_init(&yaml, IMPORT_MAX_OUTPUT_BYTES);
	bool has_result = !import->unreadable && json_object_get(import->config, "listeners");
	if (has_result) {
		import_simplify(import);
		tree_print(import, &yaml, sources);
	}
	if (import->exhausted)
		return command_fail(ctl, COMMAND_CONFIG,
				    "%s is too large to import: split it, and import the parts; "
				    "see docs/reference/limits.md",
				    file);
	if (has_result)
		check_result(ctl, import, buf_span(&yaml), sources, file);
	for (enum finding_kind kind = FINDING_IGNORED; kind <= FINDING_ERROR; kind++)
		import_report_print(import, kind, "", &ctl->err);
	if (has_result && (is_partial || !import->n_errors)) {
		if (import->n_errors)
			buf_add_str(&ctl->out, "# This translation is incomplete:\n");
		import_report_print(import, FINDING_ERROR, "# ", &ctl->out);
		buf_add_str(&ctl->out,
			    "# Written by meridianctl import. See docs/reference/import.md "
			    "for the reasons behind the settings.\n");
		buf_add(&ctl->out, span_from(buf_span(&yaml), yaml.at[0] == '\n'));
	}
	if (has_result && !import->n_errors)
		return COMMAND_OK;
	return command_fail(ctl, COMMAND_CONFIG, "%s is not translated%s", file,
			    !has_result ? ""
			    : is_partial
				    ? " completely; review the errors before you use the result"
				    : " completely; --partial prints the rest");
}

static int import_file(struct ctl *ctl, const struct importer *importer, char *path,
		       const char *prefix, bool is_partial)
{
	CLEANUP(import_fini) struct import import;
	struct span text = SPAN_NONE;

	import_init(&import, NULL);
	const char *given = import_copy(&import, span_str(path));
	const char *slash = strrchr(given, '/');
	CLEANUP(free_drop) char *of_file = realpath(dirname(path), NULL);
	CLEANUP(free_drop) char *directory = prefix ? realpath(prefix, NULL) : TAKE(of_file);
	if (!directory)
		return command_fail(ctl, COMMAND_CONFIG, "cannot read %s: %s; check the path",
				    prefix ? prefix : given, err_text(-errno));
	import.directory = directory;
	import.file_directory = of_file;
	const char *failure = import_source_read(&import, given, &text);
	if (failure)
		return command_fail(ctl, COMMAND_CONFIG, "cannot read %s: %s", given, failure);
	const char *file = slash ? slash + 1 : given;
	importer->translate(&import, file, text);
	return print_import(ctl, &import, file, is_partial);
}

static int cmd_import(struct ctl *ctl, int argc, char **argv)
{
	const char *prefix = NULL;
	bool is_partial = false;
	struct route53_options route53 = { 0 };
	CLEANUP(buf_fini) struct buf name_servers;
	const struct command_option options[] = {
		{ "partial", NULL, &is_partial },
		{ "prefix", &prefix, NULL },
		{ "out", &route53.out, NULL },
		{ "private", NULL, &route53.is_private },
		{ "zone", &route53.zone, NULL },
		{ "name-servers", &route53.name_servers, NULL },
		{ NULL, NULL, NULL },
	};

	command_option_list(argc, argv, "--name-servers", &name_servers);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (ctl->as_json)
		return command_fail(ctl, COMMAND_USAGE, "import prints only YAML: remove --json");
	if ((argc == 3 || argc == 4) && strcasecmp(argv[1], "route53") == 0 && !prefix &&
	    (!route53.out || route53.out[0])) {
		route53.is_partial = is_partial;
		route53.name_servers = route53.name_servers ? buf_text(&name_servers) : NULL;
		return route53_command_run(ctl, &route53, argv + 2, (size_t)argc - 2);
	}
	if (route53.out || route53.zone || route53.name_servers || route53.is_private)
		return command_usage(ctl);
	if (argc == 2 && strcmp(argv[1], "reference") == 0) {
		print_directive_tables(&ctl->out);
		return COMMAND_OK;
	}
	for (size_t i = 0; argc == 3 && i < ARRAY_LEN(importers); i++) {
		if (strcasecmp(argv[1], importers[i]->name) == 0)
			return import_file(ctl, importers[i], argv[2], prefix, is_partial);
	}
	return command_usage(ctl);
}

/* clang-format off */
const struct command command_import = {
	.name = "import",
	.summary = "translate from nginx, HAProxy or Route 53",
	.forms = COMMAND_FORMS(
		{ "nginx|haproxy FILE [--partial] [--prefix DIR]",
		  "Prints an edge.yaml with the same meaning on standard output, and lists ignored "
		  "directives on standard error. If a directive cannot be translated, it is reported with "
		  "the nearest alternative, nothing is printed, and the exit status is 78." },
		{ "route53 RECORDS [HEALTH-CHECKS] [--out DIR] [--zone NAME] [--name-servers LIST] [--private] [--partial]",
		  "Reads the JSON files from `aws route53 list-resource-record-sets` and `list-health-checks`, and "
		  "writes a gtm.yaml and a zone file. It never calls AWS, and overwrites nothing. If a record cannot be "
		  "translated, it is reported with the nearest alternative, nothing is written, and the exit status is 78." },
		{ "reference", "Prints the tables of known directives, in Markdown." }),
	.options = COMMAND_FORMS(
		{ "--partial", "Prints or writes the result despite errors. A route whose access rule could not be translated denies every request. The exit status is still 78." },
		{ "--out DIR", "The directory for gtm.yaml and the zone file. The default is the zone's name." },
		{ "--zone NAME", "The zone's name. The default is the owner of the SOA record." },
		{ "--name-servers LIST", "The host names of the GTMs, separated by commas, which replace Amazon's name servers in the NS and SOA records. Write a name inside the zone as NAME=IP." },
		{ "--private", "Imports a private hosted zone, which is otherwise refused. The GTM answers every client that can reach it, so set `dns.listen` to an internal address." },
		{ "--prefix DIR", "The directory from which relative paths are resolved, like `nginx -p`. The default is the directory of FILE. For nginx, included files and certificates are looked for beside nginx.conf first." }),
	.local = LOCAL_EITHER,
	.run = cmd_import,
};
/* clang-format on */
