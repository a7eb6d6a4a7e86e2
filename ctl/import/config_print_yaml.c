/* SPDX-License-Identifier: Apache-2.0
 *
 * config_print_yaml: prints a configuration tree as a person would write it: short values on one
 * line, an anchor for a long value that repeats, and comments, which libyaml's emitter cannot
 * write.
 */
#include <ctype.h>

#include "core/base/obj.h"
#include "core/base/plain_text.h"
#include "ctl/import/config_tree.h"

enum { MAX_LINE_BYTES = 110, MIN_ANCHOR_BYTES = 50, INDENT = 2 };

/* The order of keys in the root and in items that have a source. Other keys follow. */
static const char *const key_order[] = { "name",      "address", "hosts",   "workers",  "process",
					 "log",       "limits",  "http2",   "resolver", "forwarded",
					 "listeners", "pools",   "stores",  "path",     "match",
					 "guards",    "maps",    "rewrite", "files",    "proxy",
					 "respond",   "redirect" };
static const char LAST_KEYS[] = "routes services";
static const char ANCHOR_KEYS[] = "request_headers response_headers compress cache files timeouts "
				  "error_pages routes tls health_check origins access match probe";

struct yaml_printer {
	struct import *import;
	struct buf *out;
	json_t *sources;
	json_t *repeats; /* a value's text maps to false (seen once), true, or its anchor's name */
	json_t *anchors; /* a key maps to the number of its anchors */
	json_t *source;  /* of the item being printed */
};

static bool is_plain_scalar(const char *text)
{
	size_t len = strlen(text);

	if (!len || !(isalnum((unsigned char)text[0]) || strchr("/$", text[0])) ||
	    strchr(" :", text[len - 1]) || strstr(text, ": ") || strcasecmp(text, "null") == 0)
		return false;
	for (; *text; text++) {
		if (!isalnum((unsigned char)*text) && !strchr("/$._-+=*:;@ ", *text))
			return false;
	}
	return true;
}

/* The length of a UTF-8 sequence that YAML reads as a line break or refuses, or else 0. */
static size_t unprintable_sequence(const uint8_t *at, unsigned *ret_code)
{
	size_t len = 0;

	if (at[0] < ' ' || at[0] == 0x7f || (at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0)) {
		len = at[0] == 0xc2 ? 2 : 1;
		*ret_code = at[len - 1];
	} else if ((at[0] == 0xe2 || at[0] == 0xef) && at[1] && at[2]) {
		*ret_code = (at[0] & 0xfU) << 12 | (at[1] & 0x3fU) << 6 | (at[2] & 0x3fU);
		bool is_special = *ret_code == 0x2028 || *ret_code == 0x2029 ||
				  *ret_code == 0xfeff || *ret_code >= 0xfffe;
		len = is_special ? 3 : 0;
	}
	return len;
}

static void print_double_quoted(struct buf *out, const uint8_t *at)
{
	static const char controls[] = "\n\r\t", letters[] = "nrt";

	buf_add_byte(out, '"');
	while (*at) {
		unsigned code;
		size_t len = unprintable_sequence(at, &code);
		const char *control = strchr(controls, *at);
		if (control)
			buf_printf(out, "\\%c", letters[control - controls]);
		else if (len)
			buf_printf(out, "\\u%04x", code);
		else
			buf_printf(out, "%s%c", *at == '"' || *at == '\\' ? "\\" : "", *at);
		at += len ? len : 1;
	}
	buf_add_byte(out, '"');
}

static void print_yaml_scalar(struct buf *out, const char *text)
{
	if (is_plain_scalar(text)) {
		buf_add_str(out, text);
		return;
	}
	bool fits_single_quotes = strpbrk(text, "\\\"") && !strchr(text, '\'');
	unsigned code;

	for (const char *at = text; fits_single_quotes && *at; at++)
		fits_single_quotes = !unprintable_sequence((const uint8_t *)at, &code);
	if (fits_single_quotes)
		buf_printf(out, "'%s'", text);
	else
		print_double_quoted(out, (const uint8_t *)text);
}

