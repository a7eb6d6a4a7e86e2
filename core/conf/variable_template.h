/* SPDX-License-Identifier: Apache-2.0
 *
 * variable_template: templates with variables such as $client_address or ${host}, compiled once and
 * expanded per request. Headers, keys, logs, limits and rewrites share the syntax. `$$` is a `$`.
 *
 * The caller supplies a table of names and getters for its own subject, such as a request. A
 * template points to its getters, so expansion needs no lookup and allocates only in the arena.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/buf.h"

struct var_def {
	const char *name; /* "client_address"; ends with _* for a family: "header_*" */
	/* Returns the value, borrowed as long as the subject's arena, or an empty span. `rest` is
	 * the part that matched the * (lower case), and otherwise empty. */
	struct span (*get)(void *subject, struct span rest, struct arena *arena);
	const char *help;
};

/* Prints the variables for the reference page, in Markdown. */
void var_print_reference(const struct var_def *defs, struct buf *out);

struct var_template; /* immutable; any thread */

/* `defs` ends with .name NULL and must outlive the template. `text` is copied. `reterr` (160 bytes)
 * names an unknown variable and the nearest known one. Errors: -EINVAL, -ENOMEM. */
int var_compile(const struct var_def *defs, struct span text, struct var_template **ret_template,
		char *reterr);
/* The variable for which var_compile() fails, in lower case. False: it does not fail for one. */
enum { VAR_NAME_BYTES = 64 };
bool var_find_unknown(const struct var_def *defs, struct span text, char ret_name[VAR_NAME_BYTES]);
/* A template without variables, in which "$" is ordinary text. Errors: -ENOMEM. */
int var_literal(struct span text, struct var_template **ret_template);
void var_free(struct var_template *template); /* NULL is fine */
/* Sets the text for variables that have no value. It must outlive the template. Call it before the
 * first expansion. */
void var_set_missing(struct var_template *template, const char *text);
/* True when the template is one constant; *ret_text is then borrowed from it. */
bool var_constant(const struct var_template *template, struct span *ret_text);

/* Returns the i-th variable, from 0, and the part that matched its *. NULL past the last. */
const struct var_def *var_at(const struct var_template *template, size_t i, struct span *ret_rest);

/* Expands into the arena; .at is NULL if the arena is full or a getter has failed. A template of
 * one variable or one constant is not copied. */
struct span var_expand(const struct var_template *template, void *subject, struct arena *arena);
/* For a getter whose value is unknown rather than empty. Returns the getter's result. */
struct span var_fail(struct arena *arena);
/* As var_expand(), but appends to `out`. `arena` is for the getters. */
void var_expand_into(const struct var_template *template, void *subject, struct arena *arena,
		     struct buf *out);
