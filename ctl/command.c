/* SPDX-License-Identifier: Apache-2.0
 *
 * command: finds the command, reads options. Options are few and long, so a dozen lines do; and
 * a misspelt one is said in our own words.
 */
#include "ctl/command.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/error.h"
#include "core/obj.h"
#include "ctl/table.h"

static const char default_admin[] = "127.0.0.1:9101";

const struct command *const commands[] = {
#define X(name) &command_##name,
#include "ctl/commands.def"
#undef X
	NULL
};
const struct command_option command_no_options[] = { { .name = NULL } };

/* ---- what is said ---- */

int command_fail(struct ctl *ctl, int status, const char *fmt, ...)
{
	char text[1024];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	buf_add_str(&ctl->err, "meridianctl: ");
	buf_add_str(&ctl->err, text);
	buf_add_byte(&ctl->err, '\n');
	return status;
}

int command_usage(struct ctl *ctl)
{
	for (const struct command_form *form = ctl->command->forms; form->usage; form++)
		buf_printf(&ctl->err, "%6s meridianctl %s %s\n",
			   form == ctl->command->forms ? "usage:" : "", ctl->command->name,
			   form->usage);
	return COMMAND_USAGE;
}

static bool flush(struct buf *buf, FILE *to)
{
	if (!to)
		return true;
	bool is_written = buf->len == 0 || fwrite(buf->at, 1, buf->len, to) == buf->len;
	buf_empty(buf);
	return fflush(to) == 0 && is_written;
}

bool command_flush(struct ctl *ctl)
{
	bool is_written = flush(&ctl->out, ctl->out_file);

	(void)flush(&ctl->err, ctl->err_file);
	return is_written;
}

void command_print_json(struct ctl *ctl, const json_t *json)
{
	if (json)
		json_into(&ctl->out, json);
	buf_add_str(&ctl->out, json ? "\n" : "{}\n");
}

/* ---- the command line ---- */

static const struct command_option *find(const struct command_option *options, struct span name)
{
	for (; options->name; options++) {
		if (span_eq(span_str(options->name), name))
			return options;
	}
	return NULL;
}

/* Others stay, as does all behind a "--". */
static int take_options(struct ctl *ctl, const struct command_option *options, int *argc,
			char **argv)
{
	bool has_ended = false;
	int n = 1;

	for (int i = 1; i < *argc; i++) {
		struct span word = span_str(argv[i]), rest = SPAN_NONE, name = SPAN_NONE;

		has_ended |= span_eq(word, SPAN_LIT("--"));
		if (!has_ended && span_starts(word, SPAN_LIT("--")))
			rest = span_from(word, 2);
		const struct command_option *option =
			span_cut(&rest, '=', &name) ? find(options, name) : NULL;
		if (!option)
			argv[n++] = argv[i];
		else if (option->flag && rest.at)
			return command_fail(ctl, COMMAND_USAGE, "--%s takes no value",
					    option->name);
		else if (option->flag)
			*option->flag = true;
		else if (rest.at)
			*option->value = (const char *)rest.at;
		else if (i + 1 < *argc)
			*option->value = argv[++i];
		else
			return command_fail(ctl, COMMAND_USAGE, "--%s needs a value", option->name);
	}
	*argc = n;
	return COMMAND_OK;
}

