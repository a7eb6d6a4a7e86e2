/* SPDX-License-Identifier: Apache-2.0
 *
 * variable_template: compiles a template into parts, each a constant or a getter with its name
 * suffix. The parts and their text share one allocation with the template.
 */
#include "core/conf/variable_template.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/conf.h"

#define VAR_TEMPLATE_KIND OBJ_KIND('v', 'a', 'r', 't')

enum { MAX_TEXT = 64 << 10, MAX_DEFS = 256, RETERR_BYTES = 160 };

struct var_part {
	const struct var_def *def; /* NULL: a constant */
	struct span text;          /* the constant, or the part that matched the * */
};

struct var_template {
	uint32_t kind;
	size_t n_parts;
	struct span missing;    /* replaces a variable without a value */
	struct var_part *parts; /* follow this struct; their text follows them */
};

struct var_compiler {
	const struct var_def *defs;
	struct span rest; /* of the input */
	uint8_t *text;    /* where the next byte of the parts' text goes */
	struct var_template *template;
	char *reterr;
};

void var_print_reference(const struct var_def *defs, struct buf *out)
{
	buf_add_str(out, "\n## Variables\n\n"
			 "In values that accept variables, write `$name` or `${name}`. Write `$$` "
			 "for a dollar sign.\n\n| variable | description |\n|---|---|\n");
	for (const struct var_def *def = defs; def->name; def++)
		buf_printf(out, "| `$%s` | %s |\n", def->name, def->help);
}

/* Extends the last constant part, or starts a new one. */
static void constant_add(struct var_compiler *c, uint8_t byte)
{
	struct var_template *t = c->template;
	struct var_part *last = t->n_parts ? &t->parts[t->n_parts - 1] : NULL;

	if (!last || last->def) {
		last = &t->parts[t->n_parts++];
		MUST(last);
		*last = (struct var_part){ .text = span_of(c->text, 0) };
	}
	*c->text++ = byte;
	last->text.len++;
}

static bool is_family(const struct var_def *def)
{
	return span_ends(span_str(def->name), SPAN_LIT("_*"));
}

/* The definition of that name, else of the family with the longest prefix. */
static const struct var_def *var_def_find(const struct var_def *defs, struct span name,
					  struct span *ret_rest)
{
	const struct var_def *family = NULL;
	size_t family_len = 0;

	for (const struct var_def *def = defs; def->name; def++) {
		struct span def_name = span_str(def->name);
		if (span_eq(def_name, name)) {
			*ret_rest = span_from(name, name.len);
			return def;
		}
		struct span prefix = span_first(def_name, def_name.len - 1);
		if (is_family(def) && prefix.len > family_len && name.len > prefix.len &&
		    span_starts(name, prefix)) {
			family = def;
			family_len = prefix.len;
		}
	}
	if (family)
		*ret_rest = span_from(name, family_len);
	return family;
}

static int report_unknown_variable(const struct var_compiler *c, const char *name)
{
	const char *words[MAX_DEFS];
	size_t n = 0;

	for (; c->defs[n].name && n < MAX_DEFS; n++)
		words[n] = c->defs[n].name;
	const char *nearest = conf_nearest(name, words, n);
	snprintf(c->reterr, RETERR_BYTES, "unknown variable \"$%s\"%s%s%s", name,
		 nearest ? ": did you mean \"$" : "", nearest ? nearest : "", nearest ? "\"?" : "");
	return err_new(-EINVAL);
}

static bool is_var_name_byte(uint8_t byte, bool in_braces)
{
	return isalnum(byte) || byte == '_' || (in_braces && byte == '-');
}

