/* SPDX-License-Identifier: Apache-2.0
 *
 * help: `meridianctl help` and `manual` print the commands' descriptions as text or as a man page.
 */
#include "ctl/lib/did_you_mean.h"

enum { WIDTH = 72 };

static const struct command_form common[] = {
#define X(field, option, value, variable, help)                                                    \
	{ "--" option " " value, help " Environment variable: $" variable "." },
#include "ctl/lib/admin_options.def"
#undef X
	{ "--json", "Prints JSON, one value per line. Errors are still text, on standard error." },
	{ "-h, --help", "Prints help, also after a command or a subcommand." },
	{ "--version", "Prints the version and commit." },
	{ NULL, NULL },
};

static const struct command_form exits[] = {
#define X(NAME, status, meaning) { #status, meaning },
#include "ctl/lib/exit_codes.def"
#undef X
	{ NULL, NULL },
};

/* The prefixes of a usage line and of each line of its help. */
struct help_style {
	const char *form, *line;
};
static const struct help_style terminal = { "  ", "      " }, roff = { ".TP\n.B ", "\\&" },
			       roff_option = { ".TP\n.I ", "\\&" };

/* roff prints a bare '-' as a hyphen, which does not work when pasted into a shell. */
static void print_help_line(struct buf *out, const struct help_style *style, struct span line)
{
	for (size_t i = 0; i < line.len; i++) {
		if (style != &terminal && line.at[i] == '-')
			buf_add_byte(out, '\\');
		buf_add_byte(out, line.at[i]);
	}
	buf_add_byte(out, '\n');
}

static void print_forms(struct buf *out, const struct help_style *style, const char *name,
			const struct command_form *forms)
{
	for (; forms->usage; forms++) {
		buf_printf(out, "%s%s%s", style->form, name, name[0] && forms->usage[0] ? " " : "");
		print_help_line(out, style, span_str(forms->usage));
		for (struct span rest = span_str(forms->help); rest.len;) {
			const uint8_t *space =
				rest.len > WIDTH ? memrchr(rest.at, ' ', WIDTH) : NULL;
			size_t len = space ? (size_t)(space - rest.at) : rest.len;

			buf_add_str(out, style->line);
			print_help_line(out, style, span_first(rest, len));
			rest = span_trim(span_from(rest, len));
		}
	}
}

static int cmd_help(struct ctl *ctl, int argc, char **argv)
{
	struct buf *out = &ctl->out;

	if (argc > 1) {
		const struct command *command = command_find(argv[1]);

		if (!command)
			return suggest_command(ctl, argv[1]);
		buf_printf(out, "meridianctl %s: %s\n\n", command->name, command->summary);
		print_forms(out, &terminal, command->name, command->forms);
		if (command->options) {
			buf_add_str(out, "\nOptions:\n");
			print_forms(out, &terminal, "", command->options);
		}
		buf_add_str(out, "\nFor the options of all commands, run: meridianctl --help\n");
		return COMMAND_OK;
	}
	buf_add_str(out, "usage: meridianctl COMMAND [OPTION]...\n\nCommands:\n");
	for (const struct command *const *command = commands; *command; command++)
		buf_printf(out, "  %-13s %s\n", (*command)->name, (*command)->summary);
	buf_add_str(out, "\nOptions of all commands:\n");
	print_forms(out, &terminal, "", common);
	return COMMAND_OK;
}

static int cmd_manual(struct ctl *ctl, int argc, char **argv)
{
	struct buf *out = &ctl->out;

	(void)argv;
	if (argc != 1)
		return command_usage(ctl);
	buf_add_str(out,
		    ".\\\" SPDX-License-Identifier: Apache-2.0\n"
		    ".\\\" Printed by `meridianctl manual`.\n"
		    ".TH MERIDIANCTL 1 2026-12-25 Meridian\n"
		    ".SH NAME\nmeridianctl \\- inspect and operate a Meridian cluster\n"
		    ".SH SYNOPSIS\n.B meridianctl\nCOMMAND [OPTION]...\n"
		    ".SH DESCRIPTION\n"
		    "meridianctl sends requests to the admin API of one member, an edge or a GTM.\n"
		    "Any member can report on the whole cluster.\n"
		    "Send steering changes, drains of other members and drills to a GTM.\n"
		    "Send purges to an edge.\n"
		    ".SH COMMANDS\n");
	for (const struct command *const *command = commands; *command; command++) {
		buf_printf(out, ".SS %s: %s\n", (*command)->name, (*command)->summary);
		print_forms(out, &roff, (*command)->name, (*command)->forms);
		if ((*command)->options)
			print_forms(out, &roff_option, "", (*command)->options);
	}
	buf_add_str(out, ".SH OPTIONS\n");
	print_forms(out, &roff, "", common);
	buf_add_str(out, ".SH EXIT STATUS\n");
	print_forms(out, &roff, "", exits);
	buf_add_str(out, ".SH SEE ALSO\n.BR meridian\\-edge (8),\n.BR meridian\\-gtm (8)\n");
	return COMMAND_OK;
}

/* clang-format off */
const struct command command_help = {
	.name = "help",
	.summary = "show help for a command",
	.forms = COMMAND_FORMS(
		{ "[COMMAND]",
		  "Lists the commands, or describes one." }),
	.run = cmd_help,
};
/* clang-format on */

/* clang-format off */
const struct command command_manual = {
	.name = "manual",
	.summary = "print the manual page",
	.forms = COMMAND_FORMS(
		{ "",
		  "Prints the manual page in roff format. Read it with: meridianctl manual | man -l -" }),
	.run = cmd_manual,
};
/* clang-format on */