int command_options(struct ctl *ctl, const struct command_option *options, int *argc, char **argv)
{
	if (take_options(ctl, options, argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	for (int i = 1; i < *argc; i++) {
		if (strncmp(argv[i], "--", 2) == 0 && argv[i][2])
			return command_fail(ctl, COMMAND_USAGE, "%s: no option %s", argv[0],
					    argv[i]);
	}
	return COMMAND_OK;
}

static const char *or_variable(const char *given, const char *variable)
{
	const char *set = given ? given : getenv(variable);

	return set && set[0] ? set : NULL;
}

static int door_complete(struct ctl *ctl)
{
	struct ask_door *door = &ctl->door;

	if (door->at && !door->at[0]) /* a script's empty variable must not mean another member */
		return command_fail(ctl, COMMAND_USAGE, "--at needs a value");
#define X(field, option, value, variable, help) door->field = or_variable(door->field, variable);
#include "ctl/doors.def"
#undef X
	if (!door->admin)
		door->admin = default_admin;
	const char *const files[] = { door->token_file, door->ca, door->certificate, door->key };
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		if (files[i] && access(files[i], R_OK) < 0)
			return command_fail(ctl, COMMAND_USAGE, "%s: cannot be read: %s", files[i],
					    err_text(-errno));
	}
	return COMMAND_OK;
}

const struct command *command_find(const char *name)
{
	const struct command *const *command = commands;

	while (*command && strcmp((*command)->name, name) != 0)
		command++;
	return *command;
}

int command_run(struct ctl *ctl, int argc, char **argv)
{
	bool help = false, version = false;
	const struct command_option options[] = {
#define X(field, option, value, variable, help) { option, &ctl->door.field, NULL },
#include "ctl/doors.def"
#undef X
		{ "json", NULL, &ctl->as_json },
		{ "help", NULL, &help },
		{ "version", NULL, &version },
		{ .name = NULL },
	};

	if (take_options(ctl, options, &argc, argv) != COMMAND_OK ||
	    door_complete(ctl) != COMMAND_OK)
		return COMMAND_USAGE;
	if (version) {
		buf_add_str(&ctl->out, "meridianctl " MERIDIAN_VERSION "\n");
		return COMMAND_OK;
	}
	if (help || argc == 1)
		return command_help.run(ctl, argc, argv) == COMMAND_OK && help ? COMMAND_OK
									       : COMMAND_USAGE;
	ctl->command = command_find(argv[1]);
	if (!ctl->command)
		return command_fail(ctl, COMMAND_USAGE, "no command '%s'; try meridianctl --help",
				    argv[1]);
	return ctl->command->run(ctl, argc - 1, argv + 1);
}

/* ---- asking ---- */

int command_ask(struct ctl *ctl, const struct ask *ask, json_t **ret_json)
{
	struct ask_answer answer;

	if (!ask->path)
		return command_fail(ctl, COMMAND_USAGE, "that is too long");
	ctl->ask(&ctl->door, ask, &answer);
	if (answer.r == 0) {
		*ret_json = answer.json;
		return COMMAND_OK;
	}
	json_decref(answer.json);
	return command_refused(ctl, &answer);
}

int command_refused(struct ctl *ctl, const struct ask_answer *answer)
{
	buf_add_str(&ctl->err, "meridianctl: ");
	text_add_plain(&ctl->err, answer->error);
	buf_add_byte(&ctl->err, '\n');
	return answer->r == -EHOSTUNREACH ? COMMAND_UNREACHABLE
	       : answer->r == -EACCES     ? COMMAND_FORBIDDEN
					  : COMMAND_FAILED;
}

int command_do(struct ctl *ctl, const struct ask *ask, const char *fmt, ...)
{
	CLEANUP(json_drop) json_t *answer = NULL;
	int status = command_ask(ctl, ask, &answer);
	char text[1024];
	va_list args;

	if (status != COMMAND_OK)
		return status;
	va_start(args, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	if (ctl->as_json)
		command_print_json(ctl, answer);
	else
		buf_printf(&ctl->out, "%s\n", text);
	return COMMAND_OK;
}

int command_show(struct ctl *ctl, const struct ask *ask, const struct command_view *view)
{
	CLEANUP(json_drop) json_t *root = NULL;
	int status = command_ask(ctl, ask, &root);

	if (status != COMMAND_OK)
		return status;
	if (ctl->as_json) {
		command_print_json(ctl, root);
		return COMMAND_OK;
	}
	int r = view->print(&ctl->out, root);
	if (r == -ENOENT)
		return command_fail(ctl, COMMAND_FAILED, "%s: %s", ctl->door.admin, view->absent);
	return r < 0 ? command_fail(ctl, COMMAND_FAILED, "out of memory") : COMMAND_OK;
}

const char *string_at(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "-";
}

long long number_at(const json_t *object, const char *key)
{
	return (long long)json_integer_value(json_object_get(object, key));
}

json_t *list_sorted(const json_t *items, int (*compare)(const void *a, const void *b))
{
	size_t n = json_array_size(items);
	json_t **list = calloc(n + 1, sizeof(json_t *)), *result = json_array();

	for (size_t i = 0; list && i < n; i++)
		list[i] = json_array_get(items, i);
	if (list)
		qsort(list, n, sizeof(json_t *), compare);
	for (size_t i = 0; list && i < n; i++)
		json_array_append(result, list[i]);
	free(list);
	return result;
}