/* Consumes the `name` or `{name}` after a dollar sign, and stores it in lower case. */
static int consume_var_name(struct var_compiler *c, char *name)
{
	bool in_braces = c->rest.len && c->rest.at[0] == '{';
	struct span in = span_from(c->rest, in_braces);
	size_t len = 0;

	while (len < in.len && is_var_name_byte(in.at[len], in_braces))
		len++;
	if (in_braces && len == in.len) {
		snprintf(c->reterr, RETERR_BYTES, "\"${\" has no closing \"}\"");
		return err_new(-EINVAL);
	}
	if (len == 0 || (in_braces && in.at[len] != '}')) {
		snprintf(c->reterr, RETERR_BYTES,
			 "expected a variable name after \"$\": write \"$$\" for a dollar sign");
		return err_new(-EINVAL);
	}
	if (len >= VAR_NAME_BYTES) {
		snprintf(c->reterr, RETERR_BYTES, "a variable name is limited to %d characters",
			 VAR_NAME_BYTES - 1);
		return err_new(-EINVAL);
	}
	for (size_t i = 0; i < len; i++)
		name[i] = (char)tolower(in.at[i]);
	name[len] = 0;
	c->rest = span_from(in, len + in_braces);
	return 0;
}

static int variable_add(struct var_compiler *c)
{
	char name[VAR_NAME_BYTES];
	struct span rest;
	int r = consume_var_name(c, name);

	if (r < 0)
		return err_pass(r);
	const struct var_def *def = var_def_find(c->defs, span_str(name), &rest);
	if (!def)
		return report_unknown_variable(c, name);
	memcpy(c->text, rest.at, rest.len);
	c->template->parts[c->template->n_parts++] =
		(struct var_part){ .def = def, .text = span_of(c->text, rest.len) };
	c->text += rest.len;
	return 0;
}

static int compile_var_parts(struct var_compiler *c)
{
	while (c->rest.len) {
		uint8_t byte = c->rest.at[0];
		c->rest = span_from(c->rest, 1);
		if (byte != '$') {
			constant_add(c, byte);
		} else if (c->rest.len && c->rest.at[0] == '$') {
			constant_add(c, '$');
			c->rest = span_from(c->rest, 1);
		} else {
			int r = variable_add(c);
			if (r < 0)
				return err_pass(r);
		}
	}
	return 0;
}

/* Each dollar sign adds at most one variable, and one constant after it. */
static size_t parts_bound(struct span text)
{
	size_t n_dollars = 0;

	for (size_t i = 0; i < text.len; i++)
		n_dollars += text.at[i] == '$';
	return 2 * n_dollars + 1;
}

static void var_template_drop(struct var_template **template)
{
	var_free(*template);
}

int var_compile(const struct var_def *defs, struct span text, struct var_template **ret_template,
		char *reterr)
{
	size_t parts_bytes = parts_bound(span_first(text, MAX_TEXT)) * sizeof(struct var_part);

	if (text.len > MAX_TEXT) {
		snprintf(reterr, RETERR_BYTES, "longer than %d bytes", MAX_TEXT);
		return err_new(-EINVAL);
	}
	CLEANUP(var_template_drop)
	struct var_template *template = calloc(1, sizeof(*template) + parts_bytes + text.len);
	if (!template) {
		snprintf(reterr, RETERR_BYTES, "out of memory");
		return err_new(-ENOMEM);
	}
	template->kind = VAR_TEMPLATE_KIND;
	template->parts = (struct var_part *)(void *)(template + 1);
	struct var_compiler c = {
		.defs = defs,
		.rest = text,
		.text = (uint8_t *)template->parts + parts_bytes,
		.template = template,
		.reterr = reterr,
	};
	int r = compile_var_parts(&c);
	if (r < 0)
		return err_pass(r);
	*ret_template = TAKE(template);
	return 0;
}

bool var_find_unknown(const struct var_def *defs, struct span text, char ret_name[VAR_NAME_BYTES])
{
	char ignored[RETERR_BYTES];
	struct var_compiler c = { .rest = text, .reterr = ignored };
	struct span rest;

	for (size_t at; (at = span_find(c.rest, '$')) < c.rest.len;) {
		c.rest = span_from(c.rest, at + 1);
		if (span_starts(c.rest, SPAN_LIT("$")))
			c.rest = span_from(c.rest, 1);
		else if (consume_var_name(&c, ret_name) < 0)
			return false;
		else if (!var_def_find(defs, span_str(ret_name), &rest))
			return true;
	}
	return false;
}

