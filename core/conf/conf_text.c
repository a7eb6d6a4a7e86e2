/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_text: emits YAML with libyaml, which decides on quoting. json_from() bounds the depth.
 */
#include "core/conf/conf_text.h"

#include "core/conf/conf_yaml.h"

/* These return the node's index; 0: out of memory. */
static int add_yaml_node(yaml_document_t *document, json_t *json, bool in_one_line);

static int add_yaml_string(yaml_document_t *document, const char *text)
{
	if (!text)
		return 0;
	bool needs_quotes = !*text || strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0 ||
			    strchr(text, '\n');
	return yaml_document_add_scalar(document, NULL, (const yaml_char_t *)text, -1,
					needs_quotes ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
						     : YAML_ANY_SCALAR_STYLE);
}

static int add_yaml_list(yaml_document_t *document, json_t *list, bool in_one_line)
{
	bool is_flat = in_one_line || !json_is_object(json_array_get(list, 0));
	int node = yaml_document_add_sequence(
		document, NULL, is_flat ? YAML_FLOW_SEQUENCE_STYLE : YAML_BLOCK_SEQUENCE_STYLE);

	for (size_t i = 0; node && i < json_array_size(list); i++) {
		int item = add_yaml_node(document, json_array_get(list, i), in_one_line);
		if (!item || !yaml_document_append_sequence_item(document, node, item))
			return 0;
	}
	return node;
}

static int add_yaml_mapping(yaml_document_t *document, json_t *object, bool in_one_line)
{
	int node = yaml_document_add_mapping(
		document, NULL, in_one_line ? YAML_FLOW_MAPPING_STYLE : YAML_BLOCK_MAPPING_STYLE);
	const char *name;
	json_t *json;

	json_object_foreach (object, name, json) {
		int key = add_yaml_string(document, name),
		    value = add_yaml_node(document, json, in_one_line);
		if (!node || !key || !value ||
		    !yaml_document_append_mapping_pair(document, node, key, value))
			return 0;
	}
	return node;
}

static int add_yaml_node(yaml_document_t *document, json_t *json, bool in_one_line)
{
	if (json_is_object(json))
		return add_yaml_mapping(document, json, in_one_line);
	if (json_is_array(json))
		return add_yaml_list(document, json, in_one_line);
	if (json_is_string(json))
		return add_yaml_string(document, json_string_value(json));
	CLEANUP(free_drop) char *text = json_dumps(json, JSON_ENCODE_ANY);
	return add_yaml_string(document, text);
}

static int on_yaml_output(void *out, unsigned char *bytes, size_t len)
{
	buf_add(out, span_of(bytes, len));
	return true;
}

static bool emit_yaml(yaml_emitter_t *emitter, json_t *json, bool in_one_line)
{
	yaml_document_t document;

	if (!yaml_document_initialize(&document, NULL, NULL, NULL, true, true))
		return false;
	if (add_yaml_node(&document, json, in_one_line))
		return yaml_emitter_dump(emitter, &document); /* which deletes it */
	yaml_document_delete(&document);
	return false;
}

void conf_text_print(struct buf *out, json_t *json, bool in_one_line)
{
	yaml_emitter_t emitter;

	if (!yaml_emitter_initialize(&emitter)) {
		out->failed = true;
		return;
	}
	yaml_emitter_set_output(&emitter, on_yaml_output, out);
	yaml_emitter_set_width(&emitter, -1);
	yaml_emitter_set_unicode(&emitter, true);
	if (!emit_yaml(&emitter, json, in_one_line))
		out->failed = true;
	yaml_emitter_delete(&emitter);
}

bool conf_text_has_key(struct span text, const char *key)
{
	CLEANUP(conf_yaml_reader_fini) struct conf_yaml_reader reader;
	const yaml_event_t *event = &reader.event;

	conf_yaml_reader_init(&reader, text);
	while (conf_yaml_next(&reader)) {
		if (reader.depth == 1 && event->type == YAML_SCALAR_EVENT &&
		    strcmp((const char *)event->data.scalar.value, key) == 0)
			return true;
	}
	return false;
}
