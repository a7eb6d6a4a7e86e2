/* SPDX-License-Identifier: Apache-2.0
 *
 * command: what every command of meridianctl shares: its table, its options, and where it writes.
 */
#pragma once

#include <stdio.h>

#include "core/base/buf.h"
#include "ctl/lib/admin_client.h"

enum { COMMAND_MAX_OUTPUT_BYTES = 64 * 1024 * 1024, COMMAND_MAX_PATH_BYTES = 7000 };

enum command_exit {
#define X(NAME, status, meaning) COMMAND_##NAME = (status),
#include "ctl/lib/exit_codes.def"
#undef X
};

struct ctl {
	struct buf out, err;
	FILE *out_file, *err_file; /* where command_flush() takes them; NULL: they stay */
	const struct command *command;
	char *const *words; /* the arguments after the command's name */
	size_t n_words;
	struct ask_door door;
	bool as_json;
	ask_fn ask;
	int64_t patience_ms; /* of what waits until others have done something */
};

/* One way to call a command. Help, manual and completion are made of these. */
struct command_form {
	/* What follows the name: words and PLACES, a|b, [what may be left out]; options last. */
	const char *usage;
	const char *help; /* sentences, in ASCII */
};
#define COMMAND_FORMS(...) ((const struct command_form[]){ __VA_ARGS__, { NULL, NULL } })

struct command {
	const char *name;
	const char *summary; /* half a line */
	const struct command_form *forms;
	const struct command_form *options; /* "--name VALUE" and its help; may be NULL */
	enum local_choice local;
	/* argv[0] is the command's own name. Returns enum command_exit. */
	int (*run)(struct ctl *ctl, int argc, char **argv);
};
#define X(name) extern const struct command command_##name;
#include "ctl/lib/commands.def"
#undef X
extern const struct command *const commands[];        /* ends with NULL */
const struct command *command_find(const char *name); /* NULL: there is none */

/* Runs the command that the first word names, without the options that all have. */
int command_run(struct ctl *ctl, int argc, char **argv);
/* "meridianctl: …" on standard error. Returns `status`. */
__attribute__((format(printf, 3, 4))) int command_fail(struct ctl *ctl, int status, const char *fmt,
						       ...);
/* The same for what does not fail the command. Bytes that are not printable become '?'. A line is
 * not repeated before the next flush. */
__attribute__((format(printf, 2, 3))) void command_warn(struct ctl *ctl, const char *fmt, ...);
/* Replaces the command's `local`. To be called before the first request. */
void command_prefer(struct ctl *ctl, enum local_choice choice);
int command_usage(struct ctl *ctl);  /* the command's forms there; COMMAND_USAGE */
bool command_flush(struct ctl *ctl); /* false: the output cannot be written */
void command_print_json(struct ctl *ctl, const json_t *json); /* a line */

struct command_option {
	const char *name;   /* without "--" */
	const char **value; /* what was given; NULL: a flag */
	bool *flag;
};
extern const struct command_option command_no_options[];
/* Reads "--name value" and "--name" anywhere, leaves the rest in argv[1..*argc), in order.
 * `options` ends with .name NULL. COMMAND_OK, or COMMAND_USAGE with the reason said. */
int command_options(struct ctl *ctl, const struct command_option *options, int *argc, char **argv);

/* Asks a member; what fails is said, as is a path that is NULL for its length. The JSON is the
 * caller's. Returns enum command_exit. */
int command_ask(struct ctl *ctl, const struct ask *ask, json_t **ret_json);
/* For optional details: a GET with a short timeout. NULL on failure, which is not reported. */
json_t *command_look_up(struct ctl *ctl, struct ask ask);
/* Whether the request failed because it needs a cluster and the member is standalone. */
bool is_standalone_error(const struct ask_answer *answer);
/* The second half of command_ask(). */
int command_refused(struct ctl *ctl, const struct ask *ask, const struct ask_answer *answer);
/* Asks, and says that it is done: by this line, or by the answer's JSON. */
__attribute__((format(printf, 3, 4))) int command_do(struct ctl *ctl, const struct ask *ask,
						     const char *fmt, ...);
/* What a member says, in a form for people. */
struct command_view {
	/* 0; -ENOENT: the answer has no such thing, and nothing was written; -ENOMEM */
	int (*print)(struct buf *out, const json_t *root);
	const char *absent; /* said behind the member's address when it has none */
};
/* Asks a member, and shows its answer: by the view, or as the JSON that it is. Returns enum
 * command_exit. */
int command_show(struct ctl *ctl, const struct ask *ask, const struct command_view *view);
/* The same for a change: if it succeeds, the line `done`, unless empty, precedes the view. */
int command_show_done(struct ctl *ctl, const struct ask *ask, const struct command_view *view,
		      const char *done);

/* Of what a member has answered; "-" and 0 where it has no such thing. */
const char *string_at(const json_t *object, const char *key);
long long number_at(const json_t *object, const char *key);
bool flag_at(const json_t *object, const char *key);
bool has_text(const json_t *object, const char *key, const char *text);
bool has_role(const json_t *member, const char *role);
/* Another list with the same items, by qsort(). Owned by the caller. */
json_t *list_sorted(const json_t *items, int (*compare)(const void *a, const void *b));