int var_literal(struct span text, struct var_template **ret_template)
{
	struct var_template *template =
		calloc(1, sizeof(*template) + sizeof(struct var_part) + text.len);

	if (!template)
		return err_new(-ENOMEM);
	template->kind = VAR_TEMPLATE_KIND;
	template->parts = (struct var_part *)(void *)(template + 1);
	struct var_compiler c = { .text = (uint8_t *)(template->parts + 1), .template = template };
	for (size_t i = 0; i < text.len; i++)
		constant_add(&c, text.at[i]);
	*ret_template = template;
	return 0;
}

void var_free(struct var_template *template)
{
	if (!template)
		return;
	MUST(template->kind == VAR_TEMPLATE_KIND);
	OBJ_FREE(template);
}

bool var_constant(const struct var_template *template, struct span *ret_text)
{
	MUST(template->kind == VAR_TEMPLATE_KIND);
	if (template->n_parts > 1 || (template->n_parts == 1 && template->parts[0].def))
		return false;
	*ret_text = template->n_parts ? template->parts[0].text : SPAN_LIT("");
	return true;
}

const struct var_def *var_at(const struct var_template *template, size_t i, struct span *ret_rest)
{
	MUST(template->kind == VAR_TEMPLATE_KIND);
	for (size_t part = 0; part < template->n_parts; part++) {
		if (!template->parts[part].def || i-- > 0)
			continue;
		*ret_rest = template->parts[part].text;
		return template->parts[part].def;
	}
	return NULL;
}

void var_set_missing(struct var_template *template, const char *text)
{
	template->missing = span_str(text);
}

static struct span var_part_value(const struct var_template *template, size_t i, void *subject,
				  struct arena *arena)
{
	const struct var_part *part = &template->parts[i];

	if (!part->def)
		return part->text;
	struct span value = part->def->get(subject, part->text, arena);
	return value.len ? value : template->missing;
}

struct span var_expand(const struct var_template *template, void *subject, struct arena *arena)
{
	struct span *values;
	struct span all;
	size_t len = 0;
	const uint32_t n_failures = arena->n_failures;

	MUST(template->kind == VAR_TEMPLATE_KIND);
	if (template->n_parts <= 1) {
		all = template->n_parts ? var_part_value(template, 0, subject, arena) : SPAN_NONE;
		if (arena->n_failures != n_failures)
			return SPAN_NONE;
		return all.at ? all : SPAN_LIT(""); /* an empty value is not a failure */
	}
	/* Each getter is called once, because it may compute a new value on every call. */
	values = arena_take(arena, template->n_parts * sizeof(*values));
	if (!values)
		return SPAN_NONE;
	for (size_t i = 0; i < template->n_parts; i++) {
		values[i] = var_part_value(template, i, subject, arena);
		len += values[i].len;
	}
	uint8_t *at = arena_take_bytes(arena, len ? len : 1);
	if (arena->n_failures != n_failures)
		return SPAN_NONE;
	all = span_of(at, len);
	for (size_t i = 0; i < template->n_parts; i++) {
		if (values[i].len)
			memcpy(at, values[i].at, values[i].len);
		at += values[i].len;
	}
	return all;
}

struct span var_fail(struct arena *arena)
{
	arena->n_failures++;
	return SPAN_NONE;
}

void var_expand_into(const struct var_template *template, void *subject, struct arena *arena,
		     struct buf *out)
{
	MUST(template->kind == VAR_TEMPLATE_KIND);
	for (size_t i = 0; i < template->n_parts; i++)
		buf_add(out, var_part_value(template, i, subject, arena));
}