/* A new reference to a mapping in printing order, without the source. */
static json_t *in_key_order(json_t *object)
{
	if (!json_object_get(object, TREE_SOURCE))
		return json_incref(object);
	json_t *sorted = json_object(), *value;
	const char *key;

	/* A key keeps the place where it was first set. */
	for (size_t i = 0; i < ARRAY_LEN(key_order); i++)
		(void)json_object_set_nocheck(sorted, key_order[i],
					      json_object_get(object, key_order[i]));
	json_object_foreach (object, key, value) {
		if (!word_list_has(LAST_KEYS, key))
			(void)json_object_set_nocheck(sorted, key, value);
	}
	(void)json_object_update_missing(sorted, object);
	(void)json_object_del(sorted, TREE_SOURCE);
	return sorted;
}

static void print_flow(struct buf *out, json_t *node)
{
	const char *key, *separator = "";
	json_t *value;

	if (out->failed)
		return;
	if (json_is_string(node)) {
		print_yaml_scalar(out, json_string_value(node));
		return;
	}
	CLEANUP(json_drop) json_t *sorted = json_is_object(node) ? in_key_order(node) : NULL;
	buf_add_byte(out, sorted ? '{' : '[');
	json_object_foreach (sorted, key, value) {
		if (out->failed)
			return;
		buf_add_str(out, separator);
		print_yaml_scalar(out, key);
		buf_add_str(out, ": ");
		print_flow(out, value);
		separator = ", ";
	}
	JSON_EACH (item, node) {
		buf_add_str(out, item_i ? ", " : "");
		print_flow(out, item);
	}
	buf_add_byte(out, sorted ? '}' : ']');
}

const char *tree_flow(struct import *import, json_t *value)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, IMPORT_MAX_MEMORY_BYTES);
	if (value && !import->exhausted)
		print_flow(&text, value);
	import->exhausted |= text.failed;
	return import_copy(import, buf_span(&text));
}

/* The key in `repeats`, or NULL if the value is not worth an anchor. */
static const char *repeat_key(struct yaml_printer *printer, const char *key, json_t *value)
{
	if (json_is_string(value) || !word_list_has(ANCHOR_KEYS, key))
		return NULL;
	const char *text = tree_flow(printer->import, value);
	return strlen(text) >= MIN_ANCHOR_BYTES ? text : NULL;
}

static void find_repeats(struct yaml_printer *printer, json_t *node)
{
	const char *key;
	json_t *value;

	JSON_EACH (item, node)
		find_repeats(printer, item);
	json_object_foreach (node, key, value) {
		const char *text = repeat_key(printer, key, value);
		bool is_seen = text && json_object_get(printer->repeats, text);
		if (text)
			(void)json_object_set_new_nocheck(printer->repeats, text,
							  json_boolean(is_seen));
		if (!is_seen)
			find_repeats(printer, value);
	}
}

static void end_yaml_line(struct yaml_printer *printer, const json_t *commented)
{
	const char *source = tree_text(commented, TREE_SOURCE);

	if (source[0])
		text_add_after(printer->out, "  # ", source);
	buf_add_byte(printer->out, '\n');
	(void)json_array_append(printer->sources, printer->source ? printer->source : json_null());
}

/* Whether something below the node needs a line of its own, for a comment or an anchor. */
static bool needs_lines(struct yaml_printer *printer, json_t *node)
{
	const char *key;
	json_t *value;

	JSON_EACH (item, node) {
		if (json_object_get(item, TREE_SOURCE))
			return true;
	}
	json_object_foreach (node, key, value) {
		const char *text = repeat_key(printer, key, value);
		if ((text && !json_is_false(json_object_get(printer->repeats, text))) ||
		    needs_lines(printer, value))
			return true;
	}
	return false;
}

