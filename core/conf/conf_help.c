/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_help: prints the configuration reference from the tables that bind the keys, so that it
 * matches the code. A section that is used in several places is printed once.
 */
#include "core/conf/conf_priv.h"

#include <ctype.h>

#include "core/base/obj.h"

enum { MAX_SECTIONS = 256 };

struct conf_reference {
	const struct conf_section *sections[MAX_SECTIONS]; /* in the order of printing */
	size_t n_sections;
	struct buf *out;
};

static void queue_section(struct conf_reference *ref, const struct conf_section *section)
{
	for (size_t i = 0; i < ref->n_sections; i++) {
		if (ref->sections[i] == section)
			return;
	}
	MUST(ref->n_sections < MAX_SECTIONS);
	ref->sections[ref->n_sections++] = section;
}

/* Escapes `|`, which would end the table cell. */
static void print_markdown_cell(struct buf *out, const char *text)
{
	for (; text && *text; text++) {
		if (*text == '|')
			buf_add_byte(out, '\\');
		buf_add_byte(out, *text == '\n' ? ' ' : (uint8_t)*text);
	}
}

/* Links to the section's heading. Markdown anchors keep only letters, digits, - and _. */
static void section_link(struct buf *out, const struct conf_section *section)
{
	MUST(section);
	buf_printf(out, "[`%s`](#", section->name);
	for (const char *at = section->name; *at; at++) {
		int letter = tolower(*at);
		if (isalnum(letter) || letter == '-' || letter == '_')
			buf_add_byte(out, (uint8_t)letter);
	}
	buf_add_str(out, ")");
}

static void choices_print(struct buf *out, const struct conf_choice *choices)
{
	for (size_t i = 0; choices[i].word; i++)
		buf_printf(out, "%s`%s`", i ? ", " : "", choices[i].word);
}

static void print_value_type(struct buf *out, const struct conf_key *key, enum conf_type type)
{
	if (type == CONF_TYPE_SECTION) {
		section_link(out, key->section);
		if (conf_key_is_chain(key))
			buf_add_str(out, ", or a list of them");
		return;
	}
	if (type == CONF_TYPE_CHOICE) {
		choices_print(out, key->choices);
		return;
	}
	buf_add_str(out, conf_type_name(type));
	if (key->allows_socket)
		buf_add_str(out, ", or Unix socket");
	if (!key->has_range)
		return;
	buf_add_str(out, ", ");
	conf_range_print(key, type, out);
}

static void key_type_print(struct buf *out, const struct conf_key *key)
{
	if (key->type == CONF_TYPE_LIST) {
		buf_add_str(out, "list of ");
		print_value_type(out, key, key->item);
	} else if (key->type == CONF_TYPE_MAP) {
		buf_add_str(out, "map of ");
		section_link(out, key->section);
	} else {
		print_value_type(out, key, key->type);
	}
}

/* One value if all presets agree; otherwise each value with its preset. */
static void presets_print(struct buf *out, const struct conf_key *key)
{
	bool differ = false;

	for (const struct conf_preset *preset = key->presets; preset->name; preset++)
		differ |= preset->value != key->presets->value;
	for (const struct conf_preset *preset = key->presets; preset->name; preset++) {
		buf_add_str(out, preset == key->presets ? "`" : ", `");
		conf_number_print(key->type, preset->value, out);
		buf_add_str(out, "`");
		if (!differ)
			return;
		buf_printf(out, " (%s)", preset->name);
	}
}

static void print_key_row(struct conf_reference *ref, const struct conf_key *key)
{
	struct buf *out = ref->out;

	if (key->section)
		queue_section(ref, key->section);
	if (key->name[0])
		buf_printf(out, "| `%s` | ", key->name);
	else
		buf_add_str(out, "| (the value itself) | ");
	key_type_print(out, key);
	buf_add_str(out, " | ");
	if (key->required)
		buf_add_str(out, "required");
	else if (key->initial)
		buf_printf(out, "`%s`", key->initial);
	else if (key->presets)
		presets_print(out, key);
	buf_add_str(out, " | ");
	print_markdown_cell(out, key->help);
	buf_add_str(out, " |\n");
}

static void print_section_table(struct conf_reference *ref, const struct conf_section *section,
				bool is_root)
{
	struct buf *out = ref->out;

	buf_printf(out, "%s%s %s\n\n", is_root ? "" : "\n", is_root ? "#" : "##", section->name);
	if (section->help)
		buf_printf(out, "%s\n\n", section->help);
	buf_add_str(out, "| Key | Type | Default | Description |\n|---|---|---|---|\n");
	for (const struct conf_key *key = section->keys; key->type != CONF_TYPE_END; key++)
		print_key_row(ref, key);
}

void conf_print_reference(const struct conf_section *section, struct buf *out)
{
	struct conf_reference ref = { .out = out };

	queue_section(&ref, section);
	for (size_t i = 0; i < ref.n_sections; i++) /* it grows as sections are printed */
		print_section_table(&ref, ref.sections[i], i == 0);
}
