/* SPDX-License-Identifier: Apache-2.0
 *
 * complete: shell completion from the commands' usage strings, so no shell script lists commands.
 */
#include <ctype.h>

#include "cluster/identity/certificate.h"
#include "ctl/lib/command.h"

enum { MAX_PARTS = 64, PATIENCE_MS = 1000 };

static const char common[] =
#define X(field, option, value, variable, help) "--" option " " value " "
#include "ctl/lib/admin_options.def"
#undef X
	"--json --help";

/* A parsed usage string. */
struct grammar {
	struct part {
		struct span option; /* empty: a positional argument */
		struct span value;  /* "up|down", "REGION"; empty: the option is a flag */
	} parts[MAX_PARTS];
	size_t n;
};

struct line {
	struct ctl *ctl;
	char **words; /* the complete words */
	size_t n;
	struct span begun;
	json_t *offers; /* its keys are the completions */
	bool has_asked;
};

static void grammar_add(struct grammar *grammar, const char *usage)
{
	struct part *open = NULL; /* an option whose value may follow */

	for (size_t len; *usage && grammar->n < MAX_PARTS; usage += MAX(len, (size_t)1)) {
		len = strcspn(usage, " []");
		struct span word = span_of(usage, len);

		if (len == 0 || *usage == '|') {
			open = *usage == ' ' ? open : NULL;
		} else if (*usage == '-') {
			open = &grammar->parts[grammar->n++];
			open->option = word;
		} else {
			(open ? TAKE(open) : &grammar->parts[grammar->n++])->value = word;
		}
	}
}

/* Returns the nth part with this option. An empty option selects positional arguments. */
static const struct part *part_of(const struct grammar *grammar, struct span option, size_t nth)
{
	for (size_t i = 0; i < grammar->n; i++) {
		if (span_eq(grammar->parts[i].option, option) && nth-- == 0)
			return &grammar->parts[i];
	}
	return NULL;
}

static bool takes(struct span choices, struct span word)
{
	struct span choice;

	while (span_cut(&choices, '|', &choice)) {
		if (isupper(choice.at[0]) || span_eq(choice, word))
			return true;
	}
	return false;
}

static void offer(struct line *line, struct span word)
{
	if (word.len && span_starts(word, line->begun))
		json_object_setn(line->offers, (const char *)word.at, word.len, json_null());
}

/* Queries the member that the environment selects, once and with a short timeout. */
static void offer_members(struct line *line, const char *key)
{
	struct ask_answer answer;

	if (line->has_asked)
		return;
	line->has_asked = true;
	line->ctl->ask(&line->ctl->door,
		       &(struct ask){ .path = "/status", .timeout_ms = PATIENCE_MS }, &answer);
	const json_t *members = json_object_get(json_object_get(answer.json, "view"), "members");
	for (size_t i = 0; i < json_array_size(members); i++) {
		struct span name = span_str(string_at(json_array_get(members, i), key));

		if (certificate_name_ok(name))
			offer(line, name);
	}
	json_decref(answer.json);
}

static void offer_values(struct line *line, struct span choices)
{
	struct span choice;

	while (span_cut(&choices, '|', &choice)) {
		if (span_eq(choice, SPAN_LIT("REGION")))
			offer_members(line, "region");
		else if (span_eq(choice, SPAN_LIT("MEMBER")) || span_eq(choice, SPAN_LIT("EDGE")))
			offer_members(line, "name");
		else if (!isupper(choice.at[0]))
			offer(line, choice);
	}
}

/* Adds nothing if the command line does not match this grammar. */
static void offer_next(struct line *line, const struct grammar *grammar)
{
	const struct part *open = NULL;
	size_t n_placed = 0;

	for (size_t i = 0; i < line->n; i++) {
		struct span word = span_str(line->words[i]);
		bool is_option = span_starts(word, SPAN_LIT("--"));
		size_t name_len = span_find(word, '=');

		if (TAKE(open))
			continue;
		const struct part *part = is_option
						  ? part_of(grammar, span_first(word, name_len), 0)
						  : part_of(grammar, SPAN_NONE, n_placed++);
		if (!part || (!is_option && !takes(part->value, word)))
			return;
		open = is_option && part->value.len && name_len == word.len ? part : NULL;
	}
	const struct part *next = open ? open : part_of(grammar, SPAN_NONE, n_placed);
	if (next && !span_starts(line->begun, SPAN_LIT("-"))) {
		offer_values(line, next->value);
		return;
	}
	for (size_t i = 0; i < grammar->n; i++)
		offer(line, grammar->parts[i].option);
}

static int run(struct ctl *ctl, int argc, char **argv)
{
	if (argc < 3 || strcmp(argv[1], "--") != 0)
		return command_usage(ctl);
	CLEANUP(json_drop) json_t *offers = json_object();
	struct line line = { ctl,    argv + 2, (size_t)argc - 3, span_str(argv[argc - 1]),
			     offers, false };

	for (const struct command *const *command = commands; *command; command++) {
		for (const struct command_form *form = (*command)->forms; form->usage; form++) {
			struct grammar grammar = { .n = 0 };

			grammar_add(&grammar, (*command)->name);
			grammar_add(&grammar, form->usage);
			grammar_add(&grammar, common);
			offer_next(&line, &grammar);
		}
	}
	for (void *at = json_object_iter(offers); at; at = json_object_iter_next(offers, at))
		buf_printf(&ctl->out, "%s\n", json_object_iter_key(at));
	return COMMAND_OK;
}

/* clang-format off */
const struct command command_complete = {
	.name = "complete",
	.summary = "print shell completions",
	.forms = COMMAND_FORMS(
		{ "-- WORD...",
		  "Prints the possible completions of the last word. The bash, zsh and fish completion "
		  "scripts call this command." }),
	.local = LOCAL_EITHER,
	.run = run,
};
/* clang-format on */