/* Prints " VALUE" if it fits on the current line. */
static bool print_inline(struct yaml_printer *printer, json_t *node, size_t column)
{
	if (json_is_string(node)) {
		buf_add_byte(printer->out, ' ');
		print_yaml_scalar(printer->out, json_string_value(node));
		return true;
	}
	bool is_words = json_is_string(json_array_get(node, 0));
	size_t room = is_words ? 3 * MAX_LINE_BYTES : MAX_LINE_BYTES;
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX(room - MIN(room, column), strlen("{}")));
	print_flow(&text, node);
	if (text.failed || needs_lines(printer, node))
		return false;
	buf_add_byte(printer->out, ' ');
	buf_add(printer->out, buf_span(&text));
	return true;
}

/* Prints " &NAME" before the first use of a repeated value. True: it printed " *NAME" instead. */
static bool print_anchor(struct yaml_printer *printer, const char *key, json_t *value)
{
	const char *text = repeat_key(printer, key, value);
	const json_t *known = text ? json_object_get(printer->repeats, text) : NULL;

	if (json_is_string(known))
		buf_printf(printer->out, " *%s", json_string_value(known));
	if (!json_is_true(known))
		return json_is_string(known);
	json_int_t n = json_integer_value(json_object_get(printer->anchors, key)) + 1;
	const char *name = n > 1 ? import_printf(printer->import, "%s_%d", key, (int)n) : key;
	(void)json_object_set_new(printer->anchors, key, json_integer(n));
	(void)json_object_set_new_nocheck(printer->repeats, text, json_string(name));
	buf_printf(printer->out, " &%s", name);
	return false;
}

static void print_block_list(struct yaml_printer *printer, json_t *list, int indent);

/* In a list, the first key follows the dash that is already printed. */
static void print_block_mapping(struct yaml_printer *printer, json_t *object, int indent,
				bool is_item)
{
	CLEANUP(json_drop) json_t *sorted = in_key_order(object);
	const json_t *commented = is_item ? object : NULL;
	bool follows_list = false;
	const char *key;
	json_t *value;

	json_object_foreach (sorted, key, value) {
		if (!indent && (follows_list || json_is_array(value)))
			end_yaml_line(printer, NULL);
		follows_list = json_is_array(value);
		buf_printf(printer->out, "%*s", commented ? 1 : indent, "");
		print_yaml_scalar(printer->out, key);
		buf_add_byte(printer->out, ':');
		bool is_done = print_anchor(printer, key, value) ||
			       print_inline(printer, value, (size_t)indent + strlen(key));
		end_yaml_line(printer, commented);
		commented = NULL;
		if (!is_done && json_is_array(value))
			print_block_list(printer, value, indent + INDENT);
		else if (!is_done)
			print_block_mapping(printer, value, indent + INDENT, false);
	}
}

static void print_block_list(struct yaml_printer *printer, json_t *list, int indent)
{
	json_t *outer = printer->source;

	JSON_EACH (item, list) {
		json_t *source = json_object_get(item, TREE_SOURCE);
		printer->source = source ? source : outer;
		buf_printf(printer->out, "%*s-", indent, "");
		if (print_inline(printer, item, (size_t)indent + json_string_length(source)))
			end_yaml_line(printer, item);
		else
			print_block_mapping(printer, item, indent + INDENT, true);
	}
	printer->source = outer;
}

void tree_print(struct import *import, struct buf *out, json_t *sources)
{
	CLEANUP(json_drop) json_t *repeats = json_object(), *anchors = json_object();
	struct yaml_printer printer = { .import = import,
					.out = out,
					.sources = sources,
					.repeats = repeats,
					.anchors = anchors };

	tree_set_text(import->config, TREE_SOURCE, "");
	find_repeats(&printer, import->config);
	print_block_mapping(&printer, import->config, 0, false);
	import->exhausted |= out->failed;
}
